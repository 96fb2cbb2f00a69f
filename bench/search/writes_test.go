//go:build linux

package search

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

// upserts replaces so many rows in each statement, with new vectors. The table no longer has the rows
// of the exact answers afterwards.
func (t *table) upserts(b *testing.B, batch int) *workload {
	var values []string
	for i := range batch {
		values = append(values, fmt.Sprintf("($%d, $%d, $%d, $%d, $%d, $%d)", 6*i+1, 6*i+2, 6*i+3, 6*i+4, 6*i+5, 6*i+6))
	}
	text := "INSERT INTO " + t.name() + " VALUES " + strings.Join(values, ", ") +
		" ON CONFLICT (id) DO UPDATE SET topic = excluded.topic, body = excluded.body, meta = excluded.meta, v = excluded.v"
	w := t.prepare(b, text, func(n int) (params [][]byte) {
		for i := n * batch; i < (n+1)*batch; i++ {
			row := t.data.fields(t.data.rows + i)
			row[0] = encodeInt(i * 7919 % t.data.rows)
			params = append(params, row...)
		}
		return params
	})
	t.loaded = false
	return w
}

// BenchmarkUpsert replaces rows in batches of 100.
func BenchmarkUpsert(b *testing.B) {
	const batch = 100
	for _, t := range tables(b) {
		b.Run("side="+t.side, func(b *testing.B) {
			w := t.upserts(b, batch)
			for b.Loop() {
				w.round(b, roundSize/25)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(batch*w.perSecond(), "rows/s")
			b.ReportMetric(w.micros(w.used.total())/batch, "cpu-µs/row")
		})
	}
}

// BenchmarkBesideUpserts compares the search rate beside 300 single-row upserts a second with that alone.
func BenchmarkBesideUpserts(b *testing.B) {
	for _, t := range tables(b) {
		b.Run("side="+t.side, func(b *testing.B) {
			alone, beside, writes := t.searches(b, filters[0]), t.searches(b, filters[0]), t.upserts(b, 1)
			alone.warm(b)
			written := 0
			for b.Loop() {
				alone.round(b, roundSize)
				stop := writes.paced(b, 300)
				beside.next = alone.next
				beside.round(b, roundSize)
				alone.next, written = beside.next, written+stop()
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(beside.perSecond()/alone.perSecond(), "beside/alone")
			b.ReportMetric(beside.micros(beside.used.total())/alone.micros(alone.used.total()), "cpu-beside/alone")
			b.ReportMetric(float64(written)/beside.elapsed.Seconds(), "upserts/s")
		})
	}
}

// paced runs statements at a rate, or as fast as the clients can, until stop, which returns their number.
func (w *workload) paced(b *testing.B, perSecond int) (stop func() int) {
	ctx, cancel := context.WithCancel(b.Context())
	tick, ended := time.NewTicker(time.Duration(len(w.conns))*time.Second/time.Duration(perSecond)), make(chan error)
	first := w.next
	go func() {
		defer tick.Stop()
		var err error
		for ; err == nil && ctx.Err() == nil; <-tick.C {
			_, err = w.try(b.Context(), w.next, len(w.conns))
			w.next += len(w.conns)
		}
		ended <- err
	}()
	return func() int {
		cancel()
		check(b, <-ended)
		return w.next - first
	}
}

// BenchmarkSwitchover makes every standby primary, and compares the search rate of the next ten seconds
// with that of the ten before.
func BenchmarkSwitchover(b *testing.B) {
	t := placedByVector(b)
	before, after, conn := t.searches(b, filters[0]), t.searches(b, filters[0]), t.server.connect(b)
	tenSeconds := func(w *workload) {
		w.next = max(before.next, after.next)
		for end := w.elapsed + 10*time.Second; w.elapsed < end; {
			w.round(b, roundSize/10)
		}
	}
	for b.Loop() {
		before.warm(b)
		tenSeconds(before)
		var standbys []string
		check(b, conn.QueryRow(b.Context(), "SELECT array_agg(node_id) FROM helios.cluster_nodes WHERE role = 'standby'").Scan(&standbys))
		for _, node := range standbys {
			execute(b, conn, "CALL helios.switchover('"+node+"')")
		}
		tenSeconds(after)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(after.perSecond()/before.perSecond(), "after/before")
	b.ReportMetric(after.micros(after.used.total())/before.micros(before.used.total()), "cpu-after/before")
}
