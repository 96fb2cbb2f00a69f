package vectorpart

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// betweenShards gives up to n rows whose two nearest cells are on different shards, and the points
// halfway between the centroids of these.
func betweenShards(p *Partitioner, rows [][]float32, n int) (found, halfway [][]float32) {
	for _, v := range rows {
		near, _ := p.set.Ranked(v, 2)
		here, _ := p.Owner(near[0].Cell)
		if there, _ := p.Owner(near[1].Cell); here.Shard == there.Shard {
			continue
		}
		one, _ := p.set.Cell(near[0].Cell)
		other, _ := p.set.Cell(near[1].Cell)
		spot := slices.Clone(one.Centroid)
		for i, x := range other.Centroid {
			spot[i] = (spot[i] + x) / 2
		}
		if found, halfway = append(found, v), append(halfway, spot); len(found) == n {
			break
		}
	}
	return found, halfway
}

// denseCluster draws vectors around a spot, width times as far from it as rows are from their centroids.
func denseCluster(p *Partitioner, spot []float32, width float64, n int) [][]float32 {
	rng, out := rand.New(rand.NewPCG(uint64(n), 1)), make([][]float32, n)
	for i := range out {
		out[i] = slices.Clone(spot)
		for j := range spot {
			out[i][j] += float32(rng.NormFloat64() * width * p.set.Spread / math.Sqrt(float64(len(spot))))
		}
	}
	return out
}

// amid is the recall at 0.95 of searches in a dense cluster that has come to a table: without copies, with
// those of the rows from before, and with its own, too.
func amid(tb testing.TB, p, copied *Partitioner, before search, rows, queries [][]float32) (recall [3]float64) {
	all := slices.Concat(before.base, rows)
	s := newSearch(tb, p, distance.L2, all, queries, 10)
	s.uncalibrated = len(rows)
	recall[0] = s.route(tb, p, 0.95).recall
	s.copies = maps.Clone(before.copies)
	recall[1] = s.route(tb, copied, 0.95).recall
	for i := len(before.base); i < len(all); i++ {
		if border, ok := copied.borders.Of(s.cell[i], all[i]); ok {
			s.copies[int32(i)] = border
		}
	}
	recall[2] = s.route(tb, copied, 0.95).recall
	return recall
}

// TestDenseClusters: rows that come to one spot between two shards are found there, and few other searches
// pay for that. A table with many rows of another kind is outdated.
func TestDenseClusters(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector; TestBorders learns under it")
	}
	const n = 3000
	all := vectordata.Images(n+500, 0).Rows
	p, _ := placed(t, all[:n], 4)
	s := newSearch(t, p, distance.L2, all[:n], all[n:], 10)
	copied, _ := s.copy(t, p, s.base, 0.25)
	if m := s.route(t, copied, 0.95); m.again > 0.02 {
		t.Errorf("%.3f of the usual searches ask twice", m.again)
	}
	_, spots := betweenShards(p, s.base, 8)
	for _, spot := range spots {
		if recall := amid(t, p, copied, s, denseCluster(p, spot, 0.25, 200), denseCluster(p, spot, 0.25, 30)); slices.Min(recall[:]) < 0.94 {
			t.Errorf("recall %.3f", recall)
		}
	}
	drifted := slices.Clone(s.base)
	for _, v := range s.base {
		v = slices.Clone(v)
		slices.Reverse(v)
		drifted = append(drifted, v)
	}
	for _, x := range []struct {
		sample [][]float32
		want   bool
	}{{all, false}, {drifted, true}} {
		if got, err := copied.Outdated(x.sample); got != x.want || err != nil {
			t.Errorf("with %d rows outdated: %t, %v", len(x.sample), got, err)
		}
	}
}

// TestDenseClustersOfDirections: by cosine a dense cluster is found as well, however long its vectors are.
func TestDenseClustersOfDirections(t *testing.T) {
	rows := clustered(1000, 16, 30, 2)
	set, err := centroids.Train(rows, centroids.Options{K: 16, Metric: distance.Cosine, Seed: 1, HoldOut: true})
	if err != nil {
		t.Fatal(err)
	}
	coverage, err := Learn(set, rows, 1)
	if err != nil {
		t.Fatal(err)
	}
	p, err := New(set, coverage, ownersOf(set, 16))
	if err != nil {
		t.Fatal(err)
	}
	_, spots := betweenShards(p, rows, 1)
	all := denseCluster(p, spots[0], 0.25, 230)
	for _, v := range all {
		for i := range v {
			v[i] *= 100
		}
	}
	s := newSearch(t, p, distance.Cosine, slices.Concat(rows, all[:200]), all[200:], 10)
	if m := s.route(t, p, 0.3); m.recall < 0.98 || m.again == 0 || m.cells > 8 {
		t.Errorf("%+v", m)
	}
}

// BenchmarkDenseClusters counts what searches find among 700 rows that have come to one spot between two of
// four shards, at the worst of 20 spots and on average. Nothing is learned anew.
func BenchmarkDenseClusters(b *testing.B) {
	for _, set := range vectordata.Sets(b, 12_000, 1) {
		b.Run(set.Name, func(b *testing.B) {
			p, _ := placed(b, set.Rows, 4)
			s := newSearch(b, p, distance.L2, set.Rows, nil, 10)
			copied, _ := s.copy(b, p, set.Rows, 0.25)
			rows, halfway := betweenShards(p, set.Rows, 20)
			for i, spots := range [][][]float32{rows, halfway} {
				for _, width := range []float64{0.25, 0.5, 0.75, 1} {
					b.Run(fmt.Sprintf("at=%s/width=%v", [...]string{"row", "halfway"}[i], width), func(b *testing.B) {
						var found [3][]float64
						for b.Loop() {
							for _, spot := range spots {
								for j, r := range amid(b, p, copied, s, denseCluster(p, spot, width, 700), denseCluster(p, spot, width, 50)) {
									found[j] = append(found[j], r)
								}
							}
						}
						for j, name := range []string{"no-copies", "old-copies", "copies"} {
							b.ReportMetric(slices.Min(found[j]), name+"-worst")
							b.ReportMetric(mean(found[j]), name)
						}
					})
				}
			}
		})
	}
}

func mean(numbers []float64) (m float64) {
	for _, x := range numbers {
		m += x / float64(len(numbers))
	}
	return m
}
