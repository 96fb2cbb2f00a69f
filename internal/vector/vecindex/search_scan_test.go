package vecindex

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestBounded: rows sort by their bounds and give back what they were made of, and foremost loses none.
func TestBounded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var near []bounded
		for i, bits := range rapid.SliceOfN(rapid.Uint32(), 1, 60).Draw(t, "bounds") {
			bound := math.Float32frombits(bits)
			b, want := boundedRow(bound, i, i%3 == 0), float64(bound)
			if want != want {
				want = math.Inf(-1)
			}
			if b.bound() != want || b.row() != i || b.accepted() != (i%3 == 0) {
				t.Fatalf("row %d with %v comes back as %d with %v", i, bound, b.row(), b.bound())
			}
			near = append(near, b)
		}
		sorted := slices.Sorted(slices.Values(near))
		for i, b := range sorted[1:] {
			if b.bound() < sorted[i].bound() {
				t.Fatalf("%v comes after %v", b.bound(), sorted[i].bound())
			}
		}
		n := rapid.IntRange(1, len(near)).Draw(t, "n")
		partialSort(near, n)
		if slices.Sort(near[n:]); !slices.Equal(near, sorted) {
			t.Fatalf("got %v, want %v", near, sorted)
		}
	})
}
