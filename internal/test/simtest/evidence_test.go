//go:build !chaosbug

package simtest

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/cluster/repair"
)

// forgetLosses has the control store count the pending losses as repaired, so that their damage is unexplained.
func (c *scenario) forgetLosses() {
	ctx, store := context.Background(), c.store.observer()
	m, _, err := consensus.ClusterMap(store).Load(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	status, err := repair.ReadStatus(ctx, store, m)
	if err == nil {
		_, err = consensus.At[repair.State](store, "repair").Update(ctx, func(s *repair.State) error {
			s.Reconciled = status.Pending
			return nil
		})
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// TestRepairNeedsEvidence has the lowest shard's copy of a reference table outdated, with no loss to say so.
func TestRepairNeedsEvidence(t *testing.T) {
	play(t, 3, ha.Async, func(c *scenario) {
		c.run("CREATE TABLE plans (id int PRIMARY KEY) WITH (helios.strategy = 'reference')", "INSERT INTO plans SELECT generate_series(1, 10)",
			"CREATE TABLE spread (id int PRIMARY KEY)")
		release := c.holdLock("repair")
		c.loseCommits(func() { c.run("INSERT INTO plans SELECT generate_series(11, 100)") }, c.groups[0])
		c.forgetLosses()
		release()
		for range 2 { // the second finds what the first has left
			const counts = "10 rows on shard 1, 100 rows on shard 2, 100 rows on shard 3"
			if got := c.run("SELECT table_name, result, detail FROM helios.repair()"); !strings.HasPrefix(got, "public.plans|conflict|") || !strings.Contains(got, counts) {
				c.t.Fatalf("got %q, want a conflict with %s", got, counts)
			}
		}
		c.expect("SELECT index_name FROM helios.check() WHERE result = 'different'", "(reference tables)")
		c.refuse("CALL helios.repair_reference('spread', 2)", "42809")
		c.refuse("CALL helios.repair_reference('plans', 4)", "22023")
		c.run("CALL helios.repair_reference('plans', 2)")
		c.expect("SELECT count(*) FROM helios.repair_conflicts", "0")
		c.expect("SELECT count(*) FROM plans", "100")
		c.expect(faultsOfCheck, "")
	})
}

// TestRepairSavesWhatItReplaces has an operator choose the outdated copy of a reference table, and undo that.
func TestRepairSavesWhatItReplaces(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		const all = "SELECT * FROM plans ORDER BY id"
		c.run("CREATE TABLE plans (id int PRIMARY KEY, note text) WITH (helios.strategy = 'reference')", "INSERT INTO plans VALUES (1, 'old'), (2, 'same')")
		release := c.holdLock("repair")
		var newer string
		c.loseCommits(func() {
			newer = c.run(`UPDATE plans SET note = E'a\t\\N"\n' WHERE id = 1`, "INSERT INTO plans VALUES (3, NULL)", all)
		}, c.groups[0])
		c.forgetLosses()
		release()
		c.run("CALL helios.repair_reference('plans', 1)")
		c.expect(all, "1|old\n2|same")
		const saved = " FROM helios.lost_writes WHERE operation = 'saved' AND table_name = 'public.plans'"
		c.expect("SELECT shard, count(*)"+saved+" GROUP BY 1", "2|2")
		c.run("INSERT INTO plans SELECT (row_data ->> 'id')::int, row_data ->> 'note'" + saved + " ON CONFLICT (id) DO UPDATE SET note = excluded.note")
		c.expect(all, newer)
	})
}

// TestRepairOutlastsEndlessCheck has a CHECK that never ends for a row which a lost statement had deleted.
func TestRepairOutlastsEndlessCheck(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		c.run("CREATE FUNCTION slow(n int) RETURNS bool LANGUAGE plpgsql AS $$BEGIN WHILE n > 50 LOOP PERFORM pg_sleep(1); END LOOP; RETURN true; END$$",
			"CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t SELECT generate_series(1, 99)")
		c.loseCommits(func() { c.run("DELETE FROM t WHERE id > 50", "ALTER TABLE t ADD CONSTRAINT slow CHECK (slow(id))") }, c.groups[1])
		c.awaitRepair()
		c.expect("SELECT result, detail LIKE '%over a minute%' FROM helios.repair() WHERE object_name = 'slow'", "not compared|t")
	})
}

// TestUnknownNameInSwitchover looks up a missing table, which takes the lowest shard's catalog, all through switchovers.
func TestUnknownNameInSwitchover(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		operator := newScenario(c.sim)
		defer operator.close()
		for range 4 {
			operator.awaitStandbys()
			done := make(chan error, 1)
			go func() {
				_, err := operator.try("CALL helios.switchover('" + c.groups[0].standby(c.rng).name + "')")
				done <- err
			}()
			for len(done) == 0 {
				c.refuse("SELECT FROM missing", "42P01")
			}
			if err := <-done; err != nil {
				c.t.Fatal(err)
			}
		}
	})
}

// TestRepairSparesSequences advances no sequence in a healthy cluster, and none to a marker near its end.
func TestRepairSparesSequences(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		c.run("CREATE TABLE t (id serial PRIMARY KEY)", "INSERT INTO t VALUES (5000), (2147483646)")
		c.expect("SELECT count(*) FROM helios.repair()", "0")
		c.expect("SELECT nextval('t_id_seq')", "1")
		c.loseCommits(func() {}, c.groups[1])
		c.awaitRepair()
		c.routers[0].crash()() // it forgets the values that it has reserved
		c.reconnect(0)
		c.expect("SELECT nextval('t_id_seq') BETWEEN 5001 AND 10000", "t")
	})
}

// TestTableWaitsForStandby keeps a table in its group while the other shard has no standby.
func TestTableWaitsForStandby(t *testing.T) {
	playShape(t, shape{shards: 2, nodes: 2, routers: 1, upkeep: true, mode: ha.SemiSync}, func(c *scenario) {
		c.run("CREATE TABLE orders (id int PRIMARY KEY, note text) WITH (helios.strategy = 'auto')",
			"INSERT INTO orders SELECT generate_series(1, 500), repeat('x', 200)", "ANALYZE orders")
		for range 3 { // a table waits until statements have used it
			c.run("SELECT note FROM orders WHERE id = 1")
		}
		home, _ := strconv.Atoi(c.run("SELECT shard FROM helios.groups"))
		standby := c.groups[2-home].standby(c.rng)
		withoutStandby := func() {
			standby.powerOff()
			c.await("SELECT count(*) FROM helios.cluster_nodes WHERE published", "1")
		}
		const decision = "SELECT state, error LIKE 'waiting for a standby of shard%' FROM helios.placement_decisions"
		withoutStandby()
		c.run("CALL helios.set_auto_placement('on', table_bytes => 50000, rows_per_second => 10)")
		c.await(decision, "waiting|t")

		standby.powerOn()
		c.await("SELECT state FROM helios.placement_decisions", "copying")
		withoutStandby()
		time.Sleep(2 * time.Minute) // the copy takes 50 s
		c.expect("SELECT strategy FROM helios.tables WHERE table_name = 'orders'", "auto")

		standby.powerOn()
		c.await("SELECT state FROM helios.placement_decisions", "done")
		c.expect("SELECT count(*) FROM orders", "500")
	})
}

// TestManagedTablesMoveAgain spreads an outgrown reference table and replaces a skewed key, but not while a shard
// lacks its standby.
func TestManagedTablesMoveAgain(t *testing.T) {
	playShape(t, shape{shards: 2, nodes: 2, routers: 1, upkeep: true, mode: ha.SemiSync}, func(c *scenario) {
		c.run("CREATE TABLE copied (id int PRIMARY KEY, note text) WITH (helios.strategy = 'reference', helios.managed = true)",
			"CREATE TABLE skewed (id int PRIMARY KEY, team int, note text) WITH (helios.shard_key = 'team', helios.managed = true)",
			"INSERT INTO copied SELECT generate_series(1, 500), repeat('x', 200)", "INSERT INTO skewed SELECT id, greatest(id, 450), note FROM copied")
		standby := c.groups[1].standby(c.rng)
		standby.powerOff()
		c.await("SELECT count(*) FROM helios.cluster_nodes WHERE published", "1")
		c.run("CALL helios.set_auto_placement('on', table_bytes => 50000)", "ANALYZE")
		c.await("SELECT count(*) FROM helios.placement_decisions WHERE state = 'waiting' AND error LIKE 'waiting for a standby%'", "2")

		standby.powerOn()
		c.await("SELECT count(*) FROM helios.placement_decisions WHERE state = 'done'", "2")
		c.expect("SELECT count(*) FROM helios.tables WHERE strategy = 'hash' AND shard_key = 'id'", "2")
		c.expect("SELECT count(*) FROM copied JOIN skewed USING (id)", "500")
	})
}

// TestGroupsOfOtherDatabases shows an ordinary role only the groups and decisions of its own database.
func TestGroupsOfOtherDatabases(t *testing.T) {
	playShape(t, shape{shards: 2, nodes: 2, routers: 1, upkeep: true, mode: ha.SemiSync}, func(c *scenario) {
		const listed = "SELECT (SELECT count(*) FROM helios.groups), (SELECT count(*) FROM helios.placement_decisions)"
		c.run("CREATE ROLE plain", "CREATE DATABASE other", "CALL helios.set_auto_placement('propose', table_bytes => 1000)",
			"CREATE TABLE t (id int PRIMARY KEY) WITH (helios.strategy = 'auto')", "INSERT INTO t SELECT generate_series(1, 500)", "ANALYZE t", "SET ROLE plain")
		c.await(listed, "1|1")
		c.useDatabase("other")
		c.expect(listed, "1|1")
		c.run("SET ROLE plain")
		c.expect(listed, "0|0")
	})
}

// TestRaisedCodesAreNoOutage passes on, at once, the errors of user code that look like a cluster's own.
func TestRaisedCodesAreNoOutage(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.run(`CREATE TABLE outbox (id int PRIMARY KEY, tries int) WITH (helios.strategy = 'auto')`, "INSERT INTO outbox VALUES (1, 0)",
			`CREATE FUNCTION fail(code text) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RAISE 'away: for now' USING ERRCODE = code; END$$`,
			`CREATE FUNCTION deliver(code text) RETURNS int LANGUAGE plpgsql AS $$BEGIN UPDATE outbox SET tries = tries + 1; RETURN fail(code); END$$`,
			`CREATE TABLE checked (code text PRIMARY KEY CHECK (fail(code) > 0))`,
			`CREATE FUNCTION caught(code text) RETURNS text LANGUAGE plpgsql AS $$DECLARE state text; BEGIN
				BEGIN INSERT INTO checked VALUES (code); EXCEPTION WHEN OTHERS THEN RAISE; END;
			EXCEPTION WHEN OTHERS THEN GET STACKED DIAGNOSTICS state = RETURNED_SQLSTATE; RETURN concat_ws(' ', state, SQLSTATE, SQLERRM); END$$`)
		c.run(`CREATE FUNCTION relayed(code text) RETURNS text LANGUAGE plpgsql AS $$BEGIN
			RETURN deliver(code); EXCEPTION WHEN OTHERS THEN RETURN SQLSTATE; END$$`)
		began := time.Now()
		for _, code := range []string{"08006", "40003", "40001", "57P03", "57P01", "42P01", "ZH001", "ZH002", "ZH003", "ZH004", "ZR001", "22012"} {
			for _, sql := range []string{"SELECT deliver('?')", "INSERT INTO checked VALUES ('?')", "SELECT fail(id || '?') FROM (SELECT '' AS id FROM outbox) o"} {
				if err := c.refuse(strings.ReplaceAll(sql, "?", code), code); err != nil && !strings.Contains(err.Error(), "ERROR: away: for now") {
					c.t.Errorf("%s: %v", sql, err)
				}
			}
			c.expect("SELECT relayed('"+code+"') FROM outbox", code)
			c.expect("SELECT caught('"+code+"')", code+" "+code+" away: for now")
		}
		if took := time.Since(began); took > 10*time.Second {
			c.t.Errorf("the errors took %v", took)
		}
		c.expect("SELECT tries FROM outbox", "0")
	})
}
