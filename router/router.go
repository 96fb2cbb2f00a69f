package router

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/liveness"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/internal/monitor/sqlmetrics"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Router presents a cluster's shards to sessions as one database. It implements session.Engine, and is safe
// for concurrent use.
//
// Goroutines: New starts the finisher and the deadlock detector, and each commit may start more to deliver
// its outcome. Close waits for all.
type Router struct {
	o      Options
	log    *slog.Logger
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup // all background goroutines

	heard        atomic.Uint64 // hlc.Timestamp: the greatest that a shard has reported
	acknowledged atomic.Uint64 // hlc.Timestamp: the newest commit acknowledged to a client
	seq          atomic.Uint64 // the last sequence number of a GID
	turn         atomic.Uint32 // rotates the reads of reference tables among the shards
	stats        counters
	asked        askedCells

	catalogs     catalogs
	claims       claims
	gathers      gathers
	viewRequests viewRequests
	sequences    sequenceBlocks
	finished     finisher
	snapshots    snapshots
	balancer     *balancer
	watched      watched

	splitsTenants bool // tests set it, to compare relayed statements with those that the router computes

	mu struct {
		syncutil.Mutex
		sessions map[*session.Info]*sessionState
	}
}

var _ session.Engine = (*Router)(nil)

// Options are the dependencies and limits of a Router. Map and Shards are required.
type Options struct {
	// Map returns the newest cluster map that this process has, or nil before the first.
	Map func() *cluster.Map
	// Refresh fetches the cluster map until its version exceeds newerThan or ctx ends, and returns the
	// newest, which may not be newer. If it is nil, the router relies on Map alone.
	Refresh func(ctx context.Context, newerThan uint64) (*cluster.Map, error)
	// Shards provides connections to the shards, as the role helios_router.
	Shards *remote.Shards
	// Reads provides connections to any node of the only shard, for statements that read, and so makes the
	// router a proxy. If it is nil, reads go through Shards.
	Reads *remote.Shards
	// Led reports to a proxy whether the primary is reachable. If Led is nil, the primary counts as reachable.
	Led func() bool
	// CutQuiet closes the connections of Shards to the node at addr that await a reply and have received
	// nothing since the given time. If it is nil, a balanced read waits for a standby that hangs.
	CutQuiet func(addr string, since time.Time)
	// Incarnation identifies this start of this router, and is unique in the cluster.
	Incarnation uint32
	// NextRowID returns a hidden row ID or transaction ID that is unique in the cluster. If it is nil, the IDs
	// are unique only among routers whose incarnations differ in the low 10 bits.
	NextRowID func(ctx context.Context) (int64, error)
	// Wall is the time in milliseconds since 1970; nil is the machine's clock.
	Wall func() int64
	// AssignUnits stores the owners of a table's units in the cluster map, from which shards adopt them. It
	// returns once the control store has the map. If it is nil, tables with units of their own are refused.
	AssignUnits func(ctx context.Context, table uint32, set cluster.CellSet) error
	// Exclusive runs work under a cluster-wide lock of the given name. If the lock is lost, it cancels work's
	// context and fails with 40001. nil means that there is no other router.
	Exclusive func(ctx context.Context, name string, work func(context.Context) error) error

	// KeepsCopies returns an error while moving rows from a shard in from to a shard in to would leave them on
	// fewer nodes, as when a destination has lost its standby. Background work does not move rows until it
	// succeeds. nil permits every move.
	KeepsCopies func(ctx context.Context, from, to []cluster.ShardID) error

	// Protocol returns the cluster's protocol version as last read, without waiting; nil: the newest.
	Protocol func() protocol.Version

	// Password computes the verifier to store for a clear-text password: see ddl.Env.Password.
	Password func(password string) (verifier string, err error)
	// Procedures implement CALL, by qualified name such as "helios.train".
	Procedures map[string]Procedure
	// Signature returns the parameters of a procedure. It may be nil.
	Signature func(name string) []session.Arg
	// Functions are added to the built-in ones.
	Functions []*builtin.Func
	// Relations are virtual relations in addition to pg_catalog's. Virtual returns their rows, with ok false
	// for a relation that it does not know.
	Relations []*catalog.Relation
	Virtual   func(ctx context.Context, info *session.Info, rel *catalog.Relation) (rows []types.Row, ok bool, err error)

	// OneShard reports whether Map shows only one shard of a larger cluster. Statements that need another
	// shard's rows then fail instead of waiting for a newer map.
	OneShard func() bool

	// Routers are the other routers, whose sessions pg_locks names; nil: there are none.
	Routers *routers.Group
	// Repairs blocks DDL and nextval after a shard has lost commits, until they are safe. It may be nil.
	Repairs *repair.Gate

	// Heartbeats reports the shards that have stopped responding. It may be nil.
	Heartbeats *liveness.Heartbeats
	// StrictZones refuses a row that would be stored outside its zone, and LooseZones stores it with a warning.
	// With neither, it is refused if any shard has a zone.
	StrictZones, LooseZones bool

	// Metrics counts searches and distributed commits, both two-phase and parallel. It may be nil.
	Metrics *sqlmetrics.Router

	// Scheduler paces the background work of the process; nil: the router makes its own.
	Scheduler *throttle.Scheduler

	Logger *slog.Logger
	Limits Limits
}

// Procedure is the implementation of a CALL. Its result is nil unless it returns a row.
type Procedure func(ctx context.Context, info *session.Info, args []session.Arg) (*exec.Result, error)

// Limits bound a statement's buffers, waits and fan-out. Zero values mean the defaults.
type Limits struct {
	BufferBytes   int           // of a result held back until every shard has answered (1 MiB)
	Hold          time.Duration // to wait for a shard without primary (30 s)
	GatherSilence time.Duration // after which a primary is left out of a snapshot (200 ms)
	Decide        time.Duration // to determine or deliver the outcome of a commit (30 s)
	FanoutMax     int           // shards of one statement; 0: no bound
}

func (l Limits) withDefaults() Limits {
	set := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	if l.BufferBytes == 0 {
		l.BufferBytes = 1 << 20
	}
	set(&l.Hold, 30*time.Second)
	set(&l.GatherSilence, 200*time.Millisecond)
	set(&l.Decide, 30*time.Second)
	return l
}

// New makes a Router and loads the catalog from a shard, waiting for one until ctx ends.
func New(ctx context.Context, o Options) (*Router, error) {
	if o.Map == nil || o.Shards == nil {
		return nil, errors.New("router: Options need Map and Shards")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Wall == nil {
		o.Wall = func() int64 { return time.Now().UnixMilli() }
	}
	if o.Exclusive == nil {
		o.Exclusive = func(ctx context.Context, _ string, work func(context.Context) error) error { return work(ctx) }
	}
	o.Limits, o.Scheduler = o.Limits.withDefaults(), cmp.Or(o.Scheduler, throttle.NewScheduler(nil))
	r := &Router{o: o, log: o.Logger}
	r.ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	r.mu.sessions = map[*session.Info]*sessionState{}
	if o.NextRowID == nil {
		r.o.NextRowID = (&clockIDs{wall: r.o.Wall, incarnation: o.Incarnation}).next
	}
	r.sequences.init()
	r.finished.init()
	r.catalogs.init(r)
	r.balancer = newBalancer(r.ctx, &r.o, r.snapshot, &r.snapshots)
	if err := r.reload(ctx, 0); err != nil {
		r.cancel()
		return nil, err
	}
	r.work.Go(func() { r.finished.run(r) })
	r.work.Go(r.watchDeadlocks)
	return r, nil
}

// Interrupt gives up the commits that wait for a shard, so that their sessions and jobs can end. The shards
// finish those commits among themselves. Only Close may follow.
func (r *Router) Interrupt() { r.cancel() }

// Close stops the background work. It waits up to a second for commit outcomes to reach their participants.
// Sessions must have ended.
func (r *Router) Close() {
	stop := time.AfterFunc(time.Second, r.cancel)
	r.balancer.close()
	r.finished.stop()
	r.work.Wait()
	stop.Stop()
	r.cancel()
}

// observe raises the router's greatest known timestamp to one that a shard has reported.
func (r *Router) observe(ts hlc.Timestamp) { raise(&r.heard, ts) }

// raise atomically stores ts in the variable to, if ts is greater than its value.
func raise(to *atomic.Uint64, ts hlc.Timestamp) {
	for {
		old := to.Load()
		if uint64(ts) <= old || to.CompareAndSwap(old, uint64(ts)) {
			return
		}
	}
}

// Heard returns the greatest timestamp that any shard has reported to this router.
func (r *Router) Heard() hlc.Timestamp { return hlc.Timestamp(r.heard.Load()) }

// Begin starts a transaction; it touches no shard.
func (r *Router) Begin(_ context.Context, o session.TxOptions) (session.Tx, error) {
	return r.begin(o), nil
}

// Functions returns Options.Functions, the SQL functions in addition to the built-in ones.
func (r *Router) Functions() []*builtin.Func { return r.o.Functions }

// Call runs the procedure of Options.Procedures with the given name, or fails with 42883.
func (r *Router) Call(ctx context.Context, info *session.Info, name sql.Name, args []session.Arg) (*exec.Result, error) {
	if p, ok := r.o.Procedures[procedureName(name)]; ok {
		res, err := p(ctx, info, args)
		if remote.Disconnected(err) { // no transaction undoes its earlier steps
			return nil, unknownOutcome(err)
		}
		return res, err
	}
	return nil, types.Errorf("42883", "procedure %s does not exist", name.String())
}

// Signature returns the parameters of a procedure, or nil if it is unknown.
func (r *Router) Signature(name sql.Name) []session.Arg {
	if r.o.Signature == nil {
		return nil
	}
	return r.o.Signature(procedureName(name))
}

// procedureName returns a procedure's qualified name. The default schema is helios.
func procedureName(name sql.Name) string {
	if len(name) == 1 {
		return "helios." + name[0]
	}
	return name.String()
}

// refreshMap waits up to a second for a cluster map newer than m, which may be nil. It is no error if none
// arrives.
func (r *Router) refreshMap(ctx context.Context, m *cluster.Map) error {
	r.stats.refreshes.Add(1)
	if r.o.Refresh == nil {
		return nil
	}
	var version uint64
	if m != nil {
		version = m.Version
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := r.o.Refresh(ctx, version); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}

// clusterMap returns the newest cluster map, or 57P03 before the first has arrived.
func (r *Router) clusterMap() (*cluster.Map, error) {
	if m := r.o.Map(); m != nil {
		return m, nil
	}
	return nil, types.Errorf("57P03", "the router has not received the cluster map yet")
}

// serving returns the shards that hold rows, which are the active and the draining ones, in the map's order.
func serving(m *cluster.Map) []cluster.ShardID {
	var ids []cluster.ShardID
	for _, s := range m.Shards {
		if s.State == cluster.Active || s.State == cluster.Draining {
			ids = append(ids, s.ID)
		}
	}
	return ids
}
