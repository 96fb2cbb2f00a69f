package storage

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// coalescer buffers applied records that Pebble has not received yet. Committed one by one, each would cost a
// commit, a write of the position, and searches of a memtable that has left the processor's caches. So while
// nobody reads, small records are merged into one batch. Any other access to Pebble commits that batch first.
// The records are as durable as in a memtable, because the log has them.
type coalescer struct {
	nonEmpty atomic.Bool // mu.batch is not nil
	accessed atomic.Bool // Pebble has been accessed since the last record
	unread   int         // consecutive records without an access; only the applier uses it

	mu struct { // taken after Store.apply
		syncutil.Mutex
		batch    *pebble.Batch // without the position
		position [appliedBytes]byte
		err      error // of writing the batch, which is then kept
	}
}

var (
	gatherFrom  = threshold.Of("storage.gatherFrom", 8, 1, 4)               // consecutive records without an access, from which they are buffered
	gatherBytes = threshold.Of("storage.gatherBytes", 32<<10, 1<<10, 8<<10) // size of the merged batch; a buffered record has at most a quarter
)

// shouldBuffer counts the next record, which has the given size, and reports whether to buffer it.
func (g *coalescer) shouldBuffer(bytes int) bool {
	if g.unread++; g.accessed.Swap(false) {
		g.unread = 0
	}
	return g.unread >= gatherFrom && bytes <= gatherBytes/4
}

// coalesce adds the batch of a record that ends at position to the coalescer, and commits that when it is
// full.
func (s *Store) coalesce(b *pebble.Batch, position [appliedBytes]byte) error {
	if err := s.admit(b.Len()); err != nil {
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

// commitCoalesced commits the buffered records to Pebble, for a caller that holds a reference and is about to
// access it.
func (s *Store) commitCoalesced() error {
	g := &s.coalescer
	if !g.accessed.Load() {
		g.accessed.Store(true)
	}
	return g.commit()
}

// commit writes the buffered records, if any, to Pebble.
func (g *coalescer) commit() error {
	if !g.nonEmpty.Load() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.commitLocked()
}

// commitLocked is commit with mu held.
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
