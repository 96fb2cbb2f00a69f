//go:build linux

package search

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"time"
)

var recall = flag.Float64("recall", 0.975, "recall to which the benchmarks tune each side; 0 keeps the default settings")

// BenchmarkSearch compares the sides at equal recall, with each filter.
func BenchmarkSearch(b *testing.B) {
	for _, f := range filters {
		b.Run("filter="+f.name, func(b *testing.B) { compare(b, f, *recall) })
	}
}

// BenchmarkRecall compares the sides at several recalls.
func BenchmarkRecall(b *testing.B) {
	chart := plot{xLabel: "recall of the ten nearest", yLabel: "searches per processor second"}
	for _, wanted := range []float64{0.9, 0.95, 0.975, 0.99} {
		b.Run(fmt.Sprint("recall=", wanted), func(b *testing.B) {
			for i, p := range compare(b, filters[0], wanted) {
				chart.add(sideLabels[tables(b)[i].side], p)
			}
		})
	}
	chart.save(b, "recall.svg")
}

var sideLabels = map[string]string{"hash": "search, placed by hash", "vector": "search, placed by vector", "peer": "pgvector HNSW"}

// compare runs the sides in turn, one round each per iteration. It returns each side's recall and
// searches per processor second.
func compare(b *testing.B, f filter, wanted float64) (points []point) {
	var sides []*workload
	for _, t := range tables(b) {
		w := t.searches(b, f)
		sides, points = append(sides, w), append(points, point{x: w.tune(b, f, wanted)})
		w.warm(b)
	}
	for b.Loop() {
		for _, w := range sides {
			w.round(b, roundSize)
		}
	}
	b.ReportMetric(0, "ns/op")
	for i, w := range sides {
		points[i].y = 1e6 / w.micros(w.used.total())
		b.ReportMetric(points[i].x, w.side+"-recall")
		b.ReportMetric(w.micros(w.used.total()), w.side+"-cpu-µs")
		b.ReportMetric(w.latencyMillis(50), w.side+"-p50-ms")
		b.ReportMetric(w.latencyMillis(99), w.side+"-p99-ms")
		if w.side != "peer" {
			b.ReportMetric(w.micros(w.used["router"]), w.side+"-router-µs")
		}
	}
	_, peak := shared.cluster.memoryMB()
	b.ReportMetric(peak, "process-peak-MB")
	return points
}

// BenchmarkOwners measures searches that each name another owner, which a btree finds, against searches
// without a filter. Owners recur, so a shard may come to cache the verdicts of their conditions. With
// condition=new it cannot, because each search also excludes an id of its own, which no row has.
func BenchmarkOwners(b *testing.B) {
	for _, t := range tables(b) {
		t.ensureLoaded(b)
		conn := t.server.connect(b)
		execute(b, conn, "CREATE INDEX "+t.name()+"_owner ON "+t.name()+" (owner)", "ANALYZE "+t.name())
		defer execute(b, conn, "DROP INDEX "+t.name()+"_owner")
		t.server.awaitIdle(b)
	}
	for _, c := range []struct {
		owners          int
		condition, more string
	}{{1, "recurring", ""}, {5, "recurring", ""}, {1, "new", " AND id <> $3"}, {5, "new", " AND id <> $3"}} {
		f := ownerFilters[c.owners]
		f.where += c.more
		b.Run("filter="+f.name+"/condition="+c.condition, func(b *testing.B) { compareFiltered(b, f) })
	}
}

// compareFiltered runs the sides in turn with a filter, and those of Helios also without.
func compareFiltered(b *testing.B, f filter) {
	all, plain, reached := []*workload{}, map[string]*workload{}, map[*workload]float64{}
	add := func(t *table, f filter) *workload {
		w := t.searches(b, f)
		w.next += len(all) << 20 // each has queries of its own
		all, reached[w] = append(all, w), w.tune(b, f, *recall)
		w.warm(b)
		return w
	}
	var filtered []*workload
	for _, t := range tables(b) {
		if filtered = append(filtered, add(t, f)); t.side != "peer" {
			plain[t.side] = add(t, filters[0])
		}
	}
	for b.Loop() {
		for _, w := range all {
			w.round(b, roundSize)
		}
	}
	b.ReportMetric(0, "ns/op")
	for _, w := range filtered {
		cost := w.micros(w.used.total())
		b.ReportMetric(reached[w], w.side+"-recall")
		b.ReportMetric(cost, w.side+"-cpu-µs")
		if p := plain[w.side]; p != nil {
			b.ReportMetric(p.micros(p.used.total()), w.side+"-plain-cpu-µs")
			b.ReportMetric(cost/p.micros(p.used.total()), w.side+"-filtered/plain")
		}
	}
}

// unmonitoredSearches reads the table through a view, as a role that may read nothing else, so the recall
// monitor takes no samples. One of its checks scans the table, and would outweigh a few seconds of searches.
func (t *table) unmonitoredSearches(b *testing.B) *workload {
	t.ensureLoaded(b)
	conn, view := t.server.connect(b), t.name()+"_view"
	b.Cleanup(func() {
		_, err := conn.Exec(context.Background(), "DROP VIEW "+view+"; DROP ROLE "+view)
		check(b, err)
	})
	execute(b, conn, "CREATE VIEW "+view+" AS SELECT id, body, v FROM "+t.name(), "CREATE ROLE "+view, "GRANT SELECT ON "+view+" TO "+view)
	w := t.prepare(b, fmt.Sprintf("SELECT id, body FROM %s ORDER BY v <=> $1 LIMIT %d", view, limit), func(n int) [][]byte {
		return [][]byte{encodeVector(t.data.query(n))}
	})
	w.set(b, "ROLE "+view)
	return w
}

// BenchmarkNewIndex measures searches 10 to 15 s after an index reports ready against those after its
// background work has ended. The early processor time includes that work.
func BenchmarkNewIndex(b *testing.B) {
	for _, t := range tables(b) {
		if t.side == "peer" {
			continue
		}
		b.Run("side="+t.side, func(b *testing.B) {
			early, conn := t.unmonitoredSearches(b), t.server.connect(b)
			settled := &workload{table: t, conns: early.conns, params: early.params, used: usage{}}
			for b.Loop() {
				execute(b, conn, "DROP INDEX "+t.name()+"_v_idx")
				t.server.awaitIdle(b)
				t.index(b, conn)
				time.Sleep(10 * time.Second)
				early.next = settled.next
				for began := time.Now(); time.Since(began) < 5*time.Second; {
					early.round(b, roundSize/10)
				}
				t.server.awaitIdle(b)
				settled.next = early.next
				settled.warm(b)
				settled.round(b, 5*roundSize)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(early.micros(early.used.total())/settled.micros(settled.used.total()), "cpu-early/settled")
			b.ReportMetric(early.latencyMillis(50)/settled.latencyMillis(50), "p50-early/settled")
		})
	}
}
