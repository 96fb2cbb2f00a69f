package shard

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/transfer"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// storeMarker is the marker file, in the shard's directory, that names the directory of the store. A base
// backup is built next to the store in use, and replaces it by one atomic move of the marker, while readers
// may still use the old one. Without a marker the store is in firstStore.
const (
	storeMarker = "store"
	firstStore  = "db"
)

// Stores owns the directories of a shard's stores: the one in use, the next one that a base backup builds, and the
// checkpoints from which base backups are sent. One goroutine at a time may receive a backup, and many may send.
type Stores struct {
	// Checkpoints is what the backups that this node sends retain.
	Checkpoints *transfer.Checkpoints

	opts    *Options
	space   *diskSpace
	current func() *storage.Store
	swap    func(name string, store *storage.Store, at wal.LSN) error
	fail    func(error)
	wake    chan<- struct{} // starts a round of the collector

	marker     *atomicfs.Marker
	name       string
	unreadable bool // a base backup could not read what it had taken from the store in use

	derivedDamaged atomic.Bool   // the collector must drop the derived data
	replayTo       atomic.Uint64 // the visible timestamp of the store that an earlier state has replaced
}

func (s *Stores) dir(name string) string { return s.opts.FS.PathJoin(s.opts.Dir, name) }

// locate finds the store's directory, and removes those of replaced stores and of backups that cannot be resumed.
func (s *Stores) locate() (err error) {
	fs := s.opts.FS
	if s.Checkpoints, err = transfer.OpenCheckpoints(fs, s.opts.Dir); err != nil {
		return err
	}
	if s.marker, s.name, err = atomicfs.LocateMarker(fs, s.opts.Dir, storeMarker); err != nil {
		return err
	}
	if s.name == "" {
		s.name = firstStore
	}
	all, err := fs.List(s.opts.Dir)
	resumable := s.Progress().Snapshot != 0
	for _, other := range all {
		if needed := other == s.name || resumable && other == s.next(); isStoreDir(other) && !needed {
			err = errors.Join(err, fs.RemoveAll(s.dir(other)))
		}
	}
	if err = errors.Join(err, s.marker.RemoveObsolete()); err != nil {
		return errors.Join(err, s.marker.Close())
	}
	return nil
}

func isStoreDir(name string) bool {
	return name == firstStore || strings.HasPrefix(name, firstStore+".")
}

// hasCopies reports whether a base backup keeps files beside the store in use: a checkpoint to send, a store that is being
// received, or the one that this has replaced.
func (s *Stores) hasCopies() (bool, error) {
	if sends, err := s.Checkpoints.Any(); sends || err != nil {
		return sends, err
	}
	all, err := s.opts.FS.List(s.opts.Dir)
	return len(slices.DeleteFunc(all, func(name string) bool { return !isStoreDir(name) })) > 1, err
}

func (s *Stores) open(name string) (*storage.Store, error) {
	return storage.Open(storage.Options{
		FS: s.opts.FS, Dir: s.dir(name), CacheBytes: s.opts.CacheBytes, Logger: s.opts.Logger, Failed: s.fail,
		Transaction: record.WholeGID, Scheduler: s.opts.Scheduler, Integrity: s.opts.Integrity, DerivedDamaged: s.noteDerivedDamage,
		Expires: tablecodec.IsEvent,
	})
}

func (s *Stores) noteDerivedDamage() {
	s.derivedDamaged.Store(true)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// next returns the directory name for the next base backup.
func (s *Stores) next() string { return fmt.Sprintf("%s.%d", firstStore, s.marker.NextIter()) }

// moveMarker durably makes the named directory that of the store. It syncs the directory's entry first,
// because with one sync for both, a crash could keep only the marker.
func (s *Stores) moveMarker(name string) error {
	if err := syncDir(s.opts.FS, s.opts.Dir); err != nil {
		return err
	}
	return s.marker.Move(name)
}

// Progress returns how much of a base backup has been received, or the zero value.
func (s *Stores) Progress() transfer.Progress {
	p, _ := transfer.ReadProgress(s.opts.FS, s.dir(s.next()))
	return p
}

// Discard deletes what has been received of a base backup.
func (s *Stores) Discard() error {
	if err := transfer.RemoveProgress(s.opts.FS, s.dir(s.next())); err != nil {
		return err
	}
	return s.opts.FS.RemoveAll(s.dir(s.next()))
}

// Stage receives the keys of a base backup from p.Next on into the next store; see storage.Import for take. What
// has arrived stays after an error, unless it is unreadable or the disk is too full.
func (s *Stores) Stage(p transfer.Progress, take func(has func(give func(storage.Part) error) error, to storage.Taker) error) error {
	fs, dir := s.opts.FS, s.dir(s.next())
	if _, begun := transfer.ReadProgress(fs, dir); !begun {
		if err := s.createNext(); err != nil {
			return err
		}
	}
	if err := p.Write(fs, dir); err != nil {
		return err
	}
	opened := false
	reached := func(next []byte) error {
		p.Next = next
		return p.Write(fs, dir)
	}
	err := storage.ResumeImport(storage.Options{FS: fs, Dir: dir, Logger: s.opts.Logger}, p.Next, reached,
		func(has func(give func(storage.Part) error) error, to storage.Taker) error {
			opened = true
			return take(has, &spaceCheckedTaker{Taker: to, space: s.space})
		})
	s.unreadable = !opened || errors.Is(err, storage.ErrCorrupt)
	switch {
	case s.unreadable || types.CodeOf(err) == "53100":
		return errors.Join(err, s.Discard())
	case err != nil:
		return err
	}
	p.Next, p.Complete = nil, true
	return p.Write(fs, dir)
}

// createNext makes the directory of the next store. That begins as a checkpoint of the store in use, so that only
// differences are sent. If the store in use is damaged it begins empty, and the disk must have space for both.
func (s *Stores) createNext() error {
	if err := s.Discard(); err != nil {
		return err
	}
	if !s.unreadable && !s.opts.Integrity.Damaged() {
		err := s.current().Checkpoint(s.dir(s.next()))
		s.unreadable = err != nil
		return err
	}
	size := int64(s.current().Stats().DiskBytes)
	if err := s.space.admit(size / writtenTwice); err != nil {
		return fmt.Errorf("a second copy of the shard needs %d MB: %w", size>>20, err)
	}
	return errors.Join(s.opts.FS.MkdirAll(s.dir(s.next()), 0o755), syncDir(s.opts.FS, s.opts.Dir))
}

// Install replaces the store in use by the one that Stage has completed, which must hold the state at an LSN. The
// old store remains after any error but ErrHalfway. The caller must replace the log.
func (s *Stores) Install(at wal.LSN) error {
	name := s.next()
	store, err := s.open(name)
	if err != nil {
		return errors.Join(err, s.Discard())
	}
	if got := store.Applied().LSN; got != at {
		return errors.Join(types.Errorf("XX001", "a base backup at %v holds the state at %v", at, got), store.Close(), s.Discard())
	}
	if err := s.swap(name, store, at); err != nil {
		return err
	}
	if err := transfer.RemoveProgress(s.opts.FS, s.dir(name)); err != nil {
		s.opts.Logger.Warn("remove the progress of an installed base backup", "err", err)
	}
	return nil
}

// noteSwap is called, with the applier paused, before the store next replaces old. The base backup of a damaged
// node holds an earlier state of the same log, so it lacks commits that readers have been promised.
func (s *Stores) noteSwap(old, next *storage.Store) {
	if s.opts.Integrity.Damaged() && next.Applied().LSN < old.Applied().LSN {
		s.replayTo.Store(max(s.replayTo.Load(), uint64(old.Visible())))
	}
}

// isReplaying reports whether a store has yet to reach the state of the one that it has replaced.
func (s *Stores) isReplaying(store *storage.Store) bool {
	return uint64(store.Visible()) < s.replayTo.Load()
}

// Send is Shard.Export for a standby that has received part of a backup. It continues at received.Next if it still
// has that snapshot, and otherwise takes a new one. It passes the snapshot's number to begin.
func (s *Stores) Send(standby string, received transfer.Progress, begin func(at wal.LSN, snapshot uint64) error,
	has func() (storage.Part, error), to storage.Taker,
) (err error) {
	snapshot, start, begun := received.Snapshot, received.Next, false
	if s.Checkpoints.Find(standby, snapshot) == "" {
		if snapshot, err = s.Checkpoints.Begin(standby, s.checkpoint); err != nil {
			s.opts.Logger.Warn("a base backup has no checkpoint: after an interruption it compares all keys again", "err", err)
		}
		start = nil
	}
	announce := func(p storage.Position) error {
		begun = true
		return begin(p.LSN, snapshot)
	}
	dir := s.Checkpoints.Find(standby, snapshot)
	if dir == "" && snapshot == received.Snapshot {
		return transfer.ErrEvicted
	} else if dir == "" {
		return s.current().Export(announce, has, to)
	}
	err = storage.ExportCheckpoint(storage.Options{FS: s.opts.FS, Dir: dir, Logger: s.opts.Logger}, start, announce, has, to)
	if begun && !integrity.IsDamage(err) {
		return err
	}
	if s.Checkpoints.Find(standby, snapshot) == "" {
		return transfer.ErrEvicted
	}
	if !s.opts.Integrity.Damaged() {
		s.opts.Integrity.Suspect() // the store in use may share the file
	}
	return errors.Join(err, s.Checkpoints.Discard(standby, snapshot))
}

func (s *Stores) checkpoint(dir string) error {
	if s.space.spare() < 0 {
		return transfer.ErrEvicted
	}
	return s.current().Checkpoint(dir)
}
