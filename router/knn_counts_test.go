package router_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// searchCounts is the mean work of some searches, on all shards together.
type searchCounts struct {
	recall, lists, codes, compared float64

	shards  float64 // that a search asks
	busiest float64 // share of the searches that ask the most-asked shard
}

var (
	shardAsked = regexp.MustCompile(`Shard (\d+): requests`)
	workOfAll  = regexp.MustCompile(`Searches of all \d+ requests: (\d+) lists, (\d+) codes, (\d+) rows compared`)
	workOfOne  = regexp.MustCompile(`lists=(\d+)/\d+ codes=(\d+) rows compared=(\d+)`)
)

// countSearches loads rows into a new cluster, and counts its work for the ten nearest to each query. On
// several shards they are placed by vector.
func countSearches(t *testing.T, shards int, rows, queries [][]float32) (sum searchCounts) {
	w := newWorld(t, shards)
	r := w.newRouter(1)
	c := w.connect(r)
	create := fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, e vector(%d))", len(rows[0]))
	if shards > 1 {
		create += " WITH (helios.shard_key = 'e')"
	}
	c.must(create)
	c.load("v", rows, func(int) string { return "" })
	if shards > 1 {
		if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
			t.Fatal(err)
		}
	}
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	w.indexed()
	const search = "SELECT id FROM v ORDER BY e <-> '%s' LIMIT 10"
	sum.recall = c.recallOf(search, queries)
	each, asked := 1/float64(len(queries)), make([]float64, shards+1)
	for _, q := range queries {
		plan := c.must("EXPLAIN ANALYZE " + fmt.Sprintf(search, literal(q)))
		counts := workOfAll.FindStringSubmatch(plan)
		if counts == nil {
			counts = workOfOne.FindStringSubmatch(plan)
		}
		if counts == nil {
			t.Fatalf("no index was searched:\n%s", plan)
		}
		for i, mean := range []*float64{&sum.lists, &sum.codes, &sum.compared} {
			n, _ := strconv.Atoi(counts[i+1])
			*mean += each * float64(n)
		}
		for _, line := range shardAsked.FindAllStringSubmatch(plan, -1) {
			id, _ := strconv.Atoi(line[1])
			asked[id] += each
			sum.shards += each
		}
	}
	sum.busiest = slices.Max(asked)
	return sum
}

// TestWorkOfEightShards holds the work of a search on eight shards, beside that on one shard with the same rows.
func TestWorkOfEightShards(t *testing.T) {
	if raced {
		t.Skip("it counts recall, which the race detector only slows")
	}
	data, vectors := vectordata.NewEmbeddings(64, 1), make([][]float32, 300+32_768) // all are sampled, and suffice for fine cells
	for i := range vectors {
		vectors[i], _ = data.At(i)
	}
	queries, rows := vectors[:300], vectors[300:]
	one, eight := countSearches(t, 1, rows, queries), countSearches(t, 8, rows, queries)
	t.Logf("one shard: %+v; eight: %+v", one, eight)
	for _, count := range []struct {
		of        string
		got, most float64
	}{
		{"neighbours missed", 1 - eight.recall, 0.05},
		{"shards asked", eight.shards, 2.4},
		{"share of the searches on the busiest shard", eight.busiest, 0.39},
		{"lists, over one shard's", eight.lists / one.lists, 1.3},
		{"codes, over one shard's", eight.codes / one.codes, 1.3},
		{"rows compared, over one shard's", eight.compared / one.compared, 1.7},
	} {
		if count.got > count.most {
			t.Errorf("%s: %.3f, want at most %v", count.of, count.got, count.most)
		}
	}
}
