package shard

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// TestDropWritesNoTombstones counts keys: a DROP adds a few whatever the table holds, older snapshots
// keep their rows, and two minutes after the last of them ends the table's keys are gone.
func TestDropWritesNoTombstones(t *testing.T) {
	for _, drop := range []string{"DROP TABLE t", "DROP SCHEMA public CASCADE", "DROP INDEX t_n, t_v; DROP TABLE t"} {
		synctest.Test(t, func(t *testing.T) {
			const rows, slack = 1000, 40
			s := openSQL(t, syncedRoot(t))
			defer closeShard(t, s.Shard)
			c, reader := s.session(), s.session()
			c.run("CREATE EXTENSION vector")
			empty := countPairs(t, s.Shard)
			c.run("CREATE TABLE t (id int PRIMARY KEY, n int, v vector(2))")
			c.run("CREATE INDEX t_n ON t (n); CREATE INDEX t_v ON t USING hnsw (v vector_l2_ops)")
			c.run(fmt.Sprintf("INSERT INTO t SELECT i, i, ARRAY[i, 1] FROM generate_series(1, %d) i", rows))
			c.run("BEGIN; " + drop + "; ROLLBACK")
			time.Sleep(3 * time.Minute)
			reader.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
			reader.expect("SELECT count(*) FROM t", fmt.Sprint(rows))

			full := countPairs(t, s.Shard)
			c.run(drop)
			if added := countPairs(t, s.Shard) - full; added > slack {
				t.Errorf("%s wrote %d keys", drop, added)
			}
			time.Sleep(3 * time.Minute)
			reader.expect("SELECT count(*) FROM t", fmt.Sprint(rows))
			reader.expect("SELECT id FROM t WHERE n = 7", "7")
			reader.run("COMMIT")
			time.Sleep(2 * time.Minute)
			if left := countPairs(t, s.Shard) - empty; left > slack {
				t.Errorf("%s left %d keys", drop, left)
			}
		})
	}
}

// TestReindexIsNotPurged: REINDEX drops the entries of an index and writes them under the same prefix.
func TestReindexIsNotPurged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE); INSERT INTO t VALUES (1, 1)")
		c.run("REINDEX TABLE t")
		time.Sleep(3 * time.Minute)
		c.refused("INSERT INTO t VALUES (2, 1)", "23505")
	})
}
