package reshard

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestCut holds that every unit still moves, in order, and no move of several units is too large.
func TestCut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var moves []Move
		var want []Unit
		bytes := Weights{}
		for id := range rapid.IntRange(0, 5).Draw(t, "moves") {
			m := Move{ID: id + 1, From: 1, To: uint16(id + 2), State: Planned}
			for range rapid.IntRange(1, 9).Draw(t, "units") {
				u := Unit{N: uint32(len(want))}
				m.Units, want = append(m.Units, u), append(want, u)
				bytes[u] = rapid.Int64Range(0, MoveBytes+1).Draw(t, "bytes")
			}
			moves = append(moves, m)
		}
		var got []Unit
		for i, m := range Cut(moves, bytes) {
			var sum int64
			for _, u := range m.Units {
				sum += bytes[u]
			}
			if m.ID != i+1 || m.State != Planned || len(m.Units) == 0 || len(m.Units) > 1 && sum > MoveBytes {
				t.Fatalf("move %d takes %d units of %d bytes along", m.ID, len(m.Units), sum)
			}
			got = append(got, m.Units...)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%v move, want %v", got, want)
		}
	})
}
