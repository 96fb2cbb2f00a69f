package router_test

import (
	"strings"
	"testing"
)

// TestChangeOfCasePassesBarrier holds that an index on lower serves a condition above a security barrier, under any collation.
func TestChangeOfCasePassesBarrier(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	for _, collation := range []string{`"default"`, `"C"`, `"tr-x-icu"`} {
		c.must(`CREATE TABLE t (id int PRIMARY KEY, mail text COLLATE ` + collation + `); CREATE INDEX ON t (lower(mail));
			CREATE VIEW v WITH (security_barrier) AS SELECT * FROM t WHERE id > 0`)
		c.must("INSERT INTO t SELECT g, 'M' || g FROM generate_series(1, 2000) g")
		c.must("ANALYZE t")
		if plan := c.must("EXPLAIN ANALYZE SELECT id FROM v WHERE lower(mail) = 'm7'"); !strings.Contains(plan, "t_lower_idx") {
			t.Errorf("COLLATE %s:\n%s", collation, plan)
		}
		c.must("DROP TABLE t CASCADE")
	}
}
