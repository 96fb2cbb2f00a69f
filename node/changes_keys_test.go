package node

import (
	"testing"

	"github.com/jackc/pgx/v5"
)

// TestSubscriberKeepsItsOwn: no change of a key or a type costs a subscriber the rows and columns that only it has.
func TestSubscriberKeepsItsOwn(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*pair) *pgx.Conn{
		"alone":   func(p *pair) *pgx.Conn { return p.connect(p.alone()) },
		"sharded": func(p *pair) *pgx.Conn { return p.sharded(2) },
	} {
		t.Run(name, func(t *testing.T) {
			conn, pg := start(newPair(t)), startPostgres(t)
			mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, n int, was int); INSERT INTO t SELECT g, 0, g FROM generate_series(1, 40) g;
				CREATE TABLE keyless (n int); INSERT INTO keyless VALUES (1), (2); CREATE PUBLICATION p FOR TABLE t, keyless`)
			mustExec(t, pg, `CREATE TABLE t (id bigint PRIMARY KEY, n numeric, was int, own int); INSERT INTO t VALUES (9999, 0, 0, 0);
				CREATE TABLE keyless (n numeric, r float8); INSERT INTO keyless VALUES (9999)`)
			mustExec(t, pg, "CREATE SUBSCRIPTION s CONNECTION $$"+urlOf(conn)+"$$ PUBLICATION p")
			awaitText(t, pg, "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate = 'r'", "2")
			mustExec(t, pg, "UPDATE t SET own = was")
			const rows = `(SELECT string_agg(concat_ws(',', id, n, was), ' ' ORDER BY id) FROM t WHERE id < 9999) ||
				(SELECT string_agg(n::text, ' ' ORDER BY n) FROM keyless WHERE n < 9999)`
			for _, transaction := range []string{
				"UPDATE t SET id = 0 WHERE id = 1",
				"UPDATE t SET id = id - 1 WHERE id IN (2, 3, 4) AND NOT EXISTS (SELECT FROM t x WHERE x.id = t.id - 1)",
				"UPDATE t SET id = id + 100 * (id % 2), n = 1",
				"INSERT INTO t VALUES (0) ON CONFLICT (id) DO UPDATE SET id = 500",
				"UPDATE t SET id = 501 WHERE id = 500; UPDATE t SET id = 502 WHERE id = 501",
				"ALTER TABLE t ALTER n TYPE numeric; UPDATE t SET n = 1.5 WHERE id = 6; DELETE FROM t WHERE id = 8; INSERT INTO t VALUES (7000)",
				"DELETE FROM t WHERE id = 10; UPDATE t SET n = 2 WHERE id = 12; ALTER TABLE t ALTER id TYPE bigint",
				"UPDATE keyless SET n = 3 WHERE n = 1; ALTER TABLE keyless ALTER n TYPE numeric; DELETE FROM keyless WHERE n = 2",
				"ALTER TABLE keyless ADD r float8 DEFAULT random()", "UPDATE keyless SET n = 4",
			} {
				mustExec(t, conn, transaction)
				awaitText(t, pg, rows, textOf(t, conn, rows))
				wantText(t, pg, "SELECT count(*) FROM t WHERE own IS DISTINCT FROM was", "0")
				wantText(t, pg, "SELECT count(*) FROM t, keyless k WHERE id = 9999 AND k.n = 9999", "1")
			}
			mustExec(t, conn, "DELETE FROM t WHERE id = 14; INSERT INTO t VALUES (15, 0, 14)")
			awaitText(t, pg, "SELECT own IS NULL FROM t WHERE id = 15", "true")
		})
	}
}

// TestSubscriberGetsNewKey: rows that had no value for a new primary key are not doubled.
func TestSubscriberGetsNewKey(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn, pg := p.connect(p.alone()), startPostgres(t)
	mustExec(t, conn, `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1), (2); CREATE PUBLICATION p FOR TABLE t`)
	mustExec(t, pg, "CREATE TABLE t (id int, n int, uid int); ALTER TABLE t REPLICA IDENTITY FULL")
	mustExec(t, pg, "CREATE SUBSCRIPTION s CONNECTION $$"+urlOf(conn)+"$$ PUBLICATION p")
	awaitText(t, pg, "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate = 'r'", "1")
	const rows = "SELECT string_agg(concat_ws(',', id, n, uid), ' ' ORDER BY id) FROM t"
	mustExec(t, conn, `ALTER TABLE t ADD uid int; UPDATE t SET uid = id + 10;
		ALTER TABLE t DROP CONSTRAINT t_pkey; ALTER TABLE t ADD PRIMARY KEY (uid)`)
	awaitText(t, pg, rows, "1,11 2,12")
	mustExec(t, conn, "UPDATE t SET n = id + 20; ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n)")
	awaitText(t, pg, rows, "1,21,11 2,22,12")
}

// keyUpdates are transactions on the table of keyUpdatesTable, whose updates a subscriber must get in an order that its
// unique indexes accept. Column was names a row whatever becomes of its keys.
var keyUpdates = []string{
	"UPDATE t SET id = id + 100, u = u + 100",
	"UPDATE t SET u = u - 1000; UPDATE t SET u = was + 1 WHERE was % 2 = 0; UPDATE t SET u = was - 1 WHERE was % 2 = 1",
	"ALTER TABLE t ALTER n TYPE bigint; UPDATE t SET id = id + 100 WHERE was < 20",
	"UPDATE t SET id = id + 1000, u = u + 1000 WHERE was % 3 = 0; DELETE FROM t WHERE was = 4; ALTER TABLE t ALTER n TYPE numeric",
	"UPDATE t SET id = -id; ALTER TABLE t ALTER id TYPE bigint; UPDATE t SET id = 41 - was",
	"UPDATE t SET id = -id, u = -1 - u; UPDATE t SET id = was, u = was; ALTER TABLE t ALTER u TYPE bigint",
	"ALTER TABLE t ALTER n TYPE int; UPDATE t SET u = 0 WHERE u = 1; UPDATE t SET u = 1 WHERE u = 2; UPDATE t SET u = 2 WHERE u = 0",
	"UPDATE t SET u = -u; ALTER TABLE t ALTER u TYPE int; UPDATE t SET u = 41 - was",
	"CREATE INDEX ON t (n); UPDATE t SET id = -id; UPDATE t SET id = 41 - was",
	"CREATE TABLE other (); UPDATE t SET u = -u; UPDATE t SET u = was",
	"UPDATE t SET id = id + 100 WHERE was < 20; ALTER TABLE t SET (helios.strategy = 'reference')",
	"UPDATE t SET id = id + 1000, u = u + 1000",
	"UPDATE t SET id = -id, n = 7; UPDATE t SET id = -id; ALTER TABLE t ALTER n TYPE real", // the rows in between fit both types
	"UPDATE t SET n = 7 WHERE was = 1; ALTER TABLE t ALTER id TYPE numeric",
}

const keyUpdatesTable = `CREATE TABLE t (id int PRIMARY KEY, n int, u int UNIQUE, was int);
	INSERT INTO t SELECT g, 0, g, g FROM generate_series(1, 40) g`

// TestKeyUpdatesStayUpdates: a subscriber keeps its own column through all of keyUpdates.
func TestKeyUpdatesStayUpdates(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn, pg := p.connect(addr), startPostgres(t)
		mustExec(t, conn, keyUpdatesTable+"; CREATE PUBLICATION p FOR TABLE t")
		mustExec(t, pg, "CREATE TABLE t (id numeric PRIMARY KEY, n numeric, u bigint UNIQUE, was int, own int)")
		mustExec(t, pg, "CREATE SUBSCRIPTION s CONNECTION $$"+urlOf(conn)+"$$ PUBLICATION p")
		awaitText(t, pg, "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate = 'r'", "1")
		const rows = "SELECT string_agg(concat_ws(',', id, n, u, was), ' ' ORDER BY id) FROM t"
		for _, transaction := range keyUpdates {
			mustExec(t, pg, "UPDATE t SET own = was")
			mustExec(t, conn, transaction)
			awaitText(t, pg, rows, textOf(t, conn, rows))
			if lost := textOf(t, pg, "SELECT count(*) FROM t WHERE own IS DISTINCT FROM was"); lost != "0" {
				t.Errorf("%s: %s rows have lost the subscriber's value", transaction, lost)
			}
		}
	})
}

// TestKeyUpdatesWithDefinitions: a client that replays definitions gets no update as a delete and an insert either.
func TestKeyUpdatesWithDefinitions(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, keyUpdatesTable+"; CREATE PUBLICATION p FOR TABLE t")
		mustExec(t, conn, "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
		for _, step := range [][2]string{
			{"ALTER TABLE t ADD a int; UPDATE t SET id = id + 100, u = u + 100 WHERE was < 4", "UUU"},
			{"ALTER TABLE t ADD b int; UPDATE t SET u = -u WHERE was < 3; UPDATE t SET u = 103 - was WHERE was < 3", "UUUU"},
			{"UPDATE t SET n = -1 WHERE was = 1; UPDATE t SET n = 1 WHERE was = 1; ALTER TABLE t ADD CHECK (n >= 0)", "U"},
			{"ALTER TABLE t DROP CONSTRAINT t_u_key, ADD UNIQUE (u) DEFERRABLE", ""},
			{"UPDATE t SET u = 203 - u WHERE was < 3", "UU"},
		} {
			mustExec(t, conn, step[0])
			wantText(t, conn, `SELECT coalesce(string_agg(op, '') FILTER (WHERE op IN ('I', 'U', 'D')), '') FROM
				pg_logical_slot_get_binary_changes('s', NULL, NULL, 'proto_version', '1', 'publication_names', 'p', 'helios_definitions', 'on'),
				chr(get_byte(data, 0)) op`, step[1])
		}
	})
}
