package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
)

// openWiden runs the tries in turn until one has the rows that are wanted, at last the plan over all.
func (env *Env) openWiden(n *ir.Widen) (Rows, error) {
	bound, err := env.rowCount(n.Bound, "LIMIT", "2201W", -1)
	if err != nil {
		return nil, err
	}
	if bound < 1 || bound > optimizer.WidenedMost {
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
			enough, err := env.settled(ctx, &cursor{rows: rows}, n, bound, first)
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

// settled keeps the wanted rows of a try, and tells whether another one follows that is behind them
// by the first key. No row that the try lacks can be among them then.
func (env *Env) settled(ctx context.Context, rows *cursor, n *ir.Widen, bound int64, first *Spool) (bool, error) {
	byKey, err := env.peers([]ir.SortKey{n.Key})
	if err != nil {
		return false, err
	}
	byGroup, err := env.peers(n.Groups) // without keys each row is a group
	if err != nil {
		return false, err
	}
	for {
		row, ok, err := rows.next(ctx)
		if !ok || err != nil {
			return false, err
		}
		behind, err := byKey.begins(row)
		if err != nil || behind && bound <= 0 {
			return err == nil, err
		}
		counts, err := byGroup.begins(row)
		if err != nil {
			return false, err
		}
		if counts {
			bound--
		}
		if err := first.Add(row); err != nil {
			return false, err
		}
	}
}
