package vectorpart

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/viterin/vek/vek32"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// TestProducts: by inner product rows of another kind and dense clusters of long ones are found before anything
// is learned anew, with copies and without, and few usual searches pay for that.
func TestProducts(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	const n = 3000
	all := clustered(n+500, 32, 30, 2)
	for _, v := range all {
		for i := range v {
			v[i] /= 1 + float32(i)/3 // so that they are of another kind when they are reversed
		}
	}
	rows := all[:n]
	set, err := centroids.Train(rows, centroids.Options{K: 48, Metric: distance.InnerProduct, Seed: 1, HoldOut: true})
	if err != nil {
		t.Fatal(err)
	}
	coverage, err := Learn(set, rows, 1)
	if err == nil {
		set, coverage, err = Decode(Encode(set, coverage))
	}
	if err != nil {
		t.Fatal(err)
	}
	p, err := New(set, coverage, ownersOf(set, 4))
	if err != nil {
		t.Fatal(err)
	}
	usual := newSearch(t, p, distance.InnerProduct, rows, all[n:], 10)
	copied, _ := usual.copy(t, p, rows, 0.25)
	if m := usual.route(t, p, 0.95); m.again > 0.05 || m.cells > 24 {
		t.Errorf("usual searches: %+v", m)
	}
	var other [][]float32
	for _, v := range rows[:1200] {
		v = slices.Clone(v)
		slices.Reverse(v)
		other = append(other, v)
	}
	_, spots := betweenShards(p, rows, 1) // of length 1
	long := denseCluster(p, spots[0], 1.5, 400)
	for _, v := range long {
		for i := range v {
			v[i] *= 10
		}
	}
	for name, added := range map[string][][]float32{"another kind": other, "long rows": long} {
		s := newSearch(t, p, distance.InnerProduct, slices.Concat(rows, added[200:]), added[:200], 10)
		s.copies = usual.copies
		if without, with := s.route(t, p, 0.95), s.route(t, copied, 0.95); min(without.recall, with.recall) < 0.95 {
			t.Errorf("%s: %+v, with copies %+v", name, without, with)
		}
	}
	for sample, want := range map[int]bool{0: false, len(other): true} {
		if got, err := p.Outdated(slices.Concat(all, other[:sample])); got != want || err != nil {
			t.Errorf("with %d rows of another kind outdated: %t, %v", sample, got, err)
		}
	}
}

// TestLongRowsBesideTightCluster: queries in a tight cluster all have the same few long rows among their neighbours. Those
// lie in any direction, and the sample has only some of them.
func TestLongRowsBesideTightCluster(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	const n, queries = 8000, 200
	var others []float64
	for seed, x := range []struct {
		rows  int
		width float64
	}{{2400, 0.08}, {2400, 0.15}, {400, 0.08}, {400, 0.4}, {2400, 0.25}} {
		rng := rand.New(rand.NewPCG(uint64(seed), 1))
		usual := scattered(rng, n+queries, 0.6, scattered(rng, 20, 1)...)
		varyLengths(rng, usual, 0.5)
		tight := scattered(rng, x.rows+queries, 1.5*x.width, scattered(rng, 1, 1.5)...)
		rows := slices.Concat(usual[queries:], tight[queries:])
		rng.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		sample := rows[:len(rows)*2/3]
		p := stored(t, sample).Holding(float64(len(rows)))
		s := newSearch(t, p, distance.InnerProduct, rows, tight[:queries], 10)
		copied, _ := s.copy(t, p, sample, 0.25)
		without, with := s.route(t, p, 0.95), s.route(t, copied, 0.95)
		if min(without.recall, with.recall) < 0.95 {
			t.Errorf("%+v: recall %.3f, and %.3f with replicas", x, without.recall, with.recall)
		}
		others = append(others, newSearch(t, p, distance.InnerProduct, rows, usual[:queries], 10).route(t, p, 0.95).shards)
	}
	if t.Logf("other queries ask %.2f of 4 shards", others); mean(others) > 1.6 {
		t.Error("other queries ask too many shards")
	}
}

// TestRareLongRow: in these tables a row that the sample lacks is better than the sample suggests. A higher target must find
// it, also because the recall monitor corrects by raising the target.
func TestRareLongRow(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	const queries = 40
	for _, seed := range []uint64{17, 18} {
		rng := rand.New(rand.NewPCG(seed, 7))
		usual := scattered(rng, 5700, 0.6, scattered(rng, 20, 1)...)
		varyLengths(rng, usual, 0.35)
		tight := scattered(rng, 2400+queries, 0.05, scattered(rng, 1, 1.3)...)
		varyLengths(rng, tight, 0.05)
		rows := slices.Concat(usual[100:], tight[queries:])
		rng.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		p := stored(t, rows[:3000]).Holding(float64(len(rows)))
		s := newSearch(t, p, distance.InnerProduct, rows, tight[:queries], 10)
		for _, target := range []float64{0.95, 0.99, 0.999} {
			if got := s.route(t, p, target); got.recall < target {
				t.Errorf("seed %d: recall %.3f for a target of %v", seed, got.recall, target)
			}
		}
	}
}

// varyLengths multiplies each row by a log-normal factor.
func varyLengths(rng *rand.Rand, rows [][]float32, deviation float64) {
	for _, v := range rows {
		vek32.MulNumber_Inplace(v, float32(math.Exp(rng.NormFloat64()*deviation)))
	}
}

// TestHubsOfTightCluster: the longest rows of a tight cluster, or of the table, are the neighbours of all queries there, and
// the sample lacks most of them.
func TestHubsOfTightCluster(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	const sampled, queries = 3000, 60
	for seed, x := range []struct {
		others, rows  int
		width, length float64
	}{
		{6300, 2700, 0.08, 2.5}, // on one shard or two
		{7200, 1800, 0.08, 4},
		{3000, 6000, 0.08, 1.5}, // with most cells
		{200, 8800, 0.08, 1.5},
		{0, 9000, 0.15, 1.5},
		{13500, 31500, 0.08, 1.5}, // beaten by rows that only the table has
		{13500, 31500, 0.2, 1.5},
	} {
		rng := rand.New(rand.NewPCG(uint64(seed), 2))
		usual := scattered(rng, x.others, 0.6, scattered(rng, 20, 1)...)
		varyLengths(rng, usual, 0.5)
		tight := scattered(rng, x.rows+queries, x.length*x.width, scattered(rng, 1, x.length)...)
		rows := slices.Concat(usual, tight[queries:])
		rng.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
		p := stored(t, rows[:sampled]).Holding(float64(len(rows)))
		s := newSearch(t, p, distance.InnerProduct, rows, tight[:queries], 10)
		copied, _ := s.copy(t, p, rows[:sampled], 0.25)
		for i := sampled; i < len(rows); i++ {
			if replica, ok := copied.borders.Of(s.cell[i], rows[i]); ok {
				s.copies[int32(i)] = replica
			}
		}
		without, with := s.route(t, p, 0.95), s.route(t, copied, 0.95)
		if min(without.recall, with.recall) < 0.95 {
			t.Errorf("%+v: recall %.3f, and %.3f with replicas", x, without.recall, with.recall)
		}
	}
}

// Replicas that are chosen after the table has grown have more landmarks than its cells' coverage.
func TestReplicasFromLargerSample(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	rows := scattered(rng, 2050, 0.2, scattered(rng, 20, 1)...)
	rows, queries := rows[:2000], rows[2000:]
	p := stored(t, rows[:600]).Holding(float64(len(rows)))
	if p.coverage.nearness.remote.best == 0 {
		t.Fatal("the clusters are not tight")
	}
	s := newSearch(t, p, distance.InnerProduct, rows, queries, 10)
	copied, _ := s.copy(t, p, rows, 0.25)
	if got := s.route(t, copied, 0.95); got.recall < 0.95 {
		t.Errorf("recall %.3f", got.recall)
	}
}

// stored returns the placement of a sample on four shards by inner product, as it is read from the catalog.
func stored(t *testing.T, sample [][]float32) *Partitioner {
	t.Helper()
	p, _ := placedIn(t, distance.InnerProduct, sample, 4, 64)
	set, coverage, err := Decode(Encode(p.set, p.coverage))
	if err == nil {
		p, err = New(set, coverage, p.owners)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// A route to all cells has no bounds. By inner product its 0 is greater than the other generation's bound.
func TestUnionKeepsBounds(t *testing.T) {
	bounded := Route{k: 10, recall: 0.95, Crowded: -35, sparse: -20}
	for _, r := range []Route{bounded.union(Route{}), Route{}.union(bounded)} {
		if r.Crowded != bounded.Crowded || r.sparse != bounded.sparse {
			t.Errorf("bounds %v and %v", r.Crowded, r.sparse)
		}
	}
}

// TestQueriesUnlikeRows: as in a recommender, whose users' vectors are not distributed like those of its items.
func TestQueriesUnlikeRows(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	const queries = 200
	for seed, x := range []struct {
		clusters int
		width    float64
	}{{8, 0.3}, {20, 0.6}, {200, 0.5}} {
		rng := rand.New(rand.NewPCG(uint64(seed), 3))
		all := scattered(rng, 5000+queries, x.width, scattered(rng, x.clusters, 1)...)
		rows, usual := all[queries:], all[:queries]
		p := stored(t, rows)
		for kind, asked := range map[string][][]float32{"random": scattered(rng, queries, 1), "noisy": scattered(rng, queries, 1.5, usual...)} {
			s := newSearch(t, p, distance.InnerProduct, rows, asked, 10)
			copied, _ := s.copy(t, p, rows, 0.25)
			without, with := s.route(t, p, 0.95), s.route(t, copied, 0.95)
			if min(without.recall, with.recall) < 0.95 {
				t.Errorf("%+v, %s queries: recall %.3f, and %.3f with replicas", x, kind, without.recall, with.recall)
			}
		}
		if got := newSearch(t, p, distance.InnerProduct, rows, usual, 10).route(t, p, 0.95); got.shards > 1.4 {
			t.Errorf("%+v: queries like the rows ask %.2f of 4 shards", x, got.shards)
		}
	}
}
