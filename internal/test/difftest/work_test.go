package difftest

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/shop"
)

// A query is flagged if it reads more than workFactor times the rows that PostgreSQL reads. Scans read in
// batches on each shard, so PostgreSQL is taken to read at least workFloor rows.
const (
	workFactor = 20
	workFloor  = 25
)

// TestApplicationQueries runs generated queries over each placement. A shard, a cluster and, where
// HELIOS_POSTGRES names one, PostgreSQL must return the same rows, and fewer than 1 % of the queries may
// be flagged. HELIOS_QUERIES and HELIOS_SEED set their number and the seed; HELIOS_LONG=1 runs 5,000.
func TestApplicationQueries(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	queries, seed := numberFrom(t, "HELIOS_QUERIES", 240), numberFrom(t, "HELIOS_SEED", 1)
	if os.Getenv("HELIOS_LONG") != "" {
		queries = max(queries, fullSample)
	}
	alone, cluster := &side{name: "shard", url: startShard(t)}, &side{name: "cluster", url: startCluster(t)}
	r := &workRun{t: t, helios: []*side{alone, cluster}, flagged: map[string]int{}}
	r.load(alone, shop.Placement{})
	defer alone.close(t, "shop")
	if url := os.Getenv("HELIOS_POSTGRES"); url != "" {
		r.oracle = &side{name: "PostgreSQL", url: url}
		r.load(r.oracle, shop.Placement{})
		defer r.oracle.close(t, "shop")
		r.must(r.oracle, "SET jit = off; SET max_parallel_workers_per_gather = 0")
	}
	rng := rand.New(rand.NewPCG(uint64(seed), 2))
	for _, p := range shop.Placements {
		r.load(cluster, p)
		for range queries / len(shop.Placements) {
			r.compare(p, shop.Query(rng))
		}
		cluster.close(t, "shop")
	}
	t.Logf("%d queries, flagged: %v", queries, r.flagged)
	for name, n := range r.flagged {
		if n > flaggedMax(queries) {
			t.Errorf("%s: %d of %d queries read over %d times the rows that PostgreSQL reads", name, n, queries, workFactor)
		}
	}
}

// fullSample is the number of queries of which fewer than 1 % may be flagged.
const fullSample = 5000

// flaggedMax returns how many queries may be flagged. A smaller sample may exceed 1 % by chance, so it
// fails only at a count that a rate of 1 % reaches in about one sample of a thousand.
func flaggedMax(queries int) int {
	expected := float64(queries) / 100
	if queries >= fullSample {
		return int(math.Ceil(expected)) - 1
	}
	return int(expected + 3.1*math.Sqrt(expected) + 1)
}

func numberFrom(t *testing.T, variable string, otherwise int) int {
	text := os.Getenv(variable)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(variable, err)
	}
	return n
}

type workRun struct {
	t       *testing.T
	oracle  *side // nil without PostgreSQL
	helios  []*side
	read    map[*side]int // rows that each has read so far
	flagged map[string]int
}

func (r *workRun) load(s *side, p shop.Placement) {
	s.open(r.t, "shop", "")
	r.must(s, "SET TimeZone = 'UTC'")
	for _, text := range shop.Schema(p, 300) {
		r.must(s, text)
	}
	if r.read == nil {
		r.read = map[*side]int{}
	}
	r.rowsRead(s)
}

// must returns the first row of a statement's answer.
func (r *workRun) must(s *side, text string) string {
	a := s.run(r.t, &step{text: text, session: "a"})
	if a.code() != "" {
		r.t.Fatalf("%s: %s\n%s", s.name, text, strings.Join(a.lines, "\n"))
	}
	return a.lines[min(1, len(a.lines)-1)][2:]
}

// rowsRead returns how many rows a server has read since the last call.
func (r *workRun) rowsRead(s *side) int {
	total, err := strconv.Atoi(r.must(s, "SELECT sum(seq_tup_read + coalesce(idx_tup_fetch, 0)) FROM pg_stat_user_tables WHERE schemaname = 'shop'"))
	if err != nil {
		r.t.Fatal(err)
	}
	before := r.read[s]
	r.read[s] = total
	return total - before
}

func (r *workRun) compare(p shop.Placement, text string) {
	var want *answer
	limit := 0
	if r.oracle != nil {
		want, limit = r.oracle.run(r.t, &step{text: text, session: "a"}), workFactor*max(workFloor, r.rowsReadByOracle(text))
	}
	for _, s := range r.helios {
		got := s.run(r.t, &step{text: text, session: "a"})
		if want == nil {
			want = got
		}
		if got.code() != "" || got.text(true) != want.text(true) {
			r.t.Errorf("%s, %s placement: %s\n%s\nwant\n%s", s.name, p.Name, text, strings.Join(got.lines, "\n"), want.text(true))
		}
		if r.oracle == nil {
			continue
		}
		if read := r.rowsRead(s); read > limit {
			r.flagged[s.name]++
			r.t.Logf("%s, %s placement: %d rows read, PostgreSQL %d: %s", s.name, p.Name, read, limit/workFactor, text)
		}
	}
}

// planNode is a node of PostgreSQL's EXPLAIN ANALYZE.
type planNode struct {
	Relation string  `json:"Relation Name"`
	Rows     float64 `json:"Actual Rows"`
	Removed  float64 `json:"Rows Removed by Filter"`
	Loops    float64 `json:"Actual Loops"`
	Plans    []planNode
}

func (n planNode) rowsRead() (rows float64) {
	if n.Relation != "" {
		rows = max(n.Rows+n.Removed, 1) * n.Loops // the counts are rounded means
	}
	for _, in := range n.Plans {
		rows += in.rowsRead()
	}
	return rows
}

func (r *workRun) rowsReadByOracle(text string) int {
	var plans []struct{ Plan planNode }
	explained := r.must(r.oracle, "EXPLAIN (ANALYZE, TIMING OFF, FORMAT JSON) "+text)
	if err := json.Unmarshal([]byte(strings.ReplaceAll(explained, `\n`, " ")), &plans); err != nil {
		r.t.Fatal(err)
	}
	return int(plans[0].Plan.rowsRead())
}
