package router

import (
	"cmp"
	"context"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// DDL runs a schema change or a maintenance statement, and returns its command tag. The router applies a
// change to its own copy of the catalog first, so that errors cost nothing. Then every shard applies it
// inside one distributed transaction. The lowest shard has the locks that keep related changes apart, so it
// goes first and alone, unless the attempt is optimistic. All shards apply it to the same catalog, and draw
// the same OIDs.
func (t *Tx) DDL(ctx context.Context, stmt sql.Statement, env *exec.Env) (string, error) {
	if !ddl.Is(stmt) {
		return t.maintenance(ctx, stmt)
	}
	t.snapshotCatalog = nil // DDL builds on the newest catalog
	wait, backoff := newPrimaryWait(t.r.o.Limits.Hold), retry.NewBackoff(10*time.Millisecond, 250*time.Millisecond)
	for tries := 0; ; {
		tag, err := t.defineWaiting(ctx, stmt, env)
		if err == nil || t.draft != nil || len(t.order) > 0 {
			return tag, clientError(err)
		}
		if moved := classify(err) == staleMap; moved || isTransient(err) { // nothing takes effect before the commit
			if moved && time.Now().After(wait.limit) {
				return tag, clientError(err)
			} else if !moved && wait.expired(err) {
				return tag, unavailable(err)
			}
			if err := cmp.Or(t.r.refreshMap(ctx, t.r.o.Map()), sleep(ctx, backoff.Next())); err != nil {
				return tag, err
			}
			continue
		}
		// Refresh the catalog and try again if that may help. An outdated catalog may explain why a name exists
		// or does not. A shard whose primary has changed since the transaction began there reports 40001. If
		// the catalog is stale again, other DDL has come first again, and the retries go on for up to
		// Limits.Hold.
		changed, rerr := t.r.refreshCatalog(ctx)
		old := isStaleCatalog(err)
		tries++
		mayHelp := changed || old || types.CodeOf(err) == "40001"
		mayRetry := tries <= mapTries || old && time.Now().Before(wait.limit)
		if rerr != nil || !mayHelp || !mayRetry {
			return tag, clientError(err)
		}
	}
}

// DDL locks its tables on every shard. While it waits on one shard for a writer, that writer may need another
// shard, and everybody else queues behind both. So DDL that begins its transaction waits only for lockMoment.
// Then it releases all its locks, lets the others pass for lockRespite and tries again, until lock_timeout
// has passed. DDL with earlier work to lose waits without this limit; T25 finds its deadlocks.

const (
	lockMoment  = 500 * time.Millisecond // shorter than a shard waits before it looks for deadlocks
	lockRespite = 100 * time.Millisecond
)

// defineWaiting calls Tx.define. If the statement begins its transaction, it waits for locks in short
// attempts, between which it holds none, until lock_timeout has passed.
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

// releaseShards rolls back the shard transactions that the DDL statement has opened, which releases their
// locks. It does nothing if the transaction has a draft catalog or earlier work on a shard.
func (d *definition) releaseShards(ctx context.Context) {
	if d.t.draft != nil || len(d.t.order) != len(d.s.mu.fresh) {
		return
	}
	for _, l := range d.s.mu.fresh {
		d.t.unbind(ctx, l)
	}
	d.s.mu.fresh = nil
}
