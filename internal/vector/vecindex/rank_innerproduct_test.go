package vecindex

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestProductsOfOtherQueries: rows of varied length are found by queries of any kind, in a part of the lists.
func TestProductsOfOtherQueries(t *testing.T) {
	const rows = 12_000
	w := vectordata.Workload{Seed: 1, Dims: 64, Copies: 1, Lengths: 0.7}
	x := built(t, distance.InnerProduct, w.Generate(rows, 0).Rows)
	for _, w.Queries = range []vectordata.QueryKind{vectordata.LikeRows, vectordata.Between, vectordata.Anywhere} {
		s := w.Generate(rows, 100)
		e := examBy(distance.InnerProduct, 10, s.Rows, s.Queries)
		for _, target := range []float64{UsualTarget, 0.99} {
			if got := e.aim(t, x, target); got.recall < target-0.01 || got.codes > rows/2 {
				t.Errorf("queries %s, target %v: %v", w.Queries, target, got)
			}
		}
	}
}

// TestProductEffortsOfEarlierRelease: numbers of lists are not taken for efforts, and are replaced.
func TestProductEffortsOfEarlierRelease(t *testing.T) {
	g := newGrowing(t, distance.InnerProduct, cloud(2000, 1, 0))
	state := g.x.View().State()
	state.Efforts = slices.Repeat([]float32{3}, len(state.Efforts))
	write(t, g.x, []Op{{Key: StateKey(), Value: state.Append(nil), Time: 2}}, nil)
	if got := g.x.View().Effort(UsualTarget, 10); got < productUnit {
		t.Errorf("the effort is %v", got)
	}
	if g.runMaintenance(func(string) {}); g.x.View().countsLists() {
		t.Error("the index was not calibrated again")
	}
}
