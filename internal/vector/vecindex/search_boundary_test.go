package vecindex

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// growing is an index to which rows come.
type growing struct {
	*testing.T
	x    *Index
	rows [][]float32
}

// newGrowing gives a cosine index a second level, as soon as its lists change.
func newGrowing(t *testing.T, m distance.Metric, rows [][]float32) *growing {
	x := built(t, m, rows)
	if m == distance.Cosine {
		x.c.groupedFrom = 1
	}
	return &growing{t, x, slices.Clip(rows)}
}

// add writes rows as a view has placed them.
func (g *growing) add(v *View, rows [][]float32) {
	var ops []Op
	for _, r := range rows {
		ops = append(ops, Op{Key: rowKey(len(g.rows)), Time: 2, Value: v.Entry(r)})
		g.rows = append(g.rows, r)
	}
	write(g, g.x, ops, nil)
}

// runMaintenance does all the work there is, and calls look before each step and in the end.
func (g *growing) runMaintenance(look func(after string)) {
	for w, ok := (Work{What: "insert"}), true; ok; write(g, g.x, w.Ops, nil) {
		look(w.What)
		var err error
		w, ok, err = g.x.Work(func(key string, _ uint64) ([]float32, bool, error) { return g.rows[rowOf(key)], true, nil })
		if err != nil {
			g.Fatal(err)
		}
	}
}

// denseCluster are n rows around a spot, so many times as far apart as those of a cloud.
func denseCluster(n int, seed uint64, spot []float32, width float32) [][]float32 {
	out := cloud(n, seed, 0)
	for _, v := range out {
		for j := range v {
			v[j] = spot[j] + width*v[j]
		}
	}
	return out
}

// onBorder moves a vector to the border between the list that is nearest to it and another.
func onBorder(v *View, from, to []float32) []float32 {
	listOf := func(x []float32) uint32 {
		number, _, _ := v.c.readEntry(v.place(x))
		return number
	}
	for range 20 {
		middle := make([]float32, len(from))
		for j := range middle {
			middle[j] = (from[j] + to[j]) / 2
		}
		if listOf(middle) == listOf(from) {
			from = middle
		} else {
			to = middle
		}
	}
	return from
}

// TestDenseClusters: many rows at one spot are found there, though a border runs through them, and while
// lists are made for them.
func TestDenseClusters(t *testing.T) {
	const n, more, queries = 4000, 500, 40
	for _, metric := range []distance.Metric{distance.L2, distance.Cosine} {
		g := newGrowing(t, metric, cloud(n, 1, 0))
		for i, width := range []float32{0.003, 0.1, 0.02, 0.3, 0.05, 0.2} {
			rows := denseCluster(more+queries, uint64(i+2), onBorder(g.x.View(), g.rows[2*i], g.rows[2*i+1]), width)
			g.add(g.x.View(), rows[:more])
			e := examBy(metric, 10, g.rows, rows[more:])
			g.runMaintenance(func(after string) {
				if got := e.aim(t, g.x, UsualTarget); got.recall < UsualTarget {
					t.Errorf("%v, a dense cluster of width %v after %s: %v", metric, width, after, got)
				}
			})
		}
	}
}

// TestOwnVector: a row is found by its own vector with the least effort, wherever upkeep has come to,
// and also if it was placed before lists were made and written after they were reviewed.
func TestOwnVector(t *testing.T) {
	for _, metric := range []distance.Metric{distance.L2, distance.Cosine} {
		g := newGrowing(t, metric, cloud(2000, 1, 0))
		look := func(after string) {
			missed := 0
			for i := 0; i < len(g.rows); i += 3 {
				f, err := g.x.View().Search(Query{Vector: g.rows[i], K: 1, At: 5, Rows: rowsOf(g.rows)})
				if err != nil {
					t.Fatal(err)
				}
				if !slices.ContainsFunc(f.Hits, func(h Hit) bool { return rowOf(h.Key) == i }) {
					missed++
				}
			}
			if missed > 0 {
				t.Errorf("%v: after %s %d rows are not found", metric, after, missed)
			}
		}
		for i, width := range []float32{0.02, 1, 0.3} {
			before, rows := g.x.View(), denseCluster(1000, uint64(i+2), g.rows[i], width)
			g.add(before, rows[:900])
			g.runMaintenance(look)
			g.add(before, rows[900:])
			g.runMaintenance(look)
		}
		if grouped := g.x.View().level != nil; grouped != (metric == distance.Cosine) {
			t.Errorf("%v: second level: %t", metric, grouped)
		}
	}
}
