package feed

import (
	"slices"
	"testing"
)

func TestSortUpdates(t *testing.T) {
	for name, c := range map[string]struct {
		givers [][]int32
		want   []int32
	}{
		"a valid order stays":       {[][]int32{{}, {0}, {}, {1, 2}}, []int32{0, 1, 2, 3}},
		"a chain":                   {[][]int32{{1}, {2}, {}}, []int32{2, 1, 0}},
		"one update breaks a cycle": {[][]int32{{1}, {2}, {3}, {1}}, []int32{3, 2, 0}},
	} {
		if got := sortUpdates(c.givers).sorted; !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
