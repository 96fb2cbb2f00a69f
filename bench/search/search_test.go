//go:build linux

package search

import (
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
		t.server.awaitIdle(b)
		for _, c := range []struct {
			owners          int
			condition, more string
		}{{1, "recurring", ""}, {5, "recurring", ""}, {1, "new", " AND id <> $3"}, {5, "new", " AND id <> $3"}} {
			f := ownerFilters[c.owners]
			f.where += c.more
			b.Run("side="+t.side+"/filter="+f.name+"/condition="+c.condition, func(b *testing.B) {
				plain, filtered := t.searches(b, filters[0]), t.searches(b, f)
				plain.tune(b, filters[0], *recall)
				reached := filtered.tune(b, f, *recall)
				plain.warm(b)
				filtered.next = plain.next
				filtered.warm(b)
				for b.Loop() {
					plain.next = filtered.next
					plain.round(b, roundSize)
					filtered.next = plain.next
					filtered.round(b, roundSize)
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(reached, "recall")
				b.ReportMetric(filtered.micros(filtered.used.total()), "cpu-µs")
				b.ReportMetric(plain.micros(plain.used.total()), "plain-cpu-µs")
				b.ReportMetric(filtered.micros(filtered.used.total())/plain.micros(plain.used.total()), "filtered/plain")
			})
		}
		execute(b, conn, "DROP INDEX "+t.name()+"_owner")
	}
}

// BenchmarkNewIndex measures searches 10 to 15 s after an index reports ready against those after its
// background work has ended. The early processor time includes that work.
func BenchmarkNewIndex(b *testing.B) {
	for _, t := range tables(b) {
		if t.side == "peer" {
			continue
		}
		b.Run("side="+t.side, func(b *testing.B) {
			early, settled, conn := t.searches(b, filters[0]), t.searches(b, filters[0]), t.server.connect(b)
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
				settled.round(b, roundSize)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(early.micros(early.used.total())/settled.micros(settled.used.total()), "cpu-early/settled")
			b.ReportMetric(early.latencyMillis(50)/settled.latencyMillis(50), "p50-early/settled")
		})
	}
}
