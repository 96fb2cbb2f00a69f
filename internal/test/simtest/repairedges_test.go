//go:build !chaosbug

package simtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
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

// TestListedDuplicates uses keys that two rows have, because a shard has lost the deletion of the first.
func TestListedDuplicates(t *testing.T) {
	play(t, 3, ha.Async, func(c *scenario) {
		c.run("CREATE TABLE teams (id int PRIMARY KEY)", "INSERT INTO teams SELECT generate_series(1, 60)",
			"CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, n int, team int REFERENCES teams ON DELETE CASCADE)",
			"CREATE UNIQUE INDEX ON users (upper(email)) WHERE n >= 0",
			"INSERT INTO users SELECT -i, 'e' || i, 0 FROM generate_series(1, 60) i")
		c.loseCommits(func() {
			c.run("DELETE FROM users", "INSERT INTO users SELECT i, 'e' || i, 0, i FROM generate_series(1, 60) i")
		}, c.groups[1])
		c.awaitRepair()
		keys := strings.Fields(c.run("SELECT substr(email, 2) FROM users GROUP BY 1 HAVING count(*) = 2"))
		if len(keys) < 6 {
			c.t.Fatalf("only %d keys have two rows", len(keys))
		}
		for i, key := range keys {
			count := "SELECT count(*) FROM users WHERE email = 'e" + key + "'"
			c.expect(count, "2")
			c.expect("SELECT count(*) FROM (SELECT DISTINCT email FROM users) u WHERE email = 'e"+key+"'", "1")
			c.run(fmt.Sprintf([]string{
				"DELETE FROM users WHERE id = %s", "DELETE FROM users WHERE id = -%s",
				"UPDATE users SET email = 'x' || id WHERE id = %s", "UPDATE users SET email = NULL, id = id - 100 WHERE id = -%s",
				"DELETE FROM teams WHERE id = %s", "INSERT INTO users VALUES (%s) ON CONFLICT (id) DO UPDATE SET email = NULL, n = users.n + 1",
			}[i%6], key))
			c.expect(count, "1")
			c.refuse("INSERT INTO users VALUES (1000, 'e"+key+"', -1)", "23505")
			c.refuse("INSERT INTO users VALUES (1000, 'E"+key+"', 0)", "23505")
			c.expect("INSERT INTO users VALUES (1000, 'e"+key+"', -1) ON CONFLICT (email) DO UPDATE SET n = 7 RETURNING abs(id)", key)
		}
		c.expect("SELECT max(n) FROM users WHERE email IS NULL", "1")
		c.expect("SELECT count(*) FROM helios.repair_plan()", "2")
		c.run("SELECT helios.repair()")
		c.expect("SELECT (SELECT count(*) FROM helios.repair_conflicts), count(*) FROM helios.repair_plan()", "0|0")
		c.expect(faultsOfCheck, "")
	})
}

// TestRepairRunsChecksAsOwner loses the statement that made rows fit a CHECK, which calls a function.
func TestRepairRunsChecksAsOwner(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		c.run("CREATE ROLE app", "CREATE SCHEMA app AUTHORIZATION app", "SET ROLE app",
			"CREATE FUNCTION app.small(n int) RETURNS bool LANGUAGE plpgsql AS $$BEGIN RETURN n < 50 AND current_user = 'app'; END$$",
			"CREATE FUNCTION app.escapes() RETURNS bool LANGUAGE plpgsql AS $$BEGIN RESET SESSION AUTHORIZATION; RETURN false; END$$",
			"CREATE TABLE app.t (id int PRIMARY KEY)", "INSERT INTO app.t SELECT generate_series(1, 99)")
		bad := c.run("SELECT count(*) FROM app.t WHERE id >= 50 AND helios_slot IN (SELECT slot FROM helios.slots WHERE shard = 2)")
		c.run("RESET ROLE")
		c.loseCommits(func() {
			c.run("SET ROLE app", "DELETE FROM app.t WHERE id >= 50",
				"ALTER TABLE app.t ADD CONSTRAINT small CHECK (app.small(id)), ADD CONSTRAINT escapes CHECK (CASE WHEN id < 50 THEN true ELSE app.escapes() END)", "RESET ROLE")
		}, c.groups[1])
		c.awaitRepair()
		c.expect("SELECT object_name, rows FROM helios.repair_conflicts WHERE rows > 0", "small|"+bad)
		c.expect("SELECT detail LIKE '%security-restricted%' FROM helios.check() WHERE index_name = 'escapes'", "t")
	})
}

// TestRepairDrawsRowIDs loses the end of primary keys that do not place their rows.
func TestRepairDrawsRowIDs(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		options := []string{"helios.shard_key = 'tenant'", "helios.strategy = 'reference'", "helios.strategy = 'single'", "helios.strategy = 'auto'"}
		for i, option := range options {
			c.run(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, tenant int, code int UNIQUE) WITH (%s)", i, option),
				fmt.Sprintf("INSERT INTO t%d SELECT i, i %% 20, i FROM generate_series(1, 100) i", i))
		}
		c.loseCommits(func() {
			for i := range options {
				c.run(fmt.Sprintf("ALTER TABLE t%d DROP CONSTRAINT t%[1]d_pkey", i))
			}
		}, c.groups[1])
		c.awaitRepair()
		for i := range options {
			c.expect(fmt.Sprintf("SELECT count(*), count(DISTINCT id) FROM t%d", i), "100|100")
		}
		c.expect("SELECT count(*) FROM helios.repair_conflicts WHERE object_name = '(saved rows)'", "0")
		c.expect(faultsOfCheck, "")
	})
}

// TestRepairOfNewBranch loses the creation of a branch, and definitions before and after it.
func TestRepairOfNewBranch(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		for _, name := range []string{"same", "recast", "indexed", "emptied", "later"} {
			c.run("CREATE TABLE "+name+" (id int PRIMARY KEY, n int, m int)", "CREATE INDEX ON "+name+" (n)",
				"INSERT INTO "+name+" SELECT i, i, i FROM generate_series(1, 100) i")
		}
		c.run("CREATE TYPE mood AS ENUM ('ok')", "ALTER TABLE same ADD mood mood DEFAULT 'ok'", "ALTER TABLE indexed ADD mood mood", "UPDATE indexed SET mood = 'ok'")
		c.loseCommits(func() {
			c.run("ALTER TABLE recast ALTER id TYPE bigint, ALTER n TYPE real", "CREATE INDEX ON indexed (m)", "TRUNCATE emptied",
				"CALL helios.create_branch('dev')", "ALTER TABLE later ALTER n TYPE text", "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'")
		}, c.groups[1])
		c.awaitRepair()
		c.expect(faultsOfCheck, "")
		c.expect("SELECT string_agg(table_name, ' ' ORDER BY table_name) FROM helios.repair_conflicts WHERE object_name = '(branch)'", "public.indexed public.recast")
		c.refuse("SELECT count(*) FROM helios.diff('dev')", "55000")
		c.refuse("CALL helios.merge_branch('dev')", "55000")
		c.useDatabase("dev")
		c.expect("SELECT count(*) FROM indexed WHERE mood = 'ok'", "100")
		c.expect("SELECT (SELECT count(*) FROM emptied), (SELECT sum(n) FROM same), (SELECT sum(n) FROM later), sum(id), sum(n) FROM recast", "0|5050|5050|5050|5050")
		c.run("SET enable_seqscan = off")
		c.expect("SELECT (SELECT count(*) FROM recast WHERE n > 50), count(*) FROM indexed WHERE m > 50", "50|50")
		c.expect(faultsOfCheck, "")
	})
}

// TestRepairOfDroppedColumn loses the conversion of a column, and then its end.
func TestRepairOfDroppedColumn(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		c.run("CREATE TABLE t (id int PRIMARY KEY, gone int, n int)", "INSERT INTO t SELECT i, i, i FROM generate_series(1, 100) i")
		c.loseCommits(func() { c.run("ALTER TABLE t ALTER gone TYPE bigint", "ALTER TABLE t DROP gone") }, c.groups[1])
		c.awaitRepair()
		c.expect("SELECT sum(n), (SELECT count(*) FROM helios.repair_conflicts) FROM t", "5050|0")
	})
}

// TestBranchIsRebuiltTwice loses a shard twice while a branch is listed as rebuilt, as a restore lists it. The
// second repair finds the branch's tables marked, and must not wait for a catalog that marks them again.
func TestBranchIsRebuiltTwice(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.run("CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE b (id int PRIMARY KEY)", "CALL helios.create_branch('dev')")
		_, err := consensus.At[repair.State](c.store.observer(), "repair").Update(c.t.Context(), func(s *repair.State) error {
			s.Conflicts = []repair.Finding{{Step: repair.Catalog, Result: repair.Conflict, Once: true, Database: "dev", Name: shardproto.RebuiltBranch}}
			return nil
		})
		if err != nil {
			c.t.Fatal(err)
		}
		for loss := range 2 {
			c.awaitStandbys()
			c.groups[1].wipe()
			time.Sleep(10 * time.Second)
			c.run("CALL helios.reset_shard(2, true)")
			began := time.Now()
			c.reconnect(0)
			if c.awaitRepair(); time.Since(began) > 10*time.Second {
				c.t.Errorf("repair %d took %v", loss+1, time.Since(began))
			}
			c.refuse("CALL helios.merge_branch('dev')", "55000")
		}
	})
}
