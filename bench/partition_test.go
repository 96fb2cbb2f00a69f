package bench

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// BenchmarkPartitions compares, in turns, a point read of a table with 5,000 partitions with one of a
// plain table, and adding a partition to it with adding one to a table that has ten.
func BenchmarkPartitions(b *testing.B) {
	const leaves, columns = 5000, "(tenant int, id int, body text, PRIMARY KEY (tenant, id))"
	pool, end := briefCluster(b, shape{shards: 3}, 3)
	defer end()
	leaf := func(table string, n int) string {
		return fmt.Sprintf("CREATE TABLE %s_%d PARTITION OF %[1]s FOR VALUES IN (%[2]d);", table, n)
	}
	run(b, pool, "CREATE TABLE plain "+columns)
	for table, count := range map[string]int{"many": leaves, "few": 10} {
		run(b, pool, "CREATE TABLE "+table+" "+columns+" PARTITION BY LIST (tenant)")
		var text strings.Builder
		for n := range count {
			if text.WriteString(leaf(table, n)); n%250 == 249 || n == count-1 {
				run(b, pool, text.String())
				text.Reset()
			}
		}
	}
	run(b, pool, "INSERT INTO plain SELECT n % 100, n, 'x' FROM generate_series(0, 999) n", "INSERT INTO many SELECT * FROM plain")
	spent := map[string]time.Duration{}
	timed := func(what string, work func()) {
		began := time.Now()
		work()
		spent[what] += time.Since(began)
	}
	for b.Loop() {
		for _, table := range []string{"many", "few"} {
			timed("add "+table, func() { run(b, pool, leaf(table, leaves)) })
			run(b, pool, fmt.Sprintf("DROP TABLE %s_%d", table, leaves))
		}
		for _, table := range []string{"many", "plain"} {
			read := func() {
				for n := range 1000 {
					var body string
					if err := pool.QueryRow(b.Context(), "SELECT body FROM "+table+" WHERE tenant = $1 AND id = $2", n%100, n).Scan(&body); err != nil {
						b.Fatal(err)
					}
				}
			}
			read() // plans again after the definitions
			timed("read "+table, read)
		}
	}
	b.ReportMetric(spent["read many"].Seconds()/spent["read plain"].Seconds(), "read-ratio")
	b.ReportMetric(spent["add many"].Seconds()/spent["add few"].Seconds(), "add-ratio")
}
