package bench

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"gonum.org/v1/gonum/stat"
)

// BenchmarkReshardCopy gives a loaded shard a second one, which takes half of the rows. copy-MB/s
// is of the time in which versions are copied, until the target and its standby have them in their
// logs on disk; job-MB/s of the whole job, which also starts the shard, compares, cuts over and
// cleans up. Bytes are those of keys, times and values. Every run is of a new cluster; one that runs
// already wants -benchtime 1x.
func BenchmarkReshardCopy(b *testing.B) {
	for _, c := range []struct{ rows, width, streams int }{{1_200_000, 200, 4}, {1_200_000, 200, 1}, {1_200_000, 100, 4}} {
		b.Run(fmt.Sprintf("shards=1/target=2/row_bytes=%d/parallel_streams=%d", c.width, c.streams), func(b *testing.B) {
			var all reshardResult
			for b.Loop() {
				b.StopTimer()
				pool, end := briefCluster(b, shape{shards: 1}, 2)
				run(b, pool, "DROP TABLE IF EXISTS bench_events", "CREATE TABLE bench_events "+eventColumns)
				copyPadded(b, pool, c.rows, c.width)
				run(b, pool, "ANALYZE bench_events", "CHECKPOINT")
				b.StartTimer()
				all.reshard(b, pool, 2, c.streams)
				b.StopTimer()
				checkEvents(b, pool, int64(c.rows))
				end()
				b.StartTimer()
			}
			b.ReportMetric(float64(all.bytes)/all.copying.Seconds()/1e6, "copy-MB/s")
			b.ReportMetric(float64(all.rows)/all.copying.Seconds(), "copy-rows/s")
			b.ReportMetric(float64(all.bytes)/b.Elapsed().Seconds()/1e6, "job-MB/s")
		})
	}
}

// BenchmarkCutover grows a cluster from one shard to four, one by one, while a client writes, or many
// do, and takes no error for an answer. A pause is a move's, from before its seal to behind its flip;
// max-write-ms is the longest that any write took, which bounds what clients felt of any pause. A run
// is of a new cluster and has some twenty moves: a 99th percentile wants -benchtime 5x.
func BenchmarkCutover(b *testing.B) {
	const rows = 100_000
	for _, clients := range []int{1, 32} {
		b.Run(fmt.Sprintf("shards=1/target=4/rows=%d/clients=%d", rows, clients), func(b *testing.B) {
			var all reshardResult
			var served int64
			var longest time.Duration
			for b.Loop() {
				b.StopTimer()
				pool, end := briefCluster(b, shape{shards: 1}, 3+clients)
				run(b, pool, "DROP TABLE IF EXISTS bench_events", "CREATE TABLE bench_events "+eventColumns)
				copyEvents(b, pool, 0, rows)
				stop := foreground(b, pool, clients, rows)
				b.StartTimer()
				for shards := 2; shards <= 4; shards++ {
					all.reshard(b, pool, shards, 4)
				}
				b.StopTimer()
				writes, slowest := stop()
				served, longest = served+writes, max(longest, slowest)
				checkEvents(b, pool, rows)
				end()
				b.StartTimer()
			}
			slices.Sort(all.pauses)
			b.ReportMetric(float64(len(all.pauses)), "moves")
			b.ReportMetric(stat.Quantile(0.5, stat.Empirical, all.pauses, nil), "p50-pause-ms")
			b.ReportMetric(stat.Quantile(0.99, stat.Empirical, all.pauses, nil), "p99-pause-ms")
			b.ReportMetric(float64(all.retries), "retries")
			b.ReportMetric(longest.Seconds()*1e3, "max-write-ms")
			b.ReportMetric(float64(served)/b.Elapsed().Seconds(), "writes/s")
		})
	}
}

// foreground has clients update rows until the function it gives is called, which tells how many
// updates there were and how long the slowest took.
func foreground(b *testing.B, pool *pgxpool.Pool, clients, rows int) (stop func() (int64, time.Duration)) {
	b.Helper()
	var over atomic.Bool
	var served atomic.Int64
	var work sync.WaitGroup
	longest := make([]time.Duration, clients)
	for client := range clients {
		work.Go(func() {
			for n := client; !over.Load(); n += clients {
				began := time.Now()
				if _, err := pool.Exec(b.Context(), "UPDATE bench_events SET device = device + 1 WHERE id = $1", n*7919%rows); err != nil {
					if b.Context().Err() == nil {
						b.Errorf("a client met an error during the reshard: %v", err)
					}
					return
				}
				longest[client] = max(longest[client], time.Since(began))
				served.Add(1)
			}
		})
	}
	b.Cleanup(work.Wait)
	return func() (int64, time.Duration) {
		over.Store(true)
		work.Wait()
		return served.Load(), slices.Max(longest)
	}
}

// reshardResult is what the moves of some jobs did.
type reshardResult struct {
	rows, bytes, retries int64
	copying              time.Duration
	pauses               []float64 // in ms
}

// reshard runs a job to its end and adds its moves.
func (r *reshardResult) reshard(b *testing.B, pool *pgxpool.Pool, shards, streams int) {
	b.Helper()
	run(b, pool, fmt.Sprintf("CALL helios.reshard(target_shards => %d, parallel_streams => %d, max_mb_per_second => 0)", shards, streams))
	moves, _ := pool.Query(b.Context(), "SELECT rows_copied, bytes_copied, retries, copy_ms, pause_ms FROM helios.reshard_moves WHERE job = $1", waitReshard(b, pool))
	var rows, bytes, retries, copyMS, pauseMS int64
	_, err := pgx.ForEachRow(moves, []any{&rows, &bytes, &retries, &copyMS, &pauseMS}, func() error {
		r.rows, r.bytes, r.retries = r.rows+rows, r.bytes+bytes, r.retries+retries
		r.copying += time.Duration(copyMS) * time.Millisecond
		r.pauses = append(r.pauses, float64(pauseMS))
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
}

// waitReshard waits for the end of the newest job, and gives its number.
func waitReshard(b *testing.B, pool *pgxpool.Pool) (id int64) {
	b.Helper()
	tick := time.NewTicker(200 * time.Millisecond) // as "helios reshard" polls
	defer tick.Stop()
	deadline := time.Now().Add(10 * time.Minute)
	for {
		var state, failure string
		err := pool.QueryRow(b.Context(), "SELECT id, state, coalesce(error, '') FROM helios.reshard_jobs ORDER BY id DESC LIMIT 1").Scan(&id, &state, &failure)
		switch {
		case err != nil:
			b.Fatal(err)
		case state == "aborted":
			b.Fatalf("reshard job %d was aborted: %s", id, failure)
		case state == "done":
			return id
		case time.Now().After(deadline):
			b.Fatalf("reshard job %d is still %s after ten minutes", id, state)
		}
		<-tick.C
	}
}

// checkEvents: each row is there exactly once.
func checkEvents(b *testing.B, pool *pgxpool.Pool, rows int64) {
	b.Helper()
	var count, sum int64
	if err := pool.QueryRow(b.Context(), "SELECT count(*), sum(id)::bigint FROM bench_events").Scan(&count, &sum); err != nil {
		b.Fatal(err)
	}
	if want := rows * (rows - 1) / 2; count != rows || sum != want {
		b.Fatalf("%d rows whose ids add up to %d, want %d and %d", count, sum, rows, want)
	}
}
