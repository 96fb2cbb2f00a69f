package distance

import (
	"fmt"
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

// TestRoughAlike: so do those with VNNI and without, of rough vectors.
func TestRoughAlike(t *testing.T) {
	if !fused {
		t.Skip("no VNNI here")
	}
	defer func() { fused = true }()
	rapid.Check(t, func(t *rapid.T) {
		dims, count := 64*rapid.IntRange(1, 4).Draw(t, "words"), rapid.IntRange(0, 13).Draw(t, "count")
		q := rapid.SliceOfN(rapid.Float32Range(-100, 100), dims, dims).Draw(t, "q")
		rough := rapid.SliceOfN(rapid.Int8Range(-roughSteps, roughSteps), count*dims, count*dims).Draw(t, "rough")
		sizes := rapid.SliceOfN(rapid.Float32Range(0, 100), count, count).Draw(t, "sizes")
		got, want := make([]float32, count), make([]float32, count)
		fused = true
		least := SquaresAtLeast(got, q, rough, sizes, sizes)
		fused = false
		if SquaresAtLeast(want, q, rough, sizes, sizes) != least || !slices.Equal(got, want) {
			t.Fatalf("%v, with AVX2 %v", got, want)
		}
	})
}

func BenchmarkSquaresAtLeast(b *testing.B) {
	defer func(was bool) { fused = was }(fused)
	const dims, count = 128, 700
	q, rough, sizes := slices.Repeat([]float32{1}, dims), make([]int8, count*dims), make([]float32, count)
	dst := make([]float32, count)
	for _, fused = range slices.Compact([]bool{fused, false}) {
		b.Run(fmt.Sprint("vnni=", fused), func(b *testing.B) {
			for b.Loop() {
				SquaresAtLeast(dst, q, rough, sizes, sizes)
			}
		})
	}
}

func TestStepsAlike(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n, most := 8*rapid.IntRange(1, 20).Draw(t, "eights"), rapid.SampledFrom([]float32{0, 1e-40, 1e-36, 1, 3e38}).Draw(t, "most")
		v := rapid.SliceOfN(rapid.Float32Range(-most, most), n, n).Draw(t, "v")
		got, want := make([]int8, n), make([]int8, n)
		a, b := inSteps(got, v), inStepsPlain(want, v)
		if off := a.lost - b.lost; max(off, -off) < 1e-4 { // it is added up in another order
			a.lost = b.lost
		}
		if a != b || !slices.Equal(got, want) {
			t.Fatalf("%v %+v, in plain Go %v %+v", got, a, want, b)
		}
	})
}
