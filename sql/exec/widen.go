package exec

import (
	"context"

	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// openWiden runs the tries in turn until one has the rows that are wanted, at last the plan over all.
func (env *Env) openWiden(n *plan.Widen) (Rows, error) {
	bound, err := env.rowCount(n.Bound, "LIMIT", "2201W", -1)
	if err != nil {
		return nil, err
	}
	if bound < 1 || bound > plan.WidenedMost {
		return env.open(n.All)
	}
	// The first try is opened at once, so that it can run beside the statement's other searches.
	rows, err := env.open(n.Tries[0])
	if err != nil {
		return nil, err
	}
	return &deferred{inputs: []Rows{rows}, start: func(ctx context.Context) (Rows, error) {
		for i, try := range n.Tries {
			if i > 0 {
				if rows, err = env.open(try); err != nil {
					return nil, err
				}
			}
			first := env.run.ledger.newSpool()
			enough, err := settled(ctx, &cursor{rows: rows}, n.Key, bound, first)
			if err = closing(err, rows); enough && err == nil {
				return first.Batches(), nil
			}
			if err = freeing(err, first.Close); err != nil {
				return nil, err
			}
		}
		return env.open(n.All)
	}}, nil
}

// settled keeps the first rows of a sorted stream, and tells whether another one follows that is
// behind them by a key. No row that the stream lacks can be among them then.
func settled(ctx context.Context, rows *cursor, key plan.SortKey, bound int64, first *Spool) (bool, error) {
	keys := []plan.SortKey{key}
	var last types.Row
	for n := int64(0); ; n++ {
		row, ok, err := rows.next(ctx)
		switch {
		case !ok || err != nil:
			return false, err
		case n < bound:
			if err := first.Add(row); err != nil {
				return false, err
			}
			last = row
		case CompareRows(keys, last, row) != 0:
			return true, nil
		}
	}
}
