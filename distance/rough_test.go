package distance

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

// Bounds hold, and are near enough to be of use.
func TestDotsAtMost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		dims, count := 64*rapid.SampledFrom([]int{1, 2, 5}).Draw(t, "words"), rapid.IntRange(1, 9).Draw(t, "count")
		vector := func() []float32 {
			most := rapid.SampledFrom([]float32{0, 1e-10, 1, 1e15}).Draw(t, "most")
			return rapid.SliceOfN(rapid.Float32Range(-most, most), dims, dims).Draw(t, "v")
		}
		q, rough, scales, want := vector(), make([]int8, count*dims), make([]float32, count), make([]float64, count)
		lengths := make([]float64, count)
		for i := range count {
			v := vector()
			scales[i], lengths[i] = Roughen(rough[i*dims:], v), Norm(v)*Norm(q)
			for j, x := range v {
				want[i] += float64(x) * float64(q[j])
			}
		}
		got := make([]float32, count)
		DotsAtMost(got, q, rough, scales)
		for i, x := range got {
			if over := float64(x) - want[i]; over < -1e-6*lengths[i]-1e-15 || over > lengths[i]*math.Sqrt(float64(dims))/100+1e-15 {
				t.Fatalf("row %d: at most %v, and it is %v", i, x, want[i])
			}
		}
	})
}

func TestRoughSumsDoNotOverflow(t *testing.T) {
	v := make([]float32, 16000)
	for i := range v {
		v[i] = 1
	}
	rough, scales, got := make([]int8, 4*len(v)), make([]float32, 4), make([]float32, 4)
	for i := range scales {
		scales[i] = Roughen(rough[i*len(v):], v)
	}
	if DotsAtMost(got, v, rough, scales); got[0] < 16000 || got[0] > 16200 {
		t.Errorf("at most %v, and it is 16000", got[0])
	}
}
