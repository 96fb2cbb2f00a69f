package storage

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// ErrClosed says that a store is closed: another one has taken its place, or the node stops.
var ErrClosed = errors.New("storage: the store is closed")

// refCount counts the owner of a store and whoever reads or writes it: the database under it is
// closed by the last one, so that nobody meets a closed one.
type refCount struct {
	count   atomic.Int64 // 0: closed
	closing atomic.Bool  // the owner has left
	onClose func(error)  // told how closing went when the owner was not the last; may be nil
}

// acquire counts a user in.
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

// acquireCurrent is enter for who is about to look into Pebble.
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

// release counts a user out.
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

// newIter opens an iterator that counts as a user; closeIter ends it.
func (s *Store) newIter(o *pebble.IterOptions) (*cursor, error) {
	pending, staged := s.pending.Load(), s.staged.now() // before visit hands Pebble the versions of all that has left the lists
	if err := s.acquireCurrent(); err != nil {
		return nil, err
	}
	it, err := s.db.NewIter(o)
	if err != nil {
		s.release()
		return nil, err
	}
	c := cursors.Get().(*cursor)
	c.Iterator, c.pending, c.staged = it, pending, staged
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

// Close flushes nothing: what is not on disk is replayed from the log. Whoever still uses
// the store is an error; the last of them closes it.
func (s *Store) Close() error {
	if s.refs.closing.Swap(true) {
		return ErrClosed
	}
	if n := s.refs.count.Add(-1); n > 0 {
		return fmt.Errorf("storage: closed while %d snapshots, iterators or calls are open", n)
	}
	return s.db.Close()
}

// Retire is Close for a store that another one has replaced: it closes when the last user
// has left, and then calls last, if not nil, from whatever goroutine that is.
func (s *Store) Retire(last func(error)) {
	s.refs.onClose = last
	if !s.refs.closing.Swap(true) {
		s.release()
	}
}
