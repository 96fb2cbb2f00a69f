package builtin

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// bm25Funcs are the overloads of bm25. The planner replaces a call with two arguments by one with
// the statistics of the table as the third.
func bm25Funcs() map[string]evalFunc {
	return map[string]evalFunc{
		"bm25(tsvector,tsquery)": func(*Context, []types.Value) (types.Value, error) {
			return types.Null, types.Errorf("0A000", "bm25 cannot tell which documents to take its statistics from").
				WithHint("The first argument must be computed from one table, and the query must be the same for all its rows. " +
					"Search in a LATERAL subquery for each query, or pass the result of the aggregate bm25_statistics as a third argument.")
		},
		"bm25(tsvector,tsquery,_int8)": func(_ *Context, a []types.Value) (types.Value, error) {
			scorer, err := tsearch.NewBM25(queryOf(a[1]), a[2])
			if err != nil {
				return types.Null, err
			}
			return types.Float(scorer.Score(a[0].AsTSVector())), nil
		},
	}
}

func bm25Aggregates() map[string]aggFunc {
	return map[string]aggFunc{"bm25_statistics": func(fn *Func) *Aggregate {
		fresh := func([]types.Type) Accumulator { return &termStatistics{} }
		return &Aggregate{Func: fn, SkipsNull: true, New: fresh, Split: &Split{Partials: []string{fn.Name}, Merge: fresh}}
	}}
}

// termStatistics accumulates documents, or the partial statistics of shards.
type termStatistics struct{ sum tsearch.Statistics }

var errQueryVaries = types.Errorf("22023", "the query of bm25_statistics must be the same for all rows")

func (t *termStatistics) Add(_ *Context, a []types.Value) error {
	if slices.ContainsFunc(a, types.Value.IsNull) {
		return nil
	}
	if len(a) == 1 {
		return t.merge(a[0].AsArray().Elems)
	}
	q := queryOf(a[1])
	if t.sum == nil {
		t.sum = q.NewStatistics()
	}
	if len(t.sum.Terms()) != len(q.Terms) {
		return errQueryVaries
	}
	t.sum.Add(q, a[0].AsTSVector())
	return nil
}

func (t *termStatistics) merge(part []types.Value) error {
	if t.sum == nil {
		t.sum = make(tsearch.Statistics, len(part))
	}
	if len(t.sum) != len(part) {
		return errQueryVaries
	}
	for i, n := range part {
		t.sum[i] += n.AsInt()
	}
	return nil
}

func (t *termStatistics) Result(*Context) (types.Value, error) {
	if t.sum == nil {
		return types.Null, nil
	}
	return t.sum.Value(), nil
}
