package keysort

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestSort compares with the standard sort, for keys that are spread, equal and skewed.
func TestSort(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, keysMin - 1, keysMin, 200, keysMax, keysMax + 1} {
		for width := range 65 {
			keys, base := make([]uint64, n), random.Uint64()
			for i := range keys {
				keys[i] = base + random.Uint64()>>width
			}
			if n > 0 && width%3 == 0 {
				keys[random.IntN(n)] = random.Uint64()
			}
			want := slices.Sorted(slices.Values(keys))
			if Sort(keys); !slices.Equal(keys, want) {
				t.Fatalf("%d keys of %d bits: got %v", n, 64-width, keys)
			}
		}
	}
}
