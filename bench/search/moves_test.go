//go:build linux

package search

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/test/cgroup"
	"golang.org/x/sync/errgroup"
)

var baseline = flag.String("baseline", "", "another binary of Helios, with which MoveCost and LargeCost compare this one")

// BenchmarkDoubling doubles clusters that have -rows indexed rows on each shard, without a named rate limit. Each
// node runs in a cgroup with -cpus cores, as in Observed. The ratio is to the time of the smallest cluster.
// It needs -benchtime 1x.
func BenchmarkDoubling(b *testing.B) {
	chart := plot{xLabel: "shards before", yLabel: "seconds to double the cluster"}
	var first time.Duration
	for _, shards := range []int{1, 2, 4} {
		b.Run(fmt.Sprint("shards=", shards), func(b *testing.B) {
			cluster, data := startConfined(b, "", shards, 2*shards, cgroup.Limits{}), newDataset(b)
			data.rows *= shards
			t, conn := &table{side: "hash", server: cluster, data: data}, cluster.connect(b)
			t.load(b)
			for shard := shards + 1; shard <= 2*shards; shard++ {
				cluster.startShard(b, shard, cluster.launcher)
			}
			cluster.measureIdle()
			cluster.setCores(b, *cpus)
			used, took := cluster.during(func() {
				execute(b, conn, fmt.Sprintf("CALL helios.reshard(%d)", 2*shards))
				b.ReportMetric(awaitJob(b, conn), "MB")
			})
			cluster.setCores(b, float64(runtime.NumCPU()))
			t.checkRows(b, conn)
			if first == 0 {
				first = took
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(took.Seconds(), "s")
			b.ReportMetric(took.Seconds()/first.Seconds(), "ratio")
			b.ReportMetric(used.total().Seconds()/took.Seconds()/float64(runtime.NumCPU()), "machine-share")
			chart.add("the same rows on each shard", point{float64(shards), took.Seconds()})
		})
	}
	chart.save(b, "doubling.svg")
}

// checkRows fails unless the table has each row once.
func (t *table) checkRows(b *testing.B, conn *pgx.Conn) {
	var count, sum int
	check(b, conn.QueryRow(b.Context(), "SELECT count(*), sum(id)::bigint FROM "+t.name()).Scan(&count, &sum))
	if count != t.data.rows || sum != count*(count-1)/2 {
		b.Fatalf("%s has %d rows whose keys add up to %d, after a load of %d", t.name(), count, sum, t.data.rows)
	}
}

// movingTable is an indexed table on two shards, a quarter of which moves back and forth between them.
type movingTable struct {
	*table
	conn   *pgx.Conn
	uneven bool
}

func newMovingTable(b *testing.B, env ...string) *movingTable {
	cluster := startCluster(b, "", 2, env...)
	b.Cleanup(func() { check(b, cluster.stop()) })
	t := &movingTable{table: &table{side: "hash", server: cluster, data: newDataset(b)}, conn: cluster.connect(b)}
	t.load(b)
	return t
}

// The last arguments of a job that has no rate limit, and of one whose rate follows the clients.
const unlimited, adaptive = ", max_mb_per_second => 0", ""

// moved is the sum of some jobs.
type moved struct{ megabytes, seconds float64 }

func (m moved) rate() float64 { return m.megabytes / m.seconds }

// move runs the next job, and adds it to sum.
func (t *movingTable) move(b *testing.B, limit string, sum *moved) {
	weight, began := 100, time.Now()
	if t.uneven = !t.uneven; t.uneven {
		weight = 300
	}
	execute(b, t.conn, fmt.Sprintf("CALL helios.set_weight(2, %d%s)", weight, limit))
	sum.megabytes += awaitJob(b, t.conn)
	sum.seconds += time.Since(began).Seconds()
}

// BenchmarkMoveCost measures the processor time of all processes for each GB of indexed vectors that moves, with
// the background work that follows. With -baseline the two binaries take turns, and a ratio below 1 favours this one.
func BenchmarkMoveCost(b *testing.B) {
	sides := []*movingTable{newMovingTable(b)}
	if *baseline != "" {
		sides = append(sides, newMovingTable(b, "HELIOS="+*baseline))
	}
	sums, cpu := make([]moved, len(sides)), make([]time.Duration, len(sides))
	for b.Loop() {
		for i, t := range sides {
			used, _ := t.server.during(func() {
				t.move(b, unlimited, &sums[i])
				t.server.awaitIdle(b)
			})
			cpu[i] += used.total()
			t.checkRows(b, t.conn)
		}
	}
	perGB := func(side int) float64 { return 1000 * cpu[side].Seconds() / sums[side].megabytes }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(sums[0].rate(), "MB/s")
	b.ReportMetric(perGB(0), "cpu-s/GB")
	if *baseline != "" {
		b.ReportMetric(perGB(0)/perGB(1), "ratio")
	}
}

// BenchmarkAdaptiveMove measures a job whose rate follows the clients. On an idle cluster it is compared with a job
// without a limit. Clients that search or update without a pause are compared with themselves before and after it.
func BenchmarkAdaptiveMove(b *testing.B) {
	t := newMovingTable(b)
	b.Run("clients=none", func(b *testing.B) {
		sums := map[string]*moved{adaptive: {}, unlimited: {}}
		for b.Loop() {
			for _, limit := range []string{adaptive, unlimited, unlimited, adaptive} {
				t.move(b, limit, sums[limit])
				t.server.awaitIdle(b)
			}
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(sums[adaptive].rate(), "MB/s")
		b.ReportMetric(sums[adaptive].rate()/sums[unlimited].rate(), "adaptive/unlimited")
	})
	b.Run("clients=search", func(b *testing.B) {
		t.compareClients(b, func() *workload { return t.searches(b, filters[0]) })
	})
	b.Run("clients=update", func(b *testing.B) {
		const accounts = 10_000
		execute(b, t.conn, "CREATE TABLE accounts (id bigint PRIMARY KEY, n int)", fmt.Sprintf("INSERT INTO accounts SELECT generate_series(0, %d), 0", accounts))
		t.compareClients(b, func() *workload {
			return t.prepare(b, "UPDATE accounts SET n = n + 1 WHERE id = $1", func(n int) [][]byte { return [][]byte{encodeInt(n * 7919 % accounts)} })
		})
	})
	t.checkRows(b, t.conn)
}

// compareClients reports a workload's rate and p99 during an adaptive job, as ratios to those without a job.
func (t *movingTable) compareClients(b *testing.B, connect func() *workload) {
	alone, beside, sum := connect(), connect(), moved{}
	beside.next = 1 << 24 // other parameters
	alone.warm(b)
	beside.warm(b)
	wait := func() { time.Sleep(4 * time.Second) }
	for b.Loop() {
		alone.runDuring(b, wait)
		beside.runDuring(b, func() { t.move(b, adaptive, &sum) })
		t.server.awaitIdle(b)
		alone.runDuring(b, wait)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(sum.rate(), "MB/s")
	b.ReportMetric(beside.perSecond()/alone.perSecond(), "rate-ratio")
	b.ReportMetric(beside.latencyMillis(99)/alone.latencyMillis(99), "p99-ratio")
}

// runDuring runs statements until work returns, and records their latencies.
func (w *workload) runDuring(b *testing.B, work func()) {
	running, stop := context.WithCancel(b.Context())
	var group errgroup.Group
	group.Go(func() error {
		for running.Err() == nil {
			began := time.Now()
			results, err := w.try(b.Context(), w.next, roundSize/4)
			if err != nil {
				return err
			}
			for _, r := range results {
				w.latencies = append(w.latencies, r.latency)
			}
			w.next, w.elapsed = w.next+len(results), w.elapsed+time.Since(began)
		}
		return nil
	})
	defer func() {
		stop()
		check(b, group.Wait())
	}()
	work()
}
