// Package driver runs reshard jobs: it adds and removes shards, and moves units between shards.
//
// It is the part of resharding that a router process runs, not an API for applications, which call
// the SQL procedure helios.reshard instead.
//
// Package reshard decides each step. This package carries the steps out, with SQL calls on shards
// and compare-and-set writes to the control store. Jobs live in the control store, so any router
// can resume a job when the router that drove it fails.
//
// # Terms
//
//   - A job's head is its stored document without the moves. Its controls are the fields that operators set:
//     abort, pause and rate limit.
//   - A lane runs one of a job's concurrent moves.
//   - The lowest shard, the serving shard with the lowest ID, has duties for the whole cluster: it holds the
//     clients' advisory locks and prepared transactions. While the map marks it as yielding, it accepts no new
//     ones, so that another shard can become the lowest.
//
// # Files
//
// driver.go holds the lease and runs jobs. jobs.go submits and controls them, request.go validates them, and
// jobstore.go stores them. plan.go surveys the cluster, with the sizes and loads of usage.go; rehash.go first
// waits for tables that are in one slot. join.go adds a shard, and leave.go removes one. mover.go carries out
// the effects of a move: compare.go verifies the copy, standbys.go checks that the target has enough
// standbys, control.go applies pauses and rate limits, and ownership.go makes the cutover. lane.go lets moves
// run side by side, and pacer.go divides rates among them. balancer.go starts jobs automatically.
package driver

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// Driver starts, aborts and runs reshard jobs. It keeps no state of its own and is safe for
// concurrent use.
type Driver struct{ o Options }

// Options connect a Driver to its router. All fields but AddShards are required.
type Options struct {
	Store  consensus.Store
	Logger *slog.Logger

	// Map returns the newest cluster map that the router has seen.
	Map func() *cluster.Map
	// Refresh waits for a map above a version. If ctx ends first, it returns the newest one.
	Refresh func(ctx context.Context, newerThan uint64) (*cluster.Map, error)
	// Registered lists the nodes that have registered, including those that are not in the map.
	Registered func(context.Context) ([]consensus.Node, error)
	// AddShards starts the nodes of new shards. It is nil if the operator starts them.
	AddShards func(context.Context, []cluster.ShardID) error
	// Weight is the weight that a new shard gets.
	Weight int
	// Features are the router's feature flags.
	Features feature.Set

	// Query runs a statement on a shard's primary and returns its single value as text.
	Query func(ctx context.Context, id cluster.ShardID, text string, args ...string) (string, error)
	// QueryRows runs a query in one database of the node at an SQL address.
	QueryRows func(ctx context.Context, addr string, database types.OID, text string) ([]types.Row, error)
	// Conn returns a connection to a shard's primary. The driver discards it after use.
	Conn func(context.Context, cluster.ShardID) (*remote.Conn, error)

	// Catalog returns the router's cached catalog.
	Catalog func() *catalog.Catalog
	// Renew brings the cached catalog up to date.
	Renew func(context.Context) error
	// SpreadKeys builds the global unique indexes, which a cluster of one shard does not need.
	SpreadKeys func(context.Context) error
	// Rehash advances the spreading of tables that are in one slot, as the job's controls permit. It
	// returns the name of the table that is next or in progress, or "" if none is left. It may be nil.
	Rehash func(context.Context, *reshard.Job) (table string, err error)
}

// New returns a Driver. It does nothing in the background until Run is called.
func New(o Options) *Driver { return &Driver{o} }

// Run drives unfinished jobs until ctx ends. Every router calls it with a unique holder name; a
// lease in the control store elects one of them, and passes to another after ttl without renewal.
func (d *Driver) Run(ctx context.Context, holder string, ttl time.Duration) {
	lock := consensus.NewLock(d.o.Store, "reshard", holder, ttl)
	for {
		if err := lock.Run(ctx, d.pollJobs); err != nil && ctx.Err() == nil {
			d.o.Logger.Info("reshard driver interrupted, retrying", "err", err)
		}
		if retry.Sleep(ctx, time.Second) != nil {
			return
		}
	}
}

// pollJobs runs jobs as they appear, until one fails or ctx ends with the lease.
func (d *Driver) pollJobs(ctx context.Context) error {
	balancer := autoBalancer{Driver: d, checked: time.Now()}
	changed := make(chan struct{}, 1)
	ctx, cancel := context.WithCancel(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel()
	watch.Go(func() { d.watchJobs(ctx, changed) })
	for {
		if err := d.runUnfinished(ctx); err != nil {
			return err
		}
		if err := balancer.tick(ctx); err != nil && ctx.Err() == nil {
			d.o.Logger.Warn("the balancer could not check the cluster", "err", err)
		}
		select {
		case <-changed:
		case <-time.After(retry.UntilTick(idleEvery)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// idleEvery is how often a driver without a job prunes old ones, and lets the balancer look.
const idleEvery = time.Second

// watchJobs signals each change of a job's head, until ctx ends.
func (d *Driver) watchJobs(ctx context.Context, changed chan<- struct{}) {
	// It ends early only at a head that it cannot read, which runUnfinished reports.
	_ = consensus.Jobs[jobHead](d.o.Store).Watch(ctx, func([]consensus.Entry[jobHead]) {
		select {
		case changed <- struct{}{}:
		default:
		}
	})
}

func (d *Driver) runUnfinished(ctx context.Context) error {
	jobs, err := jobHeads(ctx, d.o.Store)
	if err != nil {
		return err
	}
	for _, head := range jobs {
		if head.State.Ended() {
			continue
		}
		job, calls, err := d.Open(ctx, head.ID)
		if err != nil {
			return err
		}
		if err := reshard.NewManager(calls, d.o.Logger).Run(ctx, &job); err != nil {
			return err
		}
	}
	return pruneJobs(ctx, d.o.Store, jobs)
}

// Open loads a job, and returns it with the calls through which a reshard.Manager advances it. The calls are for
// one goroutine. Their Save fails if another driver has meanwhile stored a move that Save must write.
func (d *Driver) Open(ctx context.Context, id uint64) (reshard.Job, reshard.Calls, error) {
	job, stored, err := openJob(ctx, d.o.Store, id)
	if err != nil {
		return reshard.Job{}, nil, err
	}
	shared := &sharedJob{turn: newTurn(), storedJob: stored}
	return job, &jobMover{mover: &mover{Driver: d, stored: shared}, sealing: newTurn(), pacer: newPacer(&d.o)}, nil
}
