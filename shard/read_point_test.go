package shard

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestPoint reads rows by their whole key in the ways that go without operators, and in
// some that only look like it.
func TestPoint(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	s, other := db.session(), db.session()
	s.run("CREATE TABLE t (a bigint, b text, v int, PRIMARY KEY (a, b))")
	s.run("INSERT INTO t VALUES (1, 'x', 10), (1, 'y', 11), (2, 'x', 20)")
	s.expect("SELECT v, b FROM t WHERE b = 'y' AND a = 1", "11 y")
	s.expect("SELECT v FROM t WHERE a = 1 AND b = 'z'", "")
	s.expect("SELECT v FROM t WHERE a = 1 AND b = NULL", "")
	s.expect("SELECT v FROM t WHERE a = 1 AND b = 'y' AND v = 12", "")
	s.expect("SELECT v FROM t WHERE a = 1 AND a = 2 AND b = 'x'", "")
	s.run("ALTER TABLE t ADD COLUMN w text DEFAULT 'w'")
	s.expect("SELECT w, v, w FROM t WHERE a = 2 AND b = 'x'", "w 20 w")

	s.run("PREPARE q AS SELECT v FROM t WHERE a = $1 AND b = $2")
	s.expect("EXECUTE q (1, 'x')", "10")
	s.expect("EXECUTE q (1, NULL)", "")

	s.run("BEGIN")
	s.run("UPDATE t SET v = 12 WHERE a = 1 AND b = 'y'")
	s.run("DELETE FROM t WHERE a = 2 AND b = 'x'")
	s.expect("SELECT v FROM t WHERE a = 1 AND b = 'y'", "12")
	s.expect("SELECT v FROM t WHERE a = 2 AND b = 'x'", "")
	other.expect("SELECT v FROM t WHERE a = 1 AND b = 'y'", "11")
	s.run("ROLLBACK")
	s.expect("SELECT v FROM t WHERE a = 2 AND b = 'x'", "20")

	s.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
	s.expect("SELECT v FROM t WHERE a = 1 AND b = 'x'", "10")
	other.run("UPDATE t SET v = 13 WHERE a = 1 AND b = 'x'")
	s.expect("SELECT v FROM t WHERE a = 1 AND b = 'x'", "10")
	s.run("DECLARE c CURSOR FOR SELECT v FROM t WHERE a = 1 AND b = 'x'")
	s.expect("FETCH ALL FROM c", "10")
	s.expect("FETCH ALL FROM c", "")
	s.run("COMMIT")
	s.expect("SELECT v FROM t WHERE a = 1 AND b = 'x'", "13")

	s.run("BEGIN")
	s.run("DECLARE h SCROLL CURSOR WITH HOLD FOR SELECT v FROM t WHERE a = 1 AND b = 'x'")
	s.run("COMMIT")
	s.expect("FETCH ALL FROM h", "13")
	s.expect("FETCH BACKWARD ALL FROM h", "13")
}
