package storage

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
)

// gathered are records that are applied, and that Pebble has not got yet. One by one each would cost
// a commit, a position and searches of a memtable that has left the processor's caches meanwhile. So
// while nobody reads, small ones wait for one another; whoever looks into Pebble or writes to it hands
// them over first. They are no less durable than a memtable: the log has them.
type gathered struct {
	some   atomic.Bool // there is a batch
	looked atomic.Bool // somebody has, since the last record
	unread int         // records in a row; the applier's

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

// takes tells whether the next record, of so many bytes, is to wait.
func (g *gathered) takes(bytes int) bool {
	if g.unread++; g.looked.Swap(false) {
		g.unread = 0
	}
	return g.unread >= gatherFrom && bytes <= gatherBytes/4
}

// gather is commit for the batch of a record, which ends at a position.
func (s *Store) gather(b *pebble.Batch, position [appliedBytes]byte) error {
	if err := s.flushes.admit(b.Len()); err != nil {
		return err
	}
	defer s.vacant.end()
	s.vacant.begin(b)
	g := &s.gathered
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.batch == nil {
		g.mu.batch = s.db.NewBatchWithSize(2*gatherBytes, keepBatch)
		g.some.Store(true)
	}
	if g.mu.err == nil {
		g.mu.position, g.mu.err = position, g.mu.batch.Apply(b, nil)
	}
	if g.mu.batch.Len() < gatherBytes {
		return g.mu.err
	}
	return g.handOver()
}

// catchUp gives Pebble all that is applied, for who is inside of the store and about to use it.
func (s *Store) catchUp() error {
	g := &s.gathered
	if !g.looked.Load() {
		g.looked.Store(true)
	}
	return g.end()
}

// end hands over what there is.
func (g *gathered) end() error {
	if !g.some.Load() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.handOver()
}

// handOver is end with mu held.
func (g *gathered) handOver() error {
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
	g.some.Store(false)
	return b.Close()
}
