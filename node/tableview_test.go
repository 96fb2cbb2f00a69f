package node

import "testing"

func TestTablesView(t *testing.T) {
	t.Parallel()
	conn := newPair(t).sharded(2)
	mustExec(t, conn, `CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE);
		CREATE TABLE orders ("User" int, n int, PRIMARY KEY ("User", n)) WITH (shard_key = '"User"');
		CREATE SCHEMA log;
		CREATE TABLE log.events (at int PRIMARY KEY) WITH (helios.strategy = 'range', helios.split_at = '10');
		CREATE TABLE countries (code text PRIMARY KEY) WITH (helios.strategy = 'reference');
		CREATE TABLE notes (body text);
		CREATE VIEW names AS SELECT email FROM users;
		CREATE TEMP TABLE scratch (n int)`)
	mustExec(t, conn, "INSERT INTO users SELECT g, 'u' || g FROM generate_series(1, 100) g")
	mustExec(t, conn, "INSERT INTO countries VALUES ('de'), ('fr')")
	mustExec(t, conn, "ANALYZE")
	mustExec(t, conn, "CREATE ROLE plain; SET ROLE plain")
	wantText(t, conn, `SELECT string_agg(concat_ws(' ', table_name, strategy, shard_key, global_indexes, rows, bytes > 0), '; ' ORDER BY table_name) FROM helios.tables`,
		`countries reference 2 t; log.events range at 0 f; notes hash 0 f; orders hash "User" 0 f; users hash id users_email_key 100 t`)
	wantText(t, conn, "SELECT count(DISTINCT colocation) FROM helios.tables WHERE table_name IN ('users', 'orders')", "1")
	wantText(t, conn, "SELECT bool_and(database = current_database()) FROM helios.cells", "true")
}
