package router

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// ahead returns the greatest observed timestamp if it is ahead of the wall clock, and otherwise 0. Writes
// send it to shards, whose clocks may lag it: a later write must get a greater timestamp (T1).
func (r *Router) ahead() hlc.Timestamp {
	if heard := r.Heard(); heard.Millis() > r.o.Wall() && !seeded("T1 a write is above what was heard") {
		return heard
	}
	return 0
}

// covered says where a gathered snapshot is known to include all acknowledged commits. Its keys are the shards
// that replied. A shard's value lists the silent shards, those that did not reply, that coordinate transactions
// prepared on it. Those transactions may have been acknowledged above the snapshot. Nothing is known of a shard
// that is not a key. A nil map covers all shards that the snapshot is meant for.
type covered map[cluster.ShardID][]cluster.ShardID

// modeFor returns the snapshot mode for a shard, and the silent coordinator shards whose decisions the snapshot
// may lack there. The mode is the argument complete if the snapshot covers the shard, and otherwise
// shardproto.Fresh, in which a newer version restarts the statement.
func (c covered) modeFor(id cluster.ShardID, complete shardproto.SnapshotMode) (shardproto.SnapshotMode, []cluster.ShardID) {
	silent, reported := c[id]
	if c == nil || reported || seeded("T7 a snapshot without a shard refuses what is newer there") {
		return complete, silent
	}
	return shardproto.Fresh, nil
}

// isComplete reports whether the snapshot covers each shard of a map, with the decisions of all coordinator shards.
func (c covered) isComplete(m *cluster.Map) bool {
	return c == nil || !slices.ContainsFunc(serving(m), func(id cluster.ShardID) bool {
		silent, reported := c[id]
		return !reported || len(silent) > 0
	})
}

// gathers batches the requests for snapshots: one gather runs at a time, and all callers that arrive before
// the next one starts share its result.
type gathers struct {
	mu      syncutil.Mutex
	next    *gather // not started yet
	running bool
}

// gather is one collection of a snapshot from all primaries. Its result is valid once done is closed.
type gather struct {
	done    chan struct{}
	at      hlc.Timestamp
	covered covered
	err     error
}

// snapshot returns a timestamp at or above every commit acknowledged before the call, and the shards that it
// covers. It asks all primaries, not only those that the statement needs: a commit acknowledged elsewhere may
// have left intents on the needed shards, which may not know its decision yet.
func (r *Router) snapshot(ctx context.Context) (hlc.Timestamp, covered, error) {
	g := &r.gathers
	g.mu.Lock()
	call := g.next
	if call == nil {
		call = &gather{done: make(chan struct{})}
		g.next = call
	}
	if !g.running {
		g.running = true
		r.work.Go(r.gatherAll)
	}
	g.mu.Unlock()
	select {
	case <-call.done:
		return call.at, call.covered, call.err
	case <-ctx.Done():
		return 0, nil, cancelled(ctx)
	}
}

// gatherAll runs gathers until nobody waits for one.
func (r *Router) gatherAll() {
	g := &r.gathers
	for {
		g.mu.Lock()
		call := g.next
		g.next = nil
		if call == nil {
			g.running = false
			g.mu.Unlock()
			return
		}
		g.mu.Unlock()
		call.at, call.covered, call.err = r.gatherOnce(r.ctx)
		close(call.done)
	}
}

// gatherOnce computes a snapshot as the greatest visible timestamp of all primaries, and advances lagging
// clocks to it. It leaves out a primary that is silent for Limits.GatherSilence.
func (r *Router) gatherOnce(ctx context.Context) (hlc.Timestamp, covered, error) {
	m, err := r.clusterMap()
	if err != nil {
		return 0, nil, err
	}
	r.stats.gathered.Add(1)
	ids := serving(m)
	if seeded("T7 a snapshot asks all shards") {
		ids = ids[:1]
	}
	views, err := r.views(ctx, ids, r.Heard())
	if len(views) == 0 {
		return 0, nil, types.Errorf("57P03", "no shard has reported its clock: %w", err)
	}
	at := r.Heard()
	for _, v := range views {
		at = max(at, v.Visible)
	}
	r.observe(at)
	var behind []cluster.ShardID
	for id, v := range views {
		if v.Clock < at {
			behind = append(behind, id)
		}
	}
	if len(behind) > 0 && !seeded("T7 what commits after a snapshot is above it") {
		r.views(ctx, behind, at) //nolint:errcheck // a shard that is silent now learns it with the first read
	}
	return at, coveredBy(views), nil
}

// coveredBy returns the coverage of a snapshot that was computed from these views.
func coveredBy(views map[cluster.ShardID]shardproto.View) covered {
	out := covered{}
	for id, v := range views {
		out[id] = slices.DeleteFunc(v.Coordinators, func(owner cluster.ShardID) bool {
			_, reported := views[owner]
			return reported || seeded("T7 a snapshot without an owner lacks its participants")
		})
	}
	return out
}

// views asks primaries for their views in parallel, and has them advance their clocks to least. It returns
// the views of those that replied in time, and the joined errors of the others.
func (r *Router) views(ctx context.Context, ids []cluster.ShardID, least hlc.Timestamp) (map[cluster.ShardID]shardproto.View, error) {
	r.stats.roundTrips.Add(1)
	errs := make([]error, len(ids))
	list := make([]shardproto.View, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { list[i], errs[i] = r.viewWithTimeout(ctx, id, least) })
	}
	wg.Wait()
	out := map[cluster.ShardID]shardproto.View{}
	for i, id := range ids {
		if errs[i] != nil {
			r.log.Debug("snapshot without a shard", "shard", id, "err", errs[i])
			continue
		}
		out[id] = list[i]
	}
	return out, errors.Join(errs...)
}

// view advances one primary's clock to least, and returns its view: its clock, its visible timestamp and the
// coordinator shards of its prepared transactions.
func (r *Router) view(ctx context.Context, id cluster.ShardID, least hlc.Timestamp) (shardproto.View, error) {
	text, err := r.queryValue(ctx, primaryOf(id), shardproto.Snapshot, remote.Param{
		Type: types.Int8OID, Format: remote.Text, Value: strconv.AppendUint(nil, uint64(least), 10),
	})
	if err != nil {
		return shardproto.View{}, err
	}
	return shardproto.ParseView(text)
}
