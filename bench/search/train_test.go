//go:build linux

package search

import (
	"slices"
	"testing"
	"time"
)

// BenchmarkTrain has helios.train move every row to a new cell, with no searches beside it. cpu-s includes
// the background work that it leaves behind.
func BenchmarkTrain(b *testing.B) {
	t := placedByVector(b)
	t.ensureLoaded(b)
	conn := t.server.connect(b)
	for b.Loop() {
		used, _ := t.server.during(func() {
			began := time.Now()
			execute(b, conn, "CALL helios.train('bench_vector')")
			b.ReportMetric(time.Since(began).Seconds(), "train-s")
			t.server.awaitIdle(b)
		})
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(used.total().Seconds(), "cpu-s")
	}
}

// BenchmarkRetrain searches while helios.train moves every row to a new cell.
func BenchmarkRetrain(b *testing.B) {
	t := placedByVector(b)
	for b.Loop() {
		t.searchWhileTraining(b)
	}
}

// BenchmarkFirstCells does the same for a table whose rows were loaded before it had cells.
func BenchmarkFirstCells(b *testing.B) {
	t := placedByVector(b)
	for b.Loop() {
		conn := t.server.connect(b)
		t.create(b, conn)
		t.copyWhere(b, conn, " WHERE id >= 0") // such a COPY does not train
		t.index(b, conn)
		t.loaded = true
		t.searchWhileTraining(b)
	}
}

func placedByVector(b *testing.B) *table {
	i := slices.IndexFunc(tables(b), func(t *table) bool { return t.side == "vector" })
	if i < 0 {
		b.Skip("-placements does not include vector")
	}
	return tables(b)[i]
}

// searchWhileTraining compares the search rate during helios.train with that afterwards. Before it,
// automatic training could interfere.
func (t *table) searchWhileTraining(b *testing.B) {
	idle, busy, conn := t.searches(b, filters[0]), t.searches(b, filters[0]), t.server.connect(b)
	done, began := make(chan error, 1), time.Now()
	go func() {
		_, err := conn.Exec(b.Context(), "CALL helios.train('bench_vector')")
		done <- err
	}()
	for training := true; training; training = len(done) == 0 {
		busy.round(b, roundSize/10)
	}
	check(b, <-done)
	b.ReportMetric(time.Since(began).Seconds(), "train-s")
	t.awaitValidation(b, conn)
	t.server.awaitIdle(b)
	idle.warm(b)
	idle.round(b, 5*roundSize)
	_, peak := t.server.memoryMB()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(peak, "process-peak-MB")
	b.ReportMetric(busy.used.total().Seconds(), "cpu-s")
	b.ReportMetric(busy.latencyMillis(99), "busy-p99-ms")
	b.ReportMetric(idle.perSecond(), "idle-searches/s")
	b.ReportMetric(busy.perSecond(), "busy-searches/s")
}
