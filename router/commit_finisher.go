package router

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
)

// finisher tells shards, in batches, to forget the commit decisions that every participant has resolved.
type finisher struct {
	wake chan struct{}
	mu   struct {
		syncutil.Mutex
		stopped bool
		gids    map[cluster.ShardID][]string
		kept    map[twophase.GID]bool // not resolved by some participant, so the decision must be kept
	}
}

func (f *finisher) init() {
	f.wake = make(chan struct{}, 1)
	f.mu.gids = map[cluster.ShardID][]string{}
	f.mu.kept = map[twophase.GID]bool{}
}

func (f *finisher) keep(gid twophase.GID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.kept[gid] = true
}

func (f *finisher) forget(gid twophase.GID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.kept[gid] {
		delete(f.mu.kept, gid)
		return
	}
	name := gid.String()
	for _, id := range gid.Deciders() {
		f.mu.gids[id] = append(f.mu.gids[id], name)
	}
}

func (f *finisher) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.mu.stopped {
		f.mu.stopped = true
		close(f.wake)
	}
}

// run flushes the finished decisions once a second, and once more at shutdown. On each tick it also refreshes
// the catalog and renews the snapshot holds.
func (f *finisher) run(r *Router) {
	for {
		select {
		case <-time.After(retry.UntilTick(time.Second)):
			f.flush(r)
			r.pollCatalog()
			r.holdSnapshots()
		case <-f.wake:
			f.flush(r)
			return
		}
	}
}

// pollCatalog loads a newer catalog if there is one, so that queries of pg_catalog, which ask no shard, lag
// little.
func (r *Router) pollCatalog() {
	ctx, cancel := context.WithTimeout(r.ctx, time.Second)
	defer cancel()
	if _, err := r.refreshCatalog(ctx); err != nil {
		r.log.Debug("could not check for a newer catalog", "err", err)
	}
}

// forgetMax bounds the GIDs in one request to forget decisions.
var forgetMax = threshold.Of("router.forgetMax", 1000, 2, 32)

func (f *finisher) flush(r *Router) {
	f.mu.Lock()
	gids := f.mu.gids
	f.mu.gids = map[cluster.ShardID][]string{}
	f.mu.Unlock()
	for owner, list := range gids {
		for part := range slices.Chunk(list, forgetMax) {
			ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
			_, err := r.queryValue(ctx, primaryOf(owner), shardproto.Forget, textParam(strings.Join(part, ",")))
			cancel()
			if err != nil { // the shard keeps them, which only costs space
				r.log.Debug("forget", "shard", owner, "err", err)
			}
		}
	}
}
