package distance

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// Bounds hold, and are near enough to be of use.
func TestSquaresAtLeast(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		dims, count := 64*rapid.SampledFrom([]int{1, 2, 5}).Draw(t, "words"), rapid.IntRange(0, 13).Draw(t, "count")
		vector := func() []float32 {
			most := rapid.SampledFrom([]float32{0, 1e-10, 1, 1e15}).Draw(t, "most")
			return rapid.SliceOfN(rapid.Float32Range(-most, most), dims, dims).Draw(t, "v")
		}
		q, rough, scales, norms := vector(), make([]int8, count*dims), make([]float32, count), make([]float32, count)
		var vectors [][]float32
		for i := range count {
			vectors = append(vectors, vector())
			scales[i], norms[i] = Roughen(rough[i*dims:], vectors[i]), float32(Norm(vectors[i])*Norm(vectors[i]))
			if rapid.IntRange(0, 4).Draw(t, "nowhere") == 4 {
				norms[i] = float32(math.NaN())
			}
		}
		got, want := make([]float32, count), float32(math.MaxFloat32)
		least := SquaresAtLeast(got, q, rough, scales, norms)
		for i, x := range got {
			if x != x != (norms[i] != norms[i]) {
				t.Fatalf("row %d: at least %v, and its length is %v", i, x, norms[i])
			}
			a, b, square := Norm(q), Norm(vectors[i]), 0.0
			for j, y := range vectors[i] {
				square += math.Pow(float64(y)-float64(q[j]), 2)
			}
			if short := square - float64(x); short < -1e-15 || short > a*b*math.Sqrt(float64(dims))/50+(math.Sqrt(float64(dims))/250+2e-5)*(a*a+b*b)+1e-15 {
				t.Fatalf("row %d: at least %v, and it is %v", i, x, square)
			}
			if x < want {
				want = x
			}
		}
		if least != want {
			t.Fatalf("the least of %v is %v", got, least)
		}
	})
}

func TestRoughSumsDoNotOverflow(t *testing.T) {
	v := slices.Repeat([]float32{1}, 16000)
	rough, scales, got := make([]int8, 4*len(v)), make([]float32, 4), make([]float32, 4)
	for i := range scales {
		scales[i] = Roughen(rough[i*len(v):], v)
	}
	if least := SquaresAtLeast(got, v, rough, scales, slices.Repeat([]float32{16000}, 4)); least > 0 || least < -400 {
		t.Errorf("at least %v, and it is 0", least)
	}
}

func TestWithin(t *testing.T) {
	number := rapid.SampledFrom([]float32{-1, 0, 1, 2, float32(math.Inf(1)), float32(math.Inf(-1)), float32(math.NaN())})
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 70).Draw(t, "n")
		x, limit := rapid.SliceOfN(number, n, n).Draw(t, "x"), number.Draw(t, "limit")
		var want []int32
		for i := range x {
			if !(x[i] > limit) {
				want = append(want, int32(i))
			}
		}
		room := slices.Repeat([]int32{-1}, n+16)
		if got := Within(room[:0:n], x, limit); !slices.Equal(got, want) || slices.Max(room[n:]) >= 0 {
			t.Fatalf("%v in %v, want %v", got, room, want)
		}
	})
}
