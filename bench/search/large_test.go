//go:build linux

package search

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/distance"
)

const (
	largeBatch      = 2000 // rows of a transaction
	largeTenantRows = 3000
	largeSearches   = 300 // of one measurement
	largeChecked    = 100 // of those, whose recall is computed
)

const (
	largeDefinition = "CREATE TABLE IF NOT EXISTS large (id uuid PRIMARY KEY, n bigint, tenant bigint, team bigint, body text, v vector(%d))"
	largeIndexes    = `CREATE INDEX IF NOT EXISTS large_v ON large USING hnsw (v vector_cosine_ops);
		CREATE INDEX IF NOT EXISTS large_tenant ON large (tenant); CREATE INDEX IF NOT EXISTS large_team ON large (team)`
)

// BenchmarkLarge grows an indexed table beyond the memory of one shard with a standby, by inserts under random keys, and
// searches it. No query repeats. Reads are the primary's system calls, so the page cache does not hide them, and those of
// its sockets count too. In the end the nodes move to small machines, which need a Docker engine, and TMPDIR on a disk.
//
//	go test ./bench/search -v -run - -bench Large -benchtime 1x -timeout 0 -rows 3000000 -memory 2GB
//
// With -keep, a later run with the same -rows continues the load.
func BenchmarkLarge(b *testing.B) {
	s := startCluster(b, *keep, 1)
	if *keep == "" {
		b.Cleanup(func() { check(b, s.stop()) })
	}
	t := &largeTable{B: b, server: s, data: newDataset(b), conn: s.connect(b), rows: *rows}
	if kept := t.create(); kept >= t.rows {
		t.report("all", false)
	} else {
		beside := t.load(kept)
		b.ReportMetric(float64(beside)/float64(t.report("all", false).median()), "beside-load/alone")
	}
	t.search(true, 20) // has the order built
	s.awaitIdle(b)
	t.report("tenant", true)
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

// load adds the rows from first on, reports what that costs, and returns the median time of a search beside the load.
func (t *largeTable) load(first int) time.Duration {
	written, before := t.counter("write_bytes:"), t.server.usage().total()
	began := time.Now()
	beside := t.growWhileSearching(first)
	loaded := time.Now()
	t.ReportMetric(float64(t.rows-first)/loaded.Sub(began).Seconds(), "rows/s")
	early := t.search(false, largeChecked)
	t.awaitMaintenance()
	t.ReportMetric(time.Since(loaded).Seconds(), "maintenance-s")
	t.ReportMetric(float64(t.counter("write_bytes:")-written)/1e3/float64(t.rows-first), "written-kB/row")
	t.ReportMetric((t.server.usage().total()-before).Seconds()*1e3/float64(t.rows-first), "load-cpu-ms/row")
	t.ReportMetric(early.recall(t), "recall-after-load")
	return beside
}

// largeTable is the state of BenchmarkLarge.
type largeTable struct {
	*testing.B
	server  *server
	data    *dataset
	conn    *pgx.Conn
	rows    int
	queries int // that have been used
}

func (t *largeTable) tenants() int { return max(1, t.rows/largeTenantRows) }

// counter returns a number of the primary from /proc/PID/io.
func (t *largeTable) counter(label string) int {
	return numberIn(fmt.Sprintf("/proc/%d/io", t.server.processes()["s1a"]), label)
}

// growWhileSearching loads the table, and returns the median time of a search during the last tenth of that.
func (t *largeTable) growWhileSearching(from int) time.Duration {
	loader, late, done := t.server.connect(t.B), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for first, signal := from, late; first < t.rows; first += largeBatch {
			if signal != nil && 10*(first+largeBatch) > 9*t.rows {
				close(signal)
				signal = nil
			}
			t.copy(loader, first, min(largeBatch, t.rows-first))
		}
	}()
	select {
	case <-late:
	case <-done: // the load has failed
	}
	for all := (searchRun{}); ; {
		all.times = append(all.times, t.search(false, 1).times...)
		select {
		case <-done:
			return all.median()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// copy adds some rows in one transaction.
func (t *largeTable) copy(conn *pgx.Conn, first, count int) {
	copyRows(t.B, conn, "COPY large FROM STDIN (FORMAT binary)", count, func(i int) [][]byte {
		n, key := first+i, md5.Sum(encodeInt(first+i))
		v, _ := t.data.row(n)
		body := bytes.Repeat(fmt.Appendf(nil, "%x", key[:10]), 10)
		return [][]byte{key[:], encodeInt(n), encodeInt(n % t.tenants()), encodeInt(n % 97), body, encodeVector(v)}
	})
}

// awaitMaintenance waits until the index has no backlog, and the nodes have no other work.
func (t *largeTable) awaitMaintenance() {
	for backlog := 1; backlog > 0; time.Sleep(time.Second) {
		check(t.B, t.conn.QueryRow(t.Context(), "SELECT coalesce(sum(backlog_rows), 1) FROM helios.vector_indexes").Scan(&backlog))
	}
	t.server.awaitIdle(t.B)
}

// searchRun is the results of consecutive searches.
type searchRun struct {
	first    int // the number of the first query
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
	r := searchRun{first: t.queries, byTenant: byTenant}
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
	t.ReportMetric(r.recall(t), name+"-recall")
	return r
}

func (r searchRun) median() time.Duration {
	return slices.Sorted(slices.Values(r.times))[len(r.times)/2]
}

// recall compares the first largeChecked searches with all rows, in one pass.
func (r searchRun) recall(t *largeTable) (share float64) {
	var queries []float32
	best, similarities := make([][]neighbour, largeChecked), make([]float32, largeChecked)
	for q := range largeChecked {
		queries = append(queries, t.data.query(r.first+q)...)
	}
	for n := range t.rows {
		v, _ := t.data.row(n)
		distance.Dots(similarities, v, queries, *dims)
		for q, similarity := range similarities {
			if !r.byTenant || n%t.tenants() == (r.first+q)%t.tenants() {
				best[q] = withNeighbour(best[q], neighbour{n, similarity})
			}
		}
	}
	for q, wanted := range best {
		for _, x := range wanted {
			if slices.Contains(r.found[q], x.id) {
				share += 1 / float64(len(wanted)*largeChecked)
			}
		}
	}
	return share
}
