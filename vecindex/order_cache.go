package vecindex

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/threshold"
)

// Spill stores the parts of an Ordered that do not fit in memory. They need not outlive the process. It must be
// safe for concurrent use.
type Spill interface {
	Put(id uint64, data []byte) error
	// Get calls f with what Put has stored, unless it is deleted. f does not retain it.
	Get(id uint64, f func(data []byte)) error
	Delete(id uint64) error
}

// blob is an immutable array that is in memory, in the Spill, or both.
type blob struct {
	data atomic.Pointer[[]byte]
	id   atomic.Uint64 // in the Spill; 0 before it is stored
	seen atomic.Uint32 // orderCache.clock when a search last used it
	gone bool          // its chunk was replaced; guarded by orderCache.mu
}

// orderCache accounts for what one Ordered keeps in a Room. All of a Room's orders may take half of it, and
// displace lists and vectors for that.
type orderCache struct {
	room    *Room
	spill   Spill
	lastID  uint64
	bytes   atomic.Int64  // changed under mu
	clock   atomic.Uint32 // counts the calls of trim
	refused atomic.Int64  // bytes of blobs that were read and did not fit, since trim last made room for such

	mu struct {
		sync.Mutex
		closed bool
	}
}

func (p *orderCache) count(bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.countLocked(bytes)
}

func (p *orderCache) countLocked(bytes int64) {
	if !p.mu.closed {
		p.bytes.Add(bytes)
		p.room.ordered.Add(bytes)
	}
}

// excess returns how many bytes the Ordered must give up; if negative, how many more it may take. One that is
// within an equal part of the orders' share gives up none.
func (p *orderCache) excess() int64 {
	share := p.room.limit / 2
	return min(p.room.ordered.Load()-share, p.bytes.Load()-share/max(p.room.orders.Load(), 1))
}

// touch marks a blob as recently used, and returns its bytes if they are in memory.
func (p *orderCache) touch(b *blob) []byte {
	if now := p.clock.Load(); b.seen.Load() != now {
		b.seen.Store(now)
	}
	return b.cached()
}

// cached returns a blob's bytes, or nil if they are not in memory.
func (b *blob) cached() []byte {
	if data := b.data.Load(); data != nil {
		return *data
	}
	return nil
}

// read returns a blob of a known size from the Spill. It fails with ErrMany if the blob has been discarded, so
// that a search takes another way.
func (p *orderCache) read(b *blob, size int) (data []byte, err error) {
	err = p.spill.Get(b.id.Load(), func(stored []byte) {
		if len(stored) == size {
			data = aligned(size)
			copy(data, stored)
		}
	})
	if err == nil && data == nil {
		err = ErrMany
	}
	return data, err
}

// borrowedMin is the memory that searches may hold of uncached blobs, however small the cache is.
var borrowedMin = threshold.Of[int64]("vecindex.borrowedMin", 32<<20, 64<<10, 1<<20)

// load is read for a search. It caches the blob if there is room, and otherwise adds its size to borrowed, which
// the search takes off Room.borrowed at its end. It fails with ErrMany if searches hold a quarter of the Room's
// budget that way.
func (p *orderCache) load(b *blob, size int, borrowed *int64) ([]byte, error) {
	if p.room.borrowed.Load() > max(p.room.limit/4, borrowedMin) {
		return nil, ErrMany
	}
	data, err := p.read(b, size)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.excess()+int64(size) > 0 {
		p.refused.Add(int64(size))
	} else if !b.gone && b.data.CompareAndSwap(nil, &data) {
		p.countLocked(int64(size))
		return data, nil
	}
	*borrowed += int64(size)
	p.room.borrowed.Add(int64(size))
	return data, nil
}

// drop evicts a blob that is in the Spill, or stops counting one that is gone. It returns the bytes freed.
func (p *orderCache) drop(b *blob, gone bool) (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	bytes = int64(len(b.cached()))
	if b.gone = gone; !gone { // otherwise running searches may have no other copy
		b.data.Store(nil)
	}
	p.countLocked(-bytes)
	return bytes
}

// inherit gives a new packed run the recency of the one that it replaces, or else the present. Either may be nil.
func (p *orderCache) inherit(next, old *packed) {
	if next == nil {
		return
	}
	coarse, fine := p.clock.Load(), p.clock.Load()
	if old != nil {
		coarse, fine = old.coarse.seen.Load(), old.fine.seen.Load()
	}
	next.coarse.seen.Store(coarse)
	next.fine.seen.Store(fine)
}

// discard frees a packed run that has been replaced, and may be nil.
func (p *orderCache) discard(old *packed) error {
	if old == nil {
		return nil
	}
	for _, b := range []*blob{&old.coarse, &old.fine} {
		if p.drop(b, true); b.id.Load() == 0 {
			continue
		}
		if err := p.spill.Delete(b.id.Load()); err != nil {
			return err
		}
	}
	return nil
}

// whole returns a packed run with its fine codes, and caches nothing.
func (o *Ordered) whole(p *packed) (r run, err error) {
	coarse, fine := p.coarse.cached(), p.fine.cached()
	if coarse == nil {
		coarse, err = o.cache.read(&p.coarse, p.coarseBytes(o.c))
	}
	if fine == nil && err == nil {
		fine, err = o.cache.read(&p.fine, p.rows*o.c.fineBytes())
	}
	if err != nil {
		return run{}, err
	}
	r = p.layOver(coarse, o.c)
	r.fine = fine
	return r, nil
}

// trim spills blobs while the Ordered exceeds its share, and to make room for one in eight of the bytes that
// searches could not cache. The least recently searched go first, and fine codes before the others, which are
// smaller and save more.
func (o *Ordered) trim() error {
	p := &o.cache
	now := p.clock.Add(1)
	over := p.excess() + min(p.refused.Swap(0)/(refusedPerAdmitted+1), p.room.slack())
	if over <= 0 {
		return nil
	}
	type cached struct {
		*blob
		idle uint32
	}
	var all []cached
	for _, r := range o.packedRuns() {
		for _, b := range []cached{{&r.coarse, 0}, {&r.fine, fineAgeMax}} {
			if b.data.Load() != nil {
				all = append(all, cached{b.blob, b.idle + now - b.seen.Load()})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b cached) int { return cmp.Compare(b.idle, a.idle) })
	for ; over > 0 && len(all) > 0; all = all[1:] {
		b := all[0].blob
		if b.id.Load() == 0 {
			if err := p.spill.Put(p.lastID+1, *b.data.Load()); err != nil {
				return err
			}
			p.lastID++
			b.id.Store(p.lastID)
		}
		over -= p.drop(b, false)
	}
	return nil
}

// Close returns the Ordered's memory to the cache budget. Running searches continue. The owner empties the Spill.
func (o *Ordered) Close() {
	p := &o.cache
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.closed {
		p.countLocked(-p.bytes.Load())
		p.room.orders.Add(-1)
		p.mu.closed = true
	}
}
