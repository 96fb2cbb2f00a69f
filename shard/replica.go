package shard

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// Floor prepares this node to lead: it gives the timestamp above which its clock starts,
// above all that a predecessor, of which ceiling is known, can have given or promised, and above
// the time of day: what is lost of a predecessor that was not heard of lately lies below, too (T16).
func (s *Shard) Floor(ceiling hlc.Timestamp) hlc.Timestamp {
	s.clock.Observe(max(ceiling, commit.Ceiling(s.Visible())))
	floor, _ := s.clock.Next()
	return floor
}

// Beat appends a heartbeat, through the path that commits take, and gives its end.
func (s *Shard) Beat(context.Context) (wal.LSN, error) { return s.pipeline.Heartbeat(nil) }

// ClosedAt is Closed with the end of the log that goes with it: once everything below is
// applied, a standby may serve what is closed.
func (s *Shard) ClosedAt() (closed hlc.Timestamp, end wal.LSN, horizon hlc.Timestamp) {
	closed, end = s.Closed(), s.log.End()
	if _, leading := s.Leading(); !leading {
		end = s.Applied() // which may have grown since: that is no harm
	}
	return closed, end, s.store().Horizon()
}

// OldestSnapshot is the oldest timestamp that is being read here or on standbys behind this
// node, 0 for none.
func (s *Shard) OldestSnapshot() hlc.Timestamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	ts := s.oldestSnapshot()
	if held := s.heldSnapshot(time.Now()); held != math.MaxInt64 && (ts == 0 || held < ts) {
		ts = held
	}
	return ts
}

// oldestSnapshot is OldestSnapshot for who holds s.mu.
func (s *Shard) oldestSnapshot() hlc.Timestamp {
	ts, _ := s.store().OldestSnapshot()
	for t := range s.mu.fixed { // between its statements it has none open
		if at := s.clampSnapshot(t.fixed); ts == 0 || at < ts {
			ts = at
		}
	}
	return ts
}

// HoldSnapshot keeps the garbage horizon at or below what a standby reads; 0 ends it.
func (s *Shard) HoldSnapshot(node string, oldest hlc.Timestamp) { s.hold(node, hold{oldest: oldest}) }

// Export gives one consistent state of the store, for a base copy, to a taker that has the
// parts that has returns; see storage.Store.Export.
func (s *Shard) Export(_ context.Context, begin func(at wal.LSN) error, has func() (storage.Part, error), to storage.Taker) error {
	return s.store().Export(func(p storage.Position) error { return begin(p.LSN) }, has, to)
}

// SizeUpTo estimates the bytes on disk of the parts up to one that ends before end, of all if
// that is empty.
func (s *Shard) SizeUpTo(end []byte) uint64 {
	n, err := s.store().SizeUpTo(end)
	if err != nil {
		return 0 // the node stops, or a copy takes the store's place
	}
	return n
}

// Import replaces the store by a base copy taken at an LSN, for which take gets only what
// differs; see storage.Import. The old one stands until the new one is complete on disk, and
// goes when nobody reads it any more; the caller resets the log.
func (s *Shard) Import(_ context.Context, at wal.LSN, take func(has func(give func(storage.Part) error) error, to storage.Taker) error) error {
	name := s.nextStore()
	dir := s.storeDir(name)
	if err := s.opts.FS.RemoveAll(dir); err != nil {
		return err
	}
	store, err := s.buildStore(name, at, take)
	if err != nil {
		return errors.Join(err, s.opts.FS.RemoveAll(dir))
	}
	return s.swapStore(name, store, at)
}

// buildStore makes a store of a base copy and opens it. One that is damaged is no help to a copy:
// the next one begins with nothing.
func (s *Shard) buildStore(name string, at wal.LSN, take func(has func(give func(storage.Part) error) error, to storage.Taker) error) (*storage.Store, error) {
	from := s.store()
	if s.stores.damaged {
		from = nil
	}
	err := storage.Import(storage.Options{FS: s.opts.FS, Dir: s.storeDir(name), Logger: s.logger}, from,
		func(has func(give func(storage.Part) error) error, to storage.Taker) error {
			return take(has, &spaceCheckedTaker{Taker: to, space: s.space})
		})
	if err != nil {
		s.stores.damaged = errors.Is(err, storage.ErrCorrupt)
		return nil, err
	}
	s.stores.damaged = false
	store, err := s.openStore(name)
	if err != nil {
		return nil, err
	}
	if got := store.Applied().LSN; got != at {
		return nil, errors.Join(types.Errorf("XX001", "a base backup at %v holds the state at %v", at, got), store.Close())
	}
	return store, nil
}

// ErrHalfway says that Import failed when the copy was complete: the shard ends, and its next start
// finds either the copy or the store before it.
var ErrHalfway = errors.New("a base backup was only partly installed")

// swapStore puts a complete store in the place of the one in use. Once it has begun there is no
// way back: all failures are ErrHalfway.
func (s *Shard) swapStore(name string, store *storage.Store, at wal.LSN) error {
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	s.applying.Lock()
	defer s.applying.Unlock()
	if err := s.moveMarker(name); err != nil {
		err = errors.Join(fmt.Errorf("%w: %w", ErrHalfway, err), store.Close())
		s.pipeline.Fail(err)
		return err
	}
	replaced := s.storeDir(s.stores.name)
	s.stores.name = name
	s.logGeneration.Add(1)
	s.mu.Lock()
	old := s.data.Swap(store)
	s.mu.units = newUnits()
	s.catalogs.ResetLocked()
	s.discardCheckpoint()
	s.committed.Store(uint64(at))
	err := s.loadLocked()
	s.pipeline.AnnounceLocked()
	s.mu.Unlock()
	old.Retire(func(error) {
		if err := s.opts.FS.RemoveAll(replaced); err != nil { // the next start tries again
			s.logger.Warn("remove a replaced store", "shard", s.opts.ID, "err", err)
		}
	})
	if err != nil {
		err = fmt.Errorf("%w: load it: %w", ErrHalfway, err)
		s.pipeline.Fail(err)
	}
	return err
}
