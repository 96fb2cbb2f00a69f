package shard

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/shard/txn"
)

func TestSpansConflictIfTheyOverlap(t *testing.T) {
	position := rapid.OneOf(rapid.Uint64Range(0, 20), rapid.Uint64Range(1<<63-10, 1<<63+10), rapid.Uint64Range(math.MaxUint64-20, math.MaxUint64), rapid.Uint64())
	span := func(t *rapid.T) (low, high uint64) {
		a, b := position.Draw(t, "a"), position.Draw(t, "b")
		return min(a, b), max(a, b)
	}
	rapid.Check(t, func(t *rapid.T) {
		low, high := span(t)
		held := map[spanNode]txn.Mode{}
		for node, mode := range spanNodes(low, high) {
			held[node] = mode
		}
		from, to := span(t)
		conflict := false
		for node, mode := range spanNodes(from, to) {
			other, ok := held[node]
			conflict = conflict || ok && (mode == txn.Update || other == txn.Update)
		}
		if want := low <= to && from <= high; conflict != want {
			t.Fatalf("conflict is %t, want %t", conflict, want)
		}
	})
}
