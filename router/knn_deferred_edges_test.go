package router_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestDeferredRowsAtEdges compares searches whose shards defer rows with exact ones, where estimates say little.
func TestDeferredRowsAtEdges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newDiskWorld(t, 3, "vector_cosine_ops")
		c, _ := w.measure(time.Millisecond, "SELECT id, note FROM v ORDER BY e <=> %s LIMIT 10")
		compare := func(what, where string, n, k int) {
			search := fmt.Sprintf("SELECT id FROM v %s ORDER BY e <=> %s LIMIT %d", where, w.vector(n), k)
			time.Sleep(3 * time.Second)
			w.delay(time.Millisecond) // only now: fake time stands still if the applier waits for the disk under a mutex
			got := strings.Fields(c.must(search))
			w.delay(0)
			c.must("SET helios.vector_exact = on")
			want := strings.Fields(c.must(search))
			c.must("RESET helios.vector_exact")
			missed := slices.DeleteFunc(slices.Clone(want), func(id string) bool { return slices.Contains(got, id) })
			if len(slices.Compact(slices.Sorted(slices.Values(got)))) != len(want) || len(missed) > k/5 {
				t.Errorf("%s: found %v, want %v", what, got, want)
			}
		}
		w.delay(0)
		compare("many rows", "", -5000, 300)
		c.must(fmt.Sprintf("INSERT INTO v SELECT i, %s, '' FROM generate_series(20000, 20200) i", w.vector(-5001)))
		compare("ties", "", -5001, 10)
		c.must(fmt.Sprintf(`INSERT INTO v SELECT i, CASE WHEN i %% 2 = 0 THEN array_fill(0, ARRAY[%d])::vector END, ''
			FROM generate_series(30000, 30040) i`, diskDims))
		compare("NULL and zero vectors", "", 7, 10)
		compare("vectors that are not NULL", "WHERE e IS NOT NULL AND id <> 7", 7, 10)

		c.must(fmt.Sprintf("BEGIN; UPDATE v SET e = %s WHERE id < 5; PREPARE TRANSACTION 'p'", w.vector(-5002)))
		compare("a prepared transaction", "", -5002, 10)
		compare("rows that it has changed", "", 3, 10)
		c.must("COMMIT PREPARED 'p'")
		compare("its commit", "", -5002, 10)

		c.must("BEGIN; DELETE FROM v WHERE id BETWEEN 7 AND 29999")
		compare("few rows of its own view", "", 100, 20)
		c.must("ROLLBACK")

		c.must(`CREATE ROLE u; GRANT SELECT ON v TO u; ALTER TABLE v ENABLE ROW LEVEL SECURITY;
			CREATE POLICY p ON v USING (id <> 50); SET ROLE u`)
		compare("a policy that hides the nearest row", "", 50, 1)
		c.must("RESET ROLE; ALTER POLICY p ON v USING (id % 7 = 0); SET ROLE u")
		compare("a policy that hides most rows", "", 50, 10)
		c.must("RESET ROLE")
	})
}
