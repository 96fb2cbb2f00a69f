package shard

import (
	"cmp"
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
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/shard/sequence"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/notify"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/wal"
)

// Shard is one node's replica of a shard: its log, its store and the state derived from them. It is safe for
// concurrent use.
//
// Goroutines: the applier applies committed records. The maintenance worker releases log and, on a primary,
// logs heartbeats and resolves transactions that their coordinator abandoned. The collector removes old
// versions. Open starts them, and Close waits for them.
//
// Lock order: applying and the log latch come before mu. The log must not be called while mu is held.
type Shard struct {
	// VectorOrders describes the sorted codes that this node keeps for its searches, for helios.vector_orders.
	VectorOrders func() []vecstore.OrderStatus

	// Stores sends and receives base backups that can be resumed.
	Stores *Stores

	opts   Options
	log    *wal.Log
	data   atomic.Pointer[storage.Store] // replaced by a base backup
	clock  *hlc.Clock
	locks  *txn.Locks
	logger *slog.Logger

	// These parts share mu, so that a commit checks term, ownership and decisions atomically.
	pipeline  *commit.Pipeline
	txns      *txntable.Table
	sequences *sequence.Allocator
	catalogs  *catalogcache.Cache

	applying      syncutil.Mutex               // held while a record is applied or a base backup is installed
	losses        atomic.Pointer[session.Lost] // the timestamp ranges that lossy promotions have lost
	logGeneration atomic.Int64                 // counts base backups installed and log truncations, which invalidate records read earlier
	committed     atomic.Uint64                // the commit LSN: records below it may be applied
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
		token chan struct{} // holds one token, whose taker applies: the applier or an inline commit
		stuck bool          // a record could not be applied
	}

	upkeep  syncutil.RWMutex // shared by maintenance, exclusive to replace the store; taken before mu
	tables  sync.Map         // *catalog.Relation → *table; cleared when the catalog changes
	scans   sync.Map         // types.OID of a table or index → *scanCount
	spaces  spaceCache
	counted atomic.Pointer[unitCounter]

	mu struct {
		syncutil.Mutex
		units      *units
		dropped    map[placement.Unit]hlc.Timestamp // the timestamp of the last record that dropped rows of each unit
		open       map[string]*Tx                   // by gid: the transactions that a router may still commit here
		adopted    uint64                           // ownership version of the map adopted last
		members    uint64                           // the ownership version in which the set of shards last changed
		roster     roster                           // the shards of that map
		horizon    hlc.Timestamp                    // on a standby: the primary's garbage horizon
		draining   bool
		drained    bool              // while draining: no transaction is left
		active     int               // the number of open transactions
		holds      map[string]hold   // the oldest snapshots of standbys and routers
		fixed      map[*Tx]struct{}  // local transactions that read at one snapshot until they end
		labels     map[txn.ID]string // routers' names for their sessions that hold advisory locks
		checkpoint *checkpointState  // the checkpoint state kept for comparison, or nil
		led        time.Time         // when this node became primary
		lossy      hlc.Timestamp     // snapshots below this may lack commits that a failover lost
	}
}

// Options configure a shard. A field is required unless its comment gives a default.
type Options struct {
	ID     cluster.ShardID
	Slots  int    // size of the cluster's slot table; 0 for a standalone shard, see OwnAll
	FS     vfs.FS // vfs.Default if nil
	Dir    string // contains wal/ and the store
	Wall   func() int64
	Logger *slog.Logger // discards everything if nil

	CacheBytes   int64         // 64 MiB if 0
	SegmentBytes int64         // of the log, 64 MiB if 0
	LockTimeout  time.Duration // none if 0
	// FreeBytesMin is the free disk space below which writes fail with 53100. 0 selects a default by the
	// disk's size, and a negative value disables the check.
	FreeBytesMin int64
	// TxMemory bounds the memory of all open transactions; nil means no bound.
	TxMemory *txn.Budget
	// TxSpillBytes is the size at which a transaction's changes spill from memory to files. If 0, it is 256
	// MiB, but at most a quarter of TxMemory.
	TxSpillBytes int64
	// VectorCacheBytes bounds the cache that the vector indexes share; 1 GiB if 0.
	VectorCacheBytes int64
	// OutOfLine lets tests keep all rows inline by returning false.
	OutOfLine func() bool
	// StoredLists lets tests keep the lists of vector indexes in memory by returning false.
	StoredLists func() bool
	// Busy reports whether the machine is short of processor time; see wal.Options.Busy. If it is nil, large
	// transactions never pause for small ones.
	Busy func() bool
	// Scheduler paces the node's background work; nil: the shard makes its own.
	Scheduler *throttle.Scheduler
	// Lease reports whether this node may still serve as primary; nil: always.
	Lease func() bool
	// AskClosed asks the primary to send its closed timestamp now instead of with its next heartbeat, because
	// a reader on this standby waits for it. It must not block, and may be nil.
	AskClosed func()
	// Peers reaches other shards for the outcomes of distributed transactions. It is nil if the shard is the
	// whole cluster.
	Peers Peers
	// OnFlush is called, in order, with each LSN up to which this node's log is durable. If it is nil the
	// shard is standalone, and durable records count as committed.
	OnFlush func(wal.LSN)
	// Undo asks the control store to return units to this shard when their move has stalled after the
	// reads-off record. It is nil where nothing moves.
	Undo func(ctx context.Context, units []placement.Unit) error
	// OnApply is called after the applier has made progress. It must not block, and may be nil.
	OnApply func()
	// Relations are virtual relations that the node adds to every catalog.
	Relations []*catalog.Relation
	// Hold returns the LSN from which others still need the log; nil: nobody needs it.
	Hold func() wal.LSN
	// Fatal is called once if the log or the store fails. The process must then exit.
	Fatal func(error)
	// Integrity learns of damaged files, and checks the log and the store in the background. It may be nil.
	Integrity *integrity.Monitor
}

// Peers reaches the primaries of other shards.
type Peers interface {
	// Outcome asks the coordinator shard for the outcome of a distributed transaction. An undecided one will
	// not commit at or below at.
	Outcome(ctx context.Context, gid twophase.GID, at hlc.Timestamp) (twophase.Outcome, error)
	// Decide asks the coordinator shard for the outcome of a transaction, and makes it abort one that has none. The
	// result is Undecided while the transaction's client or router may still decide; see Shard.Decide.
	Decide(ctx context.Context, gid twophase.GID) (twophase.Outcome, error)
	// Resolve delivers a transaction's outcome to a participant.
	Resolve(ctx context.Context, shard cluster.ShardID, gid twophase.GID, o twophase.Outcome) error
}

// counters holds the shard's statistics of statement restarts, and of sampled accesses and statements.
type counters struct {
	restarts atomic.Int64
	accesses accessLog
	tenants  tenantLog
}

var txSpillBytes = threshold.Of[int64]("shard.txSpillBytes", 256<<20, 32<<10, 512<<10)

// Open opens or creates a shard's data on this node, and starts its goroutines. The shard begins as a
// standby; Lead makes it primary.
func Open(o Options) (*Shard, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Scheduler = cmp.Or(o.Scheduler, throttle.NewScheduler(o.Busy))
	s := &Shard{
		opts: o, logger: o.Logger, clock: hlc.New(o.Wall), locks: txn.NewLocks(time.Second, o.TxMemory),
		advanced: make(chan struct{}, 1), collector: newCollector(),
		space: &diskSpace{fs: o.FS, dir: o.Dir, min: o.FreeBytesMin},
	}
	if s.opts.TxSpillBytes == 0 {
		s.opts.TxSpillBytes = min(txSpillBytes, o.TxMemory.Limit()/4)
	}
	s.locks.Overflow = txn.Overflow{
		Admits: isRowOrValueLock, Ordered: isValueLock, Bytes: s.opts.TxSpillBytes / 8,
		Open:    func() (*storage.Scratch, error) { return s.opts.openSpill(s.txids.Add(1), storage.OpenSmallScratch) },
		Discard: func(files *storage.Scratch) { s.threads.Go(files.Close) },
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
	s.vectors.Scheduler, s.VectorOrders = o.Scheduler, s.vectors.Orders.Statuses
	s.applier.token = make(chan struct{}, 1)
	s.applier.token <- struct{}{}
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

// connectParts creates the components that share the shard's mutex: the commit pipeline, sequences, the
// catalog cache and the transaction table.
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
	s.Stores = &Stores{opts: &s.opts, space: s.space, current: s.store, swap: s.swapStore, fail: s.pipeline.Fail, wake: s.collector.wake}
	if err := s.Stores.locate(); err != nil {
		return err
	}
	err := s.space.checkStartup() // after leftover files are removed
	if err != nil {
		return errors.Join(err, s.Stores.marker.Close())
	}
	store, err := s.Stores.open(s.Stores.name)
	if err != nil {
		return errors.Join(err, s.Stores.marker.Close())
	}
	s.data.Store(store)
	onFlush := s.opts.OnFlush
	var obsolete storage.Position
	if onFlush == nil { // no other node reads the log
		onFlush, obsolete = s.Advance, store.Applied()
	}
	s.log, err = wal.Open(wal.Options{
		FS: s.opts.FS, Dir: dir("wal"), SegmentBytes: s.opts.SegmentBytes, Logger: s.logger,
		OnFlush: onFlush, Busy: s.opts.Busy, Fatal: s.pipeline.Fail, Integrity: s.opts.Integrity,
		Obsolete: obsolete.LSN, ObsoleteTerm: obsolete.Term,
	})
	if err == nil {
		s.pipeline.SetLog(s.log)
		s.locks.OnWait = s.log.NoteLockWait
		s.mu.Lock()
		if err = s.loadLocked(); err != nil && s.Stores.derivedDamaged.Swap(false) {
			err = errors.Join(store.DropDerived(s.ctx), s.loadLocked())
		}
		s.mu.Unlock()
	}
	if err != nil {
		err = errors.Join(err, store.Close(), s.Stores.marker.Close())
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

// Close stops the shard and waits for its goroutines. All appended records are durable afterwards; unapplied
// ones are replayed at the next start.
func (s *Shard) Close() error {
	s.returnReserves()
	s.StepDown()
	s.cancel()
	s.applier.token <- <-s.applier.token // wait for an inline commit that is applying; no other can start
	s.threads.Wait()
	s.mu.Lock()
	s.discardCheckpoint()
	s.mu.Unlock()
	return errors.Join(s.log.Close(), s.store().Close(), s.Stores.marker.Close())
}

// store returns the store in use. A base backup may replace it at any time: the old store then keeps working
// while it has readers, and returns storage.ErrClosed afterwards.
func (s *Shard) store() *storage.Store { return s.data.Load() }

// Log returns the shard's write-ahead log, for replication.
func (s *Shard) Log() *wal.Log { return s.log }

// ID returns the shard's number.
func (s *Shard) ID() cluster.ShardID { return s.opts.ID }

// Clock returns the shard's hybrid logical clock.
func (s *Shard) Clock() *hlc.Clock { return s.clock }

// Relations returns the virtual relations that the shard and its node add to every catalog.
func (s *Shard) Relations() []*catalog.Relation {
	return slices.Concat(ownRelations(), s.opts.Relations)
}

// WaitVisible waits until every commit at or below ts is applied on this node.
func (s *Shard) WaitVisible(ctx context.Context, ts hlc.Timestamp) error {
	return s.pipeline.Wait(ctx, func() (bool, error) { return s.Visible() >= ts || s.pipeline.ClosedLocked() >= ts, nil })
}

// Applied returns the LSN below which every record is applied.
func (s *Shard) Applied() wal.LSN { return s.pipeline.Applied() }

// Visible returns the greatest timestamp among the applied records.
func (s *Shard) Visible() hlc.Timestamp { return s.store().Visible() }

// Leading reports whether this node is primary, and in which term.
func (s *Shard) Leading() (term uint32, ok bool) { return s.pipeline.Leading() }

// Stats are counters that only grow while the process runs.
type Stats struct {
	LogWrites int64 // records appended as primary
	Restarts  int64 // statements rerun at a later snapshot after a write conflict
	Log       wal.Stats
	Store     storage.Stats
	// OldestPrepared is the age of the oldest undecided prepared transaction, or 0. Unlike the others, it can fall.
	OldestPrepared time.Duration
	OldestSnapshot OldestSnapshot

	// VectorBacklog is the number of rows that the maintenance of vector indexes has yet to move to other lists.
	VectorBacklog int64
	// DiskFree and DiskTotal are the bytes of the disk at their last measurement, or 0 if the shard does not watch them.
	DiskFree, DiskTotal int64
}

// Stats returns the shard's counters.
func (s *Shard) Stats() Stats {
	free, total := s.space.lastUsage()
	return Stats{
		LogWrites: s.pipeline.Appended(), Restarts: s.counters.restarts.Load(),
		Log: s.log.Stats(), Store: s.store().Stats(), OldestPrepared: s.txns.OldestAge(s.clock.Last()),
		OldestSnapshot: oldestSnapshot(s),
		VectorBacklog:  s.vectors.Backlog(), DiskFree: free, DiskTotal: total,
	}
}
