package bench

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"
)

// BenchmarkBaseline compares two running servers, such as two builds of Helios. It reports the
// throughput of HELIOS_BENCH_URL over that of HELIOS_BASELINE_URL: the median and quartiles of short
// alternating rounds.
func BenchmarkBaseline(b *testing.B) {
	const rows = 100_000
	var pools [2]*pgxpool.Pool
	for i, name := range []string{"HELIOS_BASELINE_URL", "HELIOS_BENCH_URL"} {
		if os.Getenv(name) == "" {
			b.Skip(name + " is not set")
		}
		pools[i] = poolOf(b, os.Getenv(name))
	}
	for _, pool := range pools {
		run(b, pool, "DROP TABLE IF EXISTS bench_events", "CREATE TABLE bench_events "+eventColumns)
		copyEvents(b, pool, 0, rows)
		run(b, pool, "ANALYZE bench_events", "CHECKPOINT")
	}
	for _, work := range []struct{ name, statement string }{
		{"select", "SELECT device FROM bench_events WHERE id = $1"},
		{"update", "UPDATE bench_events SET device = device + 1 WHERE id = $1"},
	} {
		b.Run(work.name, func(b *testing.B) {
			var ratios []float64
			for round := 0; b.Loop(); round++ {
				var took [2]time.Duration
				for _, side := range []int{round % 2, 1 - round%2} {
					took[side] = timeRound(b, pools[side], work.statement, rows)
				}
				ratios = append(ratios, took[0].Seconds()/took[1].Seconds())
			}
			slices.Sort(ratios)
			for i, unit := range []string{"p25-ratio", "p50-ratio", "p75-ratio"} {
				b.ReportMetric(ratios[(i+1)*len(ratios)/4], unit)
			}
		})
	}
}

// timeRound has four clients run a statement for 100 random keys each.
func timeRound(b *testing.B, pool *pgxpool.Pool, statement string, keys int) time.Duration {
	var clients errgroup.Group
	began := time.Now()
	for range 4 {
		clients.Go(func() (err error) {
			for i := 0; i < 100 && err == nil; i++ {
				_, err = pool.Exec(b.Context(), statement, rand.IntN(keys))
			}
			return err
		})
	}
	must(b, clients.Wait())
	return time.Since(began)
}
