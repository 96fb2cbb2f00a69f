package router_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/distance"
)

// cloud draws vectors around points that overlap, which no cell has to itself.
func cloud(rng *rand.Rand, n, dims int) [][]float32 {
	middles := rand.New(rand.NewPCG(7, 7))
	groups := make([][]float32, 40)
	for i := range groups {
		for range dims {
			groups[i] = append(groups[i], float32(middles.NormFloat64()))
		}
	}
	out := make([][]float32, n)
	for i := range out {
		out[i] = slices.Clone(groups[rng.IntN(len(groups))])
		for j := range out[i] {
			out[i][j] += float32(rng.NormFloat64())
		}
	}
	return out
}

func literal(v []float32) string {
	text := make([]string, len(v))
	for i, x := range v {
		text[i] = strconv.FormatFloat(float64(x), 'g', -1, 32)
	}
	return "[" + strings.Join(text, ",") + "]"
}

// nearestOf gives the numbers of the k rows nearest to q, by comparing all that count.
func nearestOf(rows [][]float32, q []float32, k int, counts func(i int) bool) []int {
	type hit struct {
		at int
		d  float64
	}
	var hits []hit
	for i, row := range rows {
		if counts != nil && !counts(i) {
			continue
		}
		d := distance.L2Squared.Distance(q, row)
		if at := sort.Search(len(hits), func(j int) bool { return hits[j].d > d }); at < k {
			hits = slices.Insert(hits[:min(len(hits), k-1)], at, hit{i, d})
		}
	}
	var out []int
	for _, h := range hits {
		out = append(out, h.at)
	}
	return out
}

// TestRecallOfBoth: the cells of a table may lose no more than the search asks for together with
// the vector indexes of its shards.
func TestRecallOfBoth(t *testing.T) {
	if raced {
		t.Skip("minutes with the detector of races")
	}
	const rows, queries, dims, k = 10_000, 600, 24, 10
	w := newWorld(t, 4)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, e vector(%d)) WITH (helios.shard_key = 'e')", dims))
	rng := rand.New(rand.NewPCG(1, 1))
	data := cloud(rng, rows, dims)
	c.load("v", data, func(int) string { return "" })
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	w.indexed()
	for _, target := range []float64{0.9, 0.95} {
		c.must(fmt.Sprintf("SET helios.recall_target = %v", target))
		found := 0
		for _, q := range cloud(rng, queries, dims) {
			near := strings.Fields(c.must(fmt.Sprintf("SELECT id FROM v ORDER BY e <-> '%s' LIMIT %d", literal(q), k)))
			for _, i := range nearestOf(data, q, k, nil) {
				if slices.Contains(near, strconv.Itoa(i)) {
					found++
				}
			}
		}
		recall := float64(found) / (queries * k)
		t.Logf("target=%v recall@%d=%.4f", target, k, recall)
		if recall < target {
			t.Errorf("recall@%d is %.4f, asked for %v", k, recall, target)
		}
	}
}

// indexed waits until the vector indexes of all shards have measured how far to search, with
// nearly all rows that they have.
func (w *world) indexed() {
	w.t.Helper()
	for _, n := range w.nodes {
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			x := n.now().shard.VectorIndexes()
			if len(x) > 0 && x[0].Ready && x[0].Measured > 0 && 16*int64(x[0].Measured) >= 15*int64(x[0].Rows) {
				break
			}
			if time.Now().After(deadline) {
				w.t.Fatalf("shard %d has no measured index: %+v", n.id, x)
			}
		}
	}
}

// load copies vectors into a table, numbered from 0, with other columns behind each.
func (c *client) load(table string, rows [][]float32, others func(i int) string) {
	c.t.Helper()
	var lines strings.Builder
	for i, v := range rows {
		fmt.Fprintf(&lines, "%d\t%s%s\n", i, literal(v), others(i))
	}
	c.copy = lines.String()
	c.must("COPY " + table + " FROM STDIN")
}

// TestRecallOfFilter searches for rows that a condition lets pass, which lie elsewhere than the
// neighbours of the query do: cells near it have enough of them, others have nearer ones.
func TestRecallOfFilter(t *testing.T) {
	const rows, dims, k = 4000, 4, 10
	w := newWorld(t, 4)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, e vector(%d), far bool) WITH (helios.shard_key = 'e')", dims))
	rng := rand.New(rand.NewPCG(2, 1))
	data := cloud(rng, rows, dims)
	far := func(i int) bool { return data[i][0] > 1.5 || i%40 == 0 }
	c.load("v", data, func(i int) string { return fmt.Sprintf("\t%t", far(i)) })
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	c.must("ANALYZE v")
	queries := cloud(rng, 300, dims)
	for _, each := range []bool{false, true} { // the same beside a LATERAL
		found := 0
		for _, q := range queries {
			q[0] = -1
			query := fmt.Sprintf("SELECT id FROM v WHERE far ORDER BY e <-> '%s' LIMIT %d", literal(q), k)
			if each {
				query = fmt.Sprintf("SELECT id FROM (VALUES ('%s'::vector)) q (e), LATERAL (SELECT id FROM v WHERE far ORDER BY v.e <-> q.e LIMIT %d) n", literal(q), k)
			}
			near := strings.Fields(c.must(query))
			for _, i := range nearestOf(data, q, k, far) {
				if slices.Contains(near, strconv.Itoa(i)) {
					found++
				}
			}
		}
		recall := float64(found) / float64(k*len(queries))
		t.Logf("each=%v recall@%d=%.4f", each, k, recall)
		if recall < 0.95 {
			t.Errorf("each=%v: recall@%d is %.4f, asked for 0.95", each, k, recall)
		}
	}
}
