package router_test

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestQuotaOfHashedSearch counts the work of searches on eight shards, which without a quota
// would each send all rows that a search wants.
func TestQuotaOfHashedSearch(t *testing.T) {
	if raced {
		t.Skip("it counts recall, which the race detector only slows")
	}
	const shards, queries = 8, 60
	data := vectordata.Workload{Seed: 4, Dims: 32, Copies: 1, Queries: vectordata.LikeRows}.Generate(shards*1500, queries)
	w := newWorld(t, shards)
	w.counts = true
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(32))")
	c.load("v", data.Rows, func(int) string { return "" })
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	w.indexed()
	const search = "SELECT id FROM v ORDER BY e <-> '%s' LIMIT 10"
	measure := func(c *client) (sum work) {
		c.must("INSERT INTO v VALUES (-1, NULL); DELETE FROM v WHERE id = -1") // its next snapshot is above the builds
		for _, q := range data.Queries {
			_, spent := w.workOf(c, fmt.Sprintf(search, literal(q)))
			sum = work{sum.read + spent.read, sum.sent + spent.sent, sum.trips + spent.trips}
		}
		return sum
	}
	all := work{read: shards * queries * 10, sent: shards * queries * (10 + 1), trips: queries} // a request has a row of its own
	got, recall := measure(c), c.recallOf(search, data.Queries)
	if t.Log(got, all, recall); recall < 0.95 || 10*got.read > 6*all.read || 10*got.sent > 6*all.sent || 4*got.trips > 5*all.trips {
		t.Errorf("recall %.3f for %+v, and %+v without a quota", recall, got, all)
	}

	// What the shards do for a quota of five, summed.
	counts := regexp.MustCompile(`codes=(\d+) rows compared=(\d+)`)
	var codes, compared [2]int
	for id := range cluster.ShardID(shards) {
		direct := w.connectShard(id + 1)
		for i, context := range []string{"q=5", "q=10"} {
			for _, q := range data.Queries[:10] {
				direct.must("SET helios.ctx = '" + context + "'")
				m := counts.FindStringSubmatch(direct.must("EXPLAIN ANALYZE " + fmt.Sprintf(search, literal(q))))
				scanned, _ := strconv.Atoi(m[1])
				rows, _ := strconv.Atoi(m[2])
				codes[i], compared[i] = codes[i]+scanned, compared[i]+rows
			}
		}
	}
	if t.Log(codes, compared); codes[0] > codes[1] || 20*compared[0] > 19*compared[1] {
		t.Errorf("with a quota and without, the shards scan %v codes and compare %v rows", codes, compared)
	}
}

// TestQuotaLosesNoRow puts a query's nearest rows on one shard, by their shard key.
func TestQuotaLosesNoRow(t *testing.T) {
	w := newWorld(t, 4)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE v (tenant int, id int, e vector(2), PRIMARY KEY (tenant, id)) WITH (helios.shard_key = 'tenant');
		CREATE INDEX ON v USING hnsw (e vector_l2_ops)`)
	w.filled()
	c.must("INSERT INTO v SELECT g / 30, g, CASE WHEN g % 97 > 0 THEN ARRAY[g / 3, 0]::vector END FROM generate_series(0, 1999) g")
	for _, change := range []string{"SELECT 1", "BEGIN; INSERT INTO v SELECT g / 30, -g, '[900,900]' FROM generate_series(1, 600) g"} {
		c.must(change)
		for _, query := range []string{
			"SELECT id FROM v ORDER BY e <-> '[105,0]', id DESC LIMIT 20",
			"SELECT id FROM v ORDER BY 1 - (e <-> '[105,0]') DESC, id LIMIT 40",
			"SELECT id FROM v WHERE id BETWEEN 31 AND 52 ORDER BY e <-> '[0,0]', id LIMIT 25",
			"SELECT n.id FROM (VALUES (10), (15), (25)) x (k), LATERAL (SELECT id FROM v ORDER BY e <-> ARRAY[7 * k, 0]::vector, id LIMIT k) n",
		} {
			c.searchesFew(change, query, 2600)
		}
	}
}
