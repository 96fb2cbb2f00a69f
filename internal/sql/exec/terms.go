package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// TermCounter is a Source that computes bm25_statistics from an inverted index.
type TermCounter interface {
	// CountTerms returns the aggregate over a scan whose access path has Counts. ok is false if
	// the rows must be read instead.
	CountTerms(ctx context.Context, n *ir.Scan, query types.Value) (statistics types.Value, ok bool, err error)
}

// openCounting starts an aggregate, which the source may answer from an index.
func (env *Env) openCounting(n *ir.Aggregate) (Rows, error) {
	scan, ok := n.Input.(*ir.Scan)
	counter, counts := env.Source.(TermCounter)
	if !ok || !counts || scan.Access == nil || scan.Access.Counts == nil {
		return env.openAggregate(n)
	}
	return &deferred{start: func(ctx context.Context) (Rows, error) {
		query, err := EvalConst(ctx, n.Aggs[0].Args[1], env)
		if err != nil {
			return nil, err
		}
		statistics, ok, err := counter.CountTerms(ctx, scan, query)
		if !ok && err == nil {
			return env.openAggregate(n)
		}
		return sliceRows([]types.Row{{statistics}}), err
	}}, nil
}
