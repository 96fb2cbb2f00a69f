package shard

import (
	"testing"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/record"
)

func TestOwnedSet(t *testing.T) {
	u := newUnits()
	for n := range uint32(6) {
		u.set(record.OwnedUnit{Unit: placement.Unit{N: n}, Epoch: 1, State: record.UnitOwned})
	}
	all := u.of(0)
	if u.of(0) != all {
		t.Error("nothing has changed, and the set is another one")
	}
	part := all.only([]uint32{1, 4, 9})
	if !part.isCurrent(u.of(0)) || part.has(0) || !part.has(1) || part.has(2) || !part.has(4) || part.has(9) || len(part.list) != 2 {
		t.Errorf("the part of 1 and 4 is %v", part.list)
	}
	u.set(record.OwnedUnit{Unit: placement.Unit{N: 2}, Epoch: 2, State: record.UnitGone})
	u.set(record.OwnedUnit{Unit: placement.Unit{N: 4}, Epoch: 1, State: record.UnitReadsOff})
	now := u.of(0)
	if all.isCurrent(now) || part.isCurrent(now) {
		t.Error("two units have changed, and an older set counts as the present one")
	}
	if now.has(2) || !now.has(1) || !now.has(5) || now.has(6) || len(now.readsOff) != 1 {
		t.Errorf("owned are %v, their reads are off for %v", now.list, now.readsOff)
	}
	if !all.has(2) || all.has(6) || u.of(7).has(0) {
		t.Error("a set has changed, or one of nothing has something")
	}
}
