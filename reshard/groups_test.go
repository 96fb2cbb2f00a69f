package reshard

import (
	"slices"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hashring"
)

// TestGroupsMoveOnlyToEvenOut grows one shard to three, with the groups in each position among its slots.
func TestGroupsMoveOnlyToEvenOut(t *testing.T) {
	const slots = 16
	shards := []hashring.Shard{{ID: 1, Weight: 100}, {ID: 2, Weight: 100}, {ID: 3, Weight: 100}}
	owners := slices.Repeat([]cluster.ShardID{1}, slots)
	for _, c := range []struct {
		bytes   []int64
		fullest int64
		moved   int
	}{{[]int64{900}, 900, 0}, {[]int64{500, 500}, 500, 1}, {[]int64{300, 300, 300}, 300, 2}} {
		for first := range slots {
			groups := Weights{}
			for i, bytes := range c.bytes {
				groups[Unit{N: uint32((first + i) % slots)}] = bytes
			}
			_, moves, err := hashring.Plan(owners, shards)
			if err != nil {
				t.Fatal(err)
			}
			load, taken, moved := []int64{0, groups.total(), 0, 0}, map[cluster.ShardID]int{}, 0
			for _, m := range placeGroups(owners, moves, shards, groups) {
				bytes := groups[Unit{N: uint32(m.Slot)}]
				load[m.From], load[m.To] = load[m.From]-bytes, load[m.To]+bytes
				if taken[m.To]++; bytes > 0 {
					moved++
				}
			}
			if slices.Max(load) != c.fullest || moved != c.moved || taken[2] != 5 || taken[3] != 5 {
				t.Errorf("%v from slot %d: %d groups move, the shards have %v bytes and take %v slots", c.bytes, first, moved, load[1:], taken)
			}
		}
	}
}

func (w Weights) total() (sum int64) {
	for _, n := range w {
		sum += n
	}
	return sum
}
