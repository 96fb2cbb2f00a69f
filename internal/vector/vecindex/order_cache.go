package vecindex

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"sync/atomic"
)

// Spill stores the parts of an Ordered that do not fit in memory, or that a checkpoint names. Only Read is
// called concurrently.
type Spill interface {
	Put(id uint64, data []byte) error
	// Read fills dst from an offset in the data that Put stored under id. found is false if the data was deleted.
	Read(id uint64, offset int, dst []byte) (found bool, err error)
	Delete(id uint64)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// blob is an immutable array that is in memory, in the Spill, or both.
type blob struct {
	data atomic.Pointer[[]byte]
	id   atomic.Uint64 // in the Spill; 0 before it is stored
	sum  uint32        // its checksum, set before id
	seen atomic.Uint32 // orderCache.clock when a search last used it
	gone bool          // its chunk was replaced; guarded by orderCache.mu
}

// orderCache accounts for what one Ordered keeps in a Room. All of a Room's orders may take Room.orderShare, and
// displace lists and vectors for that.
type orderCache struct {
	budget  *Room
	spill   Spill
	lastID  uint64
	retired []uint64              // blobs that stay in the Spill until the next Tidy, for running searches
	failure atomic.Pointer[error] // of a read, which ends the Ordered
	bytes   atomic.Int64          // changed under mu
	clock   atomic.Uint32         // counts the calls of trim
	refused atomic.Int64          // bytes that were read and not cached, since trim last made room for such

	mu struct {
		sync.Mutex
		closed bool
		wanted int64 // its part of loan.orderCodes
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
		p.budget.ordered.Add(bytes)
	}
}

// excess returns how many bytes the Ordered must evict or, if negative, how many more it may cache. It must evict
// only while all orders together exceed their share of the Room, and it exceeds its own equal part of that.
func (p *orderCache) excess() int64 {
	share := p.budget.orderShare()
	return min(p.budget.ordered.Load()-share, p.bytes.Load()-share/max(p.budget.orders.Load(), 1))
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

// read fills dst with a spilled blob, and verifies it. It fails with ErrMany, so that the
// caller searches without the Ordered, if the blob has been deleted, cannot be read, or is corrupt. The next Tidy
// reports the last two cases.
func (p *orderCache) read(b *blob, dst []byte) error {
	found, err := p.spill.Read(b.id.Load(), 0, dst)
	if err == nil && found && crc32.Checksum(dst, castagnoli) != b.sum {
		err = ErrCorrupt
	}
	if err != nil {
		p.failure.Store(new(fmt.Errorf("read spilled codes: %w", err)))
	}
	if err != nil || !found {
		return ErrMany
	}
	return nil
}

// failed returns the error of an earlier read, or nil.
func (p *orderCache) failed() error {
	if err := p.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// contents returns all bytes of a blob of a known size, and caches nothing.
func (p *orderCache) contents(b *blob, size int) ([]byte, error) {
	if data := b.cached(); data != nil {
		return data, nil
	}
	data := aligned(size)
	return data, p.read(b, data)
}

// admit reads a spilled blob of the given size into the cache, and returns its bytes. If the blob does not fit, it
// returns nil and counts its bytes as refused; the search then reads it into its own memory.
func (p *orderCache) admit(b *blob, size int) ([]byte, error) {
	if p.excess()+int64(size) > 0 {
		p.refused.Add(int64(size))
		return nil, nil
	}
	data, err := p.contents(b, size)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !b.gone && b.data.CompareAndSwap(nil, &data) {
		p.countLocked(int64(size))
	}
	return data, nil
}

// drop takes a blob out of the cache's accounts, and returns the bytes freed. Unless gone is set, it also evicts
// the data, which must be in the Spill. gone means that the blob's chunk was replaced; its data then stays for
// running searches.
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

// inherit gives the packed run next the last-use times of old, which it replaces, or marks it as just used if old
// is nil. It does nothing if next is nil.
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
func (p *orderCache) discard(old *packed) {
	if old == nil {
		return
	}
	for _, b := range []*blob{&old.coarse, &old.fine} {
		if p.drop(b, true); b.id.Load() != 0 {
			p.retired = append(p.retired, b.id.Load())
		}
	}
}

// deleteRetired deletes the discarded blobs from the Spill.
func (p *orderCache) deleteRetired() {
	for _, id := range p.retired {
		p.spill.Delete(id)
	}
	p.retired = nil
}

// whole returns a packed run with its fine records, and caches nothing.
func (o *Ordered) whole(p *packed) (r run, err error) {
	coarse, err := o.cache.contents(&p.coarse, p.coarseBytes(o.c))
	switch {
	case err != nil:
	case p.form == bareRun:
		r = p.layOver(coarse, o.c).withZeroCodes(o.c)
	default:
		r = p.layOver(coarse, o.c)
		r.fine, err = o.cache.contents(&p.fine, p.fineBytes(o.c))
	}
	return r, cmp.Or(o.cache.failed(), err)
}

// trim moves blobs from memory to the Spill while the Ordered exceeds its share of the cache. It also makes space
// for an eighth of the bytes that searches could not cache. The least recently searched blobs go first, and fine
// codes before one-bit codes, which are smaller and save more: all of them, if searches can do without.
func (o *Ordered) trim() error {
	p := &o.cache
	now := p.clock.Add(1)
	over := p.excess() + min(p.refused.Swap(0)/(refusedPerAdmitted+1), p.budget.slack())
	if over <= 0 {
		return nil
	}
	type cached struct {
		*blob
		idle uint32
	}
	var all []cached
	fineAge := fineAgeMax
	if !o.c.needsFine() {
		fineAge = 1 << 31
	}
	for _, r := range o.packedRuns() {
		for _, b := range []cached{{&r.coarse, 0}, {&r.fine, fineAge}} {
			if b.data.Load() != nil {
				all = append(all, cached{b.blob, b.idle + now - b.seen.Load()})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b cached) int { return cmp.Compare(b.idle, a.idle) })
	for ; over > 0 && len(all) > 0; all = all[1:] {
		b := all[0].blob
		if err := p.store(b); err != nil {
			return err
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
		p.budget.orders.Add(-1)
		p.budget.loan.orderCodes.Add(-p.mu.wanted)
		p.mu.closed = true
	}
}
