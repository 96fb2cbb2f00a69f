//go:build linux

package search

import (
	"context"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/cgroup"
)

var iops = flag.Uint64("iops", 200, "reads a second that each shard's disk allows in Disks")

const (
	diskTenantRows = 500
	diskRound      = 10 * time.Second
	diskEviction   = 100 * time.Millisecond // between two emptyings of the page cache
)

// BenchmarkDisks counts searches a second while each shard has -rows rows, -memory, and a disk of -iops reads a second.
// The table is spread by the hash of its tenants, which are equally large, or by vector. Its files are kept out of the page
// cache, as if they were far larger than it. The disks leave the processors idle, so the rates are those of separate
// machines. It needs root, and TMPDIR on a disk.
//
//	go test ./bench/search -v -run - -bench Disks -benchtime 3x -timeout 0 -rows 40000 -memory 256MB -warmup 200 -clients 16
func BenchmarkDisks(b *testing.B) {
	chart := plot{xLabel: "shards", yLabel: "searches a second, relative to one shard", relative: true}
	first := map[string]diskResult{}
	for _, shards := range []int{1, 2, 4, 8} {
		for placement := range strings.SplitSeq(*placements, ",") {
			b.Run(fmt.Sprint("shards=", shards, "/by=", placement), func(b *testing.B) {
				for _, w := range diskWorks(b, shards, placement) {
					b.Run("work="+w.name, func(b *testing.B) {
						r := observeOnDisks(b, w.workload)
						if _, ok := first[w.label]; !ok {
							first[w.label] = r
						}
						b.ReportMetric(r.rate/first[w.label].rate, "rate-ratio")
						b.ReportMetric(r.reads/first[w.label].reads, "reads-ratio")
						chart.add(w.label, point{float64(shards), r.rate})
					})
				}
			})
		}
	}
	chart.save(b, "disks.svg")
}

// diskWork is a workload whose rate should grow with the disks.
type diskWork struct {
	name, label string
	*workload
}

const diskSearch = "SELECT id, body FROM %s %s ORDER BY v <=> $1 LIMIT %d"

// diskWorks starts and loads a cluster of primaries. It returns its searches of all rows and, by hash, those of a tenant.
func diskWorks(b *testing.B, shards int, placement string) (works []diskWork) {
	dir := b.TempDir()
	cluster := startConfined(b, dirOfPrimaries(b, dir, shards), shards, shards, cgroup.Limits{DiskOf: dir, ReadsPerSecond: *iops})
	cluster.clients = *clients * shards
	t := &table{side: placement, server: cluster, data: newDataset(b), loaded: true}
	if t.data.rows *= shards; placement == "vector" {
		t.load(b)
	} else {
		works = append(works, diskWork{"tenant", "one tenant", loadTenants(b, t, shards)})
	}
	all := t.prepare(b, fmt.Sprintf(diskSearch, t.name(), "", limit), func(n int) [][]byte {
		return [][]byte{encodeVector(t.data.query(1e7 + n))}
	})
	works = append(works, diskWork{"all", "all rows, by " + placement, all})
	for range 2 { // the first searches have the order built, and the next fill the caches
		for _, w := range works {
			w.run(b, w.next, *warmup*shards)
			w.next += *warmup * shards
		}
		cluster.awaitIdle(b)
	}
	return works
}

// loadTenants creates, fills and indexes a table that is spread by tenant, and returns the searches of a tenant.
func loadTenants(b *testing.B, t *table, shards int) *workload {
	conn := t.server.connect(b)
	execute(b, conn, fmt.Sprintf(`CREATE TABLE bench_hash (id bigint, tenant bigint, body text, v vector(%d), PRIMARY KEY (id, tenant))
		WITH (helios.strategy = 'hash', helios.shard_key = 'tenant')`, t.data.dims), "CREATE INDEX ON bench_hash (tenant)")
	tenants := equalTenants(b, conn, shards)
	copyRows(b, conn, "COPY bench_hash FROM STDIN (FORMAT binary)", t.data.rows, func(n int) [][]byte {
		fields := t.data.fields(n)
		return [][]byte{fields[0], encodeInt(tenants[n%len(tenants)]), fields[3], fields[5]}
	})
	t.index(b, conn)
	return t.prepare(b, fmt.Sprintf(diskSearch, t.name(), "WHERE tenant = $2", limit), func(n int) [][]byte {
		return [][]byte{encodeVector(t.data.query(n)), encodeInt(tenants[n*7919%len(tenants)])}
	})
}

var askedShard = regexp.MustCompile(`Shard \d+: requests`)

// equalTenants returns tenants of which each shard has equally many. A hash spreads so few unevenly.
func equalTenants(b *testing.B, conn *pgx.Conn, shards int) (tenants []int) {
	each, counts := max(1, *rows/diskTenantRows), map[string]int{}
	for tenant := 0; len(tenants) < shards*each; tenant++ {
		r := conn.PgConn().ExecParams(b.Context(), fmt.Sprint("EXPLAIN ANALYZE SELECT FROM bench_hash WHERE tenant = ", tenant), nil, nil, nil, nil).Read()
		check(b, r.Err)
		shard := askedShard.FindString(fmt.Sprintf("%s", r.Rows))
		if shard == "" {
			b.Fatalf("the plan names no shard: %s", r.Rows)
		}
		if counts[shard]++; counts[shard] <= each {
			tenants = append(tenants, tenant)
		}
	}
	return tenants
}

// diskResult has the searches a second, and the reads of all disks for each.
type diskResult struct{ rate, reads float64 }

// observeOnDisks measures rounds of a workload, after one that does not count.
func observeOnDisks(b *testing.B, w *workload) diskResult {
	ctx, stop := context.WithCancel(b.Context())
	var evictor sync.WaitGroup
	defer evictor.Wait()
	defer stop()
	evictor.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(diskEviction) {
			if err := eachFile(w.server.dir, dropPages); err != nil {
				b.Error(err)
			}
		}
	})
	w.runFor(b, diskRound/2)
	var rates []float64
	searches, reads := 0, -w.server.diskReads(b)
	used, elapsed := w.server.during(func() {
		for b.Loop() {
			began, count := time.Now(), w.runFor(b, diskRound)
			rates, searches = append(rates, float64(count)/time.Since(began).Seconds()), searches+count
		}
	})
	r := diskResult{float64(searches) / elapsed.Seconds(), float64(reads+w.server.diskReads(b)) / float64(searches)}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(r.rate, "searches/s")
	b.ReportMetric(r.reads, "reads/search")
	b.ReportMetric(slices.Max(rates)/slices.Min(rates), "best/worst-round")
	b.ReportMetric(used.total().Seconds()/elapsed.Seconds(), "cores")
	return r
}

// runFor lets each client send one statement after another for some time, and returns how many they have sent. Unlike
// run, it leaves no client idle while another finishes its share.
func (w *workload) runFor(b *testing.B, d time.Duration) int {
	var clients sync.WaitGroup
	counts, binaryFormat := make([]int, len(w.conns)), []int16{1}
	for client, conn := range w.conns {
		clients.Go(func() {
			for began := time.Now(); time.Since(began) < d; counts[client]++ {
				params := w.params(w.next + counts[client]*len(w.conns) + client)
				if err := conn.PgConn().ExecPrepared(b.Context(), "work", params, binaryFormat, binaryFormat).Read().Err; err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	w.next += slices.Max(counts) * len(w.conns)
	sum := 0
	for _, count := range counts {
		sum += count
	}
	return sum
}
