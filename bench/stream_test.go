package bench

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"
)

// BenchmarkStream loads rows and waits until every standby has applied all of the log: the
// rate at which the log travels and is replayed.
func BenchmarkStream(b *testing.B) {
	for _, mode := range []string{"async", "semi-sync"} {
		b.Run(fmt.Sprintf("shards=1/sync=%s", mode), func(b *testing.B) {
			pool := cluster(b, shape{shards: 1, sync: mode}, 1)
			freshTable(b, pool, "bench_events", eventColumns)
			waitApplied(b, pool, primaryEnd(b, pool))
			const batch = 20_000
			before, loaded := primaryEnd(b, pool), 0
			var end int64
			for b.Loop() {
				copyEvents(b, pool, loaded, batch)
				loaded += batch
				end = primaryEnd(b, pool)
				waitApplied(b, pool, end)
			}
			b.ReportMetric(float64(end-before)/b.Elapsed().Seconds()/1e6, "MB/s")
			b.ReportMetric(float64(loaded)/b.Elapsed().Seconds(), "rows/s")
		})
	}
}

// BenchmarkCatchUp stops a standby, writes rows of 200 bytes without it, and starts it again: the
// rate at which it takes and applies the log, from the first look that finds it connected. The log
// is of transactions of one row each, whose keys lie apart, or of loads.
func BenchmarkCatchUp(b *testing.B) {
	for _, c := range []struct {
		name  string
		write func(*testing.B, *pgxpool.Pool)
	}{
		{"rows", func(b *testing.B, pool *pgxpool.Pool) { insertPadded(b, pool, 200_000, 200) }},
		{"loads", func(b *testing.B, pool *pgxpool.Pool) { copyPadded(b, pool, 600_000, 200) }},
	} {
		b.Run("shards=1/log="+c.name, func(b *testing.B) {
			var bytes int64
			var took time.Duration
			for b.Loop() {
				n, t := catchUp(b, c.write)
				bytes, took = bytes+n, took+t
			}
			b.ReportMetric(float64(bytes)/took.Seconds()/1e6, "MB/s")
			b.ReportMetric(float64(bytes)/float64(b.N)/1e6, "MB")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// catchUp is one run of BenchmarkCatchUp, on a pair of its own.
func catchUp(b *testing.B, write func(*testing.B, *pgxpool.Pool)) (bytes int64, took time.Duration) {
	b.Helper()
	p := newProcesses(b)
	defer p.stop()
	pool, err := pgxpool.New(b.Context(), fmt.Sprintf("%s?pool_max_conns=%d", p.pair("async"), writers))
	if err != nil {
		b.Fatal(err)
	}
	defer pool.Close()
	run(b, pool, "CREATE TABLE bench_events "+eventColumns)
	waitApplied(b, pool, primaryEnd(b, pool))
	p.endStandby()
	write(b, pool)
	run(b, pool, "ANALYZE bench_events", "CHECKPOINT") // the primary, on the same processors, has nothing left to do
	end := primaryEnd(b, pool)
	p.startStandby()
	var from *int64
	for deadline := time.Now().Add(startLimit); from == nil; time.Sleep(time.Millisecond) {
		err := pool.QueryRow(b.Context(), "SELECT min(apply_lsn) FROM pg_replication_standbys WHERE state <> 'disconnected' AND apply_lsn > 0").Scan(&from)
		if err != nil || time.Now().After(deadline) {
			b.Fatalf("the standby has not come back: %v", err)
		}
	}
	began := time.Now()
	waitApplied(b, pool, end)
	return end - *from, time.Since(began)
}

// writers are the clients of insertPadded.
const writers = 32

// insertPadded inserts n events that are stored in so many bytes, each by a transaction of its own.
func insertPadded(b *testing.B, pool *pgxpool.Pool, n, width int) {
	b.Helper()
	g, ctx := errgroup.WithContext(b.Context())
	for w := range writers {
		g.Go(func() (err error) {
			rng := rand.New(rand.NewPCG(1, uint64(w)))
			for id := w; id < n && err == nil; id += writers {
				_, err = pool.Exec(ctx, "INSERT INTO bench_events VALUES ($1, $2, now(), $3)", id, id%1000, string(payload(nil, rng, width)))
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		b.Fatal(err)
	}
}

func primaryEnd(b *testing.B, pool *pgxpool.Pool) (end int64) {
	b.Helper()
	if err := pool.QueryRow(b.Context(), "SELECT max(current_lsn) FROM pg_replication_status WHERE role = 'primary'").Scan(&end); err != nil {
		b.Fatal(err)
	}
	return end
}

// waitApplied waits until every connected standby has applied the log up to end. It asks
// every 5 ms at most, which bounds its error.
func waitApplied(b *testing.B, pool *pgxpool.Pool, end int64) {
	b.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	deadline := time.Now().Add(time.Minute)
	for {
		var connected, behind int
		err := pool.QueryRow(b.Context(), `SELECT count(*), count(*) FILTER (WHERE apply_lsn < $1)
			FROM pg_replication_standbys WHERE state <> 'disconnected'`, end).Scan(&connected, &behind)
		switch {
		case err != nil:
			b.Fatal(err)
		case connected == 0:
			b.Skip("no standby is connected")
		case behind == 0:
			return
		case time.Now().After(deadline):
			b.Fatalf("%d of %d standbys have not applied the log up to %d within a minute", behind, connected, end)
		}
		<-tick.C
	}
}
