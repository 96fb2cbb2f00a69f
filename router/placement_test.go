package router_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// operator calls placement operations as the user of a session.
type operator struct {
	*client
	*router.Placements
	info *session.Info
}

func newOperator(w *world, incarnation uint32) operator {
	r := w.newRouter(incarnation)
	c := w.connect(r)
	return operator{c, router.NewPlacements(r), c.s.Info()}
}

func (o operator) ok(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o operator) fails(code string, err error) {
	o.t.Helper()
	if got := types.CodeOf(err); err == nil || got != code {
		o.t.Fatalf("got %v, want SQLSTATE %s", err, code)
	}
}

func (c *client) gives(query, want string) {
	c.t.Helper()
	if got := strings.ReplaceAll(c.run(query), " | ", "|"); !strings.Contains("\n"+got, "\n"+want) {
		c.t.Fatalf("%s\ngot:\n%swant:\n%s", query, got, want)
	}
}

// consistent compares all tables with their indexes and global indexes.
func (o operator) consistent() {
	o.t.Helper()
	o.ok(o.r.Check(o.t.Context(), func(rel *catalog.Relation, found router.TableChecks) {
		for _, c := range found[rel.OID].Indexes {
			x, _ := rel.IndexByOID(c.OID)
			if faults := c.Faults(found[x.Global]); len(faults) > 0 {
				o.t.Errorf("index %s: %v", x.Name, faults)
			}
		}
	}))
}

var waiting = router.ChangeOptions{Wait: true}

// Each writer repeats every statement on a table whose placement stays, in the same transaction. The
// writers share e-mail addresses but no ids, so both statements find the same rows.
func TestPlacementChangeUnderWriters(t *testing.T) {
	w := newWorld(t, 3)
	o, ctx := newOperator(w, 1), t.Context()
	for _, name := range []string{"moved", "model"} {
		o.must("CREATE TABLE " + name + " (id int PRIMARY KEY, tenant int NOT NULL, email text UNIQUE, n int, v vector(2))")
		o.must("CREATE INDEX ON " + name + " (n)")
		o.must("INSERT INTO " + name + " SELECT i, i % 7, 'e' || i, 0, ARRAY[i, 1]::vector FROM generate_series(1, 600, 2) i")
	}
	o.must("CREATE INDEX ON moved USING hnsw (v vector_l2_ops)")
	statements := []string{
		"INSERT INTO @ VALUES (%[1]d, %[2]d %% 7, 'e%[2]d', 0, '[1,%[2]d]')",
		"INSERT INTO @ VALUES (%[1]d, 1, NULL, 0, NULL) ON CONFLICT (id) DO UPDATE SET n = @.n + 1",
		"UPDATE @ SET n = n + 1 WHERE id = %[1]d",
		"UPDATE @ SET tenant = %[2]d %% 7, email = 'e%[2]d' WHERE id = %[1]d",
		"UPDATE @ SET id = %[3]d WHERE id = %[1]d",
		"DELETE FROM @ WHERE id = %[1]d",
	}
	const differ = "SELECT count(*) FROM ((TABLE moved EXCEPT ALL TABLE model) UNION ALL (TABLE model EXCEPT ALL TABLE moved)) d"
	var writers sync.WaitGroup
	var stop atomic.Bool
	var commits atomic.Int64
	defer writers.Wait()
	defer stop.Store(true)
	other := w.newRouter(2)
	for i := range 3 {
		c, random := w.connect(other), rand.New(rand.NewPCG(1, uint64(i)))
		writers.Go(func() {
			for !stop.Load() {
				text := fmt.Sprintf(statements[random.IntN(len(statements))], 3*random.IntN(200)+i, 1+random.IntN(600), 3*random.IntN(200)+i)
				level := []string{"READ COMMITTED", "REPEATABLE READ"}[i%2]
				out := c.run("BEGIN ISOLATION LEVEL " + level + "; " +
					strings.ReplaceAll(text, "@", "model") + "; " + strings.ReplaceAll(text, "@", "moved") + "; COMMIT")
				if !strings.Contains(out, "ERROR") {
					commits.Add(1)
					continue
				}
				c.run("ROLLBACK")
				if !strings.Contains(out, `23505: duplicate key value violates unique constraint "model`) &&
					!strings.Contains(out, "ERROR 40P01") && (i%2 == 0 || !strings.Contains(out, "ERROR 40001")) {
					t.Errorf("%s in %s:\n%s", text, level, out)
					return
				}
			}
		})
	}
	for _, options := range []string{
		"shard_key = 'tenant'", "strategy = 'vector', shard_key = 'v'", "strategy = 'range', shard_key = 'id', split_at = '200, 400'",
		"strategy = 'reference'", "strategy = 'hash'",
	} {
		o.ok(o.Alter(ctx, o.info, "moved", options, router.ChangeOptions{}))
		for before := commits.Load(); commits.Load() < before+20 && !t.Failed(); { // with both placements
			time.Sleep(time.Millisecond)
		}
		o.ok(o.Upkeep(ctx))
		o.gives(differ, "0\n")
		o.gives("SELECT reloptions::text LIKE '%"+strings.NewReplacer(" ", "", "'", "").Replace(strings.Split(options, ",")[0])+"%' FROM pg_class WHERE relname = 'moved'", "t\n")
		o.consistent()
	}
}

func TestPlacementChangeKeepsDefinition(t *testing.T) {
	w := newWorld(t, 2)
	o, ctx := newOperator(w, 1), t.Context()
	o.must(`CREATE TABLE parent (id int PRIMARY KEY);
		CREATE TABLE t (id serial PRIMARY KEY, p int REFERENCES parent ON DELETE CASCADE, up int REFERENCES t, twice int GENERATED ALWAYS AS (2 * p) STORED UNIQUE CHECK (twice < 100));
		CREATE TABLE child (t int REFERENCES t); CREATE VIEW v AS TABLE t;
		INSERT INTO parent SELECT generate_series(1, 60); INSERT INTO t (p) SELECT generate_series(1, 9); INSERT INTO child VALUES (1), (1), (NULL);
		ALTER TABLE t ADD COLUMN late int DEFAULT 7; ANALYZE t`)
	old := w.connect(o.r)
	old.gives("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT sum(p) FROM t", "45\n")

	o.ok(o.Alter(ctx, o.info, "t", "shard_key = 'p'", router.ChangeOptions{DryRun: true}))
	o.fails("55000", o.Abort(ctx, o.info, "t"))
	o.fails("42703", o.Alter(ctx, o.info, "t", "shard_key = 'nothing'", waiting))
	o.fails("22023", o.Alter(ctx, o.info, "t", "fillfactor = 50", waiting))
	o.fails("22023", o.Alter(ctx, o.info, "t", "shard_key = 'p'), DROP p, SET (fillfactor = 50", waiting))
	o.ok(o.Alter(ctx, o.info, "t", "strategy = 'single'", router.ChangeOptions{}))
	o.ok(o.Abort(ctx, o.info, "t"))
	o.ok(o.Alter(ctx, o.info, "t", "shard_key = 'p'", router.ChangeOptions{}))
	o.ok(o.Pause(ctx, o.info, "t"))
	o.ok(o.Upkeep(ctx))
	for _, ddl := range []string{"TRUNCATE t CASCADE", "ALTER TABLE t ADD x int", "CREATE INDEX ON t (p)", "ALTER TABLE t SET (strategy = 'single')"} {
		o.gives(ddl, "ERROR 55006")
	}
	w.connectShard(1).gives("DELETE FROM t", "ERROR 0A000")
	o.copy = "20\n"
	o.must("COPY t (p) FROM STDIN")
	o.must("DELETE FROM parent WHERE id = 9; COMMENT ON TABLE t IS 'kept'")
	o.must("BEGIN; SAVEPOINT a; DELETE FROM t WHERE p = 20; ROLLBACK TO a; UPDATE t SET p = 21 WHERE p = 20; COMMIT")
	o.ok(o.Resume(ctx, o.info, "t", 1000))
	successor := newOperator(w, 2)
	o.ok(successor.Upkeep(ctx))
	o.ok(successor.Alter(ctx, successor.info, "child", "shard_key = 't'", waiting))
	o.ok(successor.Upkeep(ctx))

	old.gives("SELECT sum(p) FROM t; COMMIT", "45\n")
	o.gives("SELECT sum(p), sum(twice), (SELECT sum(late) FROM t) FROM v", "57|114|63\n")
	o.gives("SELECT reloptions, obj_description(oid) FROM pg_class WHERE relname = 't'", "{helios.shard_key=p}|kept\n")
	o.gives("INSERT INTO t (p) VALUES (30) RETURNING id > 10", "t\n")
	o.gives("INSERT INTO t (id, p) VALUES (1, 31)", `ERROR 23505: duplicate key value violates unique constraint "t_pkey"`)
	o.gives("INSERT INTO t (p) VALUES (21)", `ERROR 23505: duplicate key value violates unique constraint "t_twice_key"`)
	o.gives("INSERT INTO t (p) VALUES (55)", "ERROR 23514")
	o.gives("INSERT INTO t (p) VALUES (0)", "ERROR 23503")
	o.gives("INSERT INTO t (p, up) VALUES (40, 999)", "ERROR 23503")
	o.gives("DELETE FROM parent WHERE id = 1", "ERROR 23503")
	o.gives("SELECT count(*) FROM child", "3\n")
	o.consistent()
	o.ok(o.Alter(ctx, o.info, "t", "strategy = 'single'", router.ChangeOptions{}))
	o.must("DROP TABLE t CASCADE")
	o.gives("SELECT to_regclass('t_id_seq') IS NULL", "t\n")
	o.ok(o.Upkeep(ctx))
	o.ok(o.WithoutDelay().Upkeep(ctx))
	for rel := range o.r.Catalog().Relations() {
		if rel.Transition != nil {
			t.Errorf("%s is left", rel.Name)
		}
	}
}

// A copy that is cut short goes on from its checkpoint, through another router and restarted shards.
func TestPlacementChangeResumes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	o := newOperator(w, 1)
	o.must("CREATE TABLE t (id int PRIMARY KEY, k int); INSERT INTO t SELECT i, i FROM generate_series(1, 400) i")
	o.ok(o.Alter(t.Context(), o.info, "t", "shard_key = 'k'", router.ChangeOptions{RowsPerSecond: 100}))
	ctx, cancel := context.WithCancel(t.Context())
	var copier sync.WaitGroup
	copier.Go(func() { _ = o.WithoutDelay().Upkeep(ctx) })
	for copied := false; !copied; time.Sleep(time.Millisecond) {
		for rel := range o.r.Catalog().Relations() {
			copied = copied || rel.Transition != nil && rel.Transition.Rows > 0
		}
	}
	cancel()
	copier.Wait()
	for id := range w.mapNow().Shards {
		n := w.node(w.mapNow().Shards[id].ID)
		n.stop()
		n.start()
	}
	o = newOperator(w, 2)
	o.must("UPDATE t SET k = k + 1 WHERE id % 4 = 0")
	o.ok(o.Resume(t.Context(), o.info, "t", 0))
	o.ok(o.Upkeep(t.Context()))
	o.gives("SELECT count(*), sum(k - id), (SELECT reloptions FROM pg_class WHERE relname = 't') FROM t", "400|100|{helios.shard_key=k}\n")
	o.consistent()
}

// A change that cannot succeed ends by itself, and leaves the table as it was.
func TestPlacementChangeAborts(t *testing.T) {
	w := newWorld(t, 2)
	o, ctx := newOperator(w, 1), t.Context()
	o.must("CREATE TYPE land AS ENUM ('de', 'us'); CREATE TABLE t (id int PRIMARY KEY, c land); INSERT INTO t VALUES (1, 'de'), (2, 'us')")
	o.fails("23514", o.Alter(ctx, o.info, "t", "zone_column = 'c', zones = 'de'", waiting))
	o.ok(o.Alter(ctx, o.info, "t", "strategy = 'single'", router.ChangeOptions{}))
	for rel := range o.r.Catalog().Relations() {
		if rel.Transition != nil && !rel.Retired() { // as if a failover had lost a deletion
			w.open(o.r, &pgwire.ConnInfo{User: shard.RouterRole}).must("INSERT INTO helios." + rel.Name + " VALUES (3, 'de')")
		}
	}
	o.fails("XX001", o.Upkeep(ctx))
	o.gives("SELECT count(*), (SELECT reloptions IS NULL FROM pg_class WHERE relname = 't') FROM t", "2|t\n")
	o.ok(o.Alter(ctx, o.info, "t", "zone_column = 'c', zones = 'eu = de; us = us'", waiting))
	o.gives("SELECT id FROM t WHERE c = 'us'", "2\n")
	o.must("ANALYZE")
	o.must("DROP TABLE t; DROP TYPE land")
	o.ok(o.Upkeep(ctx))
}

func TestRangeOperations(t *testing.T) {
	w := newWorld(t, 3)
	o, ctx := newOperator(w, 1), t.Context()
	o.must(`CREATE TABLE t (k int PRIMARY KEY, n int, UNIQUE (n, k)) WITH (split_at = '10, 20'); CREATE INDEX ON t (n);
		INSERT INTO t SELECT i, i % 2 FROM generate_series(0, 29) i`)
	const oid, bounds = "SELECT 't'::regclass::oid", "SELECT reloptions[2] FROM pg_class WHERE relname = 't'"
	before := o.must(oid)
	o.ok(o.SplitRange(ctx, o.info, "t", "40", waiting))
	o.ok(o.SplitRange(ctx, o.info, "t", "-5", waiting))
	o.ok(o.SplitRange(ctx, o.info, "t", "30", waiting))
	o.ok(o.MergeRanges(ctx, o.info, "t", "-5", waiting))
	o.ok(o.MergeRanges(ctx, o.info, "t", "40", waiting))
	o.fails("42710", o.SplitRange(ctx, o.info, "t", "10", waiting))
	o.fails("42704", o.MergeRanges(ctx, o.info, "t", "11", waiting))
	o.fails("22P02", o.DropRange(ctx, o.info, "t", "x"))
	o.gives(bounds, "helios.split_at=10, 20, 30\n")
	o.gives("SELECT count(*) FROM t WHERE k IN (0, 10, 29)", "3\n")

	old := w.connect(o.r)
	old.gives("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t", "30\n")
	o.fails("42704", o.DropRange(ctx, o.info, "t", "15"))
	o.ok(o.DropRange(ctx, o.info, "t", "20"))
	o.fails("42704", o.DropRange(ctx, o.info, "t", "20")) // a retry must not drop the next range
	o.gives(oid, before)                                  // no step has copied the table
	o.must("INSERT INTO t VALUES (15, 1); CREATE UNIQUE INDEX ON t (k, n)")
	for range 2 { // before and after the rows are deleted
		o.gives("SELECT count(*), count(*) FILTER (WHERE k BETWEEN 10 AND 19) FROM t", "21|1\n")
		o.gives("SELECT count(*) FROM t WHERE n = 1", "11\n")
		o.gives("SELECT count(*) FROM t WHERE k = 12", "0\n")
		old.gives("SELECT count(*), sum(k) FROM t WHERE k BETWEEN 10 AND 19", "10|145\n")
		o.consistent()
		o.ok(o.Upkeep(ctx))
	}
	old.must("COMMIT")

	o.ok(o.DropRange(ctx, o.info, "t", "10"))
	o.ok(o.SplitRange(ctx, o.info, "t", "25", waiting))
	o.gives(bounds, "helios.split_at=25, 30\n")
	o.gives("SELECT count(*) FROM t GROUP BY helios_slot ORDER BY min(k)", "6\n5\n")
	o.ok(o.MergeRanges(ctx, o.info, "t", "30", waiting))
	o.ok(o.MergeRanges(ctx, o.info, "t", "25", waiting))
	o.gives("SELECT count(*), count(DISTINCT helios_slot) FROM t", "11|1\n")
	o.fails("42704", o.DropRange(ctx, o.info, "t", "0"))

	o.ok(o.SplitRange(ctx, o.info, "t", "22", waiting))
	o.ok(o.DropRange(ctx, o.info, "t", "22"))
	o.must("ALTER TABLE t SET (split_at = '5, 26')") // numbers the units afresh
	o.gives("SELECT count(*), min(k) FROM t", "8|22\n")
	o.must("CREATE TABLE child (k int REFERENCES t)")
	o.fails("0A000", o.DropRange(ctx, o.info, "t", "5"))
	o.must("CREATE TABLE u (k int, id int PRIMARY KEY) WITH (shard_key = 'k', split_at = '1'); INSERT INTO u VALUES (5, 1), (NULL, 2)")
	o.fails("0A000", o.DropRange(ctx, o.info, "u", "1"))
	o.ok(o.SplitRange(ctx, o.info, "u", "9", waiting)) // NULL is above every bound
	o.gives("SELECT count(DISTINCT helios_slot) FROM u", "2\n")
	o.consistent()
}

func TestRangePolicy(t *testing.T) {
	w := newWorld(t, 2)
	o, ctx := newOperator(w, 1), t.Context()
	today := time.Date(2031, 3, 31, 12, 0, 0, 0, time.UTC)
	o.Placements = o.At(func() time.Time { return today })
	o.must(`CREATE TABLE t (day date, n int) WITH (strategy = 'range', shard_key = 'day', range_interval = '1 month', ranges_ahead = 1)`)
	const bounds = "SELECT reloptions[2] FROM pg_class WHERE relname = 't'"
	o.ok(o.MaintainRanges(ctx, o.info, "t"))
	o.gives(bounds, "helios.split_at=2031-03-01, 2031-04-01, 2031-05-01\n")
	o.must("INSERT INTO t VALUES ('2031-02-28'), ('2031-03-31'), ('2031-04-01'); ALTER TABLE t SET (retention = '1 month')")
	o.ok(o.MaintainRanges(ctx, o.info, "t"))
	o.gives("SELECT count(*) FROM t", "3\n")
	today = today.AddDate(0, 0, 31)
	o.ok(o.MaintainRanges(ctx, o.info, "t"))
	o.gives(bounds, "helios.split_at=2031-05-01, 2031-06-01, 2031-07-01\n")
	o.gives("SELECT day FROM t", "2031-04-01\n")
	o.gives("CREATE UNIQUE INDEX ON t (n)", "ERROR 0A000")
	for _, options := range []string{"range_interval = '1 hour'", "range_interval = '1 month 1 day'", "retention = '-1 day'", "ranges_ahead = 0", "shard_key = 'n', split_at = '1'"} {
		o.gives("ALTER TABLE t SET ("+options+")", "ERROR 22023")
	}
}

func TestCitusAliases(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	options := func(table string) string { return "SELECT reloptions FROM pg_class WHERE relname = '" + table + "'" }
	c.must(`CREATE EXTENSION IF NOT EXISTS citus; BEGIN; CREATE TABLE a (id int PRIMARY KEY, "T" int); CREATE TABLE b (id int PRIMARY KEY, t int); CREATE TABLE r (id int);
		INSERT INTO a SELECT i, i % 3 FROM generate_series(1, 9) i;
		SELECT create_distributed_table('a', 'T', colocate_with => 'none');
		SELECT pg_catalog.create_distributed_table('public.b'::regclass, 't', colocate_with := 'a'); COMMIT`)
	c.gives(options("b"), "{helios.strategy=hash,helios.shard_key=t,helios.colocate_with=a}\n")
	c.gives("SELECT count(*), count(DISTINCT helios_slot) FROM a", "9|3\n")
	c.must("BEGIN; SELECT create_reference_table('b'); ROLLBACK")
	c.gives(options("b"), "{helios.strategy=hash,")
	if err := c.group("SELECT create_reference_table('r')"); err != nil {
		t.Fatal(err)
	}
	c.gives(options("r"), "{helios.strategy=reference}\n")
	c.gives("SELECT create_distributed_table('r')", "ERROR 42883")
	c.gives("SELECT create_distributed_table('none', 'x')", "ERROR 42P01")
	c.gives("SELECT create_distributed_table('r', 'x')", "ERROR 42703")
	c.gives("SELECT create_distributed_table('r', 'id', 'append')", "ERROR 0A000")
	c.gives("SELECT create_reference_table('a') WHERE false", "ERROR 42883")
}

// A caller learns that its change has succeeded, even if a later change has replaced that placement meanwhile.
func TestPlacementChangeIsSuperseded(t *testing.T) {
	w := newWorld(t, 2)
	first, second := newOperator(w, 1), newOperator(w, 2)
	first.must("CREATE TABLE t (id int PRIMARY KEY, k int, n int); INSERT INTO t VALUES (1, 2, 3)")
	first.r.SetExclusive(func(ctx context.Context, _ string, work func(context.Context) error) error {
		first.ok(work(ctx))
		second.ok(second.Alter(ctx, second.info, "t", "shard_key = 'n'", waiting))
		return work(ctx) // as if it had waited for the lock until now
	})
	first.ok(first.Alter(t.Context(), first.info, "t", "shard_key = 'k'", waiting))
}
