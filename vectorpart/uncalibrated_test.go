package vectorpart

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

var allMetrics = []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct}

// turned gives rows with a share of their dimensions in reverse order.
func turned(rows [][]float32, share float64) (out [][]float32) {
	for _, v := range rows {
		v = slices.Clone(v)
		slices.Reverse(v[:int(share*float64(len(v)))])
		out = append(out, v)
	}
	return out
}

// blends gives rows that are each as much one of them as another one in reverse order.
func blends(rows [][]float32) [][]float32 {
	out := turned(rows, 1)
	for i, v := range out {
		for j, x := range rows[(i+1)%len(rows)] {
			v[j] = (v[j] + x) / math.Sqrt2
		}
	}
	return out
}

// aging is a table that was learned, with copies and without.
type aging struct {
	ways   [2]*Partitioner
	before search
}

func newAging(tb testing.TB, m distance.Metric, rows [][]float32, shards int) (a aging) {
	a.ways[0], _ = placedBy(tb, m, rows, shards)
	a.before = newSearch(tb, a.ways[0], m, rows, nil, 10)
	a.ways[1], _ = a.before.copy(tb, a.ways[0], rows, 0.25)
	return a
}

// with gives searches among its rows and uncalibrated ones, which have no copies yet.
func (a aging) with(tb testing.TB, uncalibrated, queries [][]float32) search {
	s := newSearch(tb, a.ways[0], a.ways[0].set.Metric, slices.Concat(a.before.base, uncalibrated), queries, 10)
	s.copies, s.uncalibrated = a.before.copies, len(uncalibrated)
	return s
}

// TestUncalibratedRows: rows that are half like the old ones are found before anything is learned anew, since
// they count as uncalibrated. Rows of the old kind cost little, and only these pass a trial.
func TestUncalibratedRows(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	for _, m := range sampledMetrics(t) {
		most, tables := 1.25, uint64(3)
		if m == distance.InnerProduct { // a single uncalibrated row counts
			most, tables = 1.35, 8 // the price of one varies by 0.03 around 1.31, even with a processor's rounding
		}
		prices := map[string]float64{}
		for seed := range tables {
			for name, price := range checkUncalibratedRows(t, m, seed+1) {
				prices[name] += price / float64(tables)
			}
		}
		for name, price := range prices {
			if t.Logf("%s: %.2f times the shards", name, price); price > most {
				t.Errorf("%s: more than %.2f times the shards", name, most)
			}
		}
	}
}

// checkUncalibratedRows checks the recall in one table. For each case whose queries resemble the calibrated rows, it returns
// the shards asked, over those asked if no row counts as uncalibrated.
func checkUncalibratedRows(t *testing.T, m distance.Metric, seed uint64) (prices map[string]float64) {
	const n, uncalibrated = 3000, 600
	all := clustered(n+uncalibrated+300, 32, 30, seed)
	for _, v := range all {
		for i := range v {
			v[i] /= 1 + float32(i)/8
		}
	}
	same, other := all[n:], blends(all[n:])
	a, prices := newAging(t, m, all[:n], 6), map[string]float64{}
	for copies, p := range a.ways {
		for _, x := range []struct {
			name                  string
			uncalibrated, queries [][]float32
			drift                 bool
		}{
			{"like the new", other[:uncalibrated], other[uncalibrated:], true},
			{"like the old", other[:uncalibrated], same[uncalibrated:], false},
			{"more of the same", same[:uncalibrated/4], same[uncalibrated:], false},
		} {
			s := a.with(t, x.uncalibrated, x.queries)
			got := s.route(t, p, 0.95)
			s.uncalibrated = 0
			ageless := s.route(t, p, 0.95)
			name := fmt.Sprintf("%v, copies %d, %s", m, copies, x.name)
			if got.recall < 0.94 || x.drift && got.recall < ageless.recall+0.01 {
				t.Errorf("%s, seed %d: recall %.3f, and %.3f without ages", name, seed, got.recall, ageless.recall)
			}
			if !x.drift {
				prices[name] = got.shards / ageless.shards
			}
		}
	}
	for want, rows := range map[bool][][]float32{true: same, false: other} {
		if got, err := a.ways[1].Holds(slices.Concat(all[:n], rows), rows); got != want || err != nil {
			t.Errorf("%v, seed %d: holds %t, want %t: %v", m, seed, got, want, err)
		}
	}
	return prices
}

// BenchmarkUncalibratedRows counts what searches at 0.95 find in a table of 12,000 rows on 8 shards that has got
// others, and the shards that they ask: if no row counts as uncalibrated, and if the new ones do.
func BenchmarkUncalibratedRows(b *testing.B) {
	const n, most, queries = 12_000, 6000, 300
	for _, set := range vectordata.Sets(b, n+most+2*queries, 1) {
		rand.New(rand.NewPCG(1, 1)).Shuffle(len(set.Rows), func(i, j int) { set.Rows[i], set.Rows[j] = set.Rows[j], set.Rows[i] })
		for _, m := range allMetrics {
			b.Run(fmt.Sprintf("%s/%v", set.Name, m), func(b *testing.B) {
				a, others := newAging(b, m, set.Rows[:n], 8), set.Rows[n+queries:]
				for i, kind := range [][][]float32{others, turned(others, 0.3), turned(others, 0.5), blends(others)} {
					name := [...]string{"same", "third", "half", "blend"}[i]
					for _, uncalibrated := range []int{120, 600, 1200, most} {
						a.report(b, fmt.Sprintf("%s/uncalibrated=%d/like=new", name, uncalibrated), kind[:uncalibrated], kind[most:])
					}
					a.report(b, fmt.Sprintf("%s/uncalibrated=%d/like=old", name, most), kind[:most], set.Rows[n:n+queries])
				}
			})
		}
	}
}

func (a aging) report(b *testing.B, name string, uncalibrated, queries [][]float32) {
	for i, p := range a.ways {
		b.Run(fmt.Sprintf("%s/copies=%d", name, i), func(b *testing.B) {
			for b.Loop() {
				s := a.with(b, uncalibrated, queries)
				after := s.route(b, p, 0.95)
				s.uncalibrated = 0
				before := s.route(b, p, 0.95)
				b.ReportMetric(before.recall, "ageless-recall")
				b.ReportMetric(before.shards, "ageless-shards")
				b.ReportMetric(after.recall, "recall")
				b.ReportMetric(after.shards, "shards")
				b.ReportMetric(after.again, "twice")
			}
		})
	}
}

// By inner product a single uncalibrated row in any shard's answer is a reason to aim higher.
func TestUncalibratedRowMet(t *testing.T) {
	r := Route{k: 10, recall: 0.95, sparse: 2}
	for _, m := range allMetrics {
		if aim, _ := r.aim(m, Found{Last: 1, Met: true}); aim > r.recall != (m == distance.InnerProduct) {
			t.Errorf("%v: the second step aims at %v", m, aim)
		}
	}
}
