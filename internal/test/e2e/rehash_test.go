//go:build e2e

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// converted is a standalone server that becomes a cluster. Its processes use ports from port on.
type converted struct {
	t    *testing.T
	dir  string
	port int
}

// Port offsets of a converted cluster.
const (
	convertedObserver = 0
	convertedPrimary  = 2
	convertedSecond   = 4
	convertedRouter   = 10
)

func (c converted) addr(n int) string { return fmt.Sprint("127.0.0.1:", c.port+n) }

func (c converted) url(n int, database string) string {
	return "postgres://helios:fixture@" + c.addr(n) + "/" + database
}

// load fills two databases of a standalone server. Only notes is small enough to be rewritten by the conversion.
func (c converted) load() {
	const schema = `
		CREATE TABLE orders (id int PRIMARY KEY, code text UNIQUE, n int NOT NULL DEFAULT 0);
		INSERT INTO orders SELECT i, 'c' || i FROM generate_series(1, 4200) i;
		CREATE TABLE notes (id int PRIMARY KEY REFERENCES orders);
		INSERT INTO notes SELECT generate_series(1, 100);
		CREATE TABLE lone WITH (helios.strategy = 'single') AS SELECT id FROM orders;
		CREATE MATERIALIZED VIEW codes AS SELECT id, code FROM orders;`
	alone := &standalone{t: c.t, dir: filepath.Join(c.dir, "a")}
	psql(c.t, alone.up(c.port+convertedPrimary), schema+"CREATE DATABASE other;\n\\c other\n"+schema, "-v", "ON_ERROR_STOP=1")
	alone.crash()
}

func (c converted) primary(name string, n int, flags ...string) (kill func()) {
	return spawn(c.t, append([]string{
		"server", "--ha-mode", "primary", "--data", filepath.Join(c.dir, name), "--node-id", name,
		"--listen", c.addr(n), "--ha-bind", c.addr(n + 1), "--observers", c.addr(convertedObserver),
	}, flags...)...)
}

// start starts the observer and the first primary, which converts its directory if necessary.
func (c converted) start() (kill func()) {
	observer := spawn(c.t, "server", "--ha-mode", "observer", "--data", filepath.Join(c.dir, "o"), "--node-id", "o", "--ha-bind", c.addr(convertedObserver))
	primary := c.primary("a", convertedPrimary, "--convert-standalone")
	awaitTrue(c.t, c.url(convertedPrimary, "heliosdb"), "SELECT count(*) = 4200 FROM orders")
	return func() { primary(); observer() }
}

func (c converted) startRouter() (kill func()) {
	config := filepath.Join(c.dir, "cluster.yaml")
	writeFile(c.t, config, fmt.Appendf(nil, "cluster: helios\nlisten: %s\nobservers: [%s]\nshards:\n  - id: 1\n    nodes:\n      - {id: a, sql: %q, native: %q}\n",
		c.addr(convertedRouter), c.addr(convertedObserver), c.addr(convertedPrimary), c.addr(convertedPrimary+1)))
	kill = spawn(c.t, "router", "--config", config)
	awaitTrue(c.t, c.url(convertedRouter, "other"), "SELECT count(*) > 0 FROM orders")
	return kill
}

// verify checks the rows, keys and joins of a database, and whether orders uses more than one slot.
func (c converted) verify(n int, database string, spread bool) {
	c.t.Helper()
	got := psql(c.t, c.url(n, database), `
		SELECT count(*), sum(id), (count(DISTINCT helios_slot) > 1)::text FROM orders;
		SELECT count(*), count(DISTINCT notes.helios_slot) > 1 FROM notes JOIN orders USING (id);
		SELECT count(*) FROM lone JOIN codes USING (id);
		SELECT code FROM orders WHERE id = 77;
		SELECT id FROM orders ORDER BY id DESC LIMIT 1;
		BEGIN;
		INSERT INTO notes SELECT generate_series(101, 120);
		WITH added AS (INSERT INTO orders SELECT -i, 'c' || i FROM generate_series(0, 20) i ON CONFLICT DO NOTHING RETURNING id) TABLE added;
		ROLLBACK`, "-Atq", "-v", "ON_ERROR_STOP=1")
	if want := fmt.Sprintf("4200|8822100|%t\n100|t\n4200\nc77\n4200\n0\n", spread); got != want {
		c.t.Fatalf("database %s:\n%swant:\n%s", database, got, want)
	}
}

// TestConvertedFixtures opens the directories of converted servers whose large tables are in one slot.
func TestConvertedFixtures(t *testing.T) {
	t.Parallel()
	holdStoredPorts(t)
	archives, _ := filepath.Glob(filepath.Join(fixtures, "*", "converted.tar.gz")) // the pattern is valid
	if len(archives) == 0 {
		t.Error("there is no fixture")
	}
	for _, archive := range archives {
		c := converted{t, t.TempDir(), freePorts(t, 20)}
		unpack(t, readFile(t, archive), c.dir)
		c.start()
		c.verify(convertedPrimary, "heliosdb", false)
		c.verify(convertedPrimary, "other", false)
	}
}

// TestRehash checks that a conversion leaves large tables in one slot, and that the job which adds a
// shard spreads them online. A database with a branch waits for a later job, and is right meanwhile.
func TestRehash(t *testing.T) {
	t.Parallel()
	c := converted{t, t.TempDir(), freePorts(t, 20)}
	c.load()
	c.start()
	c.verify(convertedPrimary, "heliosdb", false)
	killRouter := c.startRouter()
	c.primary("b", convertedSecond, "--shard", "2")
	url, other := c.url(convertedRouter, "heliosdb"), c.url(convertedRouter, "other")
	run := func(url, script string) { psql(t, url, script, "-v", "ON_ERROR_STOP=1") }
	awaitJob := func(condition string) {
		t.Helper()
		awaitTrue(t, url, "SELECT "+condition+" FROM helios.reshard_jobs ORDER BY 1 LIMIT 1")
	}
	awaitTrue(t, url, "SELECT count(*) = 1 FROM helios.cluster_nodes WHERE shard = 2")
	run(url, "CALL helios.create_branch('early')")
	awaitTrue(t, url, "SELECT array_agg(database || '.' || table_name) = '{other.orders}' FROM helios.rehash_plan()")
	run(other, "DROP DATABASE early; CALL helios.create_branch('trial')")
	if _, errs, _ := command(t, "reshard", "plan", "--shards", "2", "--url", url); !strings.Contains(errs, "rehash before these moves: 1.") {
		t.Errorf("the plan says: %s", errs)
	}

	// An open transaction keeps the change from starting, but not the job from being aborted.
	holder := connect(t, url)
	mustExec(t, holder, "BEGIN; UPDATE orders SET n = n WHERE id = 1")
	run(url, "CALL helios.reshard(2)")
	awaitJob(`error LIKE '%"orders" to be rehashed%'`)
	run(url, "CALL helios.reshard_abort()")
	awaitJob("state = 'aborted'")
	mustExec(t, holder, "ROLLBACK")

	// The change follows the job's controls. At this limit it takes more than ten seconds.
	const slowJob = "CALL helios.reshard(2, max_mb_per_second => 1)"
	run(url, "ALTER TABLE orders ADD pad text; UPDATE orders SET pad = repeat('x', 3000); ANALYZE orders; "+slowJob)
	awaitTrue(t, url, "SELECT rows_per_second BETWEEN 200 AND 400 FROM helios.placement_changes")
	run(url, "CALL helios.reshard_pause()")
	awaitTrue(t, url, "SELECT state = 'paused' FROM helios.placement_changes")
	run(url, "CALL helios.reshard_abort()")
	awaitJob("state = 'aborted' AND NOT EXISTS (TABLE helios.placement_changes)")

	run(url, slowJob)
	awaitTrue(t, url, "SELECT state = 'copying' FROM helios.placement_changes")
	killRouter()
	c.startRouter()
	stop := incrementOrders(t, url)
	run(url, "CALL helios.reshard_limit(0)")
	awaitJob("state IN ('aborted', 'done')")
	if want, got := stop(), value[int](t, connect(t, url), "SELECT sum(n) FROM orders"); got != want {
		t.Errorf("%d increments are stored, %d were acknowledged", got, want)
	}
	awaitTrue(t, url, "SELECT count(*) = 2 FROM helios.shards WHERE slots = 512")
	c.verify(convertedRouter, "heliosdb", true)
	c.verify(convertedRouter, "other", false)
	c.verify(convertedRouter, "trial", false)

	run(other, "DROP DATABASE trial WITH (FORCE); CALL helios.reshard(2)")
	awaitJob("state IN ('aborted', 'done')")
	c.verify(convertedRouter, "other", true)
	if out, errs, code := command(t, "check", "--url", url); code != 0 || !strings.Contains(out, "orders_code_key") {
		t.Errorf("helios check:\n%s%s", out, errs)
	}
}

// incrementOrders updates rows until stop, which returns their number. No update may fail.
func incrementOrders(t *testing.T, url string) (stop func() int) {
	var writer errgroup.Group
	var stopped atomic.Bool
	conn, count := connect(t, url), 0
	writer.Go(func() error {
		for ; !stopped.Load(); time.Sleep(20 * time.Millisecond) {
			if _, err := conn.Exec(t.Context(), "UPDATE orders SET n = n + 1 WHERE id = $1", 1+count*97%4200); err != nil {
				return err
			}
			count++
		}
		return nil
	})
	return func() int {
		stopped.Store(true)
		if err := writer.Wait(); err != nil {
			t.Error(err)
		}
		return count
	}
}
