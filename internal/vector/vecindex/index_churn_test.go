package vecindex

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestChurn: when half of the rows have been replaced by others that lie elsewhere, searches find as
// much as before, and as much as those that look at as many codes of an index which is built anew.
func TestChurn(t *testing.T) {
	const most = 0.01
	for _, s := range vectordata.Sets(t, 6000, 400) {
		t.Run(s.Name, func(t *testing.T) {
			before, after, anew := churn(t, s)
			t.Logf("before the churn %v, after it %v, built anew %v", before, after, anew)
			if after.recall < UsualTarget || after.recall < anew.recall-most {
				t.Errorf("after the churn %v, built anew %v", after, anew)
			}
			if s.Name == "images256" && (after.recall < before.recall-most || after.codes > 1.25*before.codes) {
				t.Errorf("before the churn %v, after it %v", before, after)
			}
		})
	}
}

// BenchmarkChurn counts what TestChurn does, of more rows.
func BenchmarkChurn(b *testing.B) {
	for _, s := range vectordata.Sets(b, 30_000, 1000) {
		b.Run(s.Name, func(b *testing.B) {
			var before, after, anew outcome
			for b.Loop() {
				before, after, anew = churn(b, s)
			}
			for name, o := range map[string]outcome{"before": before, "after": after, "anew": anew} {
				b.ReportMetric(o.recall, name+"-recall@10")
				b.ReportMetric(o.codes, name+"-codes")
			}
		})
	}
}

// outcome is the share of their true neighbours that searches find, and the codes that one looks at.
type outcome struct{ recall, codes float64 }

func (o outcome) String() string {
	return fmt.Sprintf("recall %.4f with %.0f codes", o.recall, o.codes)
}

// churn replaces every other row and query. Searches have the usual target before and after; those
// of an index that is built anew go as far as it takes to look at as many codes.
func churn(tb testing.TB, s vectordata.Set) (before, after, anew outcome) {
	n := len(s.Rows)
	x := built(tb, distance.L2, s.Rows)
	before = newExam(s.Rows, s.Queries).aim(tb, x, UsualTarget)
	rows, queries := slices.Clone(s.Rows), slices.Clone(s.Queries)
	for i := 1; i < len(queries); i += 2 {
		queries[i] = vectordata.Shifted(queries[i])
	}
	var ops []Op
	for i := range n / 2 {
		rows[2*i] = vectordata.Shifted(s.Rows[i])
		ops = append(ops, Op{Key: rowKey(2 * i), Time: 2, Value: x.View().Entry(rows[2*i])})
	}
	write(tb, x, ops, nil)
	runMaintenance(tb, x, func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil })
	x.Forget(2)
	e := newExam(rows, queries)
	after = e.aim(tb, x, UsualTarget)
	return before, after, e.takeAt(tb, built(tb, distance.L2, rows), after.codes)
}

// exam is queries with their true neighbours among some rows.
type exam struct {
	rows, queries [][]float32
	nearest       [][]int
	k             int // of them are asked for
}

func newExam(rows, queries [][]float32) exam { return examBy(distance.L2, 10, rows, queries) }

func examBy(m distance.Metric, k int, rows, queries [][]float32) exam {
	e := exam{rows: rows, queries: queries, k: k}
	for _, q := range queries {
		e.nearest = append(e.nearest, truth(m, rows, q, k))
	}
	return e
}

// aim searches an index of the rows for a recall.
func (e exam) aim(tb testing.TB, x *Index, recall float64) outcome {
	return e.take(tb, x, x.View().Effort(recall, e.k), recall)
}

func (e exam) take(tb testing.TB, x *Index, effort, recall float64) (o outcome) {
	tb.Helper()
	n := float64(len(e.queries))
	for i, q := range e.queries {
		f, err := x.View().Search(Query{Vector: q, K: e.k, At: 5, Effort: effort, Recall: recall, Rows: rowsOf(e.rows)})
		if err != nil {
			tb.Fatal(err)
		}
		o.codes += float64(f.Codes) / n
		for _, h := range f.Hits[:e.k] {
			if slices.Contains(e.nearest[i][:e.k], rowOf(h.Key)) {
				o.recall += 1 / float64(e.k) / n
			}
		}
	}
	return o
}

// takeAt searches with the least effort that looks at so many codes.
func (e exam) takeAt(tb testing.TB, x *Index, codes float64) (o outcome) {
	low, high := 0.0, 4*x.View().Effort(UsualTarget, 10)
	for range 11 {
		if mid := (low + high) / 2; e.take(tb, x, mid, UsualTarget).codes < codes {
			low = mid
		} else {
			high = mid
		}
	}
	return e.take(tb, x, high, UsualTarget)
}

// TestConditions: the fewer rows count, the farther a search goes, so that it finds as much.
func TestConditions(t *testing.T) {
	for _, s := range vectordata.Sets(t, 12_000, 200) {
		if s.Name != "clustered768" { // whose neighbours lie in one list
			t.Run(s.Name, func(t *testing.T) { conditions(t, s) })
		}
	}
}

func conditions(t *testing.T, s vectordata.Set) {
	x := built(t, distance.L2, s.Rows)
	for _, every := range []int{1, 10, 100} {
		var live [][]float32
		for i := 0; i < len(s.Rows); i += every {
			live = append(live, s.Rows[i])
		}
		memo, found, lists := x.View().Memo(string(rune(every))), 0, 0
		for _, q := range s.Queries {
			f, err := x.View().Search(Query{
				Vector: q, K: 10, At: 5, Effort: x.View().Effort(0.95, 10), Memo: memo,
				Rows: &testRows{
					load:   loader(s.Rows),
					accept: func(key string, _ []float32) (bool, error) { return rowOf(key)%every == 0, nil },
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			lists += f.Lists
			hits := map[int]bool{}
			for _, h := range f.Hits {
				hits[rowOf(h.Key)] = true
			}
			for _, at := range truth(distance.L2, live, q, 10) {
				if hits[at*every] {
					found++
				}
			}
		}
		recall := float64(found) / float64(10*len(s.Queries))
		t.Logf("one row in %d: recall %.4f over %d lists a search", every, recall, lists/len(s.Queries))
		if recall < 0.94 {
			t.Errorf("one row in %d: recall %.4f", every, recall)
		}
	}
}

// TestWorkEnds: when enough was written to measure efforts again, and they come out as they
// were, that is the end of it.
func TestWorkEnds(t *testing.T) {
	rows := vectordata.Images(3000, 200).Rows
	x := built(t, distance.L2, rows)
	x.mu.Lock()
	c := x.change()
	c.v.changed = len(rows)
	c.publish()
	x.mu.Unlock()
	runMaintenance(t, x, func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil })
}

// waves are rows in 40 clusters, each at an offset from zero.
func waves(from, to int, offset float64) (out [][]float32) {
	for i := from; i < to; i++ {
		v := make([]float32, 32)
		for j := range v {
			x := float64(j + 1)
			v[j] = float32(offset + 1.4*math.Sin(float64(i%40+1)*(x*x+3)*7.7) + 0.5*math.Sin(float64(i)*(x+5.3)*(x+2.1)))
		}
		out = append(out, v)
	}
	return out
}

// TestShift: rows that come to another region than those before are found by their own
// vectors, at once and when the index is at rest.
func TestShift(t *testing.T) {
	const n = 20_000
	for _, metric := range []distance.Metric{distance.L2, distance.Cosine} {
		rows := append(waves(0, n, 0), waves(n, n+8000, 3)...)
		x := built(t, metric, rows[:n])
		load := func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil }
		found := func(upto int) float64 {
			hits, asked := 0, 0
			for i := n; i < upto; i += 3 {
				f, err := x.View().Search(Query{Vector: rows[i], K: 3, At: 5, Effort: x.View().Effort(0.95, 3), Rows: rowsOf(rows)})
				if err != nil {
					t.Fatal(err)
				}
				if asked++; slices.ContainsFunc(f.Hits, func(h Hit) bool { return rowOf(h.Key) == i }) {
					hits++
				}
			}
			return float64(hits) / float64(asked)
		}
		early := 0.0
		for i := n; i < len(rows); i++ {
			if err := x.Apply([]Op{{Key: rowKey(i), Time: 2, Value: x.View().Entry(rows[i])}}); err != nil {
				t.Fatal(err)
			}
			if i == n+2000 {
				early = found(i)
			}
		}
		runMaintenance(t, x, load)
		late := found(len(rows))
		t.Logf("%v: found %.4f, at rest %.4f", metric, early, late)
		if early < 0.95 || late < 0.999 {
			t.Errorf("%v: a row is found by its own vector in %.4f of searches, at rest in %.4f", metric, early, late)
		}
	}
}

// TestNearRefused: a search whose nearest lists have nothing but rows that do not count goes
// on as if they were not there.
func TestNearRefused(t *testing.T) {
	rows := waves(0, 20_000, 0)
	for _, metric := range []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct} {
		x := built(t, metric, rows)
		hits, asked := 0, 0
		for q := 0; q < 4000; q += 41 {
			var live [][]float32
			var ids []int
			for i, v := range rows {
				if i%40 != q%40 {
					live, ids = append(live, v), append(ids, i)
				}
			}
			f, err := x.View().Search(Query{
				Vector: rows[q], K: 10, At: 5, Effort: x.View().Effort(0.95, 10),
				Rows: &testRows{
					load:   loader(rows),
					accept: func(key string, _ []float32) (bool, error) { return rowOf(key)%40 != q%40, nil },
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, at := range truth(metric, live, rows[q], 10) {
				if asked++; slices.ContainsFunc(f.Hits, func(h Hit) bool { return rowOf(h.Key) == ids[at] }) {
					hits++
				}
			}
		}
		recall := float64(hits) / float64(asked)
		t.Logf("%v: recall %.4f", metric, recall)
		if recall < 0.94 {
			t.Errorf("%v: recall %.4f without the nearest cluster", metric, recall)
		}
	}
}
