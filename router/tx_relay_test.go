package router_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/shard"
)

// groupedShop starts three shards with a small application in a group, beside a spread and a reference table.
func groupedShop(t *testing.T) (*world, *router.Router, *client) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("SET helios.default_strategy = 'auto'")
	c.must(`CREATE TABLE users (id serial PRIMARY KEY, email text UNIQUE, logins int DEFAULT 0, boss int REFERENCES users);
		CREATE TABLE posts (id serial PRIMARY KEY, author int REFERENCES users ON DELETE CASCADE, state text DEFAULT 'new');
		CREATE TABLE comments (id serial PRIMARY KEY, post int REFERENCES posts ON DELETE CASCADE);
		CREATE TABLE audit (id serial PRIMARY KEY, what text, who text DEFAULT current_user, at timestamptz DEFAULT now());
		CREATE TABLE spread (id int PRIMARY KEY) WITH (strategy = 'hash');
		CREATE TABLE codes (id int PRIMARY KEY, name text) WITH (strategy = 'reference');
		CREATE FUNCTION audited() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO audit (what) VALUES (TG_OP); RETURN NULL; END $$`)
	c.must(`INSERT INTO users (email) SELECT 'u' || i FROM generate_series(1, 20) i; INSERT INTO posts (author) SELECT i FROM generate_series(1, 20) i;
		INSERT INTO comments (post) SELECT i FROM generate_series(1, 20) i; INSERT INTO spread SELECT generate_series(1, 30); INSERT INTO codes VALUES (1, 'one')`)
	c.must("CREATE TRIGGER audited AFTER UPDATE ON users FOR EACH ROW EXECUTE FUNCTION audited()")
	c.must("SELECT count(*) FROM spread")
	return w, r, c
}

func TestRelayedStatementsTakeOneRoundTrip(t *testing.T) {
	_, r, c := groupedShop(t)
	c.must(`CREATE FUNCTION publish(a int) RETURNS void LANGUAGE plpgsql AS $$
		DECLARE p record; BEGIN FOR p IN SELECT id FROM posts WHERE author = a LOOP UPDATE posts SET state = 'out' WHERE id = p.id; END LOOP; END $$`)
	c.must("UPDATE users SET logins = 0 WHERE id = 1") // the router learns that the trigger draws a value
	for _, x := range []struct{ sql, want string }{
		{"WITH RECURSIVE t AS (SELECT 1 AS id UNION ALL SELECT p.id + 1 FROM t JOIN posts p USING (id)) SELECT count(*) FROM t", "21\n"},
		{"SELECT sum((SELECT count(*) FROM posts p WHERE p.author > u.id)) FROM users u", "190\n"},
		{"SELECT max(x.id), max(name) FROM users u, codes, LATERAL (SELECT id FROM posts WHERE author = u.id LIMIT 1) x", "20|one\n"},
		{"UPDATE posts SET state = 'run' WHERE id = (SELECT id FROM posts WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id", "1\nUPDATE 1"},
		{"UPDATE posts p SET state = 'x' FROM users u WHERE u.id = p.author AND u.email = 'u2'", "UPDATE 1"},
		{"UPDATE users SET logins = 1 WHERE id = 2", "UPDATE 1"},
		{"DELETE FROM users WHERE id = 3", "DELETE 1"},
		{"INSERT INTO users (email, boss) VALUES ('new', 1) RETURNING id", "21\nINSERT 0 1"},
		{"WITH p AS (INSERT INTO posts (author) VALUES (1) RETURNING id) INSERT INTO comments (post) SELECT id FROM p RETURNING id, post", "21|21\n"},
		{"INSERT INTO posts VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET state = 'again' RETURNING state", "again\nINSERT 0 1"},
		{"MERGE INTO posts p USING users u ON u.id = p.id AND u.id < 3 WHEN MATCHED THEN UPDATE SET state = 'merged'", "MERGE 2"},
		{"SELECT publish(4)", "\nSELECT 1"},
		{"INSERT INTO users (email, boss) VALUES ('orphan', 99)", "ERROR 23503"},
	} {
		cost(t, r, x.sql, 1, func() { c.gives(x.sql, x.want) })
	}
	c.gives("SELECT (SELECT count(*) FROM comments), (SELECT state FROM posts WHERE id = 4), string_agg(id || what, ',' ORDER BY id) FROM audit", "20|out|1UPDATE,2UPDATE\n")
	cost(t, r, "a transaction", 3, func() { c.must("BEGIN; UPDATE users SET logins = 2 WHERE id = 1; SELECT publish(5); COMMIT") })
	c.gives("EXPLAIN (COSTS OFF) SELECT (SELECT max(id) FROM posts WHERE author < u.id) FROM users u", "Helios Relay (shards=1/3)")
	c.gives("EXPLAIN (ANALYZE, COSTS OFF) DELETE FROM users WHERE id = 6", "Helios Relay (shards=1/3)")
	c.gives("SELECT count(*) FROM posts WHERE author = 6", "0\n")
}

func TestRelayedStatementRunsAsItsClient(t *testing.T) {
	w, r, c := groupedShop(t)
	c.must(`CREATE ROLE app; CREATE SCHEMA other; GRANT USAGE ON SCHEMA other TO app; CREATE TABLE other.posts (id text); INSERT INTO other.posts VALUES ('other');
		GRANT SELECT, UPDATE ON users, posts, other.posts TO app; ALTER TABLE posts ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON posts USING (author IN (SELECT id FROM users WHERE email = current_setting('app.email')));
		CREATE FUNCTION who() RETURNS text LANGUAGE sql VOLATILE AS $$ SELECT concat_ws(' ', current_user, session_user, pg_backend_pid(), now(),
			current_setting('statement_timeout'), count(*)) FROM posts $$;
		CREATE FUNCTION everything() RETURNS bigint LANGUAGE sql SECURITY DEFINER AS 'SELECT count(*) FROM posts';
		CREATE FUNCTION run(text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE v text; BEGIN PERFORM FROM users; EXECUTE $1 INTO v; RETURN v; END $$`)
	app := w.connect(r)
	app.must("SET ROLE app; SET app.email = 'u7'; SET TimeZone = 'Asia/Tokyo'; SET statement_timeout = '1h'")
	const posts = "WITH p AS MATERIALIZED (SELECT id FROM posts) SELECT string_agg(id::text, ',') FROM p"
	cost(t, r, "a policy", 1, func() { app.gives(posts, "7\n") })
	cost(t, r, "a definer", 1, func() { app.gives("SELECT everything()", "20\n") })
	app.must("BEGIN")
	cost(t, r, "a function", 1, func() {
		app.gives(fmt.Sprintf("SELECT who() = 'app helios %d ' || now() || ' 1h 1', now()::text LIKE '%%+09'", app.pid), "t|t\n")
	})
	if there, here := app.must("SELECT run('SELECT now()')"), app.must("SELECT now()::text"); there != here {
		t.Errorf("now() is %s on the shard and %s on the router", there, here)
	}
	app.must("COMMIT")
	app.gives("UPDATE posts SET author = 8 WHERE id IN (SELECT id FROM posts FOR UPDATE)", "ERROR 42501")
	app.gives("UPDATE users SET logins = 1 WHERE id = 1", "ERROR 42501: permission denied for table audit")
	app.gives("SELECT run('SELECT count(*) FROM audit')", "ERROR 42501")
	app.gives("SELECT run('SELECT helios.catalog_version()')", "ERROR 42883")
	app.gives("SELECT run($$SELECT set_config('helios.ctx', 'k=1', false)$$)", "ERROR 42602")
	app.gives("SELECT run($$SELECT set_config('session_authorization', 'nobody', false)$$)", "ERROR 22023")
	app.gives("SET search_path = other; "+posts, "other\n")

	// The pooled connections are the router's again.
	c.gives("SELECT count(*) FROM posts", "20\n")
	c.gives("UPDATE users SET logins = 1 WHERE id = 1 RETURNING 1; SELECT who FROM audit", "helios\n")
}

// Each function first writes in the group, then needs the router. The write must take effect once.
func TestShardHandsBackWhatNeedsTheRouter(t *testing.T) {
	w, r, c := groupedShop(t)
	c.must(`CREATE TABLE counter (n int); INSERT INTO counter VALUES (0); CREATE TABLE apart (id int) WITH (group_by = 'schema'); INSERT INTO apart VALUES (5);
		CREATE TABLE later (id int REFERENCES users DEFERRABLE INITIALLY DEFERRED); CREATE SEQUENCE numbers; SELECT nextval('numbers')`)
	calls := 0
	for i, x := range []struct{ body, want, after, shows string }{
		{body: "SELECT count(*) INTO v FROM spread", want: "30"},
		{body: "BEGIN SELECT count(*) INTO v FROM spread; EXCEPTION WHEN OTHERS THEN v := 'caught'; END", want: "30"},
		{body: "SELECT id INTO v FROM apart", want: "5"},
		{body: "UPDATE codes SET name = name || '!' RETURNING 'done' INTO v", want: "done"},
		{body: "v := currval('numbers')", want: "1"},
		{body: "v := set_config('app.x', 'set', false)", want: "set", after: "SHOW app.x", shows: "set"},
		{body: "v := pg_try_advisory_lock(1)", want: "true", after: "SELECT pg_advisory_unlock(1)", shows: "t"},
		{body: "SELECT count(*) > 0 INTO v FROM pg_class", want: "true"},
		{body: "CREATE TABLE IF NOT EXISTS made (id int); v := 'made'", want: "made", after: "SELECT count(*) FROM made", shows: "0"},
		{body: "FOR i IN 1..150 LOOP RAISE NOTICE 'n%', i; END LOOP; v := 'said'", want: "NOTICE: n150\nsaid"},
	} {
		c.must(fmt.Sprintf("CREATE FUNCTION f%d() RETURNS text LANGUAGE plpgsql AS $$ DECLARE v text; BEGIN UPDATE counter SET n = n + 1; %s; RETURN v; END $$", i, x.body))
		for _, form := range []string{"SELECT f%d()", "BEGIN; UPDATE posts SET state = 'kept' WHERE id = 1; SELECT f%d(); COMMIT"} {
			c.gives(fmt.Sprintf(form, i), x.want+"\n")
			calls++
			c.gives("SELECT n FROM counter", fmt.Sprintln(calls))
			if x.after != "" {
				c.gives(x.after, x.shows+"\n")
			}
		}
	}
	c.gives("SELECT state FROM posts WHERE id = 1", "kept\n")
	for id := range 3 {
		w.connectShard(w.mapNow().Shards[id].ID).gives("SELECT name FROM codes", "one!!\n")
	}

	before := r.Stats().RoundTrips
	c.must("SELECT f2()")
	usual := r.Stats().RoundTrips - before
	cost(t, r, "a statement that was refused before", usual, func() { c.must("SELECT f2()") })

	c.gives("INSERT INTO later VALUES (99)", "ERROR 23503")
	c.must("BEGIN; INSERT INTO later VALUES (99); INSERT INTO users (id) VALUES (99); COMMIT")
	c.gives("BEGIN; INSERT INTO later VALUES (98); COMMIT", "ERROR 23503")
	c.gives("BEGIN READ ONLY; SELECT f0()", "ERROR 25006")
	c.must("ROLLBACK")
	c.must("CREATE TEMP TABLE counter (n int); INSERT INTO counter VALUES (-1); SELECT f4()")
	c.gives("SELECT n FROM counter", "0\n")
}

func TestTemporaryTablesStopOnlyTheirStatements(t *testing.T) {
	_, r, c := groupedShop(t)
	const query = "SELECT sum((SELECT count(*) FROM posts p WHERE p.author > u.id)) FROM users u"
	c.must("BEGIN; CREATE TEMP TABLE gone (id int) ON COMMIT DROP; COMMIT")
	cost(t, r, "after a temporary table", 1, func() { c.gives(query, "190\n") })
	c.must("CREATE TEMP TABLE comments (id int); CREATE TEMP SEQUENCE tickets START 700")
	cost(t, r, "beside a temporary table", 1, func() { c.gives(query, "190\n") })
	c.gives("SELECT (SELECT count(*) FROM comments), (SELECT count(*) FROM posts p WHERE p.author > u.id) FROM users u WHERE id = 1", "0|19\n")
	c.gives("SELECT nextval('tickets'), (SELECT count(*) FROM posts p WHERE p.author > u.id) FROM users u WHERE id = 1", "700|19\n")
}

// TestRoutinesBesideTemporaryTables holds that a temporary table stops only the routines that reach it, however they name it.
func TestRoutinesBesideTemporaryTables(t *testing.T) {
	_, r, c := groupedShop(t)
	c.must("CREATE TEMP TABLE notes (id serial, n int); INSERT INTO notes (n) VALUES (7); COMMENT ON TABLE notes IS 'mine'")
	c.must("UPDATE users SET logins = 0 WHERE id = 1") // the router learns that the trigger draws a value
	cost(t, r, "a trigger", 1, func() { c.gives("UPDATE users SET logins = 1 WHERE id = 2", "UPDATE 1") })
	cost(t, r, "a cascade", 1, func() { c.gives("DELETE FROM users WHERE id = 3", "DELETE 1") })
	for i, x := range []struct{ body, want string }{
		{"BEGIN RETURN (SELECT n FROM notes); END", "7"},
		{"BEGIN RETURN (SELECT n FROM pg_temp.notes); EXCEPTION WHEN OTHERS THEN RETURN 'caught'; END", "7"},
		{"DECLARE v text; BEGIN EXECUTE 'SELECT n FROM no' || 'tes' INTO v; RETURN v; END", "7"},
		{"DECLARE v notes%ROWTYPE; BEGIN v.n := 8; RETURN v.n; END", "8"},
		{"DECLARE v notes.n%TYPE := 9; BEGIN RETURN v; END", "9"},
		{"BEGIN RETURN to_regclass(lower('NOTES')) IS NOT NULL; END", "true"},
		{"BEGIN RETURN has_table_privilege(lower('NOTES'), 'select'); EXCEPTION WHEN OTHERS THEN RETURN 'caught'; END", "true"},
		{"BEGIN RETURN pg_get_serial_sequence('notes', 'id') LIKE '%notes_id_seq'; END", "true"},
		{"BEGIN RETURN nextval(lower('NOTES_ID_SEQ')); END", "2"},
		{"BEGIN RETURN $1::regclass::text; END", "notes"},
		{"BEGIN RETURN obj_description($1, 'pg_class'); END", "mine"},
		{"BEGIN RETURN pg_table_is_visible($1); END", "true"},
	} {
		c.must(fmt.Sprintf("CREATE FUNCTION f%d(oid) RETURNS text LANGUAGE plpgsql AS $$ %s $$", i, x.body))
		table := strings.TrimSpace(c.must("SELECT 'notes'::regclass::oid"))
		c.gives(fmt.Sprintf("SELECT f%d(%s) FROM users WHERE id = 1", i, table), x.want+"\n")
	}
	c.must("CREATE TYPE mood AS ENUM ('x'); SET search_path = absent, public")
	const long = `SELECT current_schema(), 'x'::mood, (SELECT count(*) FROM posts p WHERE p.author > u.id + g)
		FROM users u, generate_series(1, 5000) g WHERE u.id = 1`
	if got := strings.Count(c.must(long), "\n"); got != 5000 { // the shard refuses it after its last row
		t.Errorf("got %d rows, want 5000", got)
	}
	c.must(`CREATE INDEX posts_pkey ON notes (n); CREATE FUNCTION indexed() RETURNS text LANGUAGE plpgsql AS $$
		BEGIN RETURN pg_get_indexdef(to_regclass(lower('POSTS_PKEY'))) LIKE '%notes%'; END $$`)
	c.gives("SELECT indexed() FROM users WHERE id = 1", "true\n")
	c.must("DROP INDEX posts_pkey")
	c.must("CREATE TEMP TABLE audit (what text); UPDATE users SET logins = 2 WHERE id = 2")
	c.must("UPDATE users SET logins = 3 WHERE id = 2")
	c.gives("SELECT count(*) FROM audit", "2\n")
}

func TestRelayedStatementBorrowsSequenceValues(t *testing.T) {
	w, r, c := groupedShop(t)
	c.must(`CREATE FUNCTION note(n int) RETURNS void LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO audit (what) SELECT 'note' FROM generate_series(1, n); RAISE NOTICE 'up to %', currval('audit_id_seq'); END $$`)
	total := 0
	for _, n := range []int{1, 5, 1, 100, 2, 2000, 1} {
		total += n
		c.gives(fmt.Sprintf("SELECT note(%d)", n), fmt.Sprintf("NOTICE: up to %d\n\nSELECT 1", total))
		c.gives("SELECT currval('audit_id_seq'), lastval()", fmt.Sprintf("%d|%[1]d\n", total))
		total++
		c.gives("INSERT INTO audit DEFAULT VALUES RETURNING id", fmt.Sprintln(total))
	}
	c.must("CREATE TABLE fresh (id serial PRIMARY KEY)")
	c.must("INSERT INTO fresh SELECT nextval('fresh_id_seq') FROM users WHERE id < 0")
	c.gives("SELECT last_value, is_called FROM fresh_id_seq", "1|f\n")

	var writers sync.WaitGroup
	for i := range 4 {
		other := w.connect(r)
		writers.Go(func() {
			for j := range 25 {
				text := fmt.Sprintf("UPDATE users SET logins = logins + 1 WHERE id <= %d", 1+(i+j)%2)
				if out := other.run(text); strings.Contains(out, "ERROR") {
					t.Error(out)
				}
			}
		})
	}
	writers.Wait()
	c.gives("SELECT (SELECT sum(logins) FROM users), count(*) FROM audit WHERE what = 'UPDATE'", "150|150\n")
}

// A relayed write must not pass the shadow of a placement change, whether it names the table or reaches it.
func TestRelayedWriteReachesTheShadow(t *testing.T) {
	w, _, c := groupedShop(t)
	o := newOperator(w, 2)
	c.must("UPDATE users SET logins = 1 WHERE id = 1")
	for _, table := range []string{"audit", "comments"} {
		o.ok(o.Alter(t.Context(), o.info, table, "strategy = 'hash'", router.ChangeOptions{}))
	}
	c.must("UPDATE users SET logins = 2 WHERE id = 1; DELETE FROM users WHERE id = 2")
	c.gives("SELECT count(*) FROM audit", "2\n")
	inner := w.open(o.r, &pgwire.ConnInfo{User: shard.RouterRole})
	inner.gives(fmt.Sprintf("SELECT count(*) FROM helios.rows_%d", o.table("audit").Placement.Shadow), "1\n")
}

func TestRelayedRoutineRespectsTableLocks(t *testing.T) {
	w, _, c := groupedShop(t)
	c.must("CREATE FUNCTION audits() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM audit); END'")
	connect := w.routerPair()
	reader, locker := connect(), connect()
	reader.must("BEGIN; SELECT audits()")
	locker.gives("BEGIN; LOCK TABLE audit NOWAIT", "ERROR 55P03")
	reader.must("COMMIT")
	locker.must("ROLLBACK; BEGIN; LOCK TABLE audit")
	reader.gives("SET lock_timeout = '20ms'; SELECT audits()", "ERROR 55P03")
	locker.must("COMMIT")
	reader.gives("SELECT audits()", "0\n")
}

// TestWriteBelowStableFunction holds that a write is part of its transaction although its statement looks like a read.
func TestWriteBelowStableFunction(t *testing.T) {
	_, _, c := groupedShop(t)
	c.must(`CREATE FUNCTION writes() RETURNS int LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit (what) VALUES (''x''); RETURN 1; END';
		CREATE FUNCTION calm() RETURNS int LANGUAGE plpgsql STABLE AS 'BEGIN RETURN writes(); END'`)
	c.must("BEGIN; SELECT calm(); ROLLBACK")
	c.must("SELECT calm()")
	c.gives("SELECT 'rows', count(*) FROM audit", "rows|1\n")
}
