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
