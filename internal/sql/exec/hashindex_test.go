package exec

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestHashIndexFindsRowsInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		base := rapid.SampledFrom([]int64{0, -5, math.MinInt64, math.MaxInt64 - 10}).Draw(t, "base")
		step := rapid.SampledFrom([]int64{1, 3, 1 << 40}).Draw(t, "step")
		var x hashIndex
		want := map[int64][]int32{}
		for row, n := range rapid.SliceOf(rapid.Int64Range(0, 20)).Draw(t, "keys") {
			null := n == 7
			if x.add(base+n*step, null); !null {
				want[base+n*step] = append(want[base+n*step], int32(row))
			}
		}
		x.seal()
		for n := int64(-2); n < 23; n++ {
			code := base + n*step
			var got []int32
			for row := x.first(code); row != noRow; row = x.after(row, code) {
				got = append(got, row)
			}
			if !slices.Equal(got, want[code]) {
				t.Fatalf("code %d has rows %v, want %v", code, got, want[code])
			}
		}
	})
}
