package distance

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

func TestDotRough(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 200).Draw(t, "n")
		q, rough := rapid.SliceOfN(rapid.Float32Range(-9, 9), n, n).Draw(t, "q"), rapid.SliceOfN(rapid.Int8(), n, n+3).Draw(t, "rough")
		want, size := 0.0, 0.0
		for i, x := range q {
			want, size = want+float64(x)*float64(rough[i]), size+math.Abs(float64(x)*float64(rough[i]))
		}
		for _, got := range []float32{DotRough(q, rough), dotRoughPlain(q, rough)} {
			if math.Abs(float64(got)-want) > 1e-5*size+1e-30 {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	})
}
