//go:build !chaosbug

package simtest

import (
	"context"
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
)

// TestVacuumSurvivesFailover vacuums an index after a move, while rows return to their earlier values. The standby
// that takes over must give the same answers, before and after its own vacuum.
func TestVacuumSurvivesFailover(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		const count = "SELECT count(*) FROM t WHERE tag = 1"
		c.run("CREATE TABLE t (id int PRIMARY KEY, tag int, n int)", "CREATE INDEX ON t (tag)", "INSERT INTO t SELECT generate_series(1, 300), 1",
			"UPDATE t SET tag = 2 WHERE id > 100", "DELETE FROM t WHERE id > 200", "CALL helios.set_weight(2, 0)")
		c.await("SELECT state"+lastJob, "done")
		swap := func() {
			for range 4 {
				c.await("SELECT sum(tag + coalesce(n, 0)) FROM t", "300")
				c.expect(count, "100")
				time.Sleep(10 * time.Second)
				c.run("UPDATE t SET tag = 3 - tag WHERE id % 2 = 0")
			}
			c.expect(count, "100")
		}
		swap()
		former := c.groups[0].primary()
		former.powerOff()
		time.Sleep(30 * time.Second)
		former.powerOn()
		c.awaitStandbys()
		swap()
		c.expect(faultsOfCheck, "")
	})
}

// TestIdleShadowSurvivesRouters kills the routers of a change to vector placement before its copy has ended.
func TestIdleShadowSurvivesRouters(t *testing.T) {
	playShape(t, shape{shards: 2, nodes: 2, routers: 2, upkeep: true, mode: ha.SemiSync}, func(c *scenario) {
		c.run("CREATE TABLE t (id int PRIMARY KEY, embedding vector(2))", "INSERT INTO t SELECT g, ARRAY[sin(g), cos(3 * g)] FROM generate_series(1, 1200) g",
			"CALL helios.alter_placement('t', $$"+byVector+"$$, wait => false, rows_per_second => 100)", "DELETE FROM t WHERE id > 1100")
		crashRouters.begin(c.sim, nil, c.rng)()
		c.reconnect(1)
		c.await("SELECT count(*) FROM helios.placement_changes WHERE rows_copied > 0", "1")
		c.run("UPDATE t SET embedding = '[9,9]' WHERE id <= 50", "DELETE FROM t WHERE id > 1050")
		c.await("SELECT strategy FROM helios.tables WHERE table_name = 't'", "vector")
		c.expect("SELECT count(*), count(*) FILTER (WHERE embedding = '[9,9]') FROM t", "1050|50")
		c.expect(faultsOfCheck, "")
	})
}

// TestSlotOutlastsItsShards reads the events of an outbox after a failover, and after all their units have moved.
func TestSlotOutlastsItsShards(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.run(append([]string{"CREATE TABLE keyed (id bigint PRIMARY KEY, writer text)"}, outboxTables...)...)
		c.groups[0].drained.Store(true)
		for _, call := range []string{"set_weight(2, 0)", "set_weight(2, 100)", "drain_shard(1)"} {
			c.run("CALL helios." + call)
			for range 20 { // before, during and after the copy
				c.w.outbox.sendOnce(context.Background(), c.conn, c.rng)
			}
			c.await("SELECT state"+lastJob, "done")
		}
		c.groups[1].primary().powerOff()
		time.Sleep(3 * time.Minute) // garbage is collected
		if err := c.w.outbox.check(context.Background(), c.conn); err != nil {
			t.Error(err)
		}
	})
}

// TestReturningSlotVoidsWrites changes a row while its slot is away from the shard on which a transaction has written it.
func TestReturningSlotVoidsWrites(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		slot := c.run("CREATE TABLE t (id int PRIMARY KEY, n int)", "INSERT INTO t VALUES (1, 0)", "SELECT helios_slot FROM t")
		home := c.run("SELECT shard FROM helios.slots WHERE slot = " + slot)
		first := c.session(1)
		defer hangUp(first)
		if _, err := run(context.Background(), first, "BEGIN; UPDATE t SET n = n + 1 WHERE id = 1"); err != nil {
			t.Fatal(err)
		}
		c.run("CALL helios.move_slot(" + slot + ", 3 - " + home + ")")
		c.await("SELECT state"+lastJob, "done")
		c.run("UPDATE t SET n = n + 10 WHERE id = 1", "CALL helios.move_slot("+slot+", "+home+")")
		c.await("SELECT state"+lastJob, "done")
		if _, err := run(context.Background(), first, "COMMIT"); codeOf(err) != "40001" {
			t.Errorf("COMMIT: got %v, want 40001", err)
		}
		c.expect("SELECT n FROM t", "10")
	})
}
