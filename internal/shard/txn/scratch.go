package txn

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// scratchPool gives transactions the files for their spills. Each gets a store of its own while the budget can afford
// that. Otherwise it gets a key range in a shared store, which takes no memory for each user. A transaction can
// therefore always make room by spilling, and never waits for another to end. Such a wait could be part of a cycle
// through other shards, or through a client with two connections.
type scratchPool struct {
	budget *Budget
	turn   chan struct{} // held to open or write a shared store

	mu struct {
		syncutil.Mutex
		current *sharedStore // takes new users; nil: none
		users   uint64       // so far; numbers their key ranges
	}
}

// sharedStore is removed when its last user ends. The pool's lock guards its counts.
type sharedStore struct {
	files          *storage.Scratch
	share          share
	users, written int64
}

// sharedStoreBytes is the size from which a shared store takes no new users, because it keeps the files of former ones.
var sharedStoreBytes = threshold.Of[int64]("txn.sharedStoreBytes", 256<<20, 4<<10, 64<<10)

func newScratchPool(b *Budget) *scratchPool {
	return &scratchPool{budget: b, turn: make(chan struct{}, 1)}
}

// get returns files for one user, who must close them. It calls open if it needs a new store.
func (p *scratchPool) get(open func() (*storage.Scratch, error)) (scratch, error) {
	if p.budget.affordsStore() {
		files, err := open()
		return scratch{files: files}, err
	}
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	if s, ok := p.join(nil); ok {
		return s, nil
	}
	files, err := open()
	if err != nil {
		return scratch{}, err
	}
	fresh := &sharedStore{files: files, share: share{budget: p.budget}}
	fresh.share.set(min(files.Memory(), p.budget.Limit()/16))
	s, _ := p.join(fresh)
	return s, nil
}

// join adds a user to the current store, which fresh replaces unless it is nil. It reports whether there is one.
func (p *scratchPool) join(fresh *sharedStore) (scratch, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if fresh != nil {
		p.mu.current = fresh
	}
	store := p.mu.current
	if store == nil {
		return scratch{}, false
	}
	store.users++
	p.mu.users++
	return scratch{files: store.files, pool: p, shared: store, prefix: binary.BigEndian.AppendUint64(nil, p.mu.users)}, true
}

// noteWrite counts a write to a store, and keeps new users out of one that is large or has failed.
func (p *scratchPool) noteWrite(store *sharedStore, bytes int64, failed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if store.written += bytes; p.mu.current == store && (failed || store.written >= sharedStoreBytes) {
		p.mu.current = nil
	}
}

// leave removes a user from a store, and reports whether it was the last.
func (p *scratchPool) leave(store *sharedStore) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if store.users--; store.users > 0 {
		return false
	}
	if store.share.set(0); p.mu.current == store {
		p.mu.current = nil
	}
	return true
}

// scratch is one user's files: a whole storage.Scratch, or the keys with a prefix in a shared one.
type scratch struct {
	files *storage.Scratch

	// These are nil for a store of the user's own.
	pool   *scratchPool
	shared *sharedStore
	prefix []byte
}

// memory returns what the files take for this user alone.
func (s scratch) memory() int64 {
	if s.shared != nil {
		return 0
	}
	return s.files.Memory()
}

// write is storage.Scratch.Write. Other users wait meanwhile, so drafts must not block.
func (s scratch) write(drafts iter.Seq[storage.Draft]) error {
	if s.shared == nil {
		return s.files.Write(drafts)
	}
	s.pool.turn <- struct{}{}
	defer func() { <-s.pool.turn }()
	var bytes int64
	err := s.files.Write(func(yield func(storage.Draft) bool) {
		key := slices.Clone(s.prefix)
		for d := range drafts {
			key = append(key[:len(s.prefix)], d.Key...)
			if d.Key, bytes = key, bytes+int64(len(key)+len(d.Value)); !yield(d) {
				return
			}
		}
	})
	s.pool.noteWrite(s.shared, bytes, err != nil)
	return err
}

// find is storage.Scratch.Find, except that the result has no key.
func (s scratch) find(key []byte, sees func(int) bool) (storage.Draft, bool, error) {
	if s.shared != nil {
		key = slices.Concat(s.prefix, key)
	}
	d, ok, err := s.files.Find(key, sees)
	d.Key = nil
	return d, ok, err
}

// scan is storage.Scratch.Scan.
func (s scratch) scan(lo, hi []byte, reverse bool, sees func(int) bool) *drafts {
	switch {
	case s.shared == nil:
	case len(hi) == 0:
		lo, hi = slices.Concat(s.prefix, lo), binary.BigEndian.AppendUint64(nil, binary.BigEndian.Uint64(s.prefix)+1)
	default:
		lo, hi = slices.Concat(s.prefix, lo), slices.Concat(s.prefix, hi)
	}
	return &drafts{s.files.Scan(lo, hi, reverse, sees), len(s.prefix)}
}

// close passes the store to discard, unless others still use it.
func (s scratch) close(discard func(*storage.Scratch)) {
	if s.shared == nil || s.pool.leave(s.shared) {
		discard(s.files)
	}
}

// drafts is a scan of a scratch.
type drafts struct {
	*storage.Drafts
	prefix int
}

// Draft returns the current change, with the key that its user wrote.
func (d *drafts) Draft() storage.Draft {
	draft := d.Drafts.Draft()
	draft.Key = draft.Key[d.prefix:]
	return draft
}
