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

func TestFineCount(t *testing.T) {
	for _, c := range []struct{ shards, sample, want int }{{8, 32_768, 256}, {8, 32_500, 256}, {8, 100_000, 256}, {3, 10_000, 78}, {12, 5461, 48}} {
		if got := fineCount(c.shards, c.sample); got != c.want {
			t.Errorf("%d shards and %d vectors: %d cells, want %d", c.shards, c.sample, got, c.want)
		}
	}
}

func TestCellLimits(t *testing.T) {
	for _, c := range []struct {
		name                        string
		present, count, least, most int
	}{
		{"as many cells as needed", 50, 50, 20, 540},
		{"fine cells", 100, 50, 10, 540},
		{"most rows deleted", 250, 50, 10, 540},
		{"more shards", 25, 50, 20, 540},
	} {
		if least, most := cellLimits(9000, c.present, c.count); least != c.least || most != c.most {
			t.Errorf("%s: %d to %d rows, want %d to %d", c.name, least, most, c.least, c.most)
		}
	}
}
