package router

import "testing"

func TestAdjustedCount(t *testing.T) {
	for _, c := range []struct {
		name                       string
		present, least, most, want int
	}{
		{"a million rows, trained at the start of their load", 48, 48, 250, 48},
		{"the same after a fourth shard", 48, 64, 250, 64},
		{"the same after a tenth", 48, 160, 250, 160},
		{"over 64,000 rows in each cell", 48, 48, 800, 800},
		{"most rows deleted", 250, 48, 48, 48},
	} {
		if got := adjustedCount(c.present, c.least, c.most); got != c.want {
			t.Errorf("%s: %d cells, want %d", c.name, got, c.want)
		}
	}
}
