package storage

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// ErrClosed reports that a store is closed, because another has replaced it or the node is stopping.
var ErrClosed = errors.New("storage: the store is closed")

// refCount counts the references to a store: its owner's, and one for each open snapshot, iterator or call.
// Releasing the last one closes Pebble, so nobody uses a closed database.
type refCount struct {
	count   atomic.Int64 // 0: closed
	closing atomic.Bool  // the owner has released its reference
	onClose func(error)  // gets the result of closing after Retire; may be nil
}

// acquire takes a reference to the store, or returns ErrClosed.
func (s *Store) acquire() error {
	for {
		n := s.refs.count.Load()
		if n == 0 {
			return ErrClosed
		}
		if s.refs.count.CompareAndSwap(n, n+1) {
			return nil
		}
	}
}

// acquireCurrent is acquire for a caller that is about to access Pebble. It also commits the coalesced
// records.
func (s *Store) acquireCurrent() error {
	if err := s.acquire(); err != nil {
		return err
	}
	err := s.commitCoalesced()
	if err != nil {
		s.release()
	}
	return err
}

// release drops a reference, and closes Pebble if that was the last.
func (s *Store) release() {
	if s.refs.count.Add(-1) > 0 {
		return
	}
	err := s.db.Close()
	if err != nil {
		s.logger.Error("close a store behind its last reader", "err", err)
	}
	if s.refs.onClose != nil {
		s.refs.onClose(err)
	}
}

// newIter opens a cursor, which holds a reference to the store until closeIter.
func (s *Store) newIter(o *pebble.IterOptions) (*cursor, error) {
	pending, staged := s.pending.Load(), s.staged.now() // first: acquireCurrent then commits the versions of all that has left the lists
	if err := s.acquireCurrent(); err != nil {
		return nil, err
	}
	it, err := s.watch.open(s.db, o)
	if err != nil {
		s.release()
		return nil, err
	}
	c := cursors.Get().(*cursor)
	c.watchedIter, c.pending, c.staged = it, pending, staged
	return c, nil
}

var cursors = sync.Pool{New: func() any { return new(cursor) }}

func (s *Store) closeIter(it *cursor) error {
	defer s.release()
	err := it.Close()
	*it = cursor{}
	cursors.Put(it)
	return err
}

// Close closes the store without flushing; the shard replays the rest from its log. It returns an error if
// snapshots, iterators or calls are still open, and the last of them then closes Pebble.
func (s *Store) Close() error {
	if s.refs.closing.Swap(true) {
		return ErrClosed
	}
	close(s.watch.closing)
	if n := s.refs.count.Add(-1); n > 0 {
		return fmt.Errorf("storage: closed while %d snapshots, iterators or calls are open", n)
	}
	return s.db.Close()
}

// Retire is Close for a store that another has replaced and that may still be in use. Pebble closes when the
// last reference is released, and that goroutine then calls last, if it is not nil.
func (s *Store) Retire(last func(error)) {
	s.refs.onClose = last
	if !s.refs.closing.Swap(true) {
		close(s.watch.closing)
		s.release()
	}
}
