package router

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// run executes a distributed plan, and repeats it while it fails for a reason that the router can remove.
//
// Each attempt is a new statement, whose attemptState comes from chooseAttempt. An attempt has succeeded once
// it returns a result, so the client never sees a row of a failed one. After a failure Tx.retry decides:
//
//	failure             before the next attempt                bound
//	errTooBig           pin the snapshot                       once: a pinned result is not buffered
//	a standby fails     choose another node                    standbyTries, then only primaries
//	deadlock (40P01)    roll the transaction back              victimTries, if it has done nothing else
//	optimistic, 55P03   undo; lock in order from now on        once
//	yielding, 55P03     undo; release the rows that are held   none: each follows a newerVersion
//	newerVersion        undo; pin a newer snapshot             recheck.RunsMax
//	staleMap            undo; refresh the map; back off        both mapTries and Limits.Hold
//	staleSchema         undo; reload the catalog               the session's, which plans again; unknownTries
//	                                                           for a name that a shard does not know
//	noPrimary,          undo; refresh the map; back off        Limits.Hold: see primaryWait
//	neverSent,
//	lostAnswer
//	errLostDraw         the same; draw new sequence values     fails if an earlier statement drew the lost one
//	final               the client gets the error
//
// Undoing (statement.undo) rolls each shard back to the statement's savepoint, or ends the shard's part of
// the transaction if this attempt began it. Earlier statements keep their writes and locks. If these cannot
// be kept, as after a broken connection, the statement fails. The attempt's own locks are released, with one
// exception: after newerVersion, an attempt that was not optimistic keeps the row locks that it took under
// its savepoint, so that no other writer can get to those rows first again. An optimistic attempt took its
// locks out of order, and keeping them could cause a deadlock. A statement with a pinned snapshot
// locks all its rows before it fails, so that the next attempt ends: see holding.
//
// No write takes effect twice (I15). If the attempt carried its own COMMIT, Tx.lostWrite first asks the shard
// whether it has committed. If it carried PREPAREs, Tx.abandon aborts them. A statement that has committed by
// a parallel commit is never repeated.
//
// A REPEATABLE READ transaction takes a new snapshot only while no statement has succeeded at the old one.
// After that, newerVersion at that snapshot is a serialization failure. If routines have run during an
// attempt that writes or is volatile, only the session can undo their effects, so run asks it to plan the
// statement again; after newerVersion, that too keeps the locks. If a routine has failed, its error is final.
func (t *Tx) run(ctx context.Context, d *plan.Query, env *exec.Env) (*exec.Result, error) {
	t.r.stats.statements.Add(1)
	if t.o.Info != nil { // a client's statement
		throttle.NoteForeground()
	}
	if t.o.Serializable {
		if err := t.beginSerial(ctx, d); err != nil {
			return nil, err
		}
	}
	if !d.ReadOnly {
		t.open.finish(ctx)
	}
	tries := attempts{wait: newPrimaryWait(t.r.o.Limits.Hold), whole: t.o.Alone && len(t.links) == 0, backoff: statementBackoff()}
	tries.resume(env.Nested)
	replanned, drawn := t.refused.take(d), t.s.draws.mark()
	for {
		s := &t.first
		if s.t != nil || !t.o.Alone { // an earlier statement's rows may still be read
			s = &statement{}
		}
		s.t, s.r, s.q, s.env = t, t.r, d, env
		t.running, s.replanned, s.explain = s, replanned, t.explain.adopt(s)
		s.attempt = chooseAttempt(s.attemptFacts(&tries))
		cat := t.Catalog()
		outer := t.enclosing
		if d.Nests && len(d.Relations) > 0 {
			t.enclosing++
		}
		res, err := s.runAttempt(ctx, &tries)
		t.enclosing = outer
		if err == nil {
			if err := s.checkPruning(ctx, res); err != nil {
				return nil, err
			}
			s.noteSuccess(cat, replanned)
			return res, nil
		}
		s.closeStreams()
		if s.staged > 0 {
			return s.resultAfterCommit(err)
		}
		if s.commit == commitTwoPhasePipelined {
			t.abandon(ctx, err)
			s.mu.fresh, t.preparesAtCommit = nil, true
		}
		if err := t.retry(ctx, s, err, &tries); err != nil {
			if d, ok := errors.AsType[*doneError](err); ok {
				t.dropLinks(ctx)
				return exec.Changed(s.q, d.rows), nil
			}
			return nil, err
		}
		if errors.Is(err, errLostDraw) {
			if err := t.s.draws.redraw(ctx, &t.r.o, env, drawn); err != nil {
				return nil, err
			}
		}
		if !env.Nested.Repeatable() && (d.Volatile || !d.ReadOnly) { // the session undoes what its routines did
			return nil, session.Replan(tries.causeOfReplan(s, err))
		}
	}
}

// noteSuccess records in the transaction what an attempt that has succeeded fixes for the later statements and the
// commit. cat and replanned are as they were when the attempt began.
func (s *statement) noteSuccess(cat *catalog.Catalog, replanned bool) {
	t := s.t
	if replanned {
		t.replans = 0
	}
	if t.fixed != 0 && t.draft == nil && cat.Version() == s.q.CatalogVersion {
		t.snapshotCatalog = cat // shards serve the snapshot only with this catalog
	}
	if t.fixed != 0 {
		t.node, t.shown = s.node, true
	}
	if t.begun = s.commit; t.begun == commitTwoPhasePipelined { // until the commit, which waits for the client to read its rows
		t.r.watched.add(t.gid(), nil)
	}
}

// attempts is the state that Tx.run carries from one attempt of a statement to the next: the retries used,
// and what the next must do differently.
type attempts struct {
	wait     primaryWait
	pin      bool // pin the snapshot from now on
	ordered  bool // an optimistic attempt has failed, so the next ones lock in order
	maps     int
	restarts int
	victims  int         // retries as a deadlock's victim
	standbys int         // retries after a standby's failure
	whole    bool        // the statement is all that the transaction has done, not a check or action after another
	held     heldAttempt // by the last attempt
	order    lockOrder
	slow     bool // that has lasted slowAttempt
	backoff  retry.Backoff
}

const (
	mapTries     = 5
	unknownTries = 8  // for a name that the router knows and a shard does not
	victimTries  = 10 // each costs the seconds until a deadlock is found
)

// errTooBig means that a result exceeds Limits.BufferBytes, so the statement must run again at a pinned
// snapshot, which needs no buffering.
var errTooBig = errors.New("the result does not fit the buffer")

// isUnknownName reports whether a shard does not know a table or column of the plan. Its catalog may be ahead
// of the plan's, or behind it, for a moment.
func isUnknownName(err error) bool {
	code := types.CodeOf(err)
	return code == "42703" || code == "42P01"
}

// verdictOn refines classify with the statement's state. It also retries a self-committing write that is
// known not to have committed, and treats a name unknown to a shard as a stale catalog.
func (t *Tx) verdictOn(s *statement, err error) verdict {
	v := classify(err)
	switch {
	case v != final:
	case errors.Is(err, errLostDraw):
		return neverSent
	case s.committed != nil && types.CodeOf(err) == "40003":
		return lostAnswer // lostWrite has found that it did not commit
	case isUnknownName(err) && t.replans < unknownTries:
		return staleSchema
	}
	return v
}

// retry handles a failed attempt, by the table at Tx.run: it undoes the attempt, refreshes what was outdated,
// and backs off. It returns nil if the statement should run again, and otherwise the error that ends it.
func (t *Tx) retry(ctx context.Context, s *statement, err error, a *attempts) error {
	if s.env.Nested.Final() {
		return err
	}
	if errors.Is(err, errTooBig) {
		a.pin = true
		return nil
	}
	if s.balanced.standbyFailed() && ctx.Err() == nil {
		a.standbys++
		a.pin = a.pin || a.standbys == standbyTries
		return nil
	}
	if l := s.committed; l != nil {
		if err := t.lostWrite(ctx, s, l, err); err != nil {
			return err
		}
	}
	if t.snapshotCatalog != nil && s.env.Follows >= exec.FollowsNewest && isUnknownName(err) { // newest rows, by an old catalog
		return types.Errorf("40001", "could not serialize access due to concurrent schema change")
	}
	v := t.verdictOn(s, err)
	if v == final && types.CodeOf(err) == "40P01" && a.whole && a.victims < victimTries && ctx.Err() == nil {
		a.victims++
		t.r.stats.deadlocks.Add(1)
		t.releaseAll(ctx)
		return nil
	}
	if s.attempt.optimistic() && types.CodeOf(err) == "55P03" && ctx.Err() == nil {
		if !s.undo(ctx, false) { // the timeout is the router's own, and would mislead the client
			return serialization(err, "a shard has lost the transaction")
		}
		t.r.stats.yields.Add(1)
		a.ordered = true
		return nil
	}
	if s.yields && types.CodeOf(err) == "55P03" && ctx.Err() == nil {
		t.r.stats.yields.Add(1)
		return a.order.release(ctx, t)
	}
	if v == final {
		return err
	}
	if ctx.Err() != nil {
		return cancelled(ctx)
	}
	return t.renew(ctx, s, v, err, a)
}

// renew is the part of retry for an attempt that met something outdated or unavailable, as v says.
func (t *Tx) renew(ctx context.Context, s *statement, v verdict, err error, a *attempts) error {
	links := len(t.links)
	if s.env.Nested.Repeatable() && !s.undo(ctx, v == newerVersion && !s.attempt.optimistic()) {
		return clientError(err)
	}
	if v == staleSchema && t.needsSnapshotCatalog(s, err) {
		return t.replanAtSnapshot(ctx, err)
	}
	again := t.dropSnapshot() || s.mode != shardproto.Fixed // a check of keys reads what is newest
	again = again && !(s.env.Inherits && s.sharesSnapshot())
	switch v {
	case staleMap:
		if err := t.remap(ctx, s, err, a); err != nil {
			return err
		}
	case staleSchema:
		t.r.stats.staleSchemas.Add(1)
		t.refused.note(s, err)
		return t.replan(ctx, err)
	case newerVersion:
		t.r.stats.restarts.Add(1)
		t.r.observe(shardproto.TimestampOf(err))
		if a.restarts++; a.restarts > recheck.RunsMax || !again {
			return clientError(err)
		}
		if s.env.Nested.Repeatable() || s.rerunsWithLocks(err) {
			a.held = s.heldAfterUndo(links)
		}
		a.order.noteRestart(s)
		a.pin, a.ordered = true, a.ordered || s.attempt.optimistic() // only an attempt that is not optimistic keeps its locks for the next
		return nil
	default:
		if a.wait.expired(err) {
			return unavailable(err)
		}
		if s.node != "" {
			break // a proxy just tries another node
		}
		if err := t.r.refreshMap(ctx, s.m); err != nil {
			return err
		}
	}
	return sleep(ctx, a.backoff.Next())
}

// needsSnapshotCatalog reports whether a statement that a shard has refused for its schema must be planned by
// the catalog as of the transaction's snapshot, instead of the newest. That is so once the snapshot stays,
// because a statement has succeeded at it or newer catalogs have failed twice.
func (t *Tx) needsSnapshotCatalog(s *statement, refusal error) bool {
	if s.mode != shardproto.Fixed || t.draft != nil || s.sharesSnapshot() {
		return false
	}
	mayHelp := s.q.ReadOnly || isStaleCatalog(refusal) && t.mayLagSnapshot(refusal)
	return mayHelp && (t.shown || t.replans >= 2)
}

// remap refreshes the cluster map after a shard has refused a statement for a stale one. It returns the
// client's error instead if the retries are used up, or the router sees only one shard.
func (t *Tx) remap(ctx context.Context, s *statement, refusal error, a *attempts) error {
	t.r.stats.staleMaps.Add(1)
	if a.maps++; a.maps > mapTries && time.Now().After(a.wait.limit) {
		return clientError(refusal)
	}
	if t.r.o.OneShard != nil && t.r.o.OneShard() {
		return types.Errorf("0A000", "the statement needs rows that belong to another shard").
			WithHint("Connect to a router: it knows which shard has which row.")
	}
	return t.r.refreshMap(ctx, s.m)
}

// releaseAll rolls back the transaction's work on all shards, which releases its locks, and drops its
// snapshot if it can. It is for a deadlock victim whose only statement runs again.
func (t *Tx) releaseAll(ctx context.Context) {
	for _, id := range slices.Clone(t.order) {
		t.unbind(ctx, t.links[id])
	}
	t.dropSnapshot()
}

// dropSnapshot discards the transaction's fixed snapshot unless a statement has succeeded at it or is still reading
// at it. It reports whether the next attempt takes a new one. A retry needs a new snapshot because the newer row or catalog
// version that the last attempt met may have been acknowledged before the transaction began, on a shard that
// the snapshot does not cover.
func (t *Tx) dropSnapshot() bool {
	if t.fixed != 0 && !t.shown && t.enclosing == 0 {
		t.r.snapshots.remove(t)
		t.fixed, t.covered, t.scope, t.snapshotCatalog = 0, nil, cluster.None, nil
	}
	return t.fixed == 0
}

// replan reloads the catalog after a growing pause, and returns the error that makes the session plan the
// statement again. A transaction whose DDL cannot be rebased fails instead.
func (t *Tx) replan(ctx context.Context, cause error) error {
	if t.draft != nil && !t.concurrent {
		return clientError(cause)
	}
	// One shard may be ahead of another for a moment. Pause before the reload, because a catalog that was
	// loaded before the pause could be outdated after it.
	t.replans++
	if err := sleep(ctx, min(time.Millisecond<<t.replans, 250*time.Millisecond)); err != nil {
		return err
	}
	if err := t.r.reload(ctx, 0); err != nil {
		return err
	}
	return cmp.Or(t.Rebase(), session.Replan(cause))
}

// replanAtSnapshot is Tx.replan with the catalog as of the transaction's snapshot. It loads that catalog from a
// shard if necessary. The router may never have cached it, because its cache lagged at the time, or the first
// shard that it asked had yet to apply some DDL.
func (t *Tx) replanAtSnapshot(ctx context.Context, cause error) error {
	t.r.stats.staleSchemas.Add(1)
	again := t.replan(ctx, cause)
	if !session.WantsReplan(again) {
		return again
	}
	cat, err := t.r.catalogAt(ctx, t.fixed)
	if err != nil {
		return clientError(err)
	}
	t.snapshotCatalog = cat.In(t.database)
	return again
}
