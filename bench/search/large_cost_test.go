//go:build linux

package search

import (
	"path/filepath"
	"testing"
	"time"
)

// BenchmarkLargeCost compares the processor time of the searches of BenchmarkLarge with that of the -baseline binary. Each
// binary grows its own table on a shard without a standby, and the two then take turns. The machine's page cache must hold
// both tables. A ratio below 1 favours this binary.
//
//	go test ./bench/search -run - -bench LargeCost -benchtime 5x -timeout 0 -rows 1000000 -memory 750MB -baseline BINARY
func BenchmarkLargeCost(b *testing.B) {
	if *baseline == "" {
		b.Skip("-baseline is not set")
	}
	sides := []*largeTable{grownTable(b, "this"), grownTable(b, "baseline", "HELIOS="+*baseline)}
	var used [2][2]time.Duration // by kind of search, and side
	kinds := []string{"all", "tenant"}
	for b.Loop() {
		for kind := range kinds {
			for side, t := range sides {
				t.search(kind == 1, largeSearches)
				during, _ := t.server.during(func() { t.search(kind == 1, largeSearches) })
				used[kind][side] += during.total()
			}
		}
	}
	for kind, name := range kinds {
		b.ReportMetric(used[kind][0].Seconds()*1e3/float64(b.N*largeSearches), name+"-cpu-ms")
		b.ReportMetric(float64(used[kind][0])/float64(used[kind][1]), name+"-ratio")
		for side, prefix := range []string{"", "baseline-"} {
			t := sides[side]
			b.ReportMetric(t.recalls(t.search(kind == 1, largeChecked))[0], prefix+name+"-recall")
		}
	}
	b.ReportMetric(0, "ns/op")
}

// grownTable returns the table of BenchmarkLarge in a cluster of its own, with its order and without background work.
func grownTable(b *testing.B, name string, env ...string) *largeTable {
	dir := b.TempDir()
	if *keep != "" {
		dir = filepath.Join(*keep, name)
	}
	s := startCluster(b, dirOfPrimaries(b, dir, 1), 1, env...)
	if *keep == "" {
		b.Cleanup(func() { check(b, s.stop()) })
	}
	t := &largeTable{B: b, server: s, data: newDataset(b), conn: s.connect(b), rows: *rows}
	for first := t.create(); first < t.rows; first += largeBatch {
		t.copy(t.conn, first, min(largeBatch, t.rows-first))
	}
	s.awaitIdle(b)
	t.search(true, 20) // has the order built
	s.awaitIdle(b)
	return t
}
