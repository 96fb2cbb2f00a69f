package shard

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/wal"
)

// TestOwnEntriesAreWrittenOnce loads a table with storage of its own transaction. Its index entries are
// logged as versions, and a rollback leaves none to the next index with that storage id.
func TestOwnEntriesAreWrittenOnce(t *testing.T) {
	rows := 6 * sharedPartKeys
	s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) { o.SegmentBytes = 4 << 20 }))
	defer closeShard(t, s.Shard)
	c, small := s.session(), s.session()
	c.run("CREATE TABLE small (n int); CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n)")
	load := func(first string, n int) (ingested int) {
		from := s.Applied()
		c.run("BEGIN")
		c.run(first)
		small.run("INSERT INTO small VALUES (1)")
		c.run(fmt.Sprintf("INSERT INTO t SELECT i, %d FROM generate_series(1, %d) i", n, rows))
		c.run("PREPARE TRANSACTION 'p'")
		eachBatch(t, s.Shard, from, func(typ wal.Type, keys int) {
			if typ == wal.TypeIngest {
				ingested += keys
			}
		})
		return ingested
	}
	small.run("SET enable_seqscan = off")
	for n, end := range []string{"ROLLBACK PREPARED 'p'", "COMMIT PREPARED 'p'"} {
		if got := load("TRUNCATE t", n); got < rows/2 {
			t.Errorf("%d of %d entries were logged as versions", got, rows)
		}
		c.run(end)
		small.expect("SELECT count(n) FROM t WHERE n >= 0", fmt.Sprint(n*rows))
	}
	if got := load("DELETE FROM t", 2); got != 0 {
		t.Errorf("%d entries of an index that others read were logged as versions", got)
	}
	c.run("ROLLBACK PREPARED 'p'")
	small.expect("SELECT count(n), max(n) FROM t WHERE n >= 0", fmt.Sprint(rows, " 1"))
}
