//go:build linux

package search

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var peerRows = flag.Int("peer-rows", 100_000, "most rows of a table that Tenants also loads into the peer, and those of LargePeer")

const (
	tenantRecall = 0.98
	tenantRound  = 100 // searches with one filter before the next has its turn
)

// BenchmarkTenants searches another tenant each time, in tables of a tenth of -rows and of all, each on a cluster
// of its own. The filters and the peer take turns. Each filter's processor time is also reported as a ratio to that
// of the unfiltered search. It includes the recall monitor, which rests 32 times as long as it has scanned, so a
// short run may miss its work. The metric "checks" counts the searches that the monitor has checked in the run.
func BenchmarkTenants(b *testing.B) {
	for _, n := range []int{*rows / 10, *rows} {
		b.Run(fmt.Sprint("rows=", n), func(b *testing.B) {
			data := tenantData(b, n)
			sides := []*table{tenantTable(b, &table{side: tenantSide(), server: primaries(b, fmt.Sprint("tenants-", n)), data: data})}
			if len(peers) > 0 && n <= *peerRows {
				sides = append(sides, tenantTable(b, &table{side: "peer", suffix: fmt.Sprint("_tenants_", n), server: findPeer(b, peers), data: data}))
			}
			b.Run("index=none", func(b *testing.B) { compareTenants(b, sides, nil) })
			b.Run("index=btree", func(b *testing.B) { compareTenants(b, sides, btreeSearches) })
			b.Run("index=gin", func(b *testing.B) { compareTenants(b, sides, ginSearches) })
		})
	}
}

// tenantWorkloads counts the workloads, so that each has queries of its own.
var tenantWorkloads int

func (t *table) tenantSearches(b *testing.B, f tenantFilter) *workload {
	w := t.prepare(b, t.tenantSearch(f), func(n int) [][]byte {
		return [][]byte{encodeVector(t.data.query(n)), encodeInt(f.tenant(n))}[:1+min(f.tenants, 1)]
	})
	tenantWorkloads++
	w.next += tenantWorkloads << 20
	w.set(b, "ROLE bench_reader")
	if t.side == "peer" {
		w.set(b, "hnsw.iterative_scan = relaxed_order")
		w.set(b, "plan_cache_mode = force_custom_plan") // the tenant's size decides between its indexes
		w.tune(b, filter{name: f.name}, tenantRecall)
	} else {
		w.set(b, fmt.Sprint("helios.recall_target = ", tenantRecall))
	}
	return w
}

func (t *table) tenantSearch(f tenantFilter) string {
	return fmt.Sprintf("SELECT id, body FROM %s %s ORDER BY v <=> $1 LIMIT %d", t.name(), f.where, limit)
}

// awaitOrders repeats a filter's search until no node lacks its order, and returns the processor time of that.
func (t *table) awaitOrders(b *testing.B, f tenantFilter) time.Duration {
	conn := t.server.connect(b)
	execute(b, conn, "SET ROLE bench_reader")
	if f.class = thousandths; t.data.rows/1000 < 2*limit**shards { // searches among so few rows ask for no order
		f.class = hundredths
	}
	used, _ := t.server.during(func() {
		tenants := 1
		if *tenantKey == "tenant" { // one reaches only one shard
			tenants = 8 * *shards
		}
		for n, tries := 0, 0; n < tenants; tries++ {
			r := conn.PgConn().ExecParams(b.Context(), "EXPLAIN ANALYZE "+t.tenantSearch(f),
				[][]byte{encodeVector(t.data.query(0)), encodeInt(f.tenant(n))}, nil, []int16{1}, nil).Read()
			check(b, r.Err)
			plan := fmt.Sprintf("%s", r.Rows)
			switch {
			case strings.Contains(plan, "in the order of") && !strings.Contains(plan, "lists=") && !strings.Contains(plan, "not used"):
				n, tries = n+1, 0
			case tries > 600:
				b.Fatalf("no order serves the search: %s", plan)
			case tries > 20:
				time.Sleep(time.Second)
			}
		}
		t.server.awaitIdle(b)
	})
	return used.total()
}

// cacheFiles reads the stores and the spills of a cluster into the page cache.
func (t *table) cacheFiles(b *testing.B) {
	for shard := range *shards {
		for _, dir := range []string{"db", "open"} {
			check(b, eachFile(filepath.Join(t.server.dir, fmt.Sprintf("s%da", shard+1), dir), readPages))
		}
	}
}

// recallChecks returns the number of searches that the router's recall monitor has checked.
func (t *table) recallChecks(b *testing.B) (checks float64) {
	const query = "SELECT coalesce(sum(total_samples), 0)::float8 FROM helios.vector_recall"
	check(b, t.server.connect(b).QueryRow(b.Context(), query).Scan(&checks))
	return checks
}

// compareTenants runs the sides in turn, without a filter and with each of some that share an order.
func compareTenants(b *testing.B, sides []*table, filters []tenantFilter) {
	var build time.Duration
	if sides[0].cacheFiles(b); len(filters) > 0 {
		build = sides[0].awaitOrders(b, filters[0])
	}
	filters = slices.Insert(slices.Clone(filters), 0, unfiltered)
	var all []*workload
	for _, t := range sides {
		for _, f := range filters {
			all = append(all, t.tenantSearches(b, f))
		}
	}
	all[0].warm(b)
	sides[0].server.awaitIdle(b)
	sides[0].cacheFiles(b)
	checked := sides[0].recallChecks(b)
	for b.Loop() {
		for _, w := range all {
			w.round(b, tenantRound)
		}
	}
	b.ReportMetric(sides[0].recallChecks(b)-checked, "checks")
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(build.Seconds(), "build-cpu-s")
	lines := make([]string, len(filters))
	for i, w := range all {
		at, cost := i%len(filters), w.micros(w.used.total())
		name, ratio := filters[at].name, cost/all[0].micros(all[0].used.total())
		lines[at] += fmt.Sprintf("   %s %6.0f µs %5.2f× recall %.3f", w.side, cost, ratio, w.recall(b, filter{name: name}))
		if b.ReportMetric(cost, w.side+"-"+name+"-cpu-µs"); w.side != "peer" && at > 0 {
			b.ReportMetric(ratio, name+"/all")
		}
	}
	for i, line := range lines {
		b.Logf("%-8s%s", filters[i].name, line)
	}
}

// BenchmarkTenantWrites inserts and then updates rows of two tables of a tenth of -rows in turn, of which one has
// an order. Each has a cluster of its own, whose processor time counts until it is idle, because the order and the
// store work after the commits.
func BenchmarkTenantWrites(b *testing.B) {
	data := tenantData(b, *rows/10)
	var both []*table
	for _, suffix := range []string{"_plain", "_ordered"} {
		cluster := primaries(b, "tenant-writes"+suffix)
		t := &table{side: tenantSide(), suffix: suffix, server: cluster, data: data}
		execute(b, cluster.connect(b), "DROP TABLE IF EXISTS "+t.name()+" CASCADE") // an earlier run has changed the rows
		both = append(both, tenantTable(b, t))
	}
	both[1].awaitOrders(b, btreeSearches[0])
	for i, c := range []struct {
		kind  string
		batch int
	}{{"insert", 1}, {"insert", 100}, {"update", 1}, {"update", 100}} {
		row := func(n int) [][]byte {
			fields := data.tenantFields((i+1)<<24 + n)
			if id := n * 7919 % data.rows; c.kind == "update" {
				fields[0], fields[1] = encodeInt(id), encodeInt(tenantOf(id))
			}
			return fields
		}
		b.Run(fmt.Sprintf("%s/batch=%d", c.kind, c.batch), func(b *testing.B) {
			plain, ordered := both[0].tenantWrites(b, c.batch, row), both[1].tenantWrites(b, c.batch, row)
			var with usage
			without, _ := plain.server.during(func() {
				with, _ = ordered.server.during(func() {
					for b.Loop() {
						plain.round(b, 400/c.batch)
						ordered.round(b, 400/c.batch)
					}
					plain.server.awaitIdle(b)
					ordered.server.awaitIdle(b)
				})
			})
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(plain.micros(without.total())/float64(c.batch), "plain-cpu-µs/row")
			b.ReportMetric(with.total().Seconds()/without.total().Seconds(), "ordered/plain")
		})
	}
}

// tenantWrites upserts a batch of rows in each statement.
func (t *table) tenantWrites(b *testing.B, batch int, row func(n int) [][]byte) *workload {
	var values []string
	for i := range batch {
		values = append(values, fmt.Sprintf("($%d, $%d, $%d, $%d)", 4*i+1, 4*i+2, 4*i+3, 4*i+4))
	}
	text := fmt.Sprintf("INSERT INTO %s VALUES %s ON CONFLICT ON CONSTRAINT %[1]s_pkey DO UPDATE SET body = excluded.body, v = excluded.v",
		t.name(), strings.Join(values, ", "))
	return t.prepare(b, text, func(n int) (params [][]byte) {
		for i := range batch {
			params = append(params, row(n*batch+i)...)
		}
		return params
	})
}
