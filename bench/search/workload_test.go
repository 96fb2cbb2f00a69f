//go:build linux

package search

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"
)

// roundSize is the number of statements that one side runs before the next side has its turn.
const roundSize = 1000

// workload is a prepared statement that all clients run, and what it has cost so far.
type workload struct {
	*table
	conns  []*pgx.Conn
	params func(n int) [][]byte
	next   int // number of the next statement; none repeats, so that no cache holds its answer

	used      usage
	elapsed   time.Duration
	latencies []time.Duration
}

func (t *table) prepare(b *testing.B, text string, params func(n int) [][]byte) *workload {
	t.ensureLoaded(b)
	w := &workload{table: t, params: params, next: recallQueries, used: usage{}}
	for range cmp.Or(t.server.clients, *clients) {
		conn := t.server.connect(b)
		_, err := conn.PgConn().Prepare(b.Context(), "work", text, nil)
		check(b, err)
		w.conns = append(w.conns, conn)
	}
	return w
}

func (t *table) searches(b *testing.B, f filter) *workload {
	text := fmt.Sprintf("SELECT id, body FROM %s %s ORDER BY v <=> $1 LIMIT %d", t.name(), f.where, limit)
	w := t.prepare(b, text, func(n int) [][]byte {
		params := [][]byte{encodeVector(t.data.query(n))}
		if strings.Contains(f.where, "$2") {
			params = append(params, encodeInt(firstOwner(n)))
		}
		if strings.Contains(f.where, "$3") {
			params = append(params, encodeInt(-1-n))
		}
		return params
	})
	if t.side == "peer" && f.where != "" { // otherwise its results are short
		w.set(b, "hnsw.iterative_scan = relaxed_order")
		w.set(b, "enable_seqscan = off")
	}
	return w
}

func (w *workload) set(b *testing.B, assignment string) {
	for _, conn := range w.conns {
		execute(b, conn, "SET "+assignment)
	}
}

// result is the first column of a statement's rows, and its latency.
type result struct {
	ids     []int
	latency time.Duration
}

// run runs count statements from number first on, divided among the clients.
func (w *workload) run(b *testing.B, first, count int) []result {
	results, err := w.try(b.Context(), first, count)
	check(b, err)
	return results
}

// try is run for any goroutine.
func (w *workload) try(ctx context.Context, first, count int) ([]result, error) {
	results, binaryFormat := make([]result, count), []int16{1}
	var group errgroup.Group
	for client, conn := range w.conns {
		group.Go(func() error {
			for i := client; i < count; i += len(w.conns) {
				params := w.params(first + i)
				began := time.Now()
				rows := conn.PgConn().ExecPrepared(ctx, "work", params, binaryFormat, binaryFormat)
				for rows.NextRow() {
					results[i].ids = append(results[i].ids, int(binary.BigEndian.Uint64(rows.Values()[0])))
				}
				if _, err := rows.Close(); err != nil {
					return err
				}
				results[i].latency = time.Since(began)
			}
			return nil
		})
	}
	return results, group.Wait()
}

// warm runs some rounds that do not count.
func (w *workload) warm(b *testing.B) {
	w.run(b, w.next, *warmup)
	w.next += *warmup
}

// round runs and measures count statements.
func (w *workload) round(b *testing.B, count int) {
	used, elapsed := w.server.during(func() {
		for _, r := range w.run(b, w.next, count) {
			w.latencies = append(w.latencies, r.latency)
		}
	})
	for name, d := range used {
		w.used[name] += d
	}
	w.next, w.elapsed = w.next+count, w.elapsed+elapsed
}

// micros divides a processor time among the measured statements.
func (w *workload) micros(d time.Duration) float64 {
	return d.Seconds() * 1e6 / float64(len(w.latencies))
}

func (w *workload) perSecond() float64 { return float64(len(w.latencies)) / w.elapsed.Seconds() }

func (w *workload) latencyMillis(percentile int) float64 {
	slices.Sort(w.latencies)
	return w.latencies[len(w.latencies)*percentile/100].Seconds() * 1e3
}

// recall returns the share of the exact answers that the searches find. A short result from Helios
// fails the benchmark.
func (w *workload) recall(b *testing.B, f filter) float64 {
	found, wanted := 0.0, 0.0
	answers := w.data.truth()[f.name]
	for q, r := range w.run(b, 0, len(answers)) {
		exact := answers[q]
		if len(r.ids) != len(exact) && w.side != "peer" {
			b.Fatalf("%s: query %d returned %d rows, want %d", w.name(), q, len(r.ids), len(exact))
		}
		for _, n := range exact {
			if wanted++; slices.Contains(r.ids, n.id) {
				found++
			}
		}
	}
	return found / wanted
}

// tune chooses the cheapest setting that reaches a recall, or the most thorough one if none does,
// and returns the recall reached. For a recall of 0 it keeps the default setting.
func (w *workload) tune(b *testing.B, f filter, wanted float64) float64 {
	if wanted == 0 {
		return w.recall(b, f)
	}
	var settings []string
	for effort := 1.0; effort < 100; effort *= 1.16 {
		if w.side == "peer" {
			settings = append(settings, fmt.Sprintf("hnsw.ef_search = %.0f", limit*effort))
		} else {
			settings = append(settings, fmt.Sprintf("helios.recall_target = %.4f", 1-0.4/effort))
		}
	}
	at, _ := slices.BinarySearchFunc(settings[:len(settings)-1], wanted, func(setting string, wanted float64) int {
		if w.set(b, setting); w.recall(b, f) < wanted {
			return -1
		}
		return 1
	})
	w.set(b, settings[at])
	return w.recall(b, f)
}
