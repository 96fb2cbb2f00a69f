package router

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// ahead gives the greatest timestamp heard if that is ahead of the time of day, else 0. A shard whose
// clock is not may have to be told: what is written after something else has to be above it (T1).
func (r *Router) ahead() hlc.Timestamp {
	if heard := r.Heard(); heard.Millis() > r.o.Wall() && !seeded("T1 a write is above what was heard") {
		return heard
	}
	return 0
}

// covered holds the shards that a snapshot was gathered from, each with the silent ones that decide
// what was prepared there: that may have been acknowledged, above the snapshot. Nil are all that it is
// for; of a shard that is not there, silent or not heard of yet, nothing is known.
type covered map[cluster.ShardID][]cluster.ShardID

// reading says how a shard reads at the snapshot, if it does so in the mode given where that is
// complete, and of which shards' decisions it may lack some.
func (c covered) reading(id cluster.ShardID, complete shardproto.SnapshotMode) (shardproto.SnapshotMode, []cluster.ShardID) {
	silent, told := c[id]
	if c == nil || told || seeded("T7 a snapshot without a shard refuses what is newer there") {
		return complete, silent
	}
	return shardproto.Fresh, nil
}

// gathers runs one gather at a time; whoever asks before it starts shares it.
type gathers struct {
	mu      syncutil.Mutex
	next    *gather // not started yet
	running bool
}

// gather is the greatest visible timestamp over all primaries.
type gather struct {
	done    chan struct{}
	at      hlc.Timestamp
	covered covered
	err     error
}

// snapshot gives a timestamp at or above everything that was acknowledged before the
// call, by asking all primaries, not only those that the statement needs: a commit
// acknowledged elsewhere may have left intents here whose decision is not known yet.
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

// gatherOnce asks every primary for its view; one that is silent for too long is left out.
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
	r.hear(at)
	var behind []cluster.ShardID
	for id, v := range views {
		if v.Clock < at {
			behind = append(behind, id)
		}
	}
	if len(behind) > 0 && !seeded("T7 what commits after a snapshot is above it") {
		r.views(ctx, behind, at) //nolint:errcheck // who is silent now hears of it with the first read
	}
	return at, coveredBy(views), nil
}

// coveredBy tells what a snapshot from these views covers.
func coveredBy(views map[cluster.ShardID]shardproto.View) covered {
	out := covered{}
	for id, v := range views {
		out[id] = slices.DeleteFunc(v.Coordinators, func(owner cluster.ShardID) bool {
			_, told := views[owner]
			return told || seeded("T7 a snapshot without an owner lacks its participants")
		})
	}
	return out
}

// views asks primaries for their views, all at the same time, and has them push their clocks to
// least. The error is of those that are silent.
func (r *Router) views(ctx context.Context, ids []cluster.ShardID, least hlc.Timestamp) (map[cluster.ShardID]shardproto.View, error) {
	r.stats.flights.Add(1)
	errs := make([]error, len(ids))
	list := make([]shardproto.View, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { list[i], errs[i] = r.soon(ctx, id, least) })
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

// view asks one primary.
func (r *Router) view(ctx context.Context, id cluster.ShardID, least hlc.Timestamp) (shardproto.View, error) {
	text, err := r.ask(ctx, primaryOf(id), shardproto.Snapshot, remote.Param{
		Type: types.Int8OID, Format: remote.Text, Value: strconv.AppendUint(nil, uint64(least), 10),
	})
	if err != nil {
		return shardproto.View{}, err
	}
	return shardproto.ParseView(text)
}
