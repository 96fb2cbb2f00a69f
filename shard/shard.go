package shard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/sequence"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/shard/vecstore"
	"github.com/heliosdb/helios/internal/sql/notify"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/wal"
)

// Shard is one node's copy of a shard. Its methods may be called by many goroutines.
//
// Threads: the applier applies committed records; the keeper releases log and, on a primary, logs
// heartbeats and settles transactions that their coordinator left; the collector removes old
// versions. Open starts them, Close waits for them.
//
// Locks: applying and the log latch before mu; no log call while mu is held.
type Shard struct {
	opts   Options
	log    *wal.Log
	data   atomic.Pointer[storage.Store] // replaced by a base copy
	stores stores
	clock  *hlc.Clock
	locks  *txn.Locks
	logger *slog.Logger

	// These parts share mu, so that a commit checks term, ownership and decisions atomically.
	pipeline  *commit.Pipeline
	txns      *txntable.Table
	sequences *sequence.Allocator
	catalogs  *catalogcache.Cache

	applying      syncutil.Mutex               // held while a record is applied, or a base copy put in place
	losses        atomic.Pointer[session.Lost] // what lossy promotions took from the history
	logGeneration atomic.Int64                 // base copies put in place, and cuts of the log: what was read of it before is void
	committed     atomic.Uint64                // LSN: what is below may be applied
	advanced      chan struct{}                // wakes the applier
	notified      notify.Signal                // wakes the readers of notifications
	collector     collector
	ctx           context.Context
	cancel        context.CancelFunc
	threads       sync.WaitGroup
	txids         atomic.Uint64
	counters      counters
	space         *diskSpace
	vectors       *vecstore.Indexes
	builds        indexBuilds

	applier struct {
		changeUnitState chan struct{} // holds one: who has taken it applies, the applier or a lone client
		stuck           bool          // a record could not be applied
	}

	upkeep  syncutil.RWMutex // to read for clean-up, to write for a new store in the place of the old one; before mu
	tables  sync.Map         // *catalog.Relation → *table, of what was read since the catalog last changed
	scans   sync.Map         // types.OID of a table or index → *scanCount
	counted atomic.Pointer[unitCounter]

	mu struct {
		syncutil.Mutex
		units      *units
		dropped    map[placement.Unit]hlc.Timestamp // the last record here that drops rows of a unit
		open       map[string]*Tx                   // by gid: what a coordinator may still commit here
		adopted    uint64                           // ownership version of the map adopted last
		members    uint64                           // and the version in which its set of shards changed last
		roster     roster                           // the shards of that map
		horizon    hlc.Timestamp                    // the primary's for garbage, as a standby heard of it
		draining   bool
		drained    bool              // while draining: no transaction is left
		active     int               // transactions that are open
		holds      map[string]hold   // what standbys and routers read
		fixed      map[*Tx]struct{}  // transactions here that read at one snapshot to their end
		labels     map[txn.ID]string // of sessions of routers that have advisory locks
		checkpoint *checkpointState  // the state that is kept to be compared; nil: none
		led        time.Time         // when this node became primary
		lossy      hlc.Timestamp     // snapshots below are not what they were
	}
}

// Options of a shard. All fields but those that say otherwise are needed.
type Options struct {
	ID     cluster.ShardID
	Slots  int    // size of the cluster's slot table; 0 for a cluster of its own, see OwnAll
	FS     vfs.FS // vfs.Default if nil
	Dir    string // wal/ and the store lie under it
	Wall   func() int64
	Logger *slog.Logger

	CacheBytes   int64         // 64 MiB if 0
	SegmentBytes int64         // of the log, 64 MiB if 0
	LockTimeout  time.Duration // none if 0
	// FreeBytesMin of the disk are not written to (53100): 0 for a default by the disk's size,
	// negative for none.
	FreeBytesMin int64
	// TxMemory bounds what open transactions hold; nil: nothing does.
	TxMemory *txn.Budget
	// TxSpillBytes is what a transaction changes in memory before that goes to files; if 0 it is
	// 256 MiB, and no more than a quarter of TxMemory.
	TxSpillBytes int64
	// VectorCacheBytes bounds the cache that the vector indexes share; 1 GiB if 0.
	VectorCacheBytes int64
	// OutOfLine reports whether the protocol version permits rows stored out of line; nil: it does.
	OutOfLine func() bool
	// StoredLists reports whether it permits the stored lists of vector indexes; nil: it does.
	StoredLists func() bool
	// ListBlocks reports whether it permits those lists in the layout of their scan; nil: it does.
	ListBlocks func() bool
	// Busy is wal.Options.Busy. While it is true, large transactions also pause for small ones.
	Busy func() bool
	// Lease tells whether this node may still serve as primary; nil: always.
	Lease func() bool
	// AskClosed has the primary tell its closed timestamp now, not with its next heartbeat: a reader
	// on this standby waits for it. It must not block; nil: nobody is asked.
	AskClosed func()
	// Peers reaches other shards for the outcome of distributed transactions; nil when
	// the shard is a cluster of its own.
	Peers Peers
	// OnFlush is told what is durable on this node, in order; nil makes the shard
	// standalone: what is durable is committed.
	OnFlush func(wal.LSN)
	// Undo asks the control store to give units back whose move stands still after its
	// reads-off record; nil where nothing moves.
	Undo func(ctx context.Context, units []placement.Unit) error
	// OnApply is told that the applier got on; it must not block.
	OnApply func()
	// Relations are virtual relations that the node adds to every catalog.
	Relations []*catalog.Relation
	// Hold tells below which LSN others no longer need the log; nil: nobody needs it.
	Hold func() wal.LSN
	// Fatal is told once that the log or the store failed: the process must end.
	Fatal func(error)
}

// Peers reaches the primaries of other shards.
type Peers interface {
	// Outcome asks the owner what became of a distributed transaction; an undecided one
	// will not commit at or below at.
	Outcome(ctx context.Context, gid twophase.GID, at hlc.Timestamp) (twophase.Outcome, error)
	// Decide has the owner decide: committed, or aborted from now on.
	Decide(ctx context.Context, gid twophase.GID) (twophase.Outcome, error)
	// Resolve tells a participant the outcome.
	Resolve(ctx context.Context, shard cluster.ShardID, gid twophase.GID, o twophase.Outcome) error
}

// counters count what the promises about costs are made of.
type counters struct {
	restarts atomic.Int64
	accesses accessLog
}

var txSpillBytes = threshold.Of[int64]("shard.txSpillBytes", 256<<20, 32<<10, 512<<10)

// Open opens or makes a shard's data on this node. It follows: Lead makes it primary.
func Open(o Options) (*Shard, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Shard{
		opts: o, logger: o.Logger, clock: hlc.New(o.Wall), locks: txn.NewLocks(time.Second, o.TxMemory),
		advanced: make(chan struct{}, 1), collector: collector{wake: make(chan struct{}, 1)},
		space: &diskSpace{fs: o.FS, dir: o.Dir, min: o.FreeBytesMin},
	}
	if s.opts.TxSpillBytes == 0 {
		s.opts.TxSpillBytes = min(txSpillBytes, o.TxMemory.Limit()/4)
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	connectParts(s)
	s.mu.dropped = map[placement.Unit]hlc.Timestamp{}
	s.mu.open = map[string]*Tx{}
	s.mu.holds = map[string]hold{}
	s.mu.fixed = map[*Tx]struct{}{}
	s.mu.labels = map[txn.ID]string{}
	s.mu.units = newUnits()
	s.vectors = vecstore.New(s.ctx, vectorHost{s}, o.VectorCacheBytes, o.Logger.With("shard", o.ID))
	s.applier.changeUnitState = make(chan struct{}, 1)
	s.applier.changeUnitState <- struct{}{}
	s.locks.Reset(commit.NotPrimary())
	if err := s.open(); err != nil {
		s.cancel()
		return nil, err
	}
	s.threads.Go(s.runApplier)
	s.threads.Go(s.runMaintenance)
	s.threads.Go(s.runCollector)
	s.threads.Go(s.vectors.Maintain)
	return s, nil
}

// connectParts creates the parts that share the shard's mutex.
func connectParts(s *Shard) {
	o := commit.Options{
		Mu: &s.mu.Mutex, Clock: s.clock, Closing: s.ctx.Done(),
		Lease: s.opts.Lease, Fatal: s.opts.Fatal, AskClosed: s.opts.AskClosed,
		Horizon:       func() hlc.Timestamp { return s.store().Horizon() },
		DrainedLocked: func() bool { return s.mu.draining && s.mu.drained },
	}
	if s.opts.OnFlush == nil {
		o.ApplyInline = s.applyFlushed
	}
	s.pipeline = commit.New(o)
	s.sequences = sequence.New(&s.mu.Mutex, s.pipeline, s.ownsSequence)
	s.catalogs = catalogcache.New(&s.mu.Mutex, s.store, s.withVirtual)
	s.txns = txntable.New(txntable.Options{
		ID: s.opts.ID, Mu: &s.mu.Mutex, Pipeline: s.pipeline, Clock: s.clock, Locks: s.locks, Peers: s.opts.Peers, Logger: s.logger,
		ForgettableLocked: s.forgettable, OldestSnapshotLocked: s.oldestSnapshot,
		RemovedLocked: func(id twophase.ShardID) bool { return s.mu.roster.lacks(id) },
		EarlyRelease:  earlyRelease{s.locks, s.store, s.Catalog}.plan,
		IntentAt:      func(key []byte) (storage.Intent, bool, error) { return s.store().IntentAt(key) },
		OpenLocked:    func(transaction string) bool { return s.mu.open[transaction] != nil },
	})
}

func (s *Shard) open() error {
	dir := func(name string) string { return s.opts.FS.PathJoin(s.opts.Dir, name) }
	if err := s.opts.FS.MkdirAll(s.opts.Dir, 0o700); err != nil {
		return err
	}
	if err := s.opts.FS.RemoveAll(dir(spillDir)); err != nil {
		return err
	}
	if err := s.openStores(); err != nil {
		return err
	}
	err := s.space.checkStartup() // with what is left over gone
	if err != nil {
		return errors.Join(err, s.stores.marker.Close())
	}
	store, err := s.openStore(s.stores.name)
	if err != nil {
		return errors.Join(err, s.stores.marker.Close())
	}
	s.data.Store(store)
	onFlush := s.opts.OnFlush
	if onFlush == nil {
		onFlush = s.Advance
	}
	s.log, err = wal.Open(wal.Options{
		FS: s.opts.FS, Dir: dir("wal"), SegmentBytes: s.opts.SegmentBytes, Logger: s.logger,
		OnFlush: onFlush, Busy: s.opts.Busy, Fatal: s.pipeline.Fail,
	})
	if err == nil {
		s.pipeline.SetLog(s.log)
		s.locks.OnWait = s.log.NoteLockWait
		s.mu.Lock()
		err = s.loadLocked()
		s.mu.Unlock()
	}
	if err != nil {
		err = errors.Join(err, store.Close(), s.stores.marker.Close())
		if s.log != nil {
			err = errors.Join(err, s.log.Close())
		}
		return fmt.Errorf("open shard in %s: %w", path.Clean(s.opts.Dir), err)
	}
	if s.opts.OnFlush == nil {
		s.Advance(s.log.Flushed())
	}
	return nil
}

// Close stops the shard. What was appended is on disk afterwards; what is not applied
// is applied from the log at the next start.
func (s *Shard) Close() error {
	s.returnReserves()
	s.StepDown()
	s.cancel()
	s.applier.changeUnitState <- <-s.applier.changeUnitState // a client that applies has ended, and no other begins
	s.threads.Wait()
	s.mu.Lock()
	s.discardCheckpoint()
	s.mu.Unlock()
	return errors.Join(s.log.Close(), s.store().Close(), s.stores.marker.Close())
}

// store is the store in use. A base copy may take its place meanwhile: the old one then
// answers as long as somebody is inside, and with storage.ErrClosed afterwards.
func (s *Shard) store() *storage.Store { return s.data.Load() }

// Log is the shard's log, for replication.
func (s *Shard) Log() *wal.Log { return s.log }

// ID is the shard's number.
func (s *Shard) ID() cluster.ShardID { return s.opts.ID }

// Clock is the shard's clock.
func (s *Shard) Clock() *hlc.Clock { return s.clock }

// Relations are the virtual relations that the shard adds to its catalogs.
func (s *Shard) Relations() []*catalog.Relation {
	return slices.Concat(ownRelations(), s.opts.Relations)
}

// WaitVisible returns when everything at or below ts is applied here.
func (s *Shard) WaitVisible(ctx context.Context, ts hlc.Timestamp) error {
	return s.pipeline.Wait(ctx, func() (bool, error) { return s.Visible() >= ts || s.pipeline.ClosedLocked() >= ts, nil })
}

// Applied is the LSN below which every record is applied.
func (s *Shard) Applied() wal.LSN { return s.pipeline.Applied() }

// Visible is the greatest timestamp of what is applied.
func (s *Shard) Visible() hlc.Timestamp { return s.store().Visible() }

// Leading tells whether this node is primary, and in which term.
func (s *Shard) Leading() (term uint32, ok bool) { return s.pipeline.Leading() }

// Stats are counters that only grow while the process runs.
type Stats struct {
	LogWrites int64 // records appended as primary
	Restarts  int64 // statements that ran again above a newer version
	Log       wal.Stats
	Store     storage.Stats
}

// Stats returns the shard's counters.
func (s *Shard) Stats() Stats {
	return Stats{
		LogWrites: s.pipeline.Appended(), Restarts: s.counters.restarts.Load(),
		Log: s.log.Stats(), Store: s.store().Stats(),
	}
}
