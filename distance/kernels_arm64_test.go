package distance

import (
	"math/rand/v2"
	"testing"
)

// TestTwins, TestDots and TestCodeKernels compare the other NEON kernels with the plain ones.
func TestDotBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{16, 64, 768, 16000} {
		a, b, want := make([]int8, n), make([]int8, n), int32(0)
		for i := range a {
			a[i], b[i] = int8(random.Int()), int8(random.Int())
			want += int32(a[i]) * int32(b[i])
		}
		Prefetch(&a[0], 2*n) // may reach past the end
		if got := dotBytesNEON(&a[0], &b[0], n); got != want {
			t.Errorf("%d bytes: got %d, want %d", n, got, want)
		}
	}
}
