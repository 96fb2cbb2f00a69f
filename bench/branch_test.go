package bench

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// BenchmarkBranch branches a million rows on three shards. It reports the time and the log bytes of
// that, and the time of point reads in the branch against the parent, interleaved.
func BenchmarkBranch(b *testing.B) {
	const rows = 1_000_000
	parent := cluster(b, shape{shards: 3}, 1)
	insertOrders(b, parent, 0, rows)
	run(b, parent, "ANALYZE", "CHECKPOINT")
	logged := func() (bytes float64) {
		must(b, parent.QueryRow(b.Context(), "SELECT sum(current_lsn)::float8 FROM helios.cluster_nodes WHERE role = 'primary'").Scan(&bytes))
		return bytes
	}
	for b.Loop() {
		before, began := logged(), time.Now()
		run(b, parent, "CALL helios.create_branch('dev')")
		b.ReportMetric(float64(time.Since(began).Milliseconds()), "create-ms")
		b.ReportMetric((logged()-before)/1000, "log-kB")

		config := parent.Config()
		config.ConnConfig.Database = "dev"
		branch, err := pgxpool.NewWithConfig(b.Context(), config)
		must(b, err)
		run(b, branch, "UPDATE orders SET buyer = 0 WHERE id % 100 = 0")
		var spent [2]time.Duration
		for i := range 40_000 {
			var buyer int
			began := time.Now()
			must(b, [...]*pgxpool.Pool{parent, branch}[i%2].QueryRow(b.Context(), "SELECT buyer FROM orders WHERE id = $1", rand.IntN(rows)).Scan(&buyer))
			spent[i%2] += time.Since(began)
		}
		b.ReportMetric(spent[1].Seconds()/spent[0].Seconds(), "read-x-parent")
		branch.Close()
		run(b, parent, "DROP DATABASE dev WITH (FORCE)")
	}
}
