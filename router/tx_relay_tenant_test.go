package router_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/router"
)

// tenantSchema has tables that are spread by tenant. Of these, task has global indexes.
const tenantSchema = `
CREATE TABLE kind (id int PRIMARY KEY, name text) WITH (strategy = 'reference');
CREATE TABLE project (org int, id int, n int, PRIMARY KEY (org, id)) WITH (shard_key = 'org');
CREATE TABLE note (org bigint, id int, n int, project int, kind int REFERENCES kind, PRIMARY KEY (org, id),
	FOREIGN KEY (org, project) REFERENCES project ON DELETE CASCADE) WITH (shard_key = 'org');
CREATE TABLE task (id int PRIMARY KEY, org int, n int, code int UNIQUE) WITH (shard_key = 'org');
CREATE TABLE history (org int, id int, n int) WITH (shard_key = 'org');
CREATE TABLE answered (org int, number int, answer text) WITH (shard_key = 'org');
CREATE INDEX ON task (org, n);
INSERT INTO kind VALUES (0, 'zero'), (1, 'one');
INSERT INTO project SELECT o, i, (o + i) % 4 FROM generate_series(1, 6) o, generate_series(1, 4) i;
INSERT INTO note SELECT o, i, o * i % 5, 1 + i % 4, i % 2 FROM generate_series(1, 6) o, generate_series(1, 8) i;
INSERT INTO task SELECT i, nullif(i % 7, 0), i % 4, i FROM generate_series(1, 42) i;
CREATE FUNCTION remember() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN INSERT INTO history VALUES (CASE NEW.n WHEN 7 THEN 1 ELSE NEW.org END, NEW.id, NEW.n); RETURN NULL; END $$;
CREATE TRIGGER remember AFTER UPDATE ON project FOR EACH ROW EXECUTE FUNCTION remember();
CREATE FUNCTION recode() RETURNS trigger LANGUAGE plpgsql AS $$
	BEGIN IF NEW.n = 7 THEN NEW.code := 100 + NEW.id % 9; END IF; RETURN NEW; END $$;
CREATE TRIGGER recode BEFORE UPDATE ON task FOR EACH ROW EXECUTE FUNCTION recode();
CREATE FUNCTION bump(step int, tenant int) RETURNS bigint LANGUAGE plpgsql AS $$
	BEGIN UPDATE note SET n = n + step WHERE org = tenant; RETURN (SELECT count(*) FROM project WHERE org = tenant); END $$;
CREATE FUNCTION answer(query text) RETURNS text LANGUAGE plpgsql AS $$
	DECLARE v text; BEGIN EXECUTE query INTO v; RETURN v; EXCEPTION WHEN OTHERS THEN RETURN SQLSTATE; END $$;
CREATE FUNCTION tenant() RETURNS int LANGUAGE sql STABLE AS $$ SELECT current_setting('app.org')::int $$;
CREATE ROLE app;
GRANT ALL ON kind, project, note, task, history, answered TO app;
ALTER TABLE project ENABLE ROW LEVEL SECURITY;
ALTER TABLE note ENABLE ROW LEVEL SECURITY;
ALTER TABLE task ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON project USING (org = current_setting('app.org')::int);
CREATE POLICY own ON note USING (org = (SELECT current_setting('app.org'))::bigint);
CREATE POLICY own ON task USING (org = tenant());
ANALYZE`

// tenants starts three shards with tenantSchema, and a router.
func tenants(t *testing.T) (*world, *router.Router, *client) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	return w, r, w.loadTenants(r)
}

// loadTenants creates tenantSchema through a router, and returns the client that has done so.
func (w *world) loadTenants(r *router.Router) *client {
	c := w.connect(r)
	for _, text := range strings.Split(strings.TrimSpace(tenantSchema), ";\n") {
		c.must(text)
	}
	c.must("SELECT count(*) FROM task")
	return c
}

// newSplittingRouter returns a router that relays only the statements of groups, and computes the others itself.
func (w *world) newSplittingRouter(incarnation uint32) *router.Router {
	r := w.newRouter(incarnation)
	r.SplitTenants()
	return r
}

// slotOfTenant returns the slot of a tenant that has a project.
func slotOfTenant(c *client, org int) int {
	slot, err := strconv.Atoi(strings.TrimSpace(c.must(fmt.Sprintf("SELECT min(helios_slot) FROM project WHERE org = %d", org))))
	if err != nil {
		c.t.Fatal(err)
	}
	return slot
}

// moveSlotOn gives a slot that nobody writes to the next shard. It calls between while both shards have its rows.
func (w *world) moveSlotOn(slot int, between func()) {
	w.t.Helper()
	was := w.mapNow().Slots[slot]
	to := was.Shard%cluster.ShardID(len(w.nodes)) + 1
	for source := w.connectShard(was.Shard); source.must("SELECT count(*) FROM pg_prepared_xacts") != "0\n"; { // a copy has no intents
		time.Sleep(time.Millisecond)
	}
	w.copyUnit(placement.Unit{N: uint32(slot)}, was.Shard, to)
	between()
	owner := cluster.Owner{Shard: to, Epoch: was.Epoch + 1}
	if err := w.change(func(m *cluster.Map) (*cluster.Map, error) { return m.WithSlot(slot, owner) }); err != nil {
		w.t.Fatal(err)
	}
}

// strangerTo returns a tenant on another shard than that of org.
func strangerTo(w *world, c *client, org int) int {
	for other := 1; ; other++ {
		if slots := w.mapNow().Slots; slots[slotOfTenant(c, other)].Shard != slots[slotOfTenant(c, org)].Shard {
			return other
		}
	}
}

func TestTenantStatementsTakeOneRoundTrip(t *testing.T) {
	w, r, c := tenants(t)
	for _, x := range []struct{ sql, want string }{
		{"SELECT sum((SELECT count(*) FROM note n WHERE n.org = p.org AND n.project > p.id)) FROM project p WHERE org = 2", "12\n"},
		{`SELECT sum(x.id), max(name) FROM project p, kind, LATERAL (SELECT id FROM note WHERE org = p.org ORDER BY id + p.id LIMIT 1) x
			WHERE p.org = 2`, "8|zero\n"},
		{`WITH RECURSIVE t AS (SELECT org, id FROM note WHERE org = 2 AND id = 1
			UNION ALL SELECT n.org, n.id FROM t JOIN note n ON n.org = t.org AND n.id = t.id + 1) SELECT count(*) FROM t`, "8\n"},
		{"SELECT max(r) FROM (SELECT org, rank() OVER (PARTITION BY org ORDER BY id) r FROM note) x WHERE org = 2", "8\n"},
		{`UPDATE task SET n = 9 WHERE id = (SELECT id FROM task WHERE org = 2 AND n < 9 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)
			RETURNING id`, "2\nUPDATE 1"},
		{"UPDATE note n SET n = p.n FROM project p WHERE p.org = n.org AND p.id = n.project AND p.org = 2", "UPDATE 8"},
		{"UPDATE project SET n = 5 WHERE org = 2", "UPDATE 4"},
		{"INSERT INTO history SELECT org, id, n FROM note WHERE org = 2", "INSERT 0 8"},
		{"WITH p AS (INSERT INTO project VALUES (2, 9, 0) RETURNING *) INSERT INTO note SELECT org, 9, 0, id, 1 FROM p", "INSERT 0 1"},
		{"MERGE INTO note n USING project p ON p.org = 2 AND n.org = 2 AND p.id = n.id WHEN MATCHED THEN UPDATE SET n = 0", "MERGE 5"},
		{"WITH gone AS (DELETE FROM project WHERE org = 2 AND id = 1 RETURNING id) SELECT count(*) FROM gone", "1\n"},
		{"WITH k AS MATERIALIZED (SELECT * FROM kind) SELECT count(*) FROM k, kind", "4\n"},
	} {
		cost(t, r, x.sql, 1, func() { c.gives(x.sql, x.want) })
	}
	c.gives("SELECT (SELECT count(*) FROM history), (SELECT count(*) FROM note WHERE org = 2)", "12|7\n")

	c.must("PREPARE counts AS SELECT sum((SELECT count(*) FROM note n WHERE n.org = p.org AND n.project > p.id)) FROM project p WHERE org = $1")
	c.must("PREPARE optional AS WITH p AS MATERIALIZED (SELECT * FROM project WHERE $1::int IS NULL OR org = $1) SELECT count(*) FROM p, p q")
	app := w.connect(r)
	for org := 3; org <= 6; org++ {
		cost(t, r, "a parameter", 1, func() { c.gives(fmt.Sprintf("EXECUTE counts(%d)", org), "12\n") })
		cost(t, r, "an optional parameter", 1, func() { c.gives(fmt.Sprintf("EXECUTE optional(%d)", org), "16\n") })
		app.must(fmt.Sprintf("SET ROLE app; SET app.org = %d", org))
		cost(t, r, "a policy", 1, func() {
			app.gives("SELECT (SELECT count(*) FROM task), sum((SELECT count(*) FROM note WHERE project > p.id)) FROM project p", "6|12\n")
		})
	}
	c.gives("EXECUTE optional(NULL)", "576\n")
	c.gives("EXPLAIN (COSTS OFF) EXECUTE counts(3)", "Helios Relay (shards=1/3)")
	both := fmt.Sprintf("SELECT (SELECT count(*) FROM note WHERE org = 3), (SELECT count(*) FROM task WHERE org = %d)", strangerTo(w, c, 3))
	cost(t, r, "tenants of two shards", 2, func() { c.gives(both, "8|6\n") })
	if plan := c.must("EXPLAIN " + both); strings.Contains(plan, "Relay") {
		t.Errorf("a statement for two shards is relayed:\n%s", plan)
	}
}

// On one shard, the tenants of the others have a count of 0.
func TestRelayRaisesNoErrorForOtherTenants(t *testing.T) {
	_, _, c := tenants(t)
	c.must("CREATE TABLE budget (org int PRIMARY KEY, amount int) WITH (strategy = 'reference')")
	c.must("INSERT INTO budget SELECT o, 100 FROM generate_series(1, 6) o")
	c.must("ANALYZE budget")
	for _, shares := range []string{
		"SELECT b.org, amount / count(n.id) AS share FROM budget b LEFT JOIN note n ON n.org = b.org GROUP BY b.org",
		"SELECT org, amount / (SELECT count(*) FROM note WHERE org = b.org) AS share FROM budget b OFFSET 0",
		"SELECT org, (SELECT amount / count(*) FROM note WHERE org = b.org) AS share FROM budget b OFFSET 0",
		"SELECT org, 12 AS share FROM budget b WHERE amount / (SELECT count(*) FROM note WHERE org = b.org) > 0 OFFSET 0",
		"SELECT org, share FROM budget b, LATERAL (SELECT amount / count(*) AS share FROM note WHERE org = b.org) s OFFSET 0",
	} {
		text := "WITH p AS MATERIALIZED (SELECT * FROM project WHERE org = 2) SELECT count(*), max(share) FROM p JOIN (%s) x ON p.org = x.org"
		c.gives(fmt.Sprintf(text, shares), "4|12\n")
	}
}

func TestFunctionFindsItsTenant(t *testing.T) {
	w, r, c := tenants(t)
	stranger := strangerTo(w, c, 1)
	cost(t, r, "a wrong guess", 2, func() { c.gives(fmt.Sprintf("SELECT bump(1, %d)", stranger), "4\n") })
	for org := 1; org <= 6; org++ {
		cost(t, r, "the argument that was right", 1, func() { c.gives(fmt.Sprintf("SELECT bump(1, %d)", org), "4\n") })
	}
	c.gives("SELECT sum(n - org * id % 5) FROM note", "56\n")

	c.must("CREATE FUNCTION touch() RETURNS void LANGUAGE plpgsql AS 'BEGIN UPDATE note SET n = 0 WHERE org = tenant(); END'")
	for org := 1; org <= 6; org++ {
		c.must(fmt.Sprintf("SET app.org = %d", org))
		cost(t, r, "the transaction's tenant", 3, func() {
			c.must(fmt.Sprintf("BEGIN; UPDATE note SET n = 1 WHERE org = %d; SELECT touch(); COMMIT", org))
		})
	}
	c.gives("SELECT sum(n) FROM note", "0\n")
}

// Other tests compare relayed statements with those of such a router, which therefore must not relay them too.
func TestSplittingRouterRelaysOnlyGroups(t *testing.T) {
	w := newWorld(t, 3)
	c := w.loadTenants(w.newSplittingRouter(1))
	for _, text := range []string{"UPDATE project SET n = 5 WHERE org = 2", "SELECT bump(1, 2)"} {
		if plan := c.must("EXPLAIN ANALYZE " + text); strings.Contains(plan, "Relay") {
			t.Errorf("%s is relayed:\n%s", text, plan)
		}
	}
	c.must("CREATE TABLE grouped (id int) WITH (strategy = 'auto')")
	c.gives("EXPLAIN SELECT (SELECT max(id) FROM grouped WHERE id < g.id) FROM grouped g", "Helios Relay")
}

// The router cannot see what these triggers and functions will do.
func TestShardHandsBackWhatLeavesTheTenant(t *testing.T) {
	w, _, c := tenants(t)
	org := strangerTo(w, c, 1)
	for _, form := range []string{"%s", "BEGIN; UPDATE note SET n = 0 WHERE org = " + strconv.Itoa(org) + "; %s; COMMIT"} {
		c.must("DELETE FROM history")
		c.gives(fmt.Sprintf(form, fmt.Sprintf("UPDATE project SET n = 7 WHERE org = %d", org)), "UPDATE 4")
		c.gives("SELECT 'rows', count(*) FROM history WHERE org = 1", "rows|4\n")
	}
	c.gives(fmt.Sprintf("UPDATE task SET n = 7 WHERE org = %d AND id = %[1]d", org), "UPDATE 1")
	c.gives(fmt.Sprintf("INSERT INTO task VALUES (99, 1, 0, %d)", 100+org), "ERROR 23505")
	c.gives(fmt.Sprintf("INSERT INTO task VALUES (99, 1, 0, %d)", org), "INSERT 0 1")
	for _, x := range []struct{ query, want string }{
		{"SELECT count(*) FROM note", "48"},
		{fmt.Sprintf("INSERT INTO task VALUES (99, %d) RETURNING id", org), "23505"},
		{"DELETE FROM task WHERE org = 1 AND id = 99 RETURNING id", "99"},
		{fmt.Sprintf("INSERT INTO task VALUES (99, %d) RETURNING org", org), strconv.Itoa(org)},
	} {
		w.connect(c.r).gives(fmt.Sprintf("SELECT 'is', answer('%s')", x.query), "is|"+x.want+"\n")
	}
}

// A function has read its tenant's rows, and waits for a lock while they move.
func TestTenantMovesDuringItsStatement(t *testing.T) {
	w, r, c := tenants(t)
	slot := slotOfTenant(c, 2)
	c.must(`CREATE FUNCTION twice(tenant int) RETURNS bigint LANGUAGE plpgsql AS $$
		DECLARE first bigint := (SELECT count(*) FROM note WHERE org = tenant);
		BEGIN INSERT INTO note VALUES (tenant, 99, 0, NULL, 1); RETURN first + (SELECT count(*) FROM note WHERE org = tenant); END $$`)
	locker, done := w.connect(r), make(chan string)
	locker.must("BEGIN; INSERT INTO note VALUES (2, 99)")
	caller := w.connect(r)
	go func() { done <- caller.run("SELECT twice(2)") }()
	for c.must("SELECT count(*) FROM pg_locks WHERE NOT granted") == "0\n" {
		time.Sleep(time.Millisecond)
	}
	w.moveSlotOn(slot, func() {})
	locker.must("ROLLBACK")
	if got := <-done; got != "17\nSELECT 1\n" {
		t.Errorf("the function gives %s", got)
	}
	c.gives("SELECT 'rows', count(*) FROM note WHERE org = 2", "rows|9\n")
}
