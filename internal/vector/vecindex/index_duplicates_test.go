package vecindex

import (
	"math/rand/v2"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestCopies: where rows have the same vectors as others, all or most of them, searches still find
// what the target says.
func TestCopies(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	vector := func() []float32 {
		v := make([]float32, 8)
		for i := range v {
			v[i] = random.Float32()
		}
		return v
	}
	for name, alone := range map[string]int{"all": 0, "most": 1000} {
		t.Run(name, func(t *testing.T) {
			var rows [][]float32
			for range 1000 {
				v := vector()
				for range 20 {
					rows = append(rows, v)
				}
			}
			for range alone {
				rows = append(rows, vector())
			}
			x := built(t, distance.L2, rows)
			const queries, k = 200, 10
			found := 0
			for range queries {
				q := vector()
				f, err := x.View().Search(Query{Vector: q, K: k, At: 5, Effort: x.View().Effort(0.95, k), Rows: rowsOf(rows)})
				if err != nil {
					t.Fatal(err)
				}
				last := truth(distance.L2, rows, q, k)[k-1]
				for _, h := range f.Hits[:k] {
					if h.Distance <= distance.L2Squared.Distance(q, rows[last]) {
						found++
					}
				}
			}
			if recall := float64(found) / (queries * k); recall < 0.94 {
				t.Errorf("recall %.4f", recall)
			}
		})
	}
}
