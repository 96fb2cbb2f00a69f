package vectorpart

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// The kernels have a loop for whole registers and one for the rest, and are not exact.
func TestSoftmax(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		logs := rapid.SliceOfN(rapid.Float32Range(-300, 100), 1, 70).Draw(t, "logs")
		sum := 0.0
		for _, x := range logs {
			sum += math.Exp(float64(x))
		}
		shares := slices.Clone(logs)
		if got := softmax(shares); math.Abs(float64(got)-math.Log(sum)) > 1e-4 {
			t.Fatalf("the logarithm of the sum is %v, want %v", got, math.Log(sum))
		}
		for i, share := range shares {
			if want := math.Exp(float64(logs[i])) / sum; !(share > 1e-30) || math.Abs(float64(share)-want) > 1e-4*want+1e-25 {
				t.Fatalf("share %d is %v, want %v", i, share, want)
			}
		}
		logs[len(logs)/2] = float32(math.NaN())
		if got := softmax(logs); !math.IsNaN(float64(got)) || slices.ContainsFunc(logs, func(x float32) bool { return x >= 0 }) {
			t.Fatalf("with a NaN: %v, %v", got, logs)
		}
	})
}

// Routing counts the uncovered share down from 1.
func TestSoftmaxOfManySmall(t *testing.T) {
	shares, sum := slices.Repeat([]float32{-16.7}, 4096), 0.0
	shares[0] = 0
	softmax(shares)
	for _, share := range shares {
		sum += float64(share)
	}
	if math.Abs(sum-1) > 5e-7 {
		t.Errorf("the shares sum to %v", sum)
	}
}
