package backup

import (
	"strings"
	"testing"
)

// TestSequencesAreAheadOfTheRows restores the point before each statement that takes a mark away.
func TestSequencesAreAheadOfTheRows(t *testing.T) {
	w := newWorld(t, nil, `CREATE SEQUENCE numbers; CREATE SEQUENCE down INCREMENT -1; CREATE TABLE invoices (number text PRIMARY KEY DEFAULT 'i' || nextval('numbers'));
		CREATE TABLE t (id serial PRIMARY KEY, d int UNIQUE DEFAULT nextval('down')); INSERT INTO t VALUES (2147483647, 1)`)
	const fill = `INSERT INTO t SELECT FROM generate_series(1, 2000); INSERT INTO invoices SELECT FROM generate_series(1, 2000);
		INSERT INTO brief SELECT FROM generate_series(1, 2000)`
	w.archive("CREATE TABLE brief (id int PRIMARY KEY GENERATED ALWAYS AS IDENTITY)", fill,
		"TRUNCATE t RESTART IDENTITY", "ALTER SEQUENCE down RESTART", "DROP TABLE invoices, brief; DROP SEQUENCE numbers")
	l, err := w.r.List(t.Context())
	w.must(err)
	w.must(w.restoreAs("copy", l.Definitions[1].At-1))
	w.want("copy", fill+"; SELECT count(*) FROM t", "4001")
}

func TestRestartedSequenceIsRestored(t *testing.T) {
	w := newWorld(t, nil, `CREATE SEQUENCE s; SELECT setval('s', 900); ALTER SEQUENCE s RESTART 40`)
	w.backup()
	_, err := w.r.Restore(t.Context(), w.url, RestoreOptions{Database: "heliosdb", As: "copy"})
	w.must(err)
	w.want("copy", "SELECT nextval('s')", "40")
}

func TestRestoreBesideTheRenamedTable(t *testing.T) {
	w := newWorld(t, nil, `CREATE SEQUENCE shared; CREATE TABLE t (id serial PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY UNIQUE, s int DEFAULT nextval('shared'));
		CREATE UNIQUE INDEX by_s ON t (s); INSERT INTO t SELECT FROM generate_series(1, 3)`)
	w.backup()
	w.exec("heliosdb", "ALTER TABLE t RENAME TO damaged; ALTER SEQUENCE shared RESTART; CREATE TABLE t_pkey1 ()")
	_, err := w.r.Restore(t.Context(), w.url, RestoreOptions{Table: "t"})
	w.must(err)
	w.want("heliosdb", "DROP TABLE damaged; INSERT INTO t DEFAULT VALUES; SELECT count(*) FROM t", "4")
	w.want("heliosdb", "SELECT string_agg(conname, ' ' ORDER BY conname) FROM pg_constraint WHERE conrelid = 't'::regclass", "t_n_key1 t_pkey2")
}

func TestRestoreIgnoresOtherRolesFunctions(t *testing.T) {
	w := newWorld(t, nil, `CREATE FUNCTION inner_value(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1';
		CREATE FUNCTION outer_value(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN inner_value($1); END';
		CREATE TABLE t (id int PRIMARY KEY, r regclass); CREATE INDEX ON t (outer_value(id)); INSERT INTO t VALUES (1, 't');
		CREATE FUNCTION unnest(bigint[]) RETURNS SETOF bigint LANGUAGE plpgsql AS 'BEGIN RAISE ''hijacked''; END'`)
	w.backup()
	w.must(w.restoreAs("copy", 0))
	w.want("copy", "SELECT r FROM t", "t")
}

// TestRestoreRunsNoPartitionKey has a partition that a superuser owns, under another role's key.
func TestRestoreRunsNoPartitionKey(t *testing.T) {
	w := newWorld(t, nil, `CREATE ROLE plain; GRANT CREATE ON SCHEMA public TO plain; SET ROLE plain;
		CREATE FUNCTION k(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$BEGIN
			IF current_database() = 'copy' THEN RAISE 'run by %', current_user; END IF; RETURN $1; END$$;
		CREATE TABLE p (id int) PARTITION BY RANGE (k(id)); RESET ROLE;
		CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (100); INSERT INTO p VALUES (1)`)
	w.backup()
	w.must(w.restoreAs("copy", 0))
	w.want("copy", "SELECT id FROM p", "1")
}

// TestRestorePartition restores a partition as a table, with the foreign key that its parent gave it.
func TestRestorePartition(t *testing.T) {
	w := newWorld(t, nil, `CREATE TABLE buyers (id int PRIMARY KEY); INSERT INTO buyers VALUES (1);
		CREATE TABLE orders (gone int, id int, buyer int REFERENCES buyers ON DELETE CASCADE) PARTITION BY LIST (id); ALTER TABLE orders DROP gone;
		CREATE TABLE early PARTITION OF orders FOR VALUES IN (1); INSERT INTO orders VALUES (1, 1)`)
	w.backup()
	w.exec("heliosdb", "DROP TABLE orders")
	_, err := w.r.Restore(t.Context(), w.url, RestoreOptions{Table: "orders"})
	w.fails(err, "orders is a partitioned table")
	_, err = w.r.Restore(t.Context(), w.url, RestoreOptions{Table: "early"})
	w.must(err)
	w.want("heliosdb", "SELECT count(*) FROM early", "1")
	w.want("heliosdb", "DELETE FROM buyers; SELECT count(*) FROM early", "0")
}

// TestRestoredTableKeepsItsLocale restores a table whose check holds only in its database's order.
func TestRestoredTableKeepsItsLocale(t *testing.T) {
	w := newWorld(t, nil, "CREATE DATABASE shop LOCALE 'en_US.UTF-8' TEMPLATE template0")
	w.exec("shop", "CREATE TABLE t (k text CHECK (k BETWEEN 'a' AND 'c')); INSERT INTO t VALUES ('B')")
	w.backup()
	_, err := w.r.Restore(t.Context(), w.url, RestoreOptions{Database: "shop", Table: "t", As: "copy"})
	w.must(err)
	w.want("copy", "SELECT k FROM t WHERE k < 'c' AND k > 'a'", "B")
	_, err = w.r.Restore(t.Context(), w.url, RestoreOptions{Database: "shop", Table: "t", As: "heliosdb"})
	if err == nil || !strings.Contains(err.Error(), "orders text differently") {
		t.Errorf("a restore into a database of locale C: %v", err)
	}
}
