package shard

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A table with rows beyond slot 0, as after an interrupted reslot, must not be marked as in one slot.
func TestDeferReslotSkipsSpreadTables(t *testing.T) {
	db := sqlOn(t, openSlots(t, vfs.NewMem(), 2))
	defer closeShard(t, db.Shard)
	s := db.session()
	for _, name := range []string{"spread", "large", "small"} {
		s.run("CREATE TABLE " + name + " (id int PRIMARY KEY)")
	}
	s.run("INSERT INTO spread SELECT generate_series(1, 9000)")
	s.run("INSERT INTO large SELECT id FROM spread WHERE helios_slot = 0; INSERT INTO small SELECT id FROM large LIMIT 100")
	db.sessionOf(RouterRole).run("SELECT helios.defer_reslot()")
	for rel := range db.Catalog().Relations() {
		if rel.Placement.OneSlot != (rel.Name == "large") {
			t.Errorf("table %s: OneSlot is %t", rel.Name, rel.Placement.OneSlot)
		}
	}
}
