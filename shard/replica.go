package shard

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/transfer"
	"github.com/heliosdb/helios/wal"
)

// Floor prepares this node for promotion, and returns the timestamp above which its clock starts. That is
// above the wall time, and above all that a predecessor with the given clock ceiling can have issued or
// promised. So the lost commits of a predecessor that has been out of contact are below it too (T16).
func (s *Shard) Floor(ceiling hlc.Timestamp) hlc.Timestamp {
	s.clock.Observe(max(ceiling, commit.Ceiling(s.Visible())))
	floor, _ := s.clock.Next()
	return floor
}

// Beat appends a heartbeat record through the normal commit path, and returns its end LSN.
func (s *Shard) Beat(context.Context) (wal.LSN, error) { return s.pipeline.Heartbeat(nil) }

// ClosedAt returns the closed timestamp, the LSN up to which a standby must apply the log before it may serve
// that timestamp, and the garbage horizon.
func (s *Shard) ClosedAt() (closed hlc.Timestamp, end wal.LSN, horizon hlc.Timestamp) {
	closed, end = s.Closed(), s.log.End()
	if _, leading := s.Leading(); !leading {
		end = s.Applied() // it may have grown since, which is harmless
	}
	return closed, end, s.store().Horizon()
}

// OldestSnapshot returns the oldest snapshot in use on this node or held by its standbys and routers, or 0 if
// there is none.
func (s *Shard) OldestSnapshot() hlc.Timestamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	ts := s.oldestSnapshot()
	if held := s.heldSnapshot(time.Now()); held != math.MaxInt64 && (ts == 0 || held < ts) {
		ts = held
	}
	return ts
}

// oldestSnapshot returns the oldest snapshot in use on this node, or 0. s.mu must be held.
func (s *Shard) oldestSnapshot() hlc.Timestamp {
	ts, _ := s.store().OldestSnapshot()
	for t := range s.mu.fixed { // these have no store snapshot open between statements
		if at := s.clampSnapshot(t.fixed); ts == 0 || at < ts {
			ts = at
		}
	}
	return ts
}

// HoldSnapshot keeps the garbage horizon at or below the oldest snapshot of a standby. An oldest of 0
// releases the hold.
func (s *Shard) HoldSnapshot(node string, oldest hlc.Timestamp) { s.hold(node, hold{oldest: oldest}) }

// Export sends one consistent state of the store to a base backup's receiver. It first calls begin with the state's
// LSN. The callback has yields the parts that the receiver already holds, which are not sent; see
// storage.Store.Export.
func (s *Shard) Export(_ context.Context, begin func(at wal.LSN) error, has func() (storage.Part, error), to storage.Taker) error {
	return s.store().Export(func(p storage.Position) error { return begin(p.LSN) }, has, to)
}

// SizeUpTo estimates the bytes on disk of a base backup's parts up to the key end, or of all parts if end is
// empty.
func (s *Shard) SizeUpTo(end []byte) uint64 {
	n, err := s.store().SizeUpTo(end)
	if err != nil {
		return 0 // the node is stopping, or a base backup is replacing the store
	}
	return n
}

// Import replaces the store by a base backup taken at an LSN. take needs to fetch only the parts that differ
// from the current store; see storage.Import. The old store stays in use until the new one is complete on
// disk, and is removed after its last reader. The caller must reset the log.
func (s *Shard) Import(_ context.Context, at wal.LSN, take func(has func(give func(storage.Part) error) error, to storage.Taker) error) error {
	err := s.Stores.Stage(transfer.Progress{At: at}, take)
	if err != nil {
		return errors.Join(err, s.Stores.Discard())
	}
	return s.Stores.Install(at)
}

// ErrHalfway means that Import failed after the base backup was complete. The shard fails, and its next start
// finds either the new store or the old one.
var ErrHalfway = errors.New("a base backup was only partly installed")

// swapStore replaces the store in use by a complete new one, and reloads the shard's state from it. It cannot
// be undone, so every failure is ErrHalfway.
func (s *Shard) swapStore(name string, store *storage.Store, at wal.LSN) error {
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	s.applying.Lock()
	defer s.applying.Unlock()
	if err := s.Stores.moveMarker(name); err != nil {
		err = errors.Join(fmt.Errorf("%w: %w", ErrHalfway, err), store.Close())
		s.pipeline.Fail(err)
		return err
	}
	replaced := s.Stores.dir(s.Stores.name)
	s.Stores.name = name
	s.logGeneration.Add(1)
	s.mu.Lock()
	s.Stores.noteSwap(s.store(), store)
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
