package vecindex

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestSelectChunks compares Select with the chunks' whole keys. The keys are short, end with zeros, or share their heads.
func TestSelectChunks(t *testing.T) {
	key := rapid.Custom(func(t *rapid.T) string {
		prefix := rapid.SampledFrom([]string{"", "\x00\x00\x00\x00\x00\x00", "abcdefg"}).Draw(t, "prefix")
		return prefix + string(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 255}), 0, 3).Draw(t, "rest"))
	})
	rapid.Check(t, func(t *rapid.T) {
		distinct := map[string]bool{"": true}
		for _, start := range rapid.SliceOf(key).Draw(t, "starts") {
			distinct[start] = true
		}
		starts, o := slices.Sorted(maps.Keys(distinct)), &Ordered{}
		for i, start := range starts {
			o.replaceChunks(i, i, []*chunk{{from: start}})
		}
		lo, hi, open := key.Draw(t, "lo"), key.Draw(t, "hi"), rapid.Bool().Draw(t, "open")
		r := KeyRange{Lo: []byte(lo)}
		if !open {
			r.Hi = []byte(hi)
		}
		want, got := map[string]bool{}, map[string]bool{} // whether each chunk is covered
		for i, start := range starts {
			last := i == len(starts)-1
			reachesLo := last || starts[i+1] > lo
			if reachesLo && (open || max(start, lo) < hi) {
				want[start] = lo <= start && (open || !last && starts[i+1] <= hi)
			}
		}
		for _, p := range o.Select([]KeyRange{r}).parts {
			got[p.from] = p.covered
		}
		if !maps.Equal(got, want) {
			t.Fatalf("selected %v, want %v", got, want)
		}
	})
}
