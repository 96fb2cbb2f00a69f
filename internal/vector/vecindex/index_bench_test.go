package vecindex

import (
	"encoding/binary"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// BenchmarkSearch prints the recall and the rows compared beside each speed.
func BenchmarkSearch(b *testing.B) {
	for _, s := range vectordata.Sets(b, 50_000, 200) {
		start := cpu()
		x := built(b, distance.L2, s.Rows)
		b.Logf("%s: %d rows, %d lists in %v", s.Name, len(s.Rows), x.View().lists.len(), cpu()-start)
		queries := s.Queries
		want := make([][]int, len(queries))
		for i, q := range queries {
			want[i] = truth(distance.L2, s.Rows, q, 10)
		}
		for _, target := range []float64{0.8, 0.9, 0.95, 0.98, 0.99} {
			effort := x.View().Effort(target, 10)
			b.Run(fmt.Sprintf("%s/target=%v", s.Name, target), func(b *testing.B) {
				found, compared, codes, lists, n := 0, 0, 0, 0, 0
				before := cpu()
				for b.Loop() {
					q := n % len(queries)
					f, err := x.View().Search(Query{Vector: queries[q], K: 10, At: 1, Effort: effort, Rows: rowsOf(s.Rows)})
					if err != nil {
						b.Fatal(err)
					}
					for _, w := range want[q] {
						for _, h := range f.Hits {
							if rowOf(h.Key) == w {
								found++
							}
						}
					}
					compared += f.Compared
					codes += f.Codes
					lists += f.Lists
					n++
				}
				b.ReportMetric(float64((cpu()-before).Microseconds())/float64(n), "cpu-µs")
				b.ReportMetric(float64(found)/float64(10*n), "recall@10")
				b.ReportMetric(float64(compared)/float64(n), "compared")
				b.ReportMetric(float64(lists)/float64(n), "lists")
				b.ReportMetric(float64(codes)/float64(n), "codes")
			})
		}
	}
}

// cpu is the processor time that the process has used.
func cpu() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u) //nolint:errcheck // of the process itself
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func rowKey(i int) []byte { return binary.BigEndian.AppendUint32([]byte{0, 0, 0, 7}, uint32(i)) }

func rowOf(key string) int { return int(binary.BigEndian.Uint32([]byte(key)[4:])) }

func loader(rows [][]float32) func(string) ([]float32, error) {
	return func(key string) ([]float32, error) { return rows[rowOf(key)], nil }
}

// built makes an index over rows as CREATE INDEX does, at time 1. All that is written goes to
// the logs, too.
func built(tb testing.TB, m distance.Metric, rows [][]float32, logs ...func([]Op)) *Index {
	tb.Helper()
	x := New(Shape{Metric: m, Dims: len(rows[0])}, NewRoom(1<<30), nil)
	var sample [][]float32
	in := Sample(len(rows), 1)
	for _, v := range rows {
		if in() {
			sample = append(sample, v)
		}
	}
	ops, err := x.View().NewLists(sample, len(rows))
	if err != nil {
		tb.Fatal(err)
	}
	write(tb, x, ops, logs)
	ops = nil
	for i, v := range rows {
		ops = append(ops, Op{Key: rowKey(i), Value: x.View().Entry(v), Time: 1})
	}
	write(tb, x, ops, logs)
	runMaintenance(tb, x, func(key string, _ uint64) ([]float32, bool, error) {
		v, err := loader(rows)(key)
		return v, true, err
	}, logs...)
	return x
}

func write(tb testing.TB, x *Index, ops []Op, logs []func([]Op)) {
	tb.Helper()
	if err := x.Apply(ops); err != nil {
		tb.Fatal(err)
	}
	for _, log := range logs {
		log(ops)
	}
}

// runMaintenance does all the work there is.
func runMaintenance(tb testing.TB, x *Index, load Load, logs ...func([]Op)) {
	tb.Helper()
	did := map[string]int{}
	for {
		w, ok, err := x.Work(load)
		if err != nil {
			tb.Fatal(err)
		}
		if !ok {
			tb.Log(did)
			return
		}
		if did[w.What]++; did[w.What] > 1000 || did["measure"] > 20 {
			tb.Fatalf("the work does not end: %v", did)
		}
		write(tb, x, w.Ops, logs)
	}
}
