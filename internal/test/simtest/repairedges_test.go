//go:build !chaosbug

package simtest

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/ha"
)

// TestRepairKeepsRows loses definitions that renew a table's storage, or that its old rows do not fit.
func TestRepairKeepsRows(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		for _, name := range []string{"rekeyed", "unkeyed", "indexed", "checked", "recast"} {
			c.run("CREATE TABLE "+name+" (id int PRIMARY KEY, s text)", "INSERT INTO "+name+" SELECT i, CASE WHEN i > 20 THEN i::text WHEN i > 10 THEN 'x' END FROM generate_series(1, 100) i")
		}
		const there = " WHERE helios_slot IN (SELECT slot FROM helios.slots WHERE shard = 2)"
		rows, bad := c.run("SELECT count(*) FROM unkeyed"+there), c.run("SELECT count(*) FROM indexed"+there+" AND s = 'x'")
		c.loseCommits(func() {
			c.run("ALTER TABLE rekeyed DROP CONSTRAINT rekeyed_pkey", "ALTER TABLE rekeyed ADD PRIMARY KEY (id)", "ALTER TABLE unkeyed DROP CONSTRAINT unkeyed_pkey",
				"DELETE FROM indexed WHERE s = 'x'", "CREATE INDEX ON indexed (s)", "CREATE INDEX ON indexed ((s::int))",
				"ALTER TABLE recast ALTER s TYPE int USING nullif(s, 'x')::int",
				"DELETE FROM checked WHERE id <= 20", "ALTER TABLE checked ALTER s SET NOT NULL, ADD CONSTRAINT digits CHECK (s <> 'x')")
		}, c.groups[1])
		c.awaitRepair()
		c.expect("SELECT (SELECT count(*) FROM rekeyed), (SELECT count(*) FROM recast), count(*) FROM indexed", "100|100|90")
		c.expect("SELECT string_agg(table_name || ' ' || rows, ', ' ORDER BY table_name) FROM helios.repair_conflicts WHERE object_name = '(saved rows)'",
			fmt.Sprintf("public.indexed %s, public.recast %[1]s, public.unkeyed %s", bad, rows))
		c.expect("SELECT string_agg(object_name, ', ' ORDER BY object_name) FROM helios.repair_conflicts WHERE table_name = 'public.checked'", "(not null), digits")
		c.run("DELETE FROM checked WHERE id <= 20", "CREATE TABLE later (id int PRIMARY KEY, n numeric UNIQUE)",
			"INSERT INTO later SELECT i, i FROM generate_series(1, 9) i", "UPDATE later SET n = n * 1.0")
		c.expect(faultsOfCheck, "")
	})
}

// TestRepairAfterTwoLosses promotes the shard that has lost more first.
func TestRepairAfterTwoLosses(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		c.run("CREATE TABLE prices (id int PRIMARY KEY) WITH (helios.strategy = 'reference')", "CREATE TABLE t (id int PRIMARY KEY)")
		release := c.holdLock("repair")
		c.loseCommits(func() { c.run("INSERT INTO prices VALUES (1)", "TRUNCATE t") }, c.groups[0])
		c.loseCommits(func() {}, c.groups[1])
		c.routers[1].crash()()
		c.reconnect(1)
		written := 0
		for id := range 6 { // those of shard 1 wait for its catalog, and fail
			if _, err := c.try(fmt.Sprintf("INSERT INTO t VALUES (%d)", id)); err == nil {
				written++
			}
		}
		release()
		c.awaitRepair()
		c.expect("SELECT count(*) FROM prices", "1")
		c.expect("SELECT count(*) FROM t", fmt.Sprint(written))
		c.expect(faultsOfCheck, "")
	})
}

// TestRepairAbortsPlacementChanges loses part of the copy of an online change.
func TestRepairAbortsPlacementChanges(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		c.run("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT generate_series(1, 5000)",
			"CALL helios.alter_placement('t', $$strategy = 'reference'$$, rows_per_second => 10, wait => false)")
		c.loseCommits(func() { c.run("INSERT INTO t SELECT generate_series(-20, -1)") }, c.groups[1])
		c.awaitRepair()
		c.expect("SELECT table_name, object_name FROM helios.repair_conflicts", "public.t|(placement change)")
		c.run("SELECT count(*) FROM t") // the other router may have aborted it
		c.expect("SELECT count(*) FROM helios.placement_changes", "0")
		c.expect(faultsOfCheck, "")
	})
}
