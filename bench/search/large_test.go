//go:build linux

package search

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/distance"
)

var standby = flag.Bool("standby", true, "give the shard of Large a standby")

const (
	largeTenantRows = 3000
	largeSearches   = 300 // of one measurement
	largeChecked    = 100 // of those, whose recall is computed
)

const (
	largeDefinition = "CREATE TABLE IF NOT EXISTS large (id uuid PRIMARY KEY, n bigint, tenant bigint, team bigint, body text, v vector(%d))"
	largeIndexes    = `CREATE INDEX IF NOT EXISTS large_v ON large USING hnsw (v vector_cosine_ops);
		CREATE INDEX IF NOT EXISTS large_tenant ON large (tenant); CREATE INDEX IF NOT EXISTS large_team ON large (team)`
)

// BenchmarkLarge grows an indexed table beyond the memory of one shard, by inserts under random keys, and searches it. No
// query repeats. Reads are the primary's system calls, so the page cache does not hide them, and those of its sockets count
// too. In the end the nodes move to small machines, which need root, and TMPDIR on a disk.
//
//	go test ./bench/search -v -run - -bench 'Large$' -benchtime 1x -timeout 0 -rows 3000000 -memory 2GB
//
// With -keep, a later run with the same -rows continues the load.
func BenchmarkLarge(b *testing.B) {
	dir := *keep
	if dir == "" {
		dir = b.TempDir()
	}
	if !*standby {
		dirOfPrimaries(b, dir, 1)
	}
	s := startCluster(b, dir, 1)
	if *keep == "" {
		b.Cleanup(func() { check(b, s.stop()) })
	}
	t := &largeTable{B: b, server: s, data: newDataset(b), conn: s.connect(b), rows: *rows}
	if kept := t.create(); kept >= t.rows {
		s.awaitIdle(b)
		t.report("all", false)
	} else {
		beside := t.load(kept)
		b.ReportMetric(float64(beside)/float64(t.report("all", false).median()), "beside-load/alone")
	}
	t.search(true, 20) // has the order built
	s.awaitIdle(b)
	t.report("tenant", true)
	t.reportRecalls()
	t.onSmallMachine()
	b.ReportMetric(0, "ns/op")
}

// create creates the table, or returns the number of rows of the one that -keep has left.
func (t *largeTable) create() (kept int) {
	execute(t.B, t.conn, fmt.Sprintf(largeDefinition, *dims), largeIndexes)
	check(t.B, t.conn.QueryRow(t.Context(), "SELECT count(*) FROM large").Scan(&kept))
	if kept > 0 {
		t.queries = rand.IntN(1 << 30)
	}
	return kept
}

// largeTable is the state of BenchmarkLarge.
type largeTable struct {
	*testing.B
	server  *server
	data    *dataset
	conn    *pgx.Conn
	rows    int
	queries int         // that have been used
	checked []searchRun // whose recall reportRecalls is to compute
}

func (t *largeTable) tenants() int { return max(1, t.rows/largeTenantRows) }

// counter returns a number of the primary from /proc/PID/io.
func (t *largeTable) counter(label string) int {
	return numberIn(fmt.Sprintf("/proc/%d/io", t.server.processes()["s1a"]), label)
}

// searchRun is the results of consecutive searches.
type searchRun struct {
	name     string
	first    int // the number of the first query
	rows     int // of the table at that time
	byTenant bool
	times    []time.Duration
	found    [][]int
}

// statement returns the text and the arguments of the search with a number.
func (t *largeTable) statement(byTenant bool, number int) (text string, args [][]byte) {
	if args = [][]byte{encodeVector(t.data.query(number))}; !byTenant {
		return "SELECT n, body FROM large ORDER BY v <=> $1 LIMIT 10", args
	}
	return "SELECT n, body FROM large WHERE tenant = $2 ORDER BY v <=> $1 LIMIT 10", append(args, encodeInt(number%t.tenants()))
}

func (t *largeTable) search(byTenant bool, count int) searchRun {
	r := searchRun{first: t.queries, rows: t.rows, byTenant: byTenant}
	for ; count > 0; count, t.queries = count-1, t.queries+1 {
		text, args := t.statement(byTenant, t.queries)
		began := time.Now()
		result := t.conn.PgConn().ExecParams(t.Context(), text, args, nil, []int16{1}, nil).Read()
		check(t.B, result.Err)
		var found []int
		for _, row := range result.Rows {
			n, _ := strconv.Atoi(string(row[0]))
			found = append(found, n)
		}
		r.times, r.found = append(r.times, time.Since(began)), append(r.found, found)
	}
	return r
}

// report warms the caches with some searches, and measures as many others.
func (t *largeTable) report(name string, byTenant bool) (r searchRun) {
	t.search(byTenant, largeSearches)
	reads, size := t.counter("syscr:"), t.counter("rchar:")
	used, _ := t.server.during(func() { r = t.search(byTenant, largeSearches) })
	t.ReportMetric(float64(t.counter("syscr:")-reads)/largeSearches, name+"-reads")
	t.ReportMetric(float64(t.counter("rchar:")-size)/1e6/largeSearches, name+"-MB")
	t.ReportMetric(used.total().Seconds()*1e3/largeSearches, name+"-cpu-ms")
	t.ReportMetric(r.median().Seconds()*1e3, name+"-ms")
	r.name = name
	t.checked = append(t.checked, r)
	return r
}

func (r searchRun) median() time.Duration {
	return slices.Sorted(slices.Values(r.times))[len(r.times)/2]
}

// reportRecalls reports the recall of each run in t.checked.
func (t *largeTable) reportRecalls() {
	for i, share := range t.recalls(t.checked...) {
		t.ReportMetric(share, t.checked[i].name+"-recall")
	}
}

// recalls compares the first largeChecked searches of each run with all rows, in one pass.
func (t *largeTable) recalls(runs ...searchRun) (shares []float64) {
	queries, best := make([][]float32, len(runs)), make([][largeChecked][]neighbour, len(runs))
	for i, r := range runs {
		for q := range largeChecked {
			queries[i] = append(queries[i], t.data.query(r.first+q)...)
		}
	}
	similarities := make([]float32, largeChecked)
	for n := range t.rows {
		v, _ := t.data.row(n)
		for i, r := range runs {
			if n >= r.rows {
				continue
			}
			distance.Dots(similarities, v, queries[i], *dims)
			for q, similarity := range similarities {
				if !r.byTenant || n%t.tenants() == (r.first+q)%t.tenants() {
					best[i][q] = withNeighbour(best[i][q], neighbour{n, similarity})
				}
			}
		}
	}
	for i, r := range runs {
		shares = append(shares, r.shareOf(best[i][:]))
	}
	return shares
}

// shareOf returns the share of the nearest rows, by query, that the searches have found.
func (r searchRun) shareOf(nearest [][]neighbour) (share float64) {
	for q, wanted := range nearest {
		for _, x := range wanted {
			if slices.Contains(r.found[q], x.id) {
				share += 1 / float64(len(wanted)*len(nearest))
			}
		}
	}
	return share
}
