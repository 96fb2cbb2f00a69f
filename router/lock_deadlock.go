package router

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/types"
)

// Distributed deadlock detection (T25). A shard finds the deadlocks among its own locks. When a statement
// that holds locks has run for a second, its router collects the wait-for edges of all shards. If two
// consecutive collections show the same cycle, edge for edge, its newest transaction is cancelled. All
// routers see the same cycle and choose the same victim; the victim's own router cancels it.

// deadlockTick is the interval of deadlock detection, and how long a statement must have run to trigger it.
const deadlockTick = time.Second

// errDeadlock is the error of the statement that the deadlock detector cancels.
var errDeadlock = types.Errorf("40P01", "deadlock detected").
	WithDetail("Transactions on several shards wait for one another's locks.").
	WithHint("Run the transaction again.")

// watched is the deadlock detector's registry of statements that may wait for locks while they hold others,
// and of running commits.
type watched struct {
	mu syncutil.Mutex
	by map[string]watch // by their transaction's name
}

type watch struct {
	since  time.Time
	cancel context.CancelCauseFunc // nil for a commit, which waits for no locks
}

func (w *watched) add(gid string, cancel context.CancelCauseFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.by == nil {
		w.by = map[string]watch{}
	}
	w.by[gid] = watch{time.Now(), cancel}
}

func (w *watched) remove(gid string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.by, gid)
}

// longRunning returns the transactions whose statement or commit has run for longer than deadlockTick.
func (w *watched) longRunning() (gids []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for gid, x := range w.by {
		if time.Since(x.since) > deadlockTick {
			gids = append(gids, gid)
		}
	}
	return gids
}

func (w *watched) cancel(gid string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if x, ok := w.by[gid]; ok && x.cancel != nil {
		x.cancel(errDeadlock)
	}
}

// watchDeadlocks runs distributed deadlock detection until the router is closed.
func (r *Router) watchDeadlocks() {
	tick := time.NewTicker(deadlockTick)
	defer tick.Stop()
	var before map[wait]bool
	for {
		select {
		case <-r.finished.wake: // closed at the end
			return
		case <-tick.C:
		}
		running := r.watched.longRunning()
		if len(running) == 0 {
			before = nil
			continue
		}
		now := r.mergeSessionWaits(r.lockWaits(running))
		for w := range before {
			if !now[w] {
				delete(before, w)
			}
		}
		for _, victim := range victims(before) {
			r.log.Info("deadlock over several shards", "victim", victim)
			r.watched.cancel(victim)
		}
		before = now
	}
}

// wait is an edge of the wait-for graph.
type wait struct {
	shard          cluster.ShardID
	waiter, holder string
	number         uint64
}

// lockWaits collects the wait-for edges of all shards, skipping those that do not answer. It also sends them
// the running transactions, so that they do not treat these as abandoned (T11).
func (r *Router) lockWaits(running []string) map[wait]bool {
	m, err := r.clusterMap()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, 5*deadlockTick)
	defer cancel()
	var mu syncutil.Mutex
	var wg sync.WaitGroup
	all := map[wait]bool{}
	for _, id := range serving(m) {
		wg.Go(func() {
			text, err := r.queryValue(ctx, primaryOf(id), shardproto.LockWaits, textParam(strings.Join(running, " ")))
			if err != nil {
				r.log.Debug("collect lock waits", "shard", id, "err", err)
			}
			mu.Lock()
			defer mu.Unlock()
			for line := range strings.Lines(text) {
				if w, err := shardproto.ParseLockWait(line); err == nil {
					all[wait{id, w.Waiter, w.Holder, w.Number}] = true
				}
			}
		})
	}
	wg.Wait()
	return all
}

// victims returns the transactions to cancel: the newest member of each of a set of disjoint cycles in the
// wait-for graph.
func victims(waits map[wait]bool) []string {
	next := map[string][]string{}
	for w := range waits {
		next[w.waiter] = append(next[w.waiter], w.holder)
	}
	var out []string
	done := map[string]bool{}
	for start := range next {
		cycle := cycleFrom(start, next)
		if cycle == nil || slices.ContainsFunc(cycle, func(n string) bool { return done[n] }) {
			continue
		}
		for _, n := range cycle {
			done[n] = true
		}
		out = append(out, slices.MaxFunc(cycle, compareVictims))
	}
	return out
}

// cycleFrom returns the members of a cycle through start in the graph next, or nil if there is none.
func cycleFrom(start string, next map[string][]string) []string {
	seen := map[string]bool{}
	var path []string
	var walk func(n string) bool
	walk = func(n string) bool {
		if n == start && len(path) > 0 {
			return true
		}
		if seen[n] {
			return false
		}
		seen[n] = true
		path = append(path, n)
		if slices.ContainsFunc(next[n], walk) {
			return true
		}
		path = path[:len(path)-1]
		return false
	}
	if !walk(start) {
		return nil
	}
	return path
}

// compareVictims orders transaction names so that the best deadlock victim is the greatest: by sequence
// number, which grows in each router, then by name. Transactions local to a shard sort first, since no router
// can cancel them.
func compareVictims(a, b string) int {
	an, bn := strings.Split(a, ":"), strings.Split(b, ":")
	if an[0] != bn[0] {
		return strings.Compare(bn[0], an[0]) // "hx" before "local"
	}
	if la, lb := len(an[len(an)-1]), len(bn[len(bn)-1]); la != lb {
		return la - lb
	}
	if c := strings.Compare(an[len(an)-1], bn[len(bn)-1]); c != 0 {
		return c
	}
	return strings.Compare(a, b)
}

// deadlocked returns errDeadlock in place of a non-nil err if the deadlock detector has cancelled ctx, and
// otherwise err.
func deadlocked(ctx context.Context, err error) error {
	if err != nil && errors.Is(context.Cause(ctx), errDeadlock) {
		return errDeadlock
	}
	return err
}
