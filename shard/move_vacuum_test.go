package shard

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
)

// TestVacuumAfterMoves moves changed and deleted rows twice. Each time the vacuum must leave exactly one entry
// for each row, and index-only scans must be right before and after it.
func TestVacuumAfterMoves(t *testing.T) { synctest.Test(t, checkVacuumAfterMoves) }

func checkVacuumAfterMoves(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c, old, writer := s.session(), s.session(), s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, tag int, n int); CREATE INDEX ON t (tag)")
	c.run("INSERT INTO t SELECT g, 1, 0 FROM generate_series(1, 4000) g")
	c.run("UPDATE t SET tag = 2 WHERE id % 2 = 0; DELETE FROM t WHERE id % 4 = 1")
	rel, _ := s.Catalog().Relation("public", "t")
	const query = "SELECT count(*) FROM t WHERE tag = 1"
	state := func() (entries int, trusted bool) {
		sn, prefix := s.store().Snapshot(s.Visible(), skipIntents), tablecodec.IndexPrefix(rel.Indexes[0].StorageID())
		defer sn.Close()
		it := sn.Scan(prefix, tablecodec.PrefixEnd(prefix), false)
		defer it.Close()
		for it.Next() {
			entries++
		}
		return entries, (&vacuumRound{s: s.Shard}).ownedSlots().vacuums.clean(rel.OID, rel.Indexes[0], s.Visible())
	}
	for _, epoch := range []uint32{3, 5} {
		if err := s.Ingest(t.Context(), s.moveAway()); err != nil {
			t.Fatal(err)
		}
		s.turnUnits(epoch, record.UnitOwned)
		old.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
		old.expect(query, "1000")
		if entries, trusted := state(); entries <= 3000 || trusted {
			t.Fatalf("after the move: %d entries, trusted: %t", entries, trusted)
		}
		c.run("UPDATE t SET n = n + 1 WHERE id = 3")
		writer.run("BEGIN; UPDATE t SET tag = 1 WHERE id = 2") // its entry is stale until the commit
		s.Collect()
		if entries, trusted := state(); entries != 3000 || !trusted {
			t.Fatalf("after the vacuum: %d entries, trusted: %t", entries, trusted)
		}
		writer.run("COMMIT")
		c.expect(query, "1001")
		old.expect(query, "1000")
		old.run("COMMIT")
		c.run("UPDATE t SET tag = 2 WHERE id = 2")
	}
}

const (
	taggedRows  = "CREATE TABLE t (id int PRIMARY KEY, tag int, n int); CREATE INDEX ON t (tag); INSERT INTO t SELECT generate_series(1, 100), 1"
	countTagged = "SELECT count(*) FROM t WHERE tag = 1"
)

// arrive ingests versions, and gives the shard all slots at an epoch.
func (s *sqlShard) arrive(epoch uint32, versions []storage.Version) {
	s.t.Helper()
	if err := s.Ingest(s.t.Context(), versions); err != nil {
		s.t.Fatal(err)
	}
	s.turnUnits(epoch, record.UnitOwned)
}

// TestVacuumAfterRestart restarts a shard with a prepared transaction that is older than the rows of a later move.
// A vacuum below that transaction would miss their stale entries.
func TestVacuumAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s := openSQL(t, fs)
		c := s.session()
		c.run(taggedRows)
		c.run("DELETE FROM t WHERE id > 2")
		s.arrive(3, s.moveAway())
		c.run("BEGIN; UPDATE t SET n = 1 WHERE id = 1; PREPARE TRANSACTION 'old'")
		c.run("UPDATE t SET tag = 2 WHERE id = 2")
		versions := s.versions()
		newest := slices.MaxFunc(versions, func(a, b storage.Version) int { return cmp.Compare(a.Time, b.Time) })
		slot := placement.Unit{N: tablecodec.UnitOfRowKey(newest.Key)}
		s.turnUnits(4, record.UnitGone, slot)
		if err := s.DropUnits(t.Context(), []placement.Unit{slot}); err != nil {
			t.Fatal(err)
		}
		s.arrive(5, versions)
		c.run("CHECKPOINT")
		closeShard(t, s.Shard)

		s = openSQL(t, fs)
		defer closeShard(t, s.Shard)
		c = s.session()
		c.expect(countTagged, "1")
		s.Collect()
		c.run("COMMIT PREPARED 'old'")
		c.expect(countTagged, "1")
		s.Collect()
		c.expect(countTagged, "1")
	})
}

// TestVacuumWhileSlotsLeave has the next owner restore the rows' earlier values before this shard learns of the
// flip. No tombstone may hide their entries when the slots return.
func TestVacuumWhileSlotsLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, vfs.NewMem())
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run(taggedRows)
		restored := s.versions()
		c.run("UPDATE t SET tag = 2")
		s.arrive(3, s.moveAway())
		// Without the replaced versions, DropUnits does not find their entries.
		if _, err := s.store().Collect(t.Context(), s.Visible()); err != nil {
			t.Fatal(err)
		}
		s.turnUnits(3, record.UnitReadsOff)
		rel, _ := s.Catalog().Relation("public", "t")
		(&vacuumRound{s: s.Shard}).ownedSlots().vacuums.clean(rel.OID, rel.Indexes[0], s.Visible()) // as a scan of a slot that stays
		for i := range restored {
			restored[i].Time = s.Visible().Next()
		}
		for range 2 { // other commits advance the visible timestamp
			s.turnUnits(1, record.UnitOwned, placement.Unit{Space: 1})
		}
		s.Collect()
		s.arrive(5, append(s.moveAway(), restored...))
		c.expect("SELECT sum(tag + coalesce(n, 0)) FROM t", "100")
		c.expect(countTagged, "100")
	})
}

// TestVacuumAwaitsCatalog runs a vacuum while the store has a definition that the catalog cache lacks. The former
// definition could take the entries of a converted column for stale.
func TestVacuumAwaitsCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, vfs.NewMem())
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run(taggedRows)
		s.arrive(3, s.moveAway())
		c.expect(countTagged, "100")
		rel, _ := s.Catalog().Relation("public", "t")
		s.catalogs.Pending.BeginApply(s.Visible())
		for _, loaded := range []bool{false, true} {
			s.Collect()
			if done := (&vacuumRound{s: s.Shard}).ownedSlots().vacuums.clean(rel.OID, rel.Indexes[0], s.Visible()); done != loaded {
				t.Errorf("catalog loaded: %t, index vacuumed: %t", loaded, done)
			}
			s.catalogs.Pending.EndApply()
		}
	})
}
