package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// skewed starts three shards, and fills a table so that they hold 25,500, 2,400 and 2,100 rows, scaled
// down by ten. The rows are wide enough for the automatic balancer to care.
func skewed(p *pair) *pgx.Conn {
	t := p.t
	p.options.slots = 128
	conn := p.sharded(3)
	mustExec(t, conn, "CREATE TABLE keys (id int PRIMARY KEY); INSERT INTO keys SELECT generate_series(1, 9000)")
	mustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, filler text)")
	for shard, rows := range []int{2550, 240, 210} {
		mustExec(t, conn, fmt.Sprintf(`INSERT INTO t SELECT id, repeat(md5(id::text), 40)
			FROM keys JOIN helios.slots ON slot = keys.helios_slot WHERE shard = %d ORDER BY id LIMIT %d`, shard+1, rows))
	}
	mustExec(t, conn, "DROP TABLE keys")
	return conn
}

const bytesEven = "SELECT max(bytes) < 1.05 * avg(bytes) FROM helios.shard_usage()"

func TestRebalanceByBytes(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	release := p.holdJobLease()
	conn := skewed(p)
	wantText(t, conn, "SELECT count(*) FROM helios.reshard_plan(3)", "0")
	wantText(t, conn, "SELECT string_agg(from_shard || '>' || to_shard, ' ' ORDER BY move) FROM helios.rebalance_plan('bytes')", "1>2 1>3")
	wantText(t, conn, "SELECT count(*) FROM helios.reshard_jobs", "0")

	mustExec(t, conn, "CALL helios.rebalance('bytes', max_mb_per_second => 1)")
	mustExec(t, conn, "CALL helios.reshard_pause()")
	release()
	awaitJob(t, conn, "paused AND moves_total = 2 AND max_mb_per_second = 1 AND operation = 'rebalance by bytes'")
	time.Sleep(1500 * time.Millisecond) // longer than the first move takes
	awaitJob(t, conn, "moves_done = 0")
	began := time.Now()
	mustExec(t, conn, "CALL helios.reshard_resume()")
	awaitJob(t, conn, "state = 'done'")
	copied := count(t, conn, "SELECT bytes_copied FROM helios.reshard_jobs")
	if least := time.Duration(copied) * time.Microsecond; copied < 1_500_000 || time.Since(began) < least*9/10 {
		t.Errorf("%d bytes were copied in %v at 1 MB/s", copied, time.Since(began))
	}
	wantText(t, conn, bytesEven, "true")
	wantText(t, conn, "SELECT count(*) FROM helios.rebalance_plan('bytes')", "0")
	wantText(t, conn, "SELECT count(*) FROM t", "3000")

	mustExec(t, conn, "BEGIN; UPDATE t SET filler = ''; PREPARE TRANSACTION 'holds up the moves'")
	mustExec(t, conn, "CALL helios.drain_shard(3, max_mb_per_second => 1)")
	mustExec(t, conn, "CALL helios.reshard_limit(0)")
	awaitJob(t, conn, "max_mb_per_second = 0 AND bytes_copied > 0")
	wantText(t, conn, "SELECT count(*) > 0 AND bool_and(shard = 3 AND to_shard IN (1, 2)) FROM helios.slots WHERE state = 'moving'", "true")
	mustExec(t, conn, "CALL helios.reshard_pause()")
	mustExec(t, conn, "CALL helios.reshard_abort()")
	awaitJob(t, conn, "state = 'aborted' AND NOT paused")
	wantText(t, conn, `SELECT moves_done - (SELECT count(*) FROM helios.reshard_moves m WHERE job = j.id AND m.state = 'done')
		FROM helios.reshard_jobs j WHERE state = 'aborted'`, "0")
	wantText(t, conn, "SELECT count(*) FROM helios.slots WHERE state <> 'owned' OR to_shard IS NOT NULL", "0")
	mustExec(t, conn, "ROLLBACK PREPARED 'holds up the moves'")
	wantText(t, conn, "SELECT count(*) FROM t", "3000")
}

func TestAutomaticBalancer(t *testing.T) {
	t.Parallel()
	conn := skewed(newPair(t))
	wantText(t, conn, "SELECT measure FROM helios.balancer()", "off")
	mustExec(t, conn, "CALL helios.set_balancer('bytes', interval_seconds => 1)")
	awaitJob(t, conn, "state = 'done' AND operation = 'automatic rebalance by bytes'")
	wantText(t, conn, bytesEven, "true")
	mustExec(t, conn, "CALL helios.set_balancer('off')")
	wantText(t, conn, "SELECT count(*) FROM helios.reshard_jobs", "1")
}

// TestHotTenant finds a hot and heavy tenant, rebalances by load, and gives the tenant a new shard.
func TestHotTenant(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	mustExec(t, conn, "CREATE TABLE orders (tenant text, id int, PRIMARY KEY (tenant, id)) WITH (shard_key = 'tenant')")
	mustExec(t, conn, "INSERT INTO orders SELECT 't' || g, 1 FROM generate_series(1, 100) g")
	mustExec(t, conn, `INSERT INTO orders SELECT 'big "one"', generate_series(1, 2000)`)
	home := textOf(t, conn, `SELECT DISTINCT shard FROM orders JOIN helios.slots ON slot = orders.helios_slot WHERE tenant LIKE 'big%'`)
	wantText(t, conn, "SELECT concat_ws(' ', key, shard, rows) FROM helios.heavy_keys('orders') LIMIT 1", `big "one" `+home+" 2000")
	wantText(t, conn, "SELECT concat_ws(' ', table_name, key, accesses_per_minute BETWEEN 1000 AND 3000) FROM helios.hot_keys() LIMIT 1", `orders big "one" t`)
	neighbour := textOf(t, conn, `SELECT min(tenant) FROM orders JOIN helios.slots ON slot = orders.helios_slot
		WHERE shard = `+home+` AND slot <> (SELECT unit FROM helios.hot_keys() LIMIT 1)`)
	for range 1000 {
		mustExec(t, conn, "SELECT id FROM orders WHERE id = 1 AND tenant = '"+neighbour+"'")
	}
	runJob(t, conn, "rebalance('load')")
	wantText(t, conn, "SELECT count(DISTINCT shard) FROM (SELECT shard FROM helios.hot_keys() LIMIT 2) hottest", "2")

	p.startShard(3)
	wantText(t, conn, `SELECT concat_ws(' ', to_shard, slots) FROM helios.isolate_tenant_plan('orders', 'big "one"', 3)`, "3 1")
	runJob(t, conn, `isolate_tenant('orders', 'big "one"', 3)`)
	const isolated = "SELECT concat_ws(' ', weight, slots, cells) FROM helios.shards WHERE shard = 3"
	mustExec(t, conn, "CREATE TABLE r (id int PRIMARY KEY) WITH (strategy = 'range', shard_key = 'id', split_at = '1, 2, 3')")
	for _, call := range []string{"reshard(3)", "rebalance('bytes')", "set_weight(1, 200)", "move_cell('r', 0, 2)"} {
		runJob(t, conn, call)
		wantText(t, conn, isolated, "0 1 0")
	}
	wantText(t, conn, "SELECT shard FROM helios.cells WHERE cell = 0", "2")
	wantText(t, conn, "SELECT pinned_slots = unit::text FROM helios.shard_usage() JOIN helios.heavy_keys('orders') USING (shard) WHERE rows = 2000", "true")
	runJob(t, conn, "set_weight(3, 100)")
	wantShards(t, conn, "1 active 8, 2 active 4, 3 active 4")
	runJob(t, conn, "move_slot(0, 2)")
	awaitText(t, conn, "SELECT shard FROM helios.slots WHERE slot = 0", "2")
	wantText(t, conn, "SELECT count(*) FROM orders", "2100")
}

// TestHotKeysCountEveryRead has one tenant search, and one scan by another index than the primary key.
func TestHotKeysCountEveryRead(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(2)
	mustExec(t, conn, `CREATE EXTENSION vector;
		CREATE TABLE passage (id int PRIMARY KEY, org varchar(9), e vector(2)) WITH (helios.shard_key = 'org');
		CREATE INDEX ON passage (org); CREATE INDEX ON passage USING hnsw (e vector_l2_ops)`)
	mustExec(t, conn, "INSERT INTO passage SELECT i, 'org' || i % 10, ARRAY[i, 1] FROM generate_series(1, 50) i")
	for range 600 {
		mustExec(t, conn, "SELECT id FROM passage WHERE org = 'org3' ORDER BY e <-> '[1,2]' LIMIT 2")
		if _, err := conn.Exec(t.Context(), "SELECT count(*) FROM passage WHERE org = $1", "org4"); err != nil {
			t.Fatal(err)
		}
	}
	const hot = "SELECT string_agg(key, ' ' ORDER BY key) FROM helios.hot_keys() WHERE table_name = 'passage' AND accesses_per_minute > 160"
	wantText(t, conn, hot, "org3 org4")
}

func TestHotKeysLeaveOutDroppedTables(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(1)
	mustExec(t, conn, "CREATE DATABASE shop")
	shop := inDatabase(t, conn, "shop")
	mustExec(t, shop, "CREATE TABLE orders (id int PRIMARY KEY) WITH (helios.shard_key = 'id')")
	for range 600 {
		mustExec(t, shop, "SELECT id FROM orders WHERE id = 1")
	}
	const tables = "SELECT coalesce(string_agg(DISTINCT table_name, ' '), 'none') FROM helios.hot_keys()"
	wantText(t, conn, tables, "orders")
	mustExec(t, conn, "DROP DATABASE shop WITH (FORCE)")
	wantText(t, conn, tables, "none")
}

func TestRefusedOperations(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.startShard(1, func(o *memberOptions) { o.inPrimary = true })
	conn := p.route()
	p.startShard(2, func(o *memberOptions) { o.zone = "eu" })
	runJob(t, conn, "reshard(2)")
	mustExec(t, conn, "CREATE TABLE h (id int PRIMARY KEY)")
	mustExec(t, conn, "CREATE TABLE g (z text PRIMARY KEY) WITH (strategy = 'geo', zone_column = 'z', zones = 'eu')")
	for text, want := range map[string]string{
		"CALL helios.drain_shard(9)":                      "42704",
		"CALL helios.drain_shard(1)":                      "0A000",
		"CALL helios.drain_shard(2)":                      "55000",
		"CALL helios.reshard(1)":                          "55000",
		"CALL helios.set_weight(2, 0)":                    "55000",
		"CALL helios.set_weight(1, 10001)":                "22023",
		"CALL helios.rebalance('rows')":                   "22023",
		"CALL helios.move_slot(16, 1)":                    "42704",
		"CALL helios.move_cell('g', 0, 1)":                "22023",
		"CALL helios.move_cell('h', 0, 1)":                "42809",
		"CALL helios.isolate_tenant('h', 'x', 1)":         "22P02",
		"CALL helios.isolate_tenant('g', 'eu', 1)":        "42809",
		"CALL helios.isolate_tenant('h', '1', 3)":         "55000",
		"CALL helios.reshard_pause()":                     "55000",
		"CALL helios.set_balancer('on')":                  "22023",
		"SELECT * FROM helios.drain_shard_plan(65537)":    "22023",
		"SELECT * FROM helios.heavy_keys('pg_class')":     "42809",
		"SELECT * FROM helios.move_cell_plan('g', 99, 2)": "42704",
	} {
		if _, err := conn.Exec(t.Context(), text); codeOf(err) != want {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	mustExec(t, conn, "CREATE ROLE plain; SET ROLE plain")
	for _, text := range []string{"CALL helios.rebalance('bytes')", "SELECT * FROM helios.hot_keys()"} {
		if _, err := conn.Exec(t.Context(), text); codeOf(err) != "42501" {
			t.Errorf("%s by an ordinary role: %v, want 42501", text, err)
		}
	}
}
