package vecindex

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestHits: whatever rows come in whatever order, the K nearest are kept and those as far away as the
// last of them, and few others meanwhile.
func TestHits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		k := rapid.SampledFrom([]int{1, 2, 10, 100, 1000}).Draw(t, "k")
		values := rapid.SampledFrom([]int{1, 3, 1000}).Draw(t, "values")
		s := &search{Query: Query{K: k}, worst: math.Inf(1)}
		var all []float64
		for i := range rapid.IntRange(0, 3000).Draw(t, "rows") {
			d := float64(i * 7919 % values)
			if rapid.IntRange(0, 99).Draw(t, "odd") == 0 {
				d = float64(rapid.IntRange(0, values).Draw(t, "d"))
			}
			if all = append(all, d); d <= s.worst {
				s.hit(Hit{Key: string(rowKey(i * 31 % 3001)), Distance: d, uncalibrated: d == 0})
			}
			slices.Sort(all)
			want, near := math.Inf(1), len(all)
			if len(all) >= k {
				want = all[k-1]
				near, _ = slices.BinarySearch(all, math.Nextafter(want, math.Inf(1)))
			}
			if s.worst != want {
				t.Fatalf("the %d-th of %d is %v away, want %v", k, len(all), s.worst, want)
			}
			if len(s.Hits) > 2*max(near, 64) && len(s.Hits) > 2*k+64 {
				t.Fatalf("%d hits are kept for %d", len(s.Hits), near)
			}
		}
		zeros, _ := slices.BinarySearch(all, math.SmallestNonzeroFloat64)
		if got, want := s.nearest.uncalibrated, min(zeros, k); got != want {
			t.Fatalf("%d uncalibrated rows, want %d", got, want)
		}
		s.sortHits()
		for i, h := range s.Hits {
			if h.Distance != all[i] || i > 0 && h.Distance == s.Hits[i-1].Distance && h.Key < s.Hits[i-1].Key {
				t.Fatalf("hit %d of %d is %v", i, len(s.Hits), h)
			}
		}
		if n := len(s.Hits); n < min(k, len(all)) || n < len(all) && all[n] == all[n-1] {
			t.Fatalf("%d hits for %d", n, k)
		}
	})
}

// TestManyHits keeps hundreds of thousands of hits that come the farthest first, and as many that are
// equally far in the order of other keys: where each moves the others this does not end.
func TestManyHits(t *testing.T) {
	const rows = 400_000
	for _, k := range []int{10, rows / 2} {
		s := &search{Query: Query{K: k}, worst: math.Inf(1)}
		for i := rows; i > 0; i-- {
			s.hit(Hit{Key: string(rowKey(i)), Distance: float64(i / (rows/k/10*10 + 1))})
		}
		if s.sortHits(); len(s.Hits) < k {
			t.Errorf("%d hits for %d", len(s.Hits), k)
		}
	}
}
