package node

import "testing"

// TestRegionRewrites has the trunk rewrite tables while another region's writes are under way.
func TestRegionRewrites(t *testing.T) {
	t.Parallel()
	g := newRegions(t, true)
	a, b := g.start("a", 2, 0), g.start("b", 0, 0)
	g.settle()
	for _, table := range []string{"online (n int)", "offline (n int)", "converted (n int PRIMARY KEY, m int)", "filled (n int PRIMARY KEY)"} {
		mustExec(t, a.conn, "CREATE TABLE "+table)
	}
	mustExec(t, a.conn, "INSERT INTO online VALUES (1), (2), (3); INSERT INTO offline TABLE online; INSERT INTO converted SELECT n, n FROM online; INSERT INTO filled TABLE online")
	g.settle()
	g.isolate(b)
	for _, table := range []string{"online", "offline", "converted", "filled"} {
		mustExec(t, b.conn, "DELETE FROM "+table+" WHERE n = 1; UPDATE "+table+" SET n = 20 WHERE n = 2")
	}
	mustExec(t, b.conn, "UPDATE converted SET m = 7 WHERE n = 3")
	for _, statement := range []string{
		"CALL helios.alter_placement('online', 'shard_key = n')", "ALTER TABLE offline SET (shard_key = 'n')",
		"ALTER TABLE converted ALTER n TYPE bigint", "ALTER TABLE converted ALTER m TYPE numeric(5, 1) USING m * 10",
		"ALTER TABLE filled ADD token uuid DEFAULT gen_random_uuid()",
	} {
		mustExec(t, a.conn, statement)
	}
	g.settle()
	mustExec(t, b.conn, "UPDATE online SET n = 30 WHERE n = 3; UPDATE offline SET n = 30 WHERE n = 3")
	g.settle()
	g.want(allRows("online"), "(20) (30)")
	g.want(allRows("offline"), "(20) (30)")
	g.want(allRows("converted"), "(20,20.0) (3,70.0)")
	g.want("SELECT string_agg(n::text, ' ' ORDER BY n) FROM filled WHERE token IS NOT NULL", "3 20")
	g.wantEqual("filled")
	g.want(allRows("helios.conflicts"), "")
}

// TestRegionViewsAmidRows refreshes materialized views before and after the writes of one transaction.
func TestRegionViewsAmidRows(t *testing.T) {
	t.Parallel()
	g := newRegions(t, true)
	a, b := g.start("a", 0, 0), g.start("b", 0, 0)
	g.settle()
	mustExec(t, a.conn, "CREATE TABLE t (id int PRIMARY KEY, s text); CREATE MATERIALIZED VIEW v AS SELECT id, s FROM t")
	g.settle()
	before := textOf(t, b.conn, "SELECT 't'::regclass::oid")
	for _, step := range [][2]string{
		{"INSERT INTO t VALUES (1, 'o''clock'), (2, NULL); REFRESH MATERIALIZED VIEW v; INSERT INTO t VALUES (3)", "(1,o'clock) (2,)"},
		{"DELETE FROM t; REFRESH MATERIALIZED VIEW v", ""},
		{"DROP MATERIALIZED VIEW v; INSERT INTO t VALUES (4); CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM t", "(1)"},
	} {
		mustExec(t, a.conn, step[0])
		g.settle()
		g.want(allRows("v"), step[1])
	}
	wantText(t, b.conn, "SELECT 't'::regclass::oid", before) // it did not copy the database anew
}
