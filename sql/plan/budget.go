package plan

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// stepsMax is how many plan nodes the rewrites of one statement may visit in all.
const stepsMax = 5_000_000

// budget ends the planning of a statement when its context is done or stepsMax is reached. Every
// rewrite calls spend for each node. Once that fails, rewrites return their input as it is, and the
// caller that began the planning reports err.
type budget struct {
	ctx   context.Context // nil: never done
	steps int
	err   error

	bytes    int64             // the estimated size of the plan
	reserved int64             // the part of it that reserve has granted
	reserve  func(int64) error // nil unless the budget is shared
}

// Estimates of the memory that planning takes, and its limit for one statement.
const (
	columnBytes, exprBytes, leafBytes = 256, 64, 4 << 10
	planBytesMax                      = 512 << 20
	reserveStep                       = 1 << 20
)

// sharedBudget returns the budget of a statement in a session, which may be nil. It takes from the memory
// that all statements share, so the caller must release it.
func sharedBudget(session *builtin.Context) *budget {
	if session == nil {
		return &budget{}
	}
	return &budget{ctx: session.Ctx, reserve: session.Reserve}
}

// release returns the shared memory that the budget has taken.
func (w *budget) release() {
	if w.reserved > 0 {
		w.reserve(-w.reserved) //nolint:errcheck // returning memory cannot fail
	}
	w.reserved, w.reserve = 0, nil
}

// hold counts memory for a part of the plan that the statement's text does not bound, and reports
// whether planning may go on.
func (w *budget) hold(bytes int) bool {
	switch w.bytes += int64(bytes); {
	case w.err != nil:
	case w.bytes > planBytesMax:
		w.err = tooLarge("Its plan takes too much memory. Read fewer partitions, views or wide tables.")
	case w.reserve != nil && w.bytes-w.reserved >= reserveStep:
		if w.err = w.reserve(w.bytes - w.reserved); w.err == nil {
			w.reserved = w.bytes
		}
	}
	return w.err == nil
}

// spend counts one step and reports whether planning may go on.
func (w *budget) spend() bool {
	if w.steps++; w.steps > stepsMax && w.err == nil {
		w.err = tooLarge("Planning it takes too many steps. Nest fewer subqueries, joins or views.")
	}
	return w.live()
}

// live reports whether planning may go on, without counting a step.
func (w *budget) live() bool {
	if w.err == nil && w.ctx != nil && w.ctx.Err() != nil {
		if reason, ok := errors.AsType[*types.Error](context.Cause(w.ctx)); ok {
			w.err = reason
		} else {
			w.err = types.Errorf("57014", "canceling statement due to user request")
		}
	}
	return w.err == nil
}
