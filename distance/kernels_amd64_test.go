package distance

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestCodeKernelsAVX2 is TestCodeKernels as on a machine that has no more than AVX2.
func TestCodeKernelsAVX2(t *testing.T) {
	defer func(was bool) { counts = was }(counts)
	counts = false
	TestCodeKernels(t)
}

// TestDotsWide: machines with AVX-512 and without get the very same inner products, and so place
// a row alike.
func TestDotsWide(t *testing.T) {
	if !wide {
		t.Skip("no AVX-512 here")
	}
	defer func() { wide = true }()
	elements := rapid.Float32Range(-100, 100)
	rapid.Check(t, func(t *rapid.T) {
		dims := 8 * rapid.IntRange(1, 10).Draw(t, "eights")
		stride := dims + rapid.IntRange(0, 3).Draw(t, "pad")
		count := rapid.IntRange(1, 23).Draw(t, "count")
		size := stride*(count-1) + dims
		q := rapid.SliceOfN(elements, dims, dims).Draw(t, "q")
		rows := rapid.SliceOfN(elements, size, size).Draw(t, "rows")
		got, want := make([]float32, count), make([]float32, count)
		wide = true
		Dots(got, q, rows, stride)
		wide = false
		if Dots(want, q, rows, stride); !slices.Equal(got, want) {
			t.Fatalf("%v, with AVX2 %v", got, want)
		}
	})
}

func BenchmarkCodeBoundsAVX2(b *testing.B) {
	defer func(was bool) { counts = was }(counts)
	counts = false
	BenchmarkCodeBounds(b)
}

func TestHadamardAlike(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := 8 << rapid.IntRange(0, 5).Draw(t, "stages")
		got := rapid.SliceOfN(rapid.Float32Range(-100, 100), n, n).Draw(t, "x")
		want := slices.Clone(got)
		Hadamard(got, 0.3)
		if hadamardPlain(want, 0.3); !slices.Equal(got, want) {
			t.Fatalf("%v, in plain Go %v", got, want)
		}
	})
}
