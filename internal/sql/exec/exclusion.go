package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Exclusions looks for conflicts under exclusion constraints while a statement runs.
type Exclusions interface {
	// Conflicts reports whether a row conflicts with a key. If none does, none will until the
	// transaction ends.
	Conflicts(ctx context.Context, constraint *ir.ForeignKey, key types.Row) (bool, error)
}

// excluded reports whether ON CONFLICT skips a row because of an exclusion constraint.
func (w *inserter) excluded(ctx context.Context, row types.Row) (bool, error) {
	env := w.env
	for _, watch := range w.node.Exclusions {
		exprs, err := env.compileAll(watch.Key[:len(watch.Key)-1]) // the row has no ctid yet
		if err != nil {
			return false, err
		}
		key, err := evalRow(env, exprs, row)
		if err != nil {
			return false, err
		}
		if hasNull(key) || env.Exclusions == nil {
			continue
		}
		if env.Nested != nil {
			env.Nested.Ran = true
		}
		if found, err := env.Exclusions.Conflicts(ctx, watch.ForeignKey, key); found || err != nil {
			return found, err
		}
	}
	return false, nil
}
