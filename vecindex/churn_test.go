package vecindex

import (
	"math"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/vectordata"
)

// TestChurn: when half of the rows have been replaced by others that lie elsewhere, searches
// find as much as before, for as many rows looked at, without a rebuild.
func TestChurn(t *testing.T) {
	const n, most = 6000, 0.01
	old, moved := vectordata.Images(n, 200), vectordata.Images(n, 200)
	for _, set := range [][][]float32{moved.Rows, moved.Queries} {
		for _, v := range set { // turned upside down, and fainter
			for i, j := 0, len(v)-1; i < j; i, j = i+1, j-1 {
				v[i], v[j] = v[j]/2, v[i]/2
			}
		}
	}
	rows := append(old.Rows[:n:n], moved.Rows[:n/2]...)
	x := built(t, distance.L2, rows[:n])
	before, cost := recalled(t, x, rows, old.Queries, func(i int) bool { return i < n })
	var ops []Op
	for i := range n / 2 {
		ops = append(ops, Op{Key: rowKey(2 * i), Time: 2, Delete: true}, Op{Key: rowKey(n + i), Time: 2, Value: x.View().Entry(rows[n+i])})
	}
	if err := x.Apply(ops); err != nil {
		t.Fatal(err)
	}
	settle(t, x, func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil })
	x.Forget(2)
	queries := append(old.Queries[:100:100], moved.Queries[:100]...)
	after, later := recalled(t, x, rows, queries, func(i int) bool { return i >= n || i%2 == 1 })
	t.Logf("recall %.4f with %d codes, after the churn %.4f with %d", before, cost, after, later)
	if after < before-most {
		t.Errorf("recall fell from %.4f to %.4f", before, after)
	}
	if later > cost+cost/4 {
		t.Errorf("searches look at %d codes instead of %d", later, cost)
	}
}

// recalled is the share of true neighbours found for a target of 0.95, and the codes that a
// search looks at.
func recalled(t *testing.T, x *Index, rows, queries [][]float32, there func(int) bool) (recall float64, codes int) {
	t.Helper()
	var live [][]float32
	var ids []int
	for i, v := range rows {
		if there(i) {
			live, ids = append(live, v), append(ids, i)
		}
	}
	found := 0
	for _, q := range queries {
		f, err := x.View().Search(Query{Vector: q, K: 10, At: 5, Effort: x.View().Effort(0.95), Load: loader(rows)})
		if err != nil {
			t.Fatal(err)
		}
		codes += f.Codes
		hits := map[int]bool{}
		for _, h := range f.Hits {
			hits[rowOf(h.Key)] = true
		}
		for _, at := range truth(distance.L2, live, q, 10) {
			if hits[ids[at]] {
				found++
			}
		}
	}
	return float64(found) / float64(10*len(queries)), codes / len(queries)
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
				Vector: q, K: 10, At: 5, Effort: x.View().Effort(0.95), Load: loader(s.Rows), Memo: memo,
				Accept: func(key string, _ []float32) (bool, error) { return rowOf(key)%every == 0, nil },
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
	settle(t, x, func(key string, _ uint64) ([]float32, bool, error) { return rows[rowOf(key)], true, nil })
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
				f, err := x.View().Search(Query{Vector: rows[i], K: 3, At: 5, Effort: x.View().Effort(0.95), Load: loader(rows)})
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
		settle(t, x, load)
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
				Vector: rows[q], K: 10, At: 5, Effort: x.View().Effort(0.95), Load: loader(rows),
				Accept: func(key string, _ []float32) (bool, error) { return rowOf(key)%40 != q%40, nil },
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
