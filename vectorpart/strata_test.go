package vectorpart

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// scattered gives rows of 32 dimensions around some points.
func scattered(rng *rand.Rand, n int, deviation float64, around ...[]float32) (rows [][]float32) {
	for range n {
		v := make([]float32, 32)
		if len(around) > 0 {
			copy(v, around[rng.IntN(len(around))])
		}
		for i := range v {
			v[i] += float32(rng.NormFloat64() * deviation)
		}
		rows = append(rows, v)
	}
	return rows
}

// TestKinds: in a table of tight clusters a tenth of the rows lies anywhere. Searches for these find the
// target as well, and the others pay little for it.
func TestKinds(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	const n, few, queries = 4500, 500, 500
	rng := rand.New(rand.NewPCG(3, 1))
	easy, hard := scattered(rng, n+queries, 0.5, scattered(rng, 100, 1)...), scattered(rng, few+queries, 1.1)
	for _, m := range sampledMetrics(t) {
		a := newAging(t, m, slices.Concat(easy[:n], hard[:few]), 6)
		likeEasy, likeHard := a.with(t, nil, easy[n:]), a.with(t, nil, hard[few:])
		for copies, p := range a.ways {
			for _, target := range []float64{0.9, 0.95, 0.99} {
				e, h := likeEasy.route(t, p, target), likeHard.route(t, p, target)
				text := fmt.Sprintf("%v, copies %d, target %v: easy %.3f on %.2f shards, hard %.3f on %.2f", m, copies, target, e.recall, e.shards, h.recall, h.shards)
				if t.Log(text); e.recall < target || h.recall < target-slack || e.shards > 1.3 {
					t.Error(text)
				}
			}
		}
	}
}

// BenchmarkKinds counts what searches find in a table of 12,000 rows on 8 shards that has got others and
// was learned anew.
func BenchmarkKinds(b *testing.B) {
	const n, most, queries = 12_000, 3000, 1000
	for _, set := range vectordata.Sets(b, n+most+2*queries, 1) {
		rand.New(rand.NewPCG(1, 1)).Shuffle(len(set.Rows), func(i, j int) { set.Rows[i], set.Rows[j] = set.Rows[j], set.Rows[i] })
		others := set.Rows[n+queries:]
		for i, kind := range [][][]float32{turned(others, 0.5), blends(others)} {
			for _, m := range allMetrics {
				for _, few := range []int{800, most} {
					b.Run(fmt.Sprintf("%s/%v/%s/rows=%d", set.Name, m, [...]string{"half", "blend"}[i], few), func(b *testing.B) {
						a := newAging(b, m, slices.Concat(set.Rows[:n], kind[:few]), 8)
						a.compare(b, a.with(b, nil, set.Rows[n:n+queries]), a.with(b, nil, kind[most:]))
					})
				}
			}
		}
	}
}

func (a aging) compare(b *testing.B, likeOld, likeNew search) {
	for copies, p := range a.ways {
		for _, target := range []float64{0.9, 0.95, 0.99} {
			b.Run(fmt.Sprintf("copies=%d/target=%v", copies, target), func(b *testing.B) {
				for b.Loop() {
					for name, s := range map[string]search{"old": likeOld, "new": likeNew} {
						m := s.route(b, p, target)
						b.ReportMetric(m.recall, name+"-recall")
						b.ReportMetric(m.shards, name+"-shards")
					}
				}
			})
		}
	}
}
