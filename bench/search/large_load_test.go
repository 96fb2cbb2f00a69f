//go:build linux

package search

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	largeBatch  = 2000 // rows of a transaction
	largeStages = 6    // equal parts of the load, each with its own figures
)

// load adds the rows from first on, reports what that costs, and returns the median time of a search beside its last stage.
func (t *largeTable) load(first int) (beside time.Duration) {
	written, before, began := t.counter("write_bytes:"), t.server.usage().total(), time.Now()
	loaded := began
	for stage := 1; stage <= largeStages; stage++ {
		from, to := max(first, t.rows*(stage-1)/largeStages), t.rows*stage/largeStages
		if from >= to {
			continue
		}
		beside, loaded = t.loadStage(from, to), time.Now()
		r := t.search(false, largeChecked)
		r.name, r.rows = fmt.Sprint("rows-", to), to
		t.checked = append(t.checked, r)
	}
	t.ReportMetric(float64(t.rows-first)/loaded.Sub(began).Seconds(), "rows/s")
	t.awaitMaintenance()
	t.ReportMetric(time.Since(loaded).Seconds(), "maintenance-s")
	t.ReportMetric(float64(t.counter("write_bytes:")-written)/1e3/float64(t.rows-first), "written-kB/row")
	t.ReportMetric((t.server.usage().total()-before).Seconds()*1e3/float64(t.rows-first), "load-cpu-ms/row")
	return beside
}

// loadStage adds some rows, logs what that costs, and returns the median time of a search beside it.
func (t *largeTable) loadStage(from, to int) time.Duration {
	written, before := t.counter("write_bytes:"), t.server.usage().total()
	loader, done := t.server.connect(t.B), make(chan struct{})
	go func() {
		defer close(done)
		for first := from; first < to; first += largeBatch {
			t.copy(loader, first, min(largeBatch, to-first))
		}
	}()
	for all := (searchRun{}); ; {
		all.times = append(all.times, t.search(false, 1).times...)
		select {
		case <-time.After(200 * time.Millisecond):
		case <-done:
			t.Logf("up to %d rows: %.2f ms of processor time and %.1f kB written for each; a search takes %v", to,
				(t.server.usage().total()-before).Seconds()*1e3/float64(to-from),
				float64(t.counter("write_bytes:")-written)/1e3/float64(to-from), all.median())
			return all.median()
		}
	}
}

// copy adds some rows in one transaction.
func (t *largeTable) copy(conn *pgx.Conn, first, count int) {
	copyRows(t.B, conn, "COPY large FROM STDIN (FORMAT binary)", count, func(i int) [][]byte {
		n, key := first+i, md5.Sum(encodeInt(first+i))
		v, _ := t.data.row(n)
		body := bytes.Repeat(fmt.Appendf(nil, "%x", key[:10]), 10)
		return [][]byte{key[:], encodeInt(n), encodeInt(n % t.tenants()), encodeInt(n % 97), body, encodeVector(v)}
	})
}

// awaitMaintenance waits until the index has no backlog, and the nodes have no other work.
func (t *largeTable) awaitMaintenance() {
	for backlog := 1; backlog > 0; time.Sleep(time.Second) {
		check(t.B, t.conn.QueryRow(t.Context(), "SELECT coalesce(sum(backlog_rows), 1) FROM helios.vector_indexes").Scan(&backlog))
	}
	t.server.awaitIdle(t.B)
}
