package distance

import (
	"slices"
	"testing"
)

// Equal elements lose nothing as steps, but their roundings in a long sum all have one sign.
func TestSquaresAtLeastOfLongVectors(t *testing.T) {
	was := accelerated
	defer func() { accelerated = was }()
	for _, accelerated = range []bool{was, false} {
		for i := range 200 {
			q, got := slices.Repeat([]float32{1 + float32(i)/201}, 16000), make([]float32, 1)
			SquaresAtLeast(got, q, make([]int8, len(q)), []float32{0}, []float32{0})
			if square := 16000 * float64(q[0]) * float64(q[0]); float64(got[0]) > square {
				t.Fatalf("accelerated %t: at least %v, and it is %v", accelerated, got[0], square)
			}
		}
	}
}
