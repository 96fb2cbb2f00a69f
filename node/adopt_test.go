package node

import (
	"fmt"
	"testing"
)

// TestCellsMoveWithTheirLists gives a new shard too few rows to train lists of its own.
func TestCellsMoveWithTheirLists(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	conn := p.sharded(2)
	for _, text := range []string{
		"CREATE TABLE v (id int PRIMARY KEY, e vector(4)) WITH (helios.shard_key = 'e', helios.num_centroids = 24)",
		"INSERT INTO v SELECT i, ARRAY[sin(i), sin(i * 2.3), sin(i * 3.7), sin(i * 5.9)]::vector FROM generate_series(1, 2550) i",
		"CALL helios.train('v')", "CREATE INDEX ON v USING hnsw (e vector_l2_ops)",
	} {
		mustExec(t, conn, text)
	}
	awaitIndexes := func(condition string, want int64) {
		t.Helper()
		eventually(t, "indexes with "+condition, func() error {
			if got := count(t, conn, "SELECT count(*) FROM helios.vector_indexes WHERE state = 'ready' AND "+condition); int64(got) != want {
				return fmt.Errorf("%d of %d", got, want)
			}
			return nil
		})
	}
	awaitIndexes("lists > 0 AND node_id IN ('s1a', 's2a')", 2)
	p.startShard(3)
	runJob(t, conn, "reshard(3)")
	awaitIndexes("lists > 0 AND node_id = 's3a'", 1)
	wantText(t, conn, "SELECT count(*)::text FROM (SELECT * FROM v ORDER BY id LIMIT 100) q, LATERAL (SELECT id FROM v ORDER BY e <-> q.e LIMIT 1) n WHERE n.id = q.id", "100")
}
