package walsender

import (
	"math/rand/v2"
	"testing"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/feed"
)

// TestRowsHaveTheirOwnPositions crowds commits of all sizes, and resumes behind each of them.
func TestRowsHaveTheirOwnPositions(t *testing.T) {
	rng, at := rand.New(rand.NewPCG(1, 2)), hlc.At(1_800_000_000_000, 0)
	var p positions
	var last [2]uint64 // by parity
	for range 10_000 {
		var resumed positions
		resumed.mu.last = p.behind(at)
		at += []hlc.Timestamp{1, 1, 256, 1 << 16}[rng.IntN(4)]
		rows := []int{0, 1, 8, 8, 5000, 1_000_000}[rng.IntN(6)]
		p.place(at, rows)
		resumed.place(at, rows)
		end := p.first + 2*uint64(rows)
		if p.first <= last[p.first%2] || end >= feed.CommitLSN(at) || resumed.first != p.first {
			t.Fatalf("%d rows before %d are at %d, or %d when resumed, after %d", rows, feed.CommitLSN(at), p.first, resumed.first, last)
		}
		last[p.first%2] = end
	}
	if last[0] == 0 {
		t.Error("no commit has overflowed")
	}
}
