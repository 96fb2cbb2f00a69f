package shard

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// openSpilling opens a shard whose transactions go to files almost at once.
func openSpilling(t *testing.T, fs vfs.FS) *sqlShard {
	t.Helper()
	return sqlOn(t, openSlots(t, fs, testSlots, func(o *Options) { o.TxSpillBytes, o.SegmentBytes = 4<<10, 4<<20 }))
}

// TestLargeTransaction holds that a transaction which does not fit in memory sees what it did,
// goes back to savepoints, keeps keys unique, and is seen by others all at once or never.
func TestLargeTransaction(t *testing.T) {
	fs := syncedRoot(t)
	s := openSpilling(t, fs)
	defer func() { closeShard(t, s.Shard) }()
	c, other := s.session(), s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, x text UNIQUE, n int)")
	c.run("INSERT INTO t SELECT i, 'old' || i, 0 FROM generate_series(1, 300) i")
	for round := range 3 {
		c.run("BEGIN")
		c.run("INSERT INTO t SELECT i, 'new' || i, 0 FROM generate_series(301, 900) i")
		c.run("SAVEPOINT a; UPDATE t SET n = n + 1; DELETE FROM t WHERE id % 3 = 0")
		c.expect("SELECT count(*), sum(n), min(x), max(id) FROM t", "600 600 new301 899")
		c.run("SAVEPOINT b; DELETE FROM t; INSERT INTO t SELECT * FROM t")
		c.expect("SELECT count(*) FROM t", "0")
		c.run("ROLLBACK TO b")
		c.refused("INSERT INTO t VALUES (1000, 'new400', 0)", "23505")
		c.run("ROLLBACK TO a")
		c.expect("SELECT count(*), sum(n) FROM t", "900 0")
		c.run("INSERT INTO t SELECT id, x, 5 FROM t WHERE id > 200 ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n")
		c.expect("SELECT sum(n), sum(id * n) FROM t", fmt.Sprint(700*5, " ", 5*(200*700+700*701/2)))
		other.expect("SELECT count(*), sum(n) FROM t", "300 0")
		if round < 2 {
			c.run("ROLLBACK")
			other.expect("SELECT count(*), sum(n) FROM t", "300 0")
		}
	}
	c.run("COMMIT")
	other.expect("SELECT count(*), sum(n) FROM t", "900 3500")
	other.run("UPDATE t SET n = 1")                         // nothing is locked
	eventually(t, "the removal of the files", func() bool { // a commit may be answered before its transaction has ended
		files, err := fs.List(fs.PathJoin("data", spillDir))
		return err == nil && len(files) == 0
	})
	closeShard(t, s.Shard)
	s = openSpilling(t, crashed(fs))
	s.session().expect("SELECT count(*), sum(n) FROM t", "900 900")
}

// TestManyLocks holds that a transaction with very many locks keeps few in the lock table,
// that others wait for just its rows, and that a savepoint takes back what was locked since.
func TestManyLocks(t *testing.T) {
	s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) { o.TxSpillBytes = 512 << 10 }))
	defer closeShard(t, s.Shard)
	c, other := s.session(), s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, x int UNIQUE); CREATE TABLE u (id int PRIMARY KEY)")
	c.run("INSERT INTO t SELECT i, i FROM generate_series(1, 3000) i")
	other.run("SET lock_timeout = 10")

	other.run("BEGIN; UPDATE t SET x = -1 WHERE id = 1")
	c.run("BEGIN; UPDATE t SET x = x WHERE id > 1")
	other.run("UPDATE t SET x = -2 WHERE id = 1; COMMIT") // nobody is kept out by force
	c.run("UPDATE t SET x = x WHERE id > 1; UPDATE t SET x = x WHERE id = 5")
	if n := len(s.locks.List()); n > 1000 {
		t.Errorf("%d locks are left", n)
	}
	other.refused("DELETE FROM t WHERE id = 2999", "55P03")
	other.run("INSERT INTO t VALUES (-6, -6)")
	other.run("INSERT INTO u VALUES (1)")
	other.expect("SELECT x FROM t WHERE id = 7", "7")
	c.run("ROLLBACK")
	other.run("INSERT INTO t VALUES (-5, -5)")

	c.run("BEGIN; INSERT INTO u VALUES (2); SAVEPOINT a; SELECT 1 FROM t FOR UPDATE; UPDATE t SET x = x WHERE id = 9")
	other.refused("UPDATE t SET x = 0 WHERE id = 3", "55P03")
	c.run("ROLLBACK TO a")
	other.run("UPDATE t SET x = 0 WHERE id = 3")
	c.run("UPDATE t SET x = x WHERE id = 4")
	other.refused("UPDATE t SET x = 1 WHERE id = 4", "55P03")
	other.refused("INSERT INTO u VALUES (2)", "55P03")
	c.run("COMMIT")
}
