package shard

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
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

// TestTruncateWritesNoTombstones is TestDropWritesNoTombstones for the statements that keep the table.
func TestTruncateWritesNoTombstones(t *testing.T) {
	const rows, slack = 1000, 40
	for empty, written := range map[string]int{
		"TRUNCATE t": 0,
		"INSERT INTO t VALUES (0); TRUNCATE t; INSERT INTO t VALUES (0); TRUNCATE t, t": 0,
		"REFRESH MATERIALIZED VIEW m WITH NO DATA":                                      0,
		"REINDEX INDEX t_n": rows,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := openSQL(t, syncedRoot(t))
			defer closeShard(t, s.Shard)
			c, reader := s.session(), s.session()
			c.run("CREATE EXTENSION vector; CREATE TABLE t (id int PRIMARY KEY, n int, v vector(2))")
			c.run("CREATE UNIQUE INDEX t_n ON t (n); CREATE INDEX t_v ON t USING hnsw (v vector_l2_ops)")
			c.run(fmt.Sprintf("INSERT INTO t SELECT i, i, ARRAY[i, 1] FROM generate_series(1, %d) i", rows))
			c.run("CREATE MATERIALIZED VIEW m AS SELECT n FROM t")
			c.run("BEGIN; " + empty + "; ROLLBACK")
			time.Sleep(3 * time.Minute)
			reader.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
			reader.expect("SELECT count(*) FROM t JOIN m USING (n)", fmt.Sprint(rows))

			full := countPairs(t, s.Shard)
			c.run(empty)
			if added := countPairs(t, s.Shard) - full; added > written+slack {
				t.Errorf("%s wrote %d keys", empty, added)
			}
			c.run("INSERT INTO t VALUES (-1, -1, '[-5,1]')")
			time.Sleep(3 * time.Minute)
			reader.expect("SELECT count(*) FROM t JOIN m USING (n)", fmt.Sprint(rows))
			reader.expect("SELECT id FROM t WHERE n = 7", "7")
			reader.expect("SELECT id FROM t ORDER BY v <-> '[-5,1]' LIMIT 1", "1")
			reader.run("COMMIT")
			time.Sleep(2 * time.Minute)
			if freed := full - countPairs(t, s.Shard); freed < rows-written-slack {
				t.Errorf("%s freed %d keys", empty, freed)
			}
			c.expect("SELECT id FROM t ORDER BY v <-> '[-5,1]' LIMIT 1", "-1")
			c.refused("INSERT INTO t VALUES (-2, -1)", "23505")
		})
	}
}

// TestLockFollowsTruncate: a LOCK TABLE that has waited for a TRUNCATE keeps writers out of the new storage.
func TestLockFollowsTruncate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		c, locker := s.session(), s.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY)")
		c.run("BEGIN; TRUNCATE t")
		go locker.run("BEGIN; LOCK TABLE t IN SHARE MODE")
		synctest.Wait()
		c.run("COMMIT")
		synctest.Wait()
		c.run("SET lock_timeout = 100")
		c.refused("INSERT INTO t VALUES (1)", "55P03")
		locker.run("COMMIT")
	})
}

// TestReindexIsNotPurged: the purge after REINDEX spares the new entries.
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

// TestMovesFollowTruncate: the units of a range-placed table keep their space across TRUNCATE, and a
// move and the row counts find the rows of the new storage there.
func TestMovesFollowTruncate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openSQL(t, syncedRoot(t))
		defer closeShard(t, s.Shard)
		c := s.session()
		c.run("CREATE TABLE t (id int PRIMARY KEY) WITH (helios.strategy = 'range', helios.split_at = '100')")
		rel, _ := s.Catalog().Relation("public", "t")
		upper := []placement.Unit{{Space: rel.Space(), N: 1}}
		tail, err := NewTail(s.Shard, upper)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var followed atomic.Int64
		go tail.Run(ctx, func(_ uint64, versions []storage.Version) error { followed.Add(int64(len(versions))); return nil }) //nolint:errcheck // it ends with ctx
		for i, work := range []string{"TRUNCATE t; INSERT INTO t VALUES (1), (101)", "INSERT INTO t VALUES (2), (102)"} {
			c.run("BEGIN; " + work + "; PREPARE TRANSACTION 'p'")
			synctest.Wait()
			held := false
			if err := s.store().Prepared(func(p storage.Prepared) error { held = s.holdsUnits(p, upper); return nil }); err != nil || !held {
				t.Errorf("%s does not hold the unit: %v", work, err)
			}
			c.run("COMMIT PREPARED 'p'")
			if synctest.Wait(); followed.Load() != int64(i+1) {
				t.Errorf("after %s the tail has %d rows", work, followed.Load())
			}
		}
		if counts, want := s.UnitRows(ctx), fmt.Sprintf("%d 1 2 ", rel.Space()); !strings.Contains(counts, want) {
			t.Errorf("counts %q lack %q", counts, want)
		}
	})
}
