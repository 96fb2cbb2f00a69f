//go:build linux

package search

import "testing"

// BenchmarkScan reads whole tables, without and with their vectors. Its baseline is a copy of the
// table that has no vector column.
func BenchmarkScan(b *testing.B) {
	for _, t := range tables(b) {
		b.Run("side="+t.side, func(b *testing.B) {
			t.ensureLoaded(b)
			conn := t.server.connect(b)
			execute(b, conn, "CREATE TABLE bench_narrow (id bigint PRIMARY KEY, kind bigint, topic bigint, body text, meta jsonb)",
				"INSERT INTO bench_narrow SELECT id, kind, topic, body, meta FROM "+t.name())
			defer execute(b, conn, "DROP TABLE bench_narrow")
			t.server.awaitIdle(b)
			scans := map[string]string{
				"narrow":       "SELECT count(*) FROM bench_narrow WHERE kind = 3",
				"no-vectors":   "SELECT count(*) FROM " + t.name() + " WHERE kind = 3",
				"some-vectors": "SELECT sum(vector_dims(v)) FROM " + t.name() + " WHERE id % 100 = 3",
				"all-vectors":  "SELECT sum(vector_dims(v)) FROM " + t.name(),
			}
			total := usage{}
			for b.Loop() {
				for name, text := range scans {
					used, _ := t.server.during(func() { execute(b, conn, text) })
					total[name] += used.total()
				}
			}
			b.ReportMetric(0, "ns/op")
			for name, d := range total {
				b.ReportMetric(d.Seconds()*1e3/float64(b.N), name+"-cpu-ms")
			}
		})
	}
}
