package exec

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

func TestAbbreviatedSortIsStable(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, values := range []types.Row{
		{types.Null, types.Int(math.MinInt64), types.Int(-1), types.Int(0), types.Int(math.MaxInt64)},
		{types.Null, types.Text(""), types.Text("a"), types.Text("12345678b"), types.Text("12345678a"), types.Text("é")},
	} {
		for _, key := range []ir.SortKey{{}, {Desc: true}, {NullsFirst: true}, {Desc: true, NullsFirst: true}} {
			s := &sorter{exprs: make([]evaluator, 2), order: []ir.SortKey{key, {}}}
			got := make([]keyed, abbreviatedFrom)
			for i := range got {
				got[i] = keyed{keys: types.Row{values[r.IntN(len(values))], types.Int(r.Int64N(9))}, seq: i}
			}
			want := slices.SortedFunc(slices.Values(got), s.stable)
			if !s.sortAbbreviated(got) || !slices.EqualFunc(got, want, func(a, b keyed) bool { return a.seq == b.seq }) {
				t.Errorf("%v by %+v are out of order", values, key)
			}
		}
	}
}
