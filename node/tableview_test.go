package node

import (
	"testing"

	"github.com/jackc/pgx/v5"
)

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

func TestVectorViewsHideOtherDatabases(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(1)
	mustExec(t, conn, "CREATE DATABASE other")
	const table = "CREATE EXTENSION vector; CREATE TABLE v (id int PRIMARY KEY, e vector(2)); CREATE INDEX ON v USING hnsw (e vector_l2_ops)"
	mustExec(t, inDatabase(t, conn, "other"), table)
	mustExec(t, conn, table+"; CREATE ROLE plain LOGIN PASSWORD '"+testPassword+"'")
	const databases = "SELECT string_agg(database, ' ' ORDER BY database) FROM helios.vector_indexes"
	awaitSelected(t, conn, databases, "heliosdb other")
	for _, addr := range []string{p.front.addr, p.nodes["s1a"].sqlAddr} {
		config := p.connect(addr).Config()
		config.User = "plain"
		plain, err := pgx.ConnectConfig(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		wantText(t, plain, databases, "heliosdb")
		plain.Close(t.Context()) //nolint:errcheck // the test is over
	}
}
