package simtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
)

// TestCollectionDuringMove copies deleted rows whose history only the source still needs, so slowly that the
// target's nodes collect garbage meanwhile. No row may come back, in the table or in an index.
func TestCollectionDuringMove(t *testing.T) {
	play(t, 2, ha.SemiSync, func(c *scenario) {
		c.run("CREATE TABLE t (tenant int, id int, n int, e vector(2), pad text, PRIMARY KEY (tenant, id)) WITH (shard_key = 'tenant')",
			"CREATE INDEX ON t USING hnsw (e vector_l2_ops)", "CREATE INDEX ON t USING gin ((ARRAY[n]))",
			"INSERT INTO t SELECT 1, g, 0, ARRAY[g, 0], repeat('x', 32000) FROM generate_series(1, 120) g")
		source, target := c.groups[0], c.groups[1]
		if c.run("SELECT DISTINCT shard FROM t JOIN helios.slots ON slot = t.helios_slot") == "2" {
			source, target = target, source
		}
		reader, err := c.w.connect(c.t.Context(), source.primary().sql)
		if err != nil {
			c.t.Fatal(err)
		}
		defer hangUp(reader)
		if _, err := run(c.t.Context(), reader, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t"); err != nil {
			c.t.Fatal(err)
		}
		for range 9 {
			c.run("UPDATE t SET n = n + 1")
		}
		c.run("DELETE FROM t WHERE id > 2")
		time.Sleep(2 * time.Minute)
		c.run(fmt.Sprintf("CALL helios.move_slot(%s, %d, max_mb_per_second => 1)", c.run("SELECT DISTINCT helios_slot FROM t"), target.id))
		c.await("SELECT finished_at IS NOT NULL FROM helios.reshard_jobs", "t")
		c.expect("SELECT finished_at - started_at > '30 s' FROM helios.reshard_jobs", "t") // the interval of collections
		c.expect("SELECT state, error FROM helios.reshard_jobs", "done|")
		c.expect("SELECT id FROM t ORDER BY e <-> '[200,0]' LIMIT 3", "2\n1")
		c.expect(faultsOfCheck, "")
		c.expect("SELECT * FROM helios.verify() WHERE result <> 'equal'", "")
	})
}
