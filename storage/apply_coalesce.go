package storage

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
)

// coalescer are records that are applied, and that Pebble has not got yet. One by one each would cost
// a commit, a position and searches of a memtable that has left the processor's caches meanwhile. So
// while nobody reads, small ones wait for one another; whoever looks into Pebble or writes to it hands
// them over first. They are no less durable than a memtable: the log has them.
type coalescer struct {
	nonEmpty atomic.Bool // there is a batch
	accessed atomic.Bool // somebody has, since the last record
	unread   int         // records in a row; the applier's

	mu struct { // taken after Store.apply
		syncutil.Mutex
		batch    *pebble.Batch // without the position
		position [appliedBytes]byte
		err      error // of the batch, which then stays
	}
}

var (
	gatherFrom  = threshold.Of("storage.gatherFrom", 8, 1, 4)               // unread records
	gatherBytes = threshold.Of("storage.gatherBytes", 32<<10, 1<<10, 8<<10) // in a batch; a record has a quarter at most
)

// shouldBuffer tells whether the next record, of so many bytes, is to wait.
func (g *coalescer) shouldBuffer(bytes int) bool {
	if g.unread++; g.accessed.Swap(false) {
		g.unread = 0
	}
	return g.unread >= gatherFrom && bytes <= gatherBytes/4
}

// coalesce is commit for the batch of a record, which ends at a position.
func (s *Store) coalesce(b *pebble.Batch, position [appliedBytes]byte) error {
	if err := s.flushes.admit(b.Len()); err != nil {
		return err
	}
	defer s.gaps.endWrite()
	s.gaps.beginWrite(b)
	g := &s.coalescer
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.batch == nil {
		g.mu.batch = s.db.NewBatchWithSize(2*gatherBytes, keepBatch)
		g.nonEmpty.Store(true)
	}
	if g.mu.err == nil {
		g.mu.position, g.mu.err = position, g.mu.batch.Apply(b, nil)
	}
	if g.mu.batch.Len() < gatherBytes {
		return g.mu.err
	}
	return g.commitLocked()
}

// commitCoalesced gives Pebble all that is applied, for who is inside of the store and about to use it.
func (s *Store) commitCoalesced() error {
	g := &s.coalescer
	if !g.accessed.Load() {
		g.accessed.Store(true)
	}
	return g.commit()
}

// commit hands over what there is.
func (g *coalescer) commit() error {
	if !g.nonEmpty.Load() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.commitLocked()
}

// commitLocked is end with mu held.
func (g *coalescer) commitLocked() error {
	b := g.mu.batch
	if b == nil || g.mu.err != nil {
		return g.mu.err
	}
	if g.mu.err = b.Set(keyApplied, g.mu.position[:], nil); g.mu.err == nil {
		g.mu.err = b.Commit(pebble.NoSync)
	}
	if g.mu.err != nil {
		return g.mu.err
	}
	g.mu.batch = nil
	g.nonEmpty.Store(false)
	return b.Close()
}
