package ir

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// StepsMax is how many plan nodes the rewrites of one statement may visit in all.
const StepsMax = 5_000_000

// Budget ends the planning of a statement when its context is done or StepsMax is reached. Every
// rewrite calls Spend for each node. Once that fails, rewrites return their input as it is, and the
// caller that began the planning reports Err.
type Budget struct {
	Ctx   context.Context // nil: never done
	steps int
	Err   error

	bytes    int64             // the estimated size of the plan
	reserved int64             // the part of it that reserve has granted
	reserve  func(int64) error // nil unless the budget is shared
}

// Estimates of the memory that planning takes, and its limit for one statement.
const (
	ColumnBytes, ExprBytes, LeafBytes = 256, 64, 4 << 10
	PlanBytesMax                      = 512 << 20
	reserveStep                       = 1 << 20
)

// SharedBudget returns the budget of a statement in a session, which may be nil. It takes from the memory
// that all statements share, so the caller must release it.
func SharedBudget(session *builtin.Context) *Budget {
	if session == nil {
		return &Budget{}
	}
	return &Budget{Ctx: session.Ctx, reserve: session.Reserve}
}

// Release returns the shared memory that the budget has taken.
func (w *Budget) Release() {
	if w.reserved > 0 {
		w.reserve(-w.reserved) //nolint:errcheck // returning memory cannot fail
	}
	w.reserved, w.reserve = 0, nil
}

// Hold counts memory for a part of the plan that the statement's text does not bound, and reports
// whether planning may go on.
func (w *Budget) Hold(bytes int) bool {
	switch w.bytes += int64(bytes); {
	case w.Err != nil:
	case w.bytes > PlanBytesMax:
		w.Err = TooComplex("Its plan takes too much memory. Read fewer partitions, views or wide tables.")
	case w.reserve != nil && w.bytes-w.reserved >= reserveStep:
		if w.Err = w.reserve(w.bytes - w.reserved); w.Err == nil {
			w.reserved = w.bytes
		}
	}
	return w.Err == nil
}

// Spend counts one step and reports whether planning may go on.
func (w *Budget) Spend() bool {
	if w.steps++; w.steps > StepsMax && w.Err == nil {
		w.Err = TooComplex("Planning it takes too many steps. Nest fewer subqueries, joins or views.")
	}
	return w.Live()
}

// Live reports whether planning may go on, without counting a step.
func (w *Budget) Live() bool {
	if w.Err == nil && w.Ctx != nil && w.Ctx.Err() != nil {
		if reason, ok := errors.AsType[*types.Error](context.Cause(w.Ctx)); ok {
			w.Err = reason
		} else {
			w.Err = types.Errorf("57014", "canceling statement due to user request")
		}
	}
	return w.Err == nil
}

// Held returns the sum of what Hold has counted.
func (w *Budget) Held() int64 { return w.bytes }
