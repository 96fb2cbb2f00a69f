package vecindex

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// normal are rows of a normal distribution.
func normal(n, dims int) [][]float32 {
	random := rand.New(rand.NewPCG(1, uint64(dims)))
	out := make([][]float32, n)
	for i := range out {
		for range dims {
			out[i] = append(out[i], float32(random.NormFloat64()))
		}
	}
	return out
}

// TestLimits: the target is met however many rows are asked for.
func TestLimits(t *testing.T) {
	const n, queries = 6000, 500
	images := vectordata.Images(n+queries, 0).Rows
	for _, c := range []struct {
		metric distance.Metric
		rows   [][]float32
	}{
		{distance.L2, normal(n+queries, 6)},
		{distance.Cosine, normal(n+queries, 8)},
		{distance.InnerProduct, normal(n+queries, 4)},
		{distance.Cosine, images},
	} {
		t.Run(fmt.Sprint(c.metric, len(c.rows[0])), func(t *testing.T) {
			x, all := built(t, c.metric, c.rows[:n]), examBy(c.metric, 1400, c.rows[:n], c.rows[n:])
			for _, k := range []int{1, 2, 10, 70, 400, 1400} {
				e := all
				if e.k = k; k > 10 {
					e.queries = e.queries[:queries/5]
				}
				for _, target := range []float64{0.9, UsualTarget, 0.99} {
					if got := e.aim(t, x, target); got.recall < target-0.01 {
						t.Errorf("%d rows for %v: %v", k, target, got)
					}
				}
			}
		})
	}
}

// TestFormerEfforts: those that were measured for ten rows alone serve all searches, until the next
// work measures anew.
func TestFormerEfforts(t *testing.T) {
	rows := cloud(2000, 1, 0)
	g := newGrowing(t, distance.L2, rows)
	state, usual := g.x.View().State(), g.x.View().Effort(UsualTarget, 10)
	state.Efforts = state.effortsFor(slices.Index(limits, neighbours))
	write(t, g.x, []Op{{Key: StateKey(), Value: state.Append(nil), Time: 2}}, nil)
	for _, k := range []int{1, 10, 40, 1000} {
		if got := g.x.View().Effort(UsualTarget, k); got != usual {
			t.Errorf("the effort for %d rows is %v, want %v", k, got, usual)
		}
	}
	if g.runMaintenance(func(string) {}); !g.x.View().State().byLimit() {
		t.Error("nothing is measured")
	}
}
