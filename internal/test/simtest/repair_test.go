//go:build !chaosbug

package simtest

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/cluster/repair"
)

// TestRepairOfDefinitions loses every kind of DDL that works on rows, on the lowest shard and on another.
func TestRepairOfDefinitions(t *testing.T) {
	for lost := range 2 {
		t.Run(fmt.Sprint("shard", lost+1), func(t *testing.T) {
			play(t, 2, ha.Async, func(c *scenario) {
				for _, name := range []string{"plain", "retyped", "emptied", "dropped", "placed", "widened"} {
					c.run("CREATE TABLE "+name+" (id int PRIMARY KEY, n int, s text)", "INSERT INTO "+name+" SELECT i, i % 10, i::text FROM generate_series(1, 100) i")
				}
				c.run("CREATE INDEX ON retyped (n)")
				c.loseCommits(func() {
					c.run("CREATE TABLE fresh (id int PRIMARY KEY)", "CREATE TYPE mood AS ENUM ('ok')", "CREATE ROLE reader",
						"CREATE INDEX ON plain (n)", "CREATE UNIQUE INDEX ON plain (s)", "ALTER TABLE plain ADD m int DEFAULT 7",
						"ALTER TABLE retyped ALTER n TYPE numeric, ALTER s TYPE bigint USING s::bigint", "TRUNCATE emptied", "DROP TABLE dropped",
						"ALTER TABLE placed SET (helios.strategy = 'reference')", "ALTER TABLE widened ADD r float8 DEFAULT random()")
				}, c.groups[lost])
				c.run("CREATE TABLE later (id int PRIMARY KEY, m mood)") // waits for the repair
				c.awaitRepair()
				c.expect("SELECT count(*), sum(m) FROM plain", "100|700")
				c.expect("SET enable_seqscan = off; SELECT count(*) FROM plain WHERE n = 3", "10")
				c.expect("SELECT count(*), sum(s) FROM retyped WHERE n = 3", "10|480")
				c.expect("SELECT count(*) FROM emptied", "0")
				c.expect("SELECT count(*) FROM placed; SELECT count(*) FROM placed", "100")
				c.expect("SELECT count(*) FROM fresh", "0")
				c.refuse("SELECT FROM dropped", "42P01")
				for i := 1; i <= 8; i++ {
					c.refuse(fmt.Sprintf("INSERT INTO plain (id, s) VALUES (1000, '%d')", i), "23505")
				}
				c.expect(faultsOfCheck, "")
				const conflicts = "SELECT string_agg(concat_ws('.', table_name, object_name), ' ' ORDER BY table_name, object_name) FROM "
				const listed = "public.placed public.retyped.n public.retyped.s public.widened.r"
				c.expect(conflicts+"helios.repair_conflicts", listed)
				inspect := c.run("SELECT inspect FROM helios.repair_conflicts WHERE object_name = 'r'")
				c.expect("SELECT count(*) = count(*) FILTER (WHERE r IS NULL) AND count(*) > 0 FROM ("+inspect+") x", "t")
				c.expect(conflicts+"helios.repair()", listed)
				c.expect("SELECT count(*) FROM helios.repair_conflicts", "0")
			})
		})
	}
}

// TestRepairOfRows loses one shard's part of writes to everything that spans shards.
func TestRepairOfRows(t *testing.T) {
	for lost := range 2 {
		t.Run(fmt.Sprint("shard", lost+1), func(t *testing.T) { play(t, 2, ha.Async, func(c *scenario) { repairOfRows(c, c.groups[lost]) }) })
	}
}

func repairOfRows(c *scenario, lost *group) {
	c.run("CREATE TABLE prices (id int PRIMARY KEY, cents int UNIQUE) WITH (helios.strategy = 'reference')",
		"INSERT INTO prices SELECT i, i FROM generate_series(1, 1200) i",
		"CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, turn int UNIQUE DEFERRABLE)",
		"INSERT INTO users SELECT -i, 'old' || i, -i FROM generate_series(1, 20) i",
		"CREATE TABLE payments (id int PRIMARY KEY, user_id int REFERENCES users)",
		"CREATE TABLE rooms (id int PRIMARY KEY, hours int4range, EXCLUDE USING gist (hours WITH &&))",
		"INSERT INTO rooms SELECT i, int4range(i, i + 1) FROM generate_series(1, 20) i")
	for i := range 6 { // some of their sequences are on each shard
		c.run(fmt.Sprintf("CREATE TABLE serial%d (id serial PRIMARY KEY, n int)", i))
	}
	c.loseCommits(func() {
		c.run("UPDATE prices SET cents = -cents WHERE id % 2 = 0", "DELETE FROM prices WHERE id % 5 = 0", "INSERT INTO prices VALUES (5000, 5)",
			"INSERT INTO users SELECT i, 'user' || i, i FROM generate_series(1, 50) i", "INSERT INTO payments SELECT 100 + i, i FROM generate_series(1, 50) i",
			"DELETE FROM users WHERE id < 0", "INSERT INTO users SELECT 1000 + i, 'old' || i, 1000 + i FROM generate_series(1, 20) i",
			"DELETE FROM rooms", "INSERT INTO rooms SELECT 100 + i, int4range(i, i + 1) FROM generate_series(1, 20) i")
		for i := range 6 {
			c.run(fmt.Sprintf("INSERT INTO serial%d (n) SELECT generate_series(1, 300)", i))
		}
	}, lost)
	for i := range 6 { // at once: nextval waits for the repair
		c.run(fmt.Sprintf("INSERT INTO serial%d (n) SELECT generate_series(1, 100)", i))
	}
	c.awaitRepair()
	for range 2 {
		c.expect("SELECT count(*), sum(cents) FROM prices", "961|5")
	}
	c.expect("SELECT string_agg(object_name, ' ' ORDER BY object_name) FROM helios.repair_conflicts", "payments_user_id_fkey rooms_hours_excl users_email_key")
	c.expect("SELECT string_agg(index_name, ' ' ORDER BY index_name) FROM helios.check() WHERE result <> 'equal'", "payments_user_id_fkey rooms_hours_excl users_email_key")
	for line := range strings.Lines(c.run("SELECT rows, inspect FROM helios.repair_conflicts")) {
		rows, inspect, _ := strings.Cut(line, "|")
		c.expect("SELECT count(*) FROM ("+inspect+") x", rows)
	}
	c.refuse("REINDEX TABLE users", "23505")
	c.refuse("REINDEX INDEX CONCURRENTLY users_email_key", "23505")

	c.run("INSERT INTO users SELECT i, 'user' || i, i FROM generate_series(1, 50) i ON CONFLICT (id) DO NOTHING",
		"DELETE FROM users WHERE id < 0", "DELETE FROM rooms WHERE id < 100")
	c.run("SELECT helios.repair()")
	c.expect("SELECT count(*) FROM helios.repair_conflicts", "0")
	c.expect("SELECT count(*) FROM helios.repair_plan()", "0")
	c.expect(faultsOfCheck, "")
}

// TestCheckAndReindex holds the repair back, so that check, the plan and REINDEX meet the damage.
func TestCheckAndReindex(t *testing.T) {
	play(t, 2, ha.Async, func(c *scenario) {
		c.run("CREATE TABLE prices (id int PRIMARY KEY) WITH (helios.strategy = 'reference')",
			"CREATE TABLE a (id int PRIMARY KEY, n int UNIQUE)", "CREATE TABLE b (id int PRIMARY KEY, n int) WITH (helios.shard_key = 'n')")
		release := c.holdLock("repair")
		c.loseCommits(func() {
			c.run("INSERT INTO prices VALUES (1)", "INSERT INTO a SELECT i, i * 7 FROM generate_series(1, 50) i", "INSERT INTO b SELECT * FROM a")
		}, c.groups[1])
		c.expect("SELECT shard, state FROM helios.repairs", "2|repairing")
		c.expect("SELECT string_agg(index_name, ' ' ORDER BY index_name) FROM helios.check() WHERE result = 'different'", "(reference tables) a_n_key b_pkey")
		c.expect("SELECT string_agg(table_name || ' ' || result, ', ') FROM helios.repair_plan()", "public.prices to repair, public.a to repair, public.b to repair")
		c.refuse("REINDEX TABLE a", "55000")
		c.passCatalogStep()
		c.run("REINDEX TABLE a", "REINDEX TABLE CONCURRENTLY b")
		c.expect("SELECT index_name FROM helios.check() WHERE result = 'different'", "(reference tables)")
		release()
		c.awaitRepair()
		c.expect(faultsOfCheck, "")
	})
}

// TestResetShard gives up a shard whose disks are lost.
func TestResetShard(t *testing.T) {
	for lost := range 2 {
		t.Run(fmt.Sprint("shard", lost+1), func(t *testing.T) {
			play(t, 2, ha.SemiSync, func(c *scenario) {
				c.run("CREATE TABLE plans (id int PRIMARY KEY) WITH (helios.strategy = 'reference')", "INSERT INTO plans VALUES (1), (2)",
					"CREATE TABLE users (id int PRIMARY KEY, n int UNIQUE)", "INSERT INTO users SELECT i, 3 * i FROM generate_series(1, 100) i")
				left := fmt.Sprintf("FROM users WHERE helios_slot IN (SELECT slot FROM helios.slots WHERE shard <> %d)", lost+1)
				count, id := c.run("SELECT count(*) "+left), c.run("SELECT min(id) "+left)
				reset := fmt.Sprintf("CALL helios.reset_shard(%d, allow_data_loss => true)", lost+1)
				c.refuse(reset, "55000") // it has its data
				c.groups[lost].wipe()
				time.Sleep(10 * time.Second)

				began := time.Now()
				c.routers[1].crash()()
				c.reconnect(1)
				for range 4 {
					c.expect("SELECT count(*) FROM plans", "2")
				}
				c.expect("SELECT id FROM users WHERE id = "+id, id)
				if took := time.Since(began); took > 12*time.Second {
					c.t.Errorf("a router's start and reads of the other shard took %v", took)
				}

				c.refuse(fmt.Sprintf("CALL helios.reset_shard(%d)", lost+1), "55000")
				c.run(reset)
				c.reconnect(0)
				c.expect("SELECT count(*) FROM users", count)
				c.awaitRepair()
				c.run("INSERT INTO users SELECT i, 3 * i FROM generate_series(1, 100) i ON CONFLICT (id) DO NOTHING", "CREATE TABLE later (id int)")
				c.expect("SELECT count(*) FROM users JOIN plans ON plans.id = users.id % 2 + 1", "100")
				c.expect(faultsOfCheck, "")
				c.awaitStandbys()
			})
		})
	}
}

// holdLock keeps the routers from the work of a name, until release is called.
func (c *scenario) holdLock(name string) (release func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var holding sync.WaitGroup
	holding.Go(func() {
		_ = consensus.NewLock(c.store.observer(), name, "test", time.Minute).Run(ctx, func(ctx context.Context) error { <-ctx.Done(); return nil })
	})
	c.t.Cleanup(cancel)
	return func() { cancel(); holding.Wait() }
}

// passCatalogStep has the control store say that a repair has found the catalogs equal, and then stalled.
func (c *scenario) passCatalogStep() {
	ctx, store := context.Background(), c.store.observer()
	m, _, err := consensus.ClusterMap(store).Load(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	status, err := repair.ReadStatus(ctx, store, m)
	if err == nil {
		_, err = consensus.At[repair.State](store, "repair").Update(ctx, func(s *repair.State) error {
			s.Running, s.Step = status.Pending, repair.References
			return nil
		})
	}
	if err != nil {
		c.t.Fatal(err)
	}
}
