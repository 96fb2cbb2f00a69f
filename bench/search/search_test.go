//go:build linux

package search

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"
)

var recall = flag.Float64("recall", 0.975, "recall to which Search and ScaleOut tune each side; 0 keeps the default settings")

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

// BenchmarkScaleOut measures the processor time per statement of the router and of the busiest
// shard node, with the same rows on more and more shards. The derived rate is what that node would
// permit with one core to itself and enough routers.
func BenchmarkScaleOut(b *testing.B) {
	data := newDataset(b)
	chart := plot{xLabel: "shards", yLabel: "derived capacity, relative to the fewest shards", relative: true}
	for _, shards := range []int{1, 2, 4, 8, 16} {
		b.Run(fmt.Sprint("shards=", shards), func(b *testing.B) {
			cluster := startCluster(b, "", shards)
			b.Cleanup(func() { check(b, cluster.stop()) })
			cluster.clients = *clients * shards // a node with fewer would pay for waking up at each statement
			statements := roundSize * shards    // equally many for each client, so that starting a round weighs the same
			measure := func(name, label string, w *workload) {
				b.Run("work="+name, func(b *testing.B) { chart.add(label, point{float64(shards), capacity(b, w, statements)}) })
			}
			all := heliosTables(b, cluster, data)
			for _, t := range all {
				w := t.searches(b, filters[0])
				w.tune(b, filters[0], *recall)
				measure("search-"+t.side, sideLabels[t.side], w)
			}
			t := all[0]
			measure("read", "point read", t.prepare(b, "SELECT id, body FROM "+t.name()+" WHERE id = $1",
				func(n int) [][]byte { return [][]byte{encodeInt(n * 7919 % data.rows)} }))
			measure("insert", "insert", t.prepare(b, "INSERT INTO "+t.name()+" VALUES ($1, $2, $3, $4, $5, $6)",
				func(n int) [][]byte { return data.fields(data.rows + n) }))
		})
	}
	chart.save(b, "scale-out.svg")
}

// capacity measures a workload, and returns its statements per processor second of the busiest node.
func capacity(b *testing.B, w *workload, statements int) float64 {
	w.warm(b)
	for b.Loop() {
		w.round(b, statements)
	}
	var busiest time.Duration
	for name, d := range w.used {
		if strings.HasPrefix(name, "s") {
			busiest = max(busiest, d)
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(w.micros(w.used.total()), "cpu-µs")
	b.ReportMetric(w.micros(w.used["router"]), "router-µs")
	b.ReportMetric(w.micros(busiest), "busiest-µs")
	b.ReportMetric(1e6/w.micros(busiest), "derived-ops/s")
	return 1e6 / w.micros(busiest)
}
