package vectorpart

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/sample"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// clustered returns n vectors around random points of unequal weight.
func clustered(n, dims, groups int, seed uint64) [][]float32 {
	rng := rand.New(rand.NewPCG(seed, 1))
	gauss := func(scale float64) []float32 {
		v := make([]float32, dims)
		for i := range v {
			v[i] = float32(rng.NormFloat64() * scale)
		}
		return v
	}
	middles := make([][]float32, groups)
	for i := range middles {
		middles[i] = gauss(0.5)
	}
	vectors := make([][]float32, n)
	for i := range vectors {
		vectors[i] = gauss(1)
		for j, x := range middles[rng.IntN(1+rng.IntN(groups))] {
			vectors[i][j] += x
		}
	}
	return vectors
}

// ownersOf deals the cells of a set to shards in turn.
func ownersOf(set *centroids.Set, shards int) cluster.CellSet {
	owners := cluster.CellSet{Generation: set.Generation}
	for i, c := range set.Cells {
		owners.Cells = append(owners.Cells, cluster.CellOwner{
			Cell:  c.ID,
			Owner: cluster.Owner{Shard: cluster.ShardID(1 + i%shards), Epoch: 1},
		})
	}
	return owners
}

// search is a table of rows in cells, and queries with their true neighbours.
type search struct {
	queries      [][]float32
	truth        [][]uint32         // by query: the cells of its k nearest rows
	nearest      [][]int32          // by query: these rows
	around       [][]int32          // by query: five times as many
	copies       map[int32]uint32   // the border cells of the rows that have a copy
	rows         map[uint32]float64 // by cell, as a share of the table
	base         [][]float32
	cell         []uint32 // by row
	uncalibrated int      // how many of the last rows are uncalibrated
}

func newSearch(t testing.TB, p *Partitioner, m distance.Metric, base, queries [][]float32, k int) search {
	t.Helper()
	s := search{queries: queries, base: base, rows: map[uint32]float64{}}
	cell := make([]uint32, len(base))
	s.cell = cell
	for i, v := range base {
		var err error
		if cell[i], err = p.Place(v); err != nil {
			t.Fatal(err)
		}
		s.rows[cell[i]] += 1 / float64(len(base))
	}
	all := newExact(m, slices.Concat(base, queries))
	keys, dots := make([]float64, len(all.rows)), make([]float32, len(all.rows))
	for i := range queries {
		distance.Dots(dots, all.row(len(base)+i), all.packed, all.stride)
		all.keys(len(base)+i, keys, dots)
		var cells []uint32
		s.around = append(s.around, smallest(keys[:len(base)], min(5*k, len(base))))
		s.nearest = append(s.nearest, s.around[i][:k])
		for _, row := range s.nearest[i] {
			cells = append(cells, cell[row])
		}
		s.truth = append(s.truth, cells)
	}
	return s
}

// measured is what queries found and what it cost, on average.
type measured struct{ recall, byCopies, cells, shards, rows, again float64 }

// route routes the queries; the cells they choose are searched exactly.
func (s search) route(t testing.TB, p *Partitioner, target float64) (m measured) {
	t.Helper()
	n := float64(len(s.queries))
	for i, q := range s.queries {
		r, err := p.RouteByCopies(q, len(s.truth[i]), target)
		if err != nil {
			t.Fatal(err)
		}
		if more, ok := s.again(t, p, i, r); ok {
			r, m.again = more, m.again+1/n
		}
		for j, cell := range s.truth[i] {
			own, copied := slices.Contains(r.Cells, cell), slices.Contains(r.Copies, s.copies[s.nearest[i][j]])
			if own && copied {
				t.Fatalf("row %d is found twice by %+v", s.nearest[i][j], r)
			}
			if copied {
				m.byCopies += 1 / n / float64(len(s.truth[i]))
			}
			if own || copied {
				m.recall += 1 / n / float64(len(s.truth[i]))
			}
		}
		for _, cell := range slices.Concat(r.Cells, r.Copies) {
			m.rows += s.rows[cell] / n
		}
		m.cells += float64(len(r.Cells)) / n
		m.shards += float64(len(r.Shards)) / n
	}
	return m
}

// answer is what a route finds: the k nearest rows of each of its shards, merged.
func (s search) answer(p *Partitioner, q []float32, k int, r Route) (f Found, ok bool) {
	type hit struct {
		distance            float64
		shard               cluster.ShardID
		uncalibrated, dated bool
	}
	shards := map[uint32]cluster.ShardID{}
	for _, cell := range r.Cells {
		o, _ := p.Owner(cell)
		shards[cell] = o.Shard
	}
	if len(r.Copies) > 0 {
		owners, _ := p.borders.Owners(p.owners)
		for _, cell := range r.Copies {
			shards[cell] = owners[cell-p.borders.First]
		}
	}
	var hits []hit
	for row, cell := range s.cell {
		shard, own := shards[cell]
		if !own && len(r.Copies) > 0 {
			shard = shards[s.copies[int32(row)]]
		}
		if shard != cluster.None {
			hits = append(hits, hit{p.set.Metric.Distance(q, s.base[row]), shard, own && row >= len(s.base)-s.uncalibrated, own})
		}
	}
	if len(hits) < k {
		return f, false
	}
	slices.SortFunc(hits, func(a, b hit) int { return cmp.Compare(a.distance, b.distance) })
	given, uncalibrated, dated := map[cluster.ShardID]int{}, 0.0, 0.0
	for i, h := range hits {
		given[h.shard]++
		f.Met = f.Met || h.uncalibrated && given[h.shard] <= k
		if i < k && h.dated {
			dated++
		}
		if i < k && h.uncalibrated {
			uncalibrated++
		}
	}
	f.Last, f.Young = hits[k-1].distance, uncalibrated/max(dated, 1)
	return f, true
}

// again is all that the i-th search asks, if it has to go on because it has met a dense cluster or uncalibrated rows.
func (s search) again(t testing.TB, p *Partitioner, i int, r Route) (Route, bool) {
	t.Helper()
	q, k := s.queries[i], len(s.nearest[i])
	if s.uncalibrated == 0 && (r.Crowded == 0 || p.set.Metric.Distance(q, s.base[s.nearest[i][k-1]]) >= r.Crowded) && s.findsWithin(p, i, r) {
		return r, false // not even its true neighbours are so near, and it finds enough that are not far
	}
	found, ok := s.answer(p, q, k, r)
	if !ok { // too few rows: the router asks all cells
		return p.finish(Route{Cells: slices.Concat(r.Cells, r.Rest)}), true
	}
	next, err := p.Beyond(r, q, found)
	if err != nil {
		t.Fatal(err)
	}
	if len(next.Cells) == 0 {
		return r, false
	}
	if len(r.Copies) == 0 {
		next = p.finish(Route{Cells: slices.Concat(r.Cells, next.Cells)})
	}
	return next, true
}

// findsWithin reports whether a route for the i-th query is sure to find enough rows within its
// upper bound.
func (s search) findsWithin(p *Partitioner, i int, r Route) bool {
	found := 0
	for _, row := range s.around[i] {
		if slices.Contains(r.Cells, s.cell[row]) {
			if found++; found == len(s.nearest[i]) {
				return p.set.Metric.Distance(s.queries[i], s.base[row]) <= r.sparse
			}
		}
	}
	return false
}

// byDistance is the least that a rule by centroid distance alone pays for a
// recall: the cells nearest the query, as many for each.
func (s search) byDistance(t testing.TB, p *Partitioner, target float64) int {
	t.Helper()
	hits := make([]float64, len(p.set.Cells))
	for i, q := range s.queries {
		near, err := p.set.Ranked(q, len(p.set.Cells))
		if err != nil {
			t.Fatal(err)
		}
		for _, cell := range s.truth[i] {
			at := slices.IndexFunc(near, func(n centroids.Neighbour) bool { return n.Cell == cell })
			hits[at] += 1 / float64(len(s.queries)*len(s.truth[i]))
		}
	}
	recall := 0.0
	for n, h := range hits {
		if recall += h; recall >= target {
			return n + 1
		}
	}
	return len(hits)
}

// sampledMetrics returns the metrics that this run measures: one, or all in a long run.
func sampledMetrics(t *testing.T) (out []distance.Metric) {
	for i, m := range allMetrics {
		if sample.Has(t, i, len(allMetrics)) {
			out = append(out, m)
		}
	}
	return out
}

// TestRecall: the recall asked for is the recall found, on clustered vectors
// and, when HELIOS_DATA names the folder of test data, on real word vectors.
// HELIOS_LONG takes 100,000 rows.
func TestRecall(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector, ten times faster; other tests learn under it")
	}
	const queries = 1000
	n := 20_000
	if sample.Long() {
		n = 100_000
	}
	metrics := sampledMetrics(t)
	for _, m := range metrics {
		t.Run(fmt.Sprintf("data=clustered/metric=%v", m), func(t *testing.T) {
			all := clustered(n+queries, 32, 100, 1)
			testRecall(t, m, all[:n], all[n:])
		})
	}
	folder := os.Getenv("HELIOS_DATA")
	if folder == "" {
		t.Log("HELIOS_DATA is not set: no real data")
		return
	}
	base := vectordata.Read(t, filepath.Join(folder, "glove100", "base.fvecs"), n)
	real := vectordata.Read(t, filepath.Join(folder, "glove100", "query.fvecs"), queries)
	for _, m := range metrics {
		t.Run(fmt.Sprintf("data=glove/metric=%v", m), func(t *testing.T) { testRecall(t, m, base, real) })
	}
}

func testRecall(t *testing.T, m distance.Metric, base, queries [][]float32) {
	set, err := centroids.Train(base, centroids.Options{K: 64, Metric: m, Seed: 1, HoldOut: true})
	if err != nil {
		t.Fatal(err)
	}
	coverage, err := Learn(set, base, 1)
	if err != nil {
		t.Fatal(err)
	}
	owners := ownersOf(set, 4)
	learned, err := New(set, coverage, owners)
	if err != nil {
		t.Fatal(err)
	}
	bare, err := New(set, nil, owners)
	if err != nil {
		t.Fatal(err)
	}
	s := newSearch(t, learned, m, base, queries, 10)
	for _, target := range []float64{0.8, 0.9, 0.95, 0.99} {
		got := s.route(t, learned, target)
		t.Logf("target=%.2f recall@10=%.4f cells=%.1f (by distance %d) of 64, rows=%.3f, shape=%v",
			target, got.recall, got.cells, s.byDistance(t, learned, got.recall), got.rows, coverage.shape)
		if twice := int(got.again*float64(len(queries)) + 0.5); twice > len(queries)/40 {
			t.Errorf("%.3f of the searches ask twice", got.again)
		}
		allowance := 0.005 // sampling error of the queries
		if target == 0.95 {
			allowance = 0 // the default target is held without one
		}
		if got.recall < target-allowance {
			t.Errorf("recall@10 %.4f, asked for %.2f", got.recall, target)
		}
	}
	grouped, err := Assign(set, coverage, []Shard{{1, 100}, {2, 100}, {3, 100}, {4, 100}})
	if err != nil {
		t.Fatal(err)
	}
	near, err := New(learned.set, learned.coverage, cellSet(grouped))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("shards asked of 4 at 0.95: dealt in turn %.2f, grouped %.2f", s.route(t, learned, 0.95).shards, s.route(t, near, 0.95).shards)
	without := s.route(t, bare, 0.95)
	t.Logf("not learned: recall@10=%.4f cells=%.1f", without.recall, without.cells)
	if without.recall < 0.95 {
		t.Errorf("not learned: recall@10 %.4f, asked for 0.95", without.recall)
	}
}
