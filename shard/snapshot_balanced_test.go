package shard

import (
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/record"
)

// standbyFollowsMap moves a slot to a shard and away again, while its standby hears of maps and records in
// either order.
func standbyFollowsMap(t *testing.T) {
	u := newUnits()
	mapOf := func(version uint64, owner cluster.ShardID) *cluster.Map {
		return &cluster.Map{Ownership: version, Slots: []cluster.Owner{{Shard: owner, Epoch: uint32(version)}}}
	}
	apply := func(epoch uint32, state record.UnitState) {
		u.set(record.OwnedUnit{Unit: placement.Unit{}, Epoch: epoch, State: state})
	}
	expect := func(why string, m *cluster.Map, version uint64, serves bool) {
		t.Helper()
		if err := u.checkMatchesMap(m, version, 1); (err == nil) != serves {
			t.Errorf("%s: %v", why, err)
		}
	}
	expect("it owns nothing, as mapped", mapOf(1, 2), 1, true)
	expect("it has not heard of the map", mapOf(1, 2), 2, false)
	expect("it lacks the rows of the slot", mapOf(2, 1), 2, false)
	apply(2, record.UnitOwned)
	expect("it has them", mapOf(2, 1), 2, true)
	apply(2, record.UnitReadsOff)
	expect("the next owner may have written", mapOf(2, 1), 2, false)
	expect("it would return the slot's rows a second time", mapOf(3, 2), 3, false)
	apply(3, record.UnitGone)
	expect("it has given the slot up", mapOf(3, 2), 3, true)
}
