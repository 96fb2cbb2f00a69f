package shard

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestExact holds that a condition finds the same rows through indexes, which may answer it
// whole, in part or only nearly, as by looking at all rows, in a table of one unit and of many.
func TestExact(t *testing.T) {
	for _, slots := range []int{1, testSlots} {
		s := sqlOn(t, openSlots(t, vfs.NewMem(), slots)).session()
		s.run("CREATE TABLE t (id bigint PRIMARY KEY, k int, d int, name text, code char(4), f float4, at date)")
		s.run(`INSERT INTO t SELECT i, nullif(i % 50, 7), i % 9, 'n' || i % 40, 'c' || i % 30, i * 0.1, date '2026-01-01' + i % 60
			FROM generate_series(1, 3000) i`)
		for _, key := range []string{"k", "d DESC, k", "name", "code", "f", "at"} {
			s.run("CREATE INDEX ON t (" + key + ")")
		}
		s.run("VACUUM ANALYZE t")
		s.run("UPDATE t SET k = k + 1 WHERE id % 100 = 3")
		for _, cond := range []string{
			"k BETWEEN 3 AND 4", "k > 47", "k < 2", "4 >= k AND 3 <= k", "k = 8::bigint", "k > 3 AND k > 45", "k = 5 AND id < 1000", "k = 5 AND k IS NOT NULL",
			"k = ANY ('{3,4}')", "k = ANY (ARRAY[3])", "k IN (3, 4) AND d = 2", "d = 3 AND k BETWEEN 10 AND 12", "d = 3 AND k < 10", "(d, k) = (3, 12)", "k = 3 OR k = 4",
			"name = 'n7'", "name >= 'n38' AND name < 'n4'", "code = 'c7'", "code = 'c7'::text", "f < 0.35", "f = 0.3", "at = '2026-01-05'", "at < timestamp '2026-01-02 12:00'",
			"id BETWEEN 5 AND 9", "id = 5", "k = NULL", "k BETWEEN 4 AND 3", "k < 3.5",
		} {
			query := "SELECT id, d FROM t WHERE " + cond + " ORDER BY id"
			s.run("SET enable_indexscan = off")
			want := s.run(query)
			s.run("SET enable_indexscan = on")
			s.run("SET enable_seqscan = off")
			s.expect(query, want)
			s.run("SET enable_seqscan = on")
			s.expect(query, want)
		}
	}
}
