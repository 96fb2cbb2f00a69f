package vecindex

import (
	"math"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestSearchBeyondCache holds that an index without cached vectors compares fewer rows than one with
// all of them, and finds the same.
func TestSearchBeyondCache(t *testing.T) {
	const n = 4000
	e, rows := vectordata.NewEmbeddings(128, 1), make([][]float32, n+60)
	for i := range rows {
		rows[i], _ = e.At(i)
	}
	for _, m := range []distance.Metric{distance.Cosine, distance.InnerProduct} {
		uncached := New(Shape{Metric: m, Dims: 128}, NewRoom(0), nil)
		cached := built(t, m, rows[:n], func(ops []Op) { write(t, uncached, ops, nil) })
		for name, accept := range map[string]func(string, []float32) (bool, error){
			"no filter":  nil,
			"random":     func(key string, _ []float32) (bool, error) { return rowOf(key)%7 == 0, nil },
			"correlated": func(key string, _ []float32) (bool, error) { return rows[rowOf(key)][0] > 0.1, nil },
		} {
			var compared, found [2]int
			for _, vector := range rows[n:] {
				search := func(x *Index, effort float64) Found {
					f, err := x.View().Search(Query{Vector: vector, K: 10, At: 5, Effort: effort, Rows: &testRows{accept: accept, load: loader(rows)}})
					if err != nil || len(f.Hits) < 10 {
						t.Fatalf("%v, %s: %d hits, %v", m, name, len(f.Hits), err)
					}
					return f
				}
				last := search(cached, Exact).Hits[9].Distance
				for i, x := range []*Index{cached, uncached} {
					f := search(x, x.View().Effort(0.95, 10))
					compared[i] += f.Compared
					for _, h := range f.Hits {
						if h.Distance <= last {
							found[i]++
						}
					}
				}
			}
			t.Logf("%v, %s: compared %v, found %v", m, name, compared, found)
			if compared[1] >= compared[0] || found[1] < found[0]-found[0]/100 {
				t.Fail()
			}
		}
	}
}

// TestRoughRanking holds that ranking by rough centres yields all lists in their exact order.
func TestRoughRanking(t *testing.T) {
	dims, lists := 256, roughFrom/256
	vectors := normal(lists+5, dims)
	x := New(Shape{Metric: distance.L2, Dims: dims}, NewRoom(1<<30), nil)
	write(t, x, x.View().openListOps(vectors[:lists]), nil)
	for _, q := range vectors[lists:] {
		s := x.View().begin(Query{Vector: q, K: 1}, new(scratch))
		order, last := s.rank(), 0.0
		for i := range lists {
			next, ok := order.next(s)
			if !ok {
				t.Fatalf("only %d lists", i)
			}
			if want := distance.L2Squared.Distance(s.rotated, s.v.centre(next.at)); next.rank < last || math.Abs(next.rank-want) > 1e-4*want {
				t.Fatalf("rank %v after %v, want %v", next.rank, last, want)
			}
			last = next.rank
		}
	}
}
