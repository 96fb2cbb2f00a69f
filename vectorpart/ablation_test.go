package vectorpart

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// ablations each switch off one mechanism of the routing.
var ablations = map[string]func(*Partitioner, *search){
	"nothing":     func(*Partitioner, *search) {},
	"lower-bound": func(p *Partitioner, _ *search) { p.coverage.nearness.least = [2]float64{} },
	"upper-bound": func(p *Partitioner, _ *search) {
		p.coverage.ceilings = slices.Repeat([]ceiling{{1e6}}, len(calibratedKs))
	},
	"ages":     func(_ *Partitioner, s *search) { s.uncalibrated = 0 },
	"outlying": func(p *Partitioner, _ *search) { p.coverage.nearness.outlying = 0 },
	"strata":   func(p *Partitioner, _ *search) { p.validating = true },
}

// BenchmarkAblation counts recall and shards asked at a target of 0.95, for 12,000 rows on 8 shards,
// without each mechanism in the cases that it exists for.
func BenchmarkAblation(b *testing.B) {
	const n, added, queries = 12_000, 1200, 500
	for _, set := range vectordata.Sets(b, n+added+queries, 1) {
		rand.New(rand.NewPCG(1, 1)).Shuffle(len(set.Rows), func(i, j int) { set.Rows[i], set.Rows[j] = set.Rows[j], set.Rows[i] })
		rows, same := set.Rows[:n], set.Rows[n:]
		for _, m := range []distance.Metric{distance.L2, distance.InnerProduct} {
			b.Run(fmt.Sprintf("%s/%v", set.Name, m), func(b *testing.B) {
				p, _ := placedBy(b, m, rows, 8)
				with := func(uncalibrated, queries [][]float32) search {
					s := newSearch(b, p, m, slices.Concat(rows, uncalibrated), queries, 10)
					s.uncalibrated = len(uncalibrated)
					return s
				}
				usual, other := with(nil, same), blends(same)
				ablate(b, "usual", p, usual, "lower-bound", "strata")
				b.Run("usual/without=bias", func(b *testing.B) { reportRoutes(b, withoutBias(b, p, rows), usual) })
				ablate(b, "new-queries", p, with(nil, other[added:]))
				ablate(b, "few-new-rows", p, with(other[:added/10], other[added:]), "ages", "outlying")
				ablate(b, "new-rows", p, with(other[:added], other[added:]), "lower-bound", "ages", "outlying")

				var burst, near [][]float32
				_, spots := betweenShards(p, rows, 10)
				for _, spot := range spots {
					burst, near = append(burst, denseCluster(p, spot, 0.5, added/10)...), append(near, denseCluster(p, spot, 0.5, queries/10)...)
				}
				s := with(burst, near)
				ablate(b, "bursts", p, s, "lower-bound", "ages")
				s.uncalibrated = 0 // as after a validation in which other rows prevailed
				ablate(b, "validated-bursts", p, s, "lower-bound")

				mixed := slices.Concat(rows, other[:added])
				p, _ = placedBy(b, m, mixed, 8)
				ablate(b, "calibrated-minority", p, newSearch(b, p, m, mixed, other[added:], 10), "strata")
			})
		}
	}
}

// BenchmarkAblationWithLoop does the same for the workloads of the router's tests of recall: its random
// ones, and those that calibration does not foresee.
func BenchmarkAblationWithLoop(b *testing.B) {
	const n, queries = 6000, 300
	run := func(name string, m distance.Metric, rows, uncalibrated, queries [][]float32) {
		b.Run(name, func(b *testing.B) {
			p, _ := placedBy(b, m, rows, 6)
			s := newSearch(b, p, m, slices.Concat(rows, uncalibrated), queries, 10)
			mechanisms := []string{"lower-bound", "upper-bound", "strata"}
			if s.uncalibrated = len(uncalibrated); s.uncalibrated > 0 {
				mechanisms = append(mechanisms, "ages", "outlying")
			}
			ablate(b, m.String(), p, s, mechanisms...)
			b.Run(m.String()+"/without=bias", func(b *testing.B) { reportRoutes(b, withoutBias(b, p, rows), s) })
		})
	}
	for _, seed := range []uint64{3, 4, 5, 6, 7, 8} {
		set := vectordata.RandomWorkload(seed).Generate(n, queries)
		run(fmt.Sprint("seed=", seed), []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct}[seed%3], set.Rows, nil, set.Queries)
	}
	base := vectordata.Workload{Seed: 2, Dims: 32, Copies: 1, Queries: vectordata.Between}.Generate(n, queries+n/10)
	other := vectordata.Workload{Seed: 3, Dims: 32, Copies: 1, Queries: vectordata.LikeRows}.Generate(n/10, queries)
	run("new-kind", distance.L2, slices.Concat(base.Rows, other.Rows[:n/100]), nil, other.Queries)
	run("unlike-any-row", distance.L2, base.Rows, nil, other.Queries)
	run("between-cells", distance.InnerProduct, base.Rows, nil, base.Queries[:queries])
	run("new-rows", distance.L2, base.Rows, base.Queries[queries:], base.Queries[:queries])
	run("new-rows-of-new-kind", distance.L2, base.Rows, other.Rows, other.Queries)
}

func ablate(b *testing.B, name string, p *Partitioner, s search, mechanisms ...string) {
	for _, mechanism := range append([]string{"nothing"}, mechanisms...) {
		b.Run(name+"/without="+mechanism, func(b *testing.B) {
			p, coverage, s := *p, *p.coverage, s
			p.coverage = &coverage
			ablations[mechanism](&p, &s)
			reportRoutes(b, &p, s)
		})
	}
}

// reportRoutes reports the first searches, and the shards asked once the observed recall has raised the
// aim as far as needed.
func reportRoutes(b *testing.B, p *Partitioner, s search) {
	var m, settled measured
	for b.Loop() {
		m = s.route(b, p, 0.95)
		settled = m
		for misses := 0.025; settled.recall < 0.95 && misses > 0; misses /= 2 {
			if misses < 1e-4 { // the loop then asks all cells
				misses = 0
			}
			settled = s.route(b, p, 1-misses)
		}
	}
	b.ReportMetric(settled.shards, "settled-shards")
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(m.recall, "recall")
	b.ReportMetric(m.shards, "shards")
}

// withoutBias calibrates the same cells on the same shards again, without the per-cell bias.
func withoutBias(b *testing.B, p *Partitioner, rows [][]float32) *Partitioner {
	c, err := Learn(p.set, rows, 1)
	if err != nil {
		b.Fatal(err)
	}
	for i := range c.heldOut.trials {
		c.heldOut.trials[i].biases = nil
	}
	c.bias, c.shape = cellBias{}, c.tune(c.heldOut.trials)
	owners := map[uint32]cluster.ShardID{}
	for _, o := range p.owners.Cells {
		owners[o.Cell] = o.Shard
	}
	if p, err = New(p.set, c.Settle(p.set, owners, equalShards(owners)), p.owners); err != nil {
		b.Fatal(err)
	}
	return p
}
