package plan

import (
	"context"
	"errors"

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
