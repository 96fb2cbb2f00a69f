//go:build linux

package search

import (
	"fmt"
	"testing"
)

// shapes are searches as frameworks write them, of the table %[1]s.
var shapes = []struct{ name, text string }{
	{"cte", "WITH q AS (SELECT $1::vector AS v) SELECT t.id, body FROM %[1]s t, q ORDER BY t.v <=> q.v LIMIT 10"},
	{"collection", "SELECT t.id, body FROM %[1]s t JOIN bench_names c ON c.id = t.topic WHERE c.name = 'collection' ORDER BY v <=> $1 LIMIT 10"},
	{"owner", "SELECT t.id, body FROM %[1]s t JOIN bench_names o ON o.id = t.kind WHERE o.name = 'owner' ORDER BY v <=> $1 LIMIT 101"},
}

// BenchmarkShapes compares those searches at the default recall settings. The collection has about
// 1 % of the rows and a b-tree, and the owner 14 %.
func BenchmarkShapes(b *testing.B) {
	for _, t := range tables(b) {
		t.ensureLoaded(b)
		conn := t.server.connect(b)
		execute(b, conn, "DROP TABLE IF EXISTS bench_names", "CREATE TABLE bench_names (name text PRIMARY KEY, id bigint)",
			"INSERT INTO bench_names SELECT g::text, g FROM generate_series(1, 100) g UNION ALL VALUES ('owner', 3)",
			fmt.Sprintf("INSERT INTO bench_names SELECT 'collection', topic FROM %s GROUP BY topic ORDER BY abs(count(*) - %d), topic LIMIT 1", t.name(), t.data.rows/100),
			"ANALYZE bench_names", fmt.Sprintf("CREATE INDEX %[1]s_topic ON %[1]s (topic)", t.name()))
		defer execute(b, conn, "DROP INDEX "+t.name()+"_topic")
		t.server.awaitIdle(b)
	}
	for _, shape := range shapes {
		b.Run("shape="+shape.name, func(b *testing.B) { compareShape(b, shape.text) })
	}
}

func compareShape(b *testing.B, text string) {
	var sides []*workload
	for _, t := range tables(b) {
		w := t.prepare(b, fmt.Sprintf(text, t.name()), func(n int) [][]byte { return [][]byte{encodeVector(t.data.query(n))} })
		if t.side == "peer" { // otherwise its results are short
			w.set(b, "hnsw.iterative_scan = relaxed_order")
		}
		w.run(b, 0, recallQueries)
		sides = append(sides, w)
	}
	for b.Loop() {
		for _, w := range sides {
			w.round(b, roundSize/10)
		}
	}
	b.ReportMetric(0, "ns/op")
	for _, w := range sides {
		b.ReportMetric(w.micros(w.used.total()), w.side+"-cpu-µs")
	}
}
