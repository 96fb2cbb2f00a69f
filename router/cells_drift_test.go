package router_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/vectorpart"
)

// add inserts rows behind those that the table has.
func (b *bordered) add(rows [][]float32) {
	b.t.Helper()
	var values []string
	for _, v := range rows {
		values = append(values, fmt.Sprintf("(%d, '%s')", len(b.data), literal(v)))
		b.data = append(b.data, v)
	}
	b.c.must("INSERT INTO v (id, e) VALUES " + strings.Join(values, ", "))
}

// finds holds that searches find a share of the ten nearest rows.
func (b *bordered) finds(when string, least float64, queries [][]float32) {
	b.t.Helper()
	var truth [][]int
	for _, q := range queries {
		truth = append(truth, nearestOf(b.data, q, 10, nil))
	}
	if recall, _ := b.c.fanOut(queries, truth); recall < least {
		b.t.Errorf("%s: recall %.3f, want %v", when, recall, least)
	}
}

// borderSpots are up to n points on the border of two shards where a search asks only one.
func (b *bordered) borderSpots(n int) (spots [][]float32) {
	set, _, err := vectorpart.Decode(b.rel().Placement.Blob)
	if err != nil {
		b.t.Fatal(err)
	}
	owners := b.mapNow().CellSets[uint32(b.rel().OID)]
	for _, v := range b.data {
		near, _ := set.Ranked(v, 2)
		here, _ := owners.Owner(near[0].Cell)
		there, _ := owners.Owner(near[1].Cell)
		if here.Shard != there.Shard && near[1].Distance-near[0].Distance < 0.05 &&
			strings.Contains(b.c.must("EXPLAIN "+nearestSQL("id", v, 10)), "shards=1/") {
			spots = append(spots, v)
		}
	}
	if len(spots) == 0 {
		b.t.Fatal("every search at a border asks both shards")
	}
	return spots[:min(n, len(spots))]
}

func around(rng *rand.Rand, spot []float32, spread float64, n int) (out [][]float32) {
	for range n {
		v := slices.Clone(spot)
		for i := range v {
			v[i] += float32(spread * rng.NormFloat64())
		}
		out = append(out, v)
	}
	return out
}

// TestCrowdAtBorder: many new rows come to spots between two shards, and searches there find them
// from the next statement on, with copies and without.
func TestCrowdAtBorder(t *testing.T) {
	b := newBordered(t, 1000, "")
	b.c.must("SET helios.recall_target = 0.8") // in so few dimensions a higher one asks both shards
	var queries [][]float32
	for _, spot := range b.borderSpots(3) {
		b.add(around(b.rng, spot, 0.1, 60))
		queries = append(queries, around(b.rng, spot, 0.1, 20)...)
	}
	b.finds("before they have copies", 0.98, queries)
	b.tend()
	b.finds("with their copies", 0.98, queries)
	said := func(q []float32) bool {
		return strings.Contains(b.c.must("EXPLAIN ANALYZE "+nearestSQL("id", q, 10)), "closer than calibration predicts")
	}
	if !slices.ContainsFunc(queries, said) {
		t.Error("EXPLAIN ANALYZE does not say why more cells were asked")
	}
	for _, q := range queries[:10] {
		each := fmt.Sprintf("SELECT id FROM (VALUES ('%s'::vector)) q (e), LATERAL (SELECT id FROM v ORDER BY v.e <-> q.e LIMIT 10) n", literal(q))
		if got, want := b.c.must(each), b.c.must(nearestSQL("id", q, 10)); got != want {
			t.Errorf("beside a LATERAL\n%salone\n%s", got, want)
		}
	}
	b.c.must("ALTER TABLE v RESET (helios.border_copies)")
	b.finds("without copies", 0.98, queries)
}

// TestDriftIsLearned: a table whose cells stay, each with a tight group of rows, gets others between
// them. The keeper learns anew where neighbours lie, once, and not for more rows of the old kind.
func TestDriftIsLearned(t *testing.T) {
	b := &bordered{world: newWorld(t, 4), rng: rand.New(rand.NewPCG(3, 1))}
	b.r = b.newRouter(1)
	b.c, b.keeper = b.connect(b.r), b.r.NewCellKeeper()
	b.keeper.NoRest()
	b.keeper.TrainFrom(100)
	b.c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(8)) WITH (helios.shard_key = 'e', helios.num_centroids = 12)")
	look := func(when string, generation uint32) {
		t.Helper()
		b.c.must("ANALYZE v")
		b.tend()
		if b.tend(); b.rel().Placement.Generation != generation {
			t.Errorf("%s: generation %d, want %d", when, b.rel().Placement.Generation, generation)
		}
	}
	middle := make([]float32, 8)
	groups := around(b.rng, middle, 1, 12)
	for _, when := range []string{"at first", "with more of the same"} {
		for _, group := range groups {
			b.add(around(b.rng, group, 0.05, 50))
		}
		look(when, 1)
	}
	b.add(around(b.rng, middle, 1, 1000))
	look("with rows between", 2)
	look("at rest", 2)
	b.finds("afterwards", 0.94, slices.Concat(b.data[:120], around(b.rng, middle, 1, 100)))
	b.sound(b.r)
}
