package bench

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"gonum.org/v1/gonum/stat"
)

// loadedShards starts two shards with a table of rows of 200 bytes.
func loadedShards(b *testing.B, rows int, definitions ...string) (pool *pgxpool.Pool, end func()) {
	b.Helper()
	pool, end = briefCluster(b, shape{shards: 2}, 3)
	run(b, pool, "DROP TABLE IF EXISTS bench_events", "CREATE TABLE bench_events "+eventColumns)
	run(b, pool, definitions...)
	copyPadded(b, pool, rows, 200)
	run(b, pool, "ANALYZE bench_events", "CHECKPOINT")
	return pool, end
}

// every calls f at an interval while work runs.
func every(interval time.Duration, f, work func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				f()
			}
		}
	})
	defer wg.Wait()
	defer close(done)
	work()
}

// BenchmarkDrainLatency compares the p99 of single-row updates, 500 a second, on an idle cluster and
// while one of two shards is drained.
func BenchmarkDrainLatency(b *testing.B) {
	const rows = 600_000
	for _, limit := range []struct {
		name, argument string
		definitions    []string
	}{
		{"default/index=none", "", nil},
		{"default/index=btree", "", []string{"CREATE INDEX ON bench_events (at)"}},
		{"none/index=none", ", max_mb_per_second => 0", nil},
	} {
		b.Run("limit="+limit.name, func(b *testing.B) {
			var idle, busy []float64
			for b.Loop() {
				pool, end := loadedShards(b, rows, limit.definitions...)
				update := func(latencies *[]float64) func() {
					return func() {
						began := time.Now()
						if _, err := pool.Exec(b.Context(), "UPDATE bench_events SET device = device + 1 WHERE id = $1", (len(idle)+len(busy))*7919%rows); err != nil {
							b.Errorf("an update failed: %v", err)
						}
						*latencies = append(*latencies, time.Since(began).Seconds()*1e3)
					}
				}
				time.Sleep(2 * time.Second) // compactions after the load
				every(2*time.Millisecond, update(&idle), func() { time.Sleep(4 * time.Second) })
				every(2*time.Millisecond, update(&busy), func() {
					run(b, pool, "CALL helios.drain_shard(2"+limit.argument+")")
					waitReshard(b, pool)
				})
				checkEvents(b, pool, rows)
				end()
			}
			p99 := func(ms []float64) float64 { slices.Sort(ms); return stat.Quantile(0.99, stat.Empirical, ms, nil) }
			b.ReportMetric(p99(idle), "idle-p99-ms")
			b.ReportMetric(p99(busy), "drain-p99-ms")
			b.ReportMetric(p99(busy)/p99(idle), "p99-ratio")
			b.ReportMetric(float64(len(busy)), "updates")
		})
	}
}

// BenchmarkDrainScale drains one of two shards without a limit, for a table and for one ten times as
// large. heap-MB is the peak of the live Go heap, which all nodes of the cluster share here.
func BenchmarkDrainScale(b *testing.B) {
	for _, rows := range []int{150_000, 1_500_000} {
		b.Run(fmt.Sprint("rows=", rows), func(b *testing.B) {
			var peak uint64
			live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
			for b.Loop() {
				b.StopTimer()
				pool, end := loadedShards(b, rows)
				runtime.GC()
				b.StartTimer()
				every(10*time.Millisecond, func() {
					metrics.Read(live)
					peak = max(peak, live[0].Value.Uint64())
				}, func() {
					run(b, pool, "CALL helios.drain_shard(2, max_mb_per_second => 0)")
					waitReshard(b, pool)
				})
				b.StopTimer()
				checkEvents(b, pool, int64(rows))
				end()
				b.StartTimer()
			}
			b.ReportMetric(float64(peak)/1e6, "heap-MB")
		})
	}
}
