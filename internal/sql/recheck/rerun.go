package recheck

import (
	"context"

	"github.com/heliosdb/helios/hlc"
)

// RunsMax bounds the runs of a statement, each of which keeps the locks of the one before.
const RunsMax = 10_000

// Rerun is the cause of a session.Replan by which an engine asks for another run of a statement whose routines have had
// effects. The session undoes them but keeps the locks, and gives the Rerun to that run.
type Rerun struct {
	Cause error // for the client, if the runs do not end
	Held  Held

	Floor     hlc.Timestamp // at a shard, the least snapshot of the next run
	Ownership uint64        // at a router, that of the cluster map under which the rows are held
	Restarts  int           // at a router, how many attempts have met a changed row
}

func (r *Rerun) Error() string { return r.Cause.Error() }

func (r *Rerun) Unwrap() error { return r.Cause }

type keepsLocks struct{}

// KeepingLocks returns the context for the rollback to a savepoint that precedes a Rerun.
func KeepingLocks(ctx context.Context) context.Context {
	return context.WithValue(ctx, keepsLocks{}, true)
}

// KeepsLocks reports whether a context comes from KeepingLocks.
func KeepsLocks(ctx context.Context) bool { return ctx.Value(keepsLocks{}) != nil }
