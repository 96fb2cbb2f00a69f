package router

import (
	"cmp"
	"context"
	"time"

	"github.com/heliosdb/helios/internal/retry"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/ddl"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/types"
)

// DDL changes the catalog: the router applies the statement to its own copy first, so
// that errors cost nothing, then every shard applies it inside one distributed
// transaction. The shard with the lowest number has the locks that keep related definitions apart, so
// it goes first and alone, unless the definition is hasty. All shards apply it to the same catalog, and draw the same numbers.
func (t *Tx) DDL(ctx context.Context, stmt sql.Statement, env *exec.Env) (string, error) {
	if !ddl.Is(stmt) {
		return t.maintenance(ctx, stmt)
	}
	t.then = nil // a definition builds on the newest
	wait, backoff := newPrimaryWait(t.r.o.Limits.Hold), retry.NewBackoff(10*time.Millisecond, 250*time.Millisecond)
	for tries := 0; ; {
		tag, err := t.defineWaiting(ctx, stmt, env)
		if err == nil || t.draft != nil || len(t.order) > 0 {
			return tag, public(err)
		}
		if moved := judge(err) == staleMap; moved || passing(err) { // nothing is done before the transaction commits
			if moved && time.Now().After(wait.limit) {
				return tag, public(err)
			} else if !moved && wait.over(err) {
				return tag, unavailable(err)
			}
			if err := cmp.Or(t.r.refresh(ctx, t.r.o.Map()), sleep(ctx, backoff.Next())); err != nil {
				return tag, err
			}
			continue
		}
		// Also a name that is there, or is not, may be news. A shard that has another primary since
		// the transaction began there says 40001. Whose catalog is old again was not the first again.
		changed, rerr := t.r.renew(ctx)
		old := isStaleCatalog(err)
		if tries++; rerr != nil || !changed && !old && types.CodeOf(err) != "40001" || tries > mapTries && !(old && time.Now().Before(wait.limit)) {
			return tag, public(err)
		}
	}
}

// A definition locks its tables on every shard. While it waits on one for a transaction that
// has written there, that transaction may come to write on another, and everybody else waits
// for both. So a definition that begins its transaction waits for a moment only: then it gives
// all its locks back, lets the others pass and tries again, until lock_timeout has passed. One
// that has more to lose waits as long as it takes; T25 finds its deadlocks.

const (
	lockMoment  = 500 * time.Millisecond // shorter than a shard takes to look for deadlocks
	lockRespite = 100 * time.Millisecond
)

// defineWaiting is define, which waits for the locks of others.
func (t *Tx) defineWaiting(ctx context.Context, stmt sql.Statement, env *exec.Env) (string, error) {
	limit, start := t.o.Info.LockTimeout(), time.Now()
	defer t.s.paused.Store(nil)
	for {
		if t.draft != nil || len(t.order) > 0 {
			return t.define(ctx, stmt, env, limit)
		}
		wait := lockMoment
		if limit > 0 {
			wait = max(time.Millisecond, min(wait, limit-time.Since(start)))
		}
		stop := sampleWait(ctx, t.r, t.s)
		tag, err := t.define(ctx, stmt, env, wait)
		stop()
		code := types.CodeOf(err)
		if code != "55P03" && code != "40P01" || t.draft != nil || len(t.order) > 0 {
			return tag, err
		}
		if limit > 0 && time.Since(start) >= limit {
			return tag, err
		}
		select {
		case <-time.After(lockRespite):
		case <-ctx.Done():
			return tag, context.Cause(ctx)
		}
	}
}

// letGo ends what a definition has begun on shards, if the transaction has nothing else there.
func (d *definition) letGo(ctx context.Context) {
	if d.t.draft != nil || len(d.t.order) != len(d.s.mu.fresh) {
		return
	}
	for _, l := range d.s.mu.fresh {
		d.t.unbind(ctx, l)
	}
	d.s.mu.fresh = nil
}
