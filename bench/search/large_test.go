//go:build linux

package search

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"os/exec"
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

// BenchmarkLarge grows an indexed table beyond the memory of one shard with a standby, by inserts under random keys, and
// searches it. No query repeats. Reads are the primary's system calls, so the page cache does not hide them, and those of
// its sockets count too.
//
//	go test ./bench/search -v -run - -bench Large -benchtime 1x -timeout 0 -rows 3000000 -memory 2GB
//
// With -keep, a later run with the same -rows continues the load.
func BenchmarkLarge(b *testing.B) {
	s := startCluster(b, *keep, 1)
	if *keep == "" {
		b.Cleanup(func() { check(b, s.stop()) })
	}
	t := &largeTable{B: b, server: s, data: newDataset(b), conn: s.connect(b)}
	if kept := t.create(); kept >= *rows {
		t.report("all", false)
	} else {
		beside := t.load(kept)
		b.ReportMetric(float64(beside)/float64(t.report("all", false).median()), "beside-load/alone")
	}
	t.search(true, 20) // has the order built
	s.awaitIdle(b)
	t.restart(t.report("tenant", true).median())
	b.ReportMetric(0, "ns/op")
}

// create creates the table, or returns the number of rows of the one that -keep has left.
func (t *largeTable) create() (kept int) {
	execute(t.B, t.conn,
		fmt.Sprintf("CREATE TABLE IF NOT EXISTS large (id uuid PRIMARY KEY, n bigint, tenant bigint, team bigint, body text, v vector(%d))", *dims),
		"CREATE INDEX IF NOT EXISTS large_v ON large USING hnsw (v vector_cosine_ops)",
		"CREATE INDEX IF NOT EXISTS large_tenant ON large (tenant)", "CREATE INDEX IF NOT EXISTS large_team ON large (team)")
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
	t.ReportMetric(float64(*rows-first)/loaded.Sub(began).Seconds(), "rows/s")
	early := t.search(false, largeChecked)
	t.awaitMaintenance()
	t.ReportMetric(time.Since(loaded).Seconds(), "maintenance-s")
	t.ReportMetric(float64(t.counter("write_bytes:")-written)/1e3/float64(*rows-first), "written-kB/row")
	t.ReportMetric((t.server.usage().total()-before).Seconds()*1e3/float64(*rows-first), "load-cpu-ms/row")
	t.ReportMetric(early.recall(t), "recall-after-load")
	return beside
}

// restart stops and starts both nodes, and compares tenants' searches with their usual time.
func (t *largeTable) restart(usual time.Duration) {
	var started time.Time
	for _, verb := range []string{"stop", "start"} {
		started = time.Now()
		for _, node := range []string{"s1b", "s1a"} {
			cmd := exec.Command("../../scripts/cluster", verb, t.server.dir, node)
			cmd.Env = append(cmd.Environ(), "HELIOS_MEMORY="+*memory)
			check(t.B, cmd.Run())
		}
	}
	t.conn = t.server.connect(t.B)
	execute(t.B, t.conn, "SELECT FROM large LIMIT 1")
	t.ReportMetric(float64(t.search(true, 20).median())/float64(usual), "tenant-at-restart/usual")
	time.Sleep(time.Until(started.Add(30 * time.Second)))
	t.ReportMetric(float64(t.search(true, largeChecked).median())/float64(usual), "tenant-30s-later/usual")
}

// largeTable is the state of BenchmarkLarge.
type largeTable struct {
	*testing.B
	server  *server
	data    *dataset
	conn    *pgx.Conn
	queries int // that have been used
}

func (t *largeTable) tenants() int { return max(1, *rows/largeTenantRows) }

// counter returns a number of the primary from /proc/PID/io.
func (t *largeTable) counter(label string) int {
	return numberIn(fmt.Sprintf("/proc/%d/io", t.server.processes()["s1a"]), label)
}

// growWhileSearching loads the table, and returns the median time of a search during the last tenth of that.
func (t *largeTable) growWhileSearching(from int) time.Duration {
	loader, late, done := t.server.connect(t.B), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for first, signal := from, late; first < *rows; first += largeBatch {
			if signal != nil && 10*(first+largeBatch) > 9**rows {
				close(signal)
				signal = nil
			}
			copyRows(t.B, loader, "COPY large FROM STDIN (FORMAT binary)", min(largeBatch, *rows-first), func(i int) [][]byte {
				n, key := first+i, md5.Sum(encodeInt(first+i))
				v, _ := t.data.row(n)
				return [][]byte{key[:], encodeInt(n), encodeInt(n % t.tenants()), encodeInt(n % 97), bytes.Repeat(fmt.Appendf(nil, "%x", key[:10]), 10), encodeVector(v)}
			})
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

func (t *largeTable) search(byTenant bool, count int) searchRun {
	r := searchRun{first: t.queries, byTenant: byTenant}
	for ; count > 0; count, t.queries = count-1, t.queries+1 {
		text, args := "SELECT n, body FROM large ORDER BY v <=> $1 LIMIT 10", [][]byte{encodeVector(t.data.query(t.queries))}
		if byTenant {
			text, args = "SELECT n, body FROM large WHERE tenant = $2 ORDER BY v <=> $1 LIMIT 10", append(args, encodeInt(t.queries%t.tenants()))
		}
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
	for n := range *rows {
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
