package node

import (
	"errors"
	"testing"
)

// A branch inherits rows that are stored out of line, for scans, point reads and searches.
func TestBranchOfLargeVectors(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		parent := inDatabase(t, p.connect(addr), "heliosdb")
		mustExec(t, parent, "CREATE TABLE t (id int PRIMARY KEY, e vector(400), n int); CREATE INDEX ON t USING hnsw (e vector_l2_ops)")
		mustExec(t, parent, "INSERT INTO t SELECT g, array_fill(g, '{400}')::vector, g % 10 FROM generate_series(1, 100) g")
		branch := createBranch(t, parent, "dev")
		mustExec(t, parent, "UPDATE t SET e = e + e + e, n = 0")
		mustExec(t, branch, "UPDATE t SET e = e + e WHERE id = 13; DELETE FROM t WHERE id = 23")
		for query, want := range map[string]string{
			"SELECT sum(n)::text FROM t":                                                   "447",
			"SELECT sum(vector_norm(e) / 20)::text FROM t WHERE n = 3":                     "470",
			"SELECT (vector_norm(e) / 20)::text FROM t WHERE id = 7":                       "7",
			"SELECT n::text FROM t WHERE id = 7":                                           "7",
			"SELECT n::text FROM t ORDER BY e <-> array_fill(48, '{400}')::vector LIMIT 1": "8",
		} {
			if got := textOf(t, branch, query); got != want {
				t.Errorf("%s: %s, want %s", query, got, want)
			}
		}
		eventually(t, "the index build", func() error {
			if building := textOf(t, branch, "SELECT concat(array_agg(c)) FROM helios.check() c WHERE result = 'not compared'"); building != "" {
				return errors.New(building)
			}
			return nil
		})
		if got := textOf(t, branch, "SELECT concat(array_agg(c)) FROM helios.check() c WHERE result <> 'equal'"); got != "" {
			t.Errorf("helios.check reports %s", got)
		}
	})
}
