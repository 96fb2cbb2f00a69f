package vecindex

import (
	"flag"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

func embeddings(e *vectordata.Embeddings, first, n int) (out [][]float32) {
	for i := range n {
		v, _ := e.At(first + i)
		out = append(out, v)
	}
	return out
}

var scaleRows = flag.Int("scale-rows", 200_000, "rows of BenchmarkCounts")

// BenchmarkCounts builds an index of generated embeddings of 128 dimensions, as a backfill does, and
// counts the work of a search without cached vectors. The rows are generated when they are read.
func BenchmarkCounts(b *testing.B) {
	data, began := vectordata.NewEmbeddings(128, 1), cpu()
	vector := func(i int) []float32 { v, _ := data.At(i); return v }
	x := New(Shape{Metric: distance.L2, Dims: 128}, NewRoom(0), nil)
	ops, err := x.View().NewLists(embeddings(data, 0, SampleSize(*scaleRows)), *scaleRows)
	if write(b, x, ops, nil); err != nil {
		b.Fatal(err)
	}
	b.Logf("%d lists after %v", x.View().Lists(), cpu()-began)
	for first := 0; first < *scaleRows; first += 10_000 {
		ops = nil
		for i := first; i < min(first+10_000, *scaleRows); i++ {
			ops = append(ops, Op{Key: rowKey(i), Value: x.Entry(vector(i)), Time: 1})
		}
		write(b, x, ops, nil)
	}
	b.Logf("all rows after %v", cpu()-began)
	runMaintenance(b, x, func(key string, _ uint64) ([]float32, bool, error) { return vector(rowOf(key)), true, nil })
	b.Logf("%d lists, calibrated after %v", x.View().Lists(), cpu()-began)
	countSearches(b, x.View(), vector)
}

func countSearches(b *testing.B, v *View, vector func(int) []float32) {
	search := func(n int, recall float64) Found {
		f, err := v.Search(Query{
			Vector: vector(-2 - n), K: 10, At: 1, Effort: v.Effort(recall, 10), Recall: recall,
			Rows: &testRows{load: func(key string) ([]float32, error) { return vector(rowOf(key)), nil }},
		})
		if err != nil {
			b.Fatal(err)
		}
		return f
	}
	sums, began := map[string]int{}, cpu()
	for n := 0; b.Loop(); n++ {
		f := search(n, UsualTarget)
		for unit, count := range map[string]int{"lists": f.Lists, "codes": f.Codes, "rows-read": f.Compared} {
			sums[unit] += count
		}
	}
	sums["cpu-µs"] = int((cpu() - began).Microseconds())
	for unit, sum := range sums {
		b.ReportMetric(float64(sum)/float64(b.N), unit)
	}
	const checked = 60
	found := 0
	for n := range checked {
		want := search(n, 0.9999).Hits
		for _, h := range search(n, UsualTarget).Hits {
			if h.Distance <= want[len(want)-1].Distance {
				found++
			}
		}
	}
	b.ReportMetric(float64(found)/(10*checked), "recall")
}
