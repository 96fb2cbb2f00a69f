package shard

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestLargeRows reads rows of which few fit into a batch in each way there is to read.
func TestLargeRows(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	s := db.session()
	s.run("CREATE TABLE t (id int PRIMARY KEY, k int, v text)")
	s.run("CREATE INDEX ON t (k)")
	s.run("INSERT INTO t SELECT i, i * 37 % 101, repeat('x', CASE WHEN i % 3 = 0 THEN 10 ELSE 300000 END + i) FROM generate_series(1, 100) i")
	const sums = "SELECT count(*), sum(n), sum(n * k), sum(CASE WHEN k <= last THEN 1 ELSE 0 END) FROM (SELECT k, length(v) n, lag(k) OVER () AS last FROM "
	want := s.run(sums + "(SELECT i * 37 % 101 AS k, repeat('x', CASE WHEN i % 3 = 0 THEN 10 ELSE 300000 END + i) AS v FROM generate_series(1, 100) i ORDER BY 1) t) x")
	s.expect(sums+"(SELECT k, v FROM t WHERE k BETWEEN 0 AND 100 ORDER BY k) t) x", want)
	s.run("SET enable_seqscan = off")
	s.expect(sums+"(SELECT k, v FROM t WHERE k BETWEEN 0 AND 100 ORDER BY k) t) x", want)
	s.run("SET enable_seqscan = on")
	s.expect("SELECT count(*), sum(length(v)) FROM t", s.run("SELECT count(*), sum(length(v)) FROM (SELECT * FROM t OFFSET 0) t"))
}
