// Package stream copies the rows of moving units from one shard to another.
//
// It is the part of resharding that a shard node runs, not an API for applications, which call the
// SQL procedure helios.reshard instead.
//
// The source serves row versions and a tail of its log over gRPC. The target opens the tail,
// fetches the existing versions over parallel streams, and then applies the tail until it is told
// to stop. Package driver controls the target through SQL functions.
//
// # Files
//
// source.go is the gRPC service. target.go has the SQL functions, and copier.go runs one copy: history.go
// orders each key's versions, progress.go tracks what is durable, and range_reader.go fetches the lists of
// vector indexes. grid.go asks for many tables in one call. catalog.go copies the catalog to a shard that joins.
package stream

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/copystatus"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// Target runs the copies that a shard node receives. It is safe for concurrent use.
type Target struct {
	ctx context.Context // bounds all copies
	o   TargetOptions

	raising  chan struct{}    // has room for the one copy that logs its source's horizon
	throttle throttle.Limiter // of fetched rows; the tail and the catalog are never limited

	mu struct {
		syncutil.Mutex
		copies map[string]*copier // by the key that the driver derives from job and move
	}
}

// TargetOptions connect a Target to its node. All fields but Scheduler are required.
type TargetOptions struct {
	Cluster string // the cluster's name, which sources check
	Shard   *shard.Shard
	Logger  *slog.Logger
	// Dial connects to the replication port of a shard's primary. If the shard has none it fails
	// with gRPC code Unavailable, which makes a copy try again.
	Dial func(cluster.ShardID) (*grpc.ClientConn, error)
	// Durable returns the LSN up to which this node's log would survive a failover.
	Durable func() wal.LSN
	// Scheduler is charged with the copied bytes. It may be nil.
	Scheduler *throttle.Scheduler
}

// NewTarget returns a Target without copies. Copies that it starts end when ctx does.
func NewTarget(ctx context.Context, o TargetOptions) *Target {
	t := &Target{ctx: ctx, o: o, raising: make(chan struct{}, 1)}
	t.throttle.Worker = o.Scheduler.Worker("resharding", throttle.Job)
	t.mu.copies = map[string]*copier{}
	return t
}

// Close stops all copies and waits for them.
func (t *Target) Close() {
	t.mu.Lock()
	keys := slices.Collect(maps.Keys(t.mu.copies))
	t.mu.Unlock()
	for _, key := range keys {
		t.stop(key)
	}
}

// Functions returns the SQL functions through which the reshard driver controls the Target. The
// node registers them with its SQL engine.
func (t *Target) Functions() []*builtin.Func {
	text, number := types.TextOID, types.Int4OID
	return []*builtin.Func{
		shard.RouterFunction("copy_start", types.VoidOID, []types.OID{text, text, number, number}, func(_ context.Context, a []types.Value) (types.Value, error) {
			units, err := shard.ParseUnits(a[1].AsText())
			if err == nil {
				err = t.start(a[0].AsText(), units, cluster.ShardID(a[2].AsInt()), int(a[3].AsInt()))
			}
			return types.Text(""), err
		}),
		shard.RouterFunction("copy_status", text, []types.OID{text}, func(_ context.Context, a []types.Value) (types.Value, error) {
			return types.Text(t.status(a[0].AsText()).String()), nil
		}),
		shard.RouterFunction("copy_reach", text, []types.OID{text, types.Int8OID, text}, func(ctx context.Context, a []types.Value) (types.Value, error) {
			if err := t.adoptSequences(ctx, a[0].AsText(), a[2].AsText()); err != nil {
				return types.Null, err
			}
			return types.Text(t.await(ctx, a[0].AsText(), uint64(a[1].AsInt())).String()), nil
		}),
		shard.RouterFunction("copy_limit", types.VoidOID, []types.OID{types.Int8OID}, func(_ context.Context, a []types.Value) (types.Value, error) {
			t.throttle.SetRate(a[0].AsInt())
			return types.Text(""), nil
		}),
		shard.RouterFunction("copy_stop", types.VoidOID, []types.OID{text}, func(_ context.Context, a []types.Value) (types.Value, error) {
			t.stop(a[0].AsText())
			return types.Text(""), nil
		}),
		shard.RouterFunction("copy_catalog", text, []types.OID{number, types.BoolOID}, func(ctx context.Context, a []types.Value) (types.Value, error) {
			units, err := t.copyCatalog(ctx, cluster.ShardID(a[0].AsInt()), a[1].AsBool())
			return types.Text(shard.FormatUnits(units)), err
		}),
		shard.RouterFunction("copy_safe", types.BoolOID, nil, func(ctx context.Context, _ []types.Value) (types.Value, error) {
			ctx, cancel := context.WithTimeout(ctx, pollTimeout)
			defer cancel()
			return types.Bool(t.awaitDurable(ctx) == nil), nil
		}),
	}
}

// start begins a copy in the background. It is idempotent: it leaves a copy with the same key
// running, unless that copy failed or began in an earlier term.
func (t *Target) start(key string, units []placement.Unit, from cluster.ShardID, streams int) error {
	term, leading := t.o.Shard.Leading()
	if !leading {
		return types.Errorf("57P03", "this node is not the shard's primary")
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.mu.copies[key]; c != nil {
		if c.term == term && c.state.Load() != copystatus.Failed {
			return nil
		}
		c.cancel()
		<-c.done
	}
	c := &copier{target: t, from: from, units: units, term: term, done: make(chan struct{})}
	c.state.Store(copystatus.Copying)
	var ctx context.Context
	ctx, c.cancel = context.WithCancel(t.ctx)
	t.mu.copies[key] = c
	go func() {
		defer close(c.done)
		if err := c.run(ctx, max(1, streams)); err != nil && ctx.Err() == nil {
			t.o.Logger.Warn("reshard copy failed", "move", key, "from", from, "err", err)
			if c.cause = err.Error(); types.CodeOf(err) == "53100" {
				c.cause = copystatus.DiskFullCause(err)
			}
			c.state.Store(copystatus.Failed)
		}
	}()
	return nil
}

// stop ends a copy, if it exists, and waits for it.
func (t *Target) stop(key string) {
	t.mu.Lock()
	c := t.mu.copies[key]
	delete(t.mu.copies, key)
	t.mu.Unlock()
	if c != nil {
		c.cancel()
		<-c.done
	}
}

// status reports the progress of a copy. A copy from an earlier term counts as absent, because a
// failover may have discarded what it ingested.
func (t *Target) status(key string) copystatus.Status {
	t.mu.Lock()
	c := t.mu.copies[key]
	t.mu.Unlock()
	if term, leading := t.o.Shard.Leading(); c == nil || !leading || c.term != term {
		return copystatus.Status{State: copystatus.None}
	}
	s := copystatus.Status{
		State: c.state.Load().(copystatus.State), Rows: c.rows.Load(), Bytes: c.bytes.Load(), Reached: c.progress.reached(t.o.Durable()),
	}
	if s.State == copystatus.Failed {
		s.Cause = c.cause
	}
	return s
}

// adoptSequences advances this shard's sequences to marks, their high-water marks on the source of the copy named
// key. That copy reports no progress until the change is durable.
func (t *Target) adoptSequences(ctx context.Context, key, marks string) error {
	if marks == "" {
		return nil
	}
	if err := t.o.Shard.AdoptSequences(ctx, marks); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.mu.copies[key]; c != nil {
		c.progress.require(t.o.Shard.Log().End())
	}
	return nil
}

// pollTimeout bounds the SQL functions that wait. The driver calls them again, and checks in
// between whether its job was aborted.
const pollTimeout = time.Second

// await waits up to pollTimeout for a copy to reach the source LSN end, and returns its status.
func (t *Target) await(ctx context.Context, key string, end uint64) copystatus.Status {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	for {
		if s := t.status(key); !s.Running() || s.Reached >= end || retry.Sleep(ctx, time.Millisecond) != nil {
			return s
		}
	}
}

// awaitDurable waits until everything that is in the log now would survive a failover.
func (t *Target) awaitDurable(ctx context.Context) error {
	for end := t.o.Shard.Log().End(); t.o.Durable() < end; {
		if err := retry.Sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// dial connects to the primary of a source, and returns the fence for requests to it.
func (t *Target) dial(from cluster.ShardID) (*grpc.ClientConn, *rpc.Fence, error) {
	conn, err := t.o.Dial(from)
	return conn, &rpc.Fence{Cluster: t.o.Cluster, Shard: uint32(from)}, err
}
