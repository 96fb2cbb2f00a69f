package vecindex

import (
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// A bounded search returns the rows within its bound, and compares fewer.
func TestBound(t *testing.T) {
	const n, dims, queries, k, within = 4000, 64, 100, 10, 3
	e, rows := vectordata.NewEmbeddings(dims, 1), make([][]float32, n+queries)
	for i := range rows {
		rows[i], _ = e.At(i)
	}
	for _, m := range []distance.Metric{distance.L2, distance.Cosine} {
		x := New(Shape{Metric: m, Dims: dims}, NewRoom(1<<30), nil)
		built(t, m, rows[:n], func(ops []Op) { write(t, x, ops, nil) })
		search := func(vector []float32, bound float64) Found {
			f, err := x.View().Search(Query{Vector: vector, K: k, Bound: bound, At: 5, Effort: x.View().Effort(0.99, k), Rows: rowsOf(rows)})
			if err != nil {
				t.Fatal(err)
			}
			return f
		}
		var found, with, without int
		for _, vector := range rows[n:] {
			all := search(vector, 0)
			some := search(vector, m.Distance(vector, rows[rowOf(all.Hits[within-1].Key)])*(1+1e-6))
			if len(some.Hits) > within {
				t.Fatalf("%v: %d hits, but only %d are within the bound", m, len(some.Hits), within)
			}
			found, with, without = found+len(some.Hits), with+some.Compared, without+all.Compared
		}
		if found < queries*within*97/100 || 3*with > 2*without {
			t.Errorf("%v: found %d of %d, and compared %d rows against %d", m, found, queries*within, with, without)
		}
	}
}
