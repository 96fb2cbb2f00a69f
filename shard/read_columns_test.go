package shard

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestColumns asks the same of a table read as columns and, behind OFFSET 0, as rows.
func TestColumns(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	s := db.session()
	s.run(`CREATE TABLE t (id int PRIMARY KEY, a bigint, b smallint, f float8, r float4, s text, n numeric, d date, ts timestamptz, o bool, j jsonb)`)
	s.run(`INSERT INTO t SELECT i, CASE WHEN i % 7 > 0 THEN i * 1003 % 97 END, i % 5, CASE i % 11 WHEN 0 THEN NULL WHEN 1 THEN 'NaN' ELSE i / 8.0 END,
		i / 4.0, CASE WHEN i % 6 > 0 THEN 'text ' || i % 13 END, i / 10.0, date '2020-01-01' + i % 40, timestamptz '2020-01-01' + i * interval '1 hour',
		CASE WHEN i % 3 > 0 THEN i % 2 = 0 END, jsonb_build_object('i', i % 4) FROM generate_series(1, 3000) i`)
	s.run("CREATE TABLE u (k bigint, w int, note text)")
	s.run("INSERT INTO u SELECT i % 60, i, 'note ' || i FROM generate_series(1, 200) i")
	s.run("INSERT INTO u VALUES (NULL, 0, NULL)")
	s.run("CREATE INDEX t_a ON t (a)")
	s.run("ALTER TABLE t ADD COLUMN late int DEFAULT 42")
	s.run("INSERT INTO t (id, a, late) SELECT i, 9223372036854775807, NULL FROM generate_series(4001, 4003) i")
	s.run("DELETE FROM t WHERE id % 50 = 0")
	s.run("BEGIN")
	s.run("UPDATE t SET a = -a, s = 'own' WHERE id % 90 = 1")
	for _, q := range []string{
		"SELECT count(*), count(a), sum(a), avg(a), min(a), max(a), sum(b), avg(b) FROM t WHERE true",
		"SELECT count(f), avg(r), min(f), max(f), min(r), max(s), min(s), min(n), max(n), sum(n), max(d), min(ts), sum(late) FROM t WHERE id < 3000",
		"SELECT count(*), sum(f) FROM t WHERE f > 10 AND f <= 200.5 AND b <> 3",
		"SELECT count(*), sum(r) FROM t WHERE 100 >= b AND r < 300 AND d = '2020-01-05' OR s LIKE 'text 1%'",
		"SELECT count(*) FROM t WHERE a = 5", "SELECT count(*), min(id) FROM t WHERE a >= 90 AND o",
		"SELECT count(*) FROM t WHERE a < -9223372036854775808", "SELECT count(*) FROM t WHERE b = NULL", "SELECT count(*) FROM t WHERE f = 'NaN'",
		"SELECT count(*), max(f) FROM t WHERE id > 9999",
		"SELECT a, count(*), sum(b), min(s) FROM t WHERE true GROUP BY a ORDER BY a",
		"SELECT s, o, count(*), avg(f), bool_or(o), string_agg(b::text, '') FROM t WHERE id < 700 GROUP BY s, o ORDER BY s, o",
		"SELECT b + 1, count(*) FILTER (WHERE a > 40), sum(a * 2) FILTER (WHERE o), max(late) FROM t WHERE id < 3500 GROUP BY b + 1 ORDER BY 1",
		"SELECT d, count(DISTINCT a), array_agg(id ORDER BY id DESC) FROM t WHERE id < 200 GROUP BY d ORDER BY d",
		"SELECT j, count(*) FROM t WHERE true GROUP BY j ORDER BY j", "SELECT o, count(*) FROM t WHERE true GROUP BY o ORDER BY o",
		"SELECT count(*), sum(u.w), max(t.s), min(note) FROM t JOIN u ON t.a = u.k WHERE t.b < 4",
		"SELECT count(*), sum(u.w) FROM t JOIN u ON t.a = u.k AND t.b < u.w % 10 WHERE true",
		"SELECT u.k, count(*), max(t.d) FROM u JOIN t ON t.id = u.k WHERE u.w > 20 GROUP BY u.k ORDER BY u.k",
		"SELECT count(*), sum(t.a) FROM u JOIN t ON t.id = u.w WHERE u.k = 3",
		"SELECT count(*) FROM u JOIN t ON t.id = u.w WHERE u.w < 0",
		"SELECT count(*), sum(t.a), max(note) FROM u JOIN t ON t.id = u.w WHERE true",
		"SELECT count(*), count(u.k), sum(u.w), max(t.s), min(note) FROM t LEFT JOIN u ON t.a = u.k WHERE true",
		"SELECT count(*), count(t.id), sum(u.w), max(t.s) FROM u LEFT JOIN t ON t.a = u.k AND t.b = u.w WHERE true",
		"SELECT count(*), count(u.w) FROM t LEFT JOIN u ON t.a = u.k AND u.w < 0 WHERE coalesce(u.w, t.b) > 1",
		"SELECT count(*), count(t.id), count(u.w), max(note) FROM t RIGHT JOIN u ON t.a - 70 = u.k WHERE true",
		"SELECT count(*), max(s) FROM t WHERE EXISTS (SELECT FROM u WHERE u.k = t.a)",
		"SELECT count(*), max(s) FROM t WHERE NOT EXISTS (SELECT FROM u WHERE u.k = t.a AND u.w % 5 = t.b)",
		"SELECT count(*), max(note) FROM u WHERE NOT EXISTS (SELECT FROM t WHERE t.a - 70 = u.k)",
	} {
		s.expect(q, s.run(rows(q)))
	}
	s.expect(`SELECT sum(CASE id WHEN 2 THEN 0.5 WHEN 3 THEN -1.25 WHEN 4 THEN 1e30 ELSE 9223372036854775807 END) FROM t WHERE id < 7`,
		"1000000000027670116110564327420.25")
	s.refused("SELECT sum(id / (id - 7)) FROM t", "22012")
	s.run("ROLLBACK")
	s.refused("SELECT sum(id / (id - 2501)) FROM t", "22012") // while the scan reads ahead
}

// TestColumnsFewLarge holds that a join of columns looks the partners of few rows up by an index, a part
// of them after the other where memory is short.
func TestColumnsFewLarge(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	s := db.session()
	s.run("CREATE TABLE t (id int PRIMARY KEY, a int)")
	s.run("INSERT INTO t SELECT i, i * 3 FROM generate_series(1, 5000) i")
	s.run("CREATE TABLE u (k int, note text)")
	s.run("INSERT INTO u SELECT i * 7, i || repeat('x', 300000) FROM generate_series(1, 40) i")
	s.run("SET work_mem = '64kB'")
	q := "SELECT count(*), sum(t.a), max(length(note)), min(left(note, 5)) FROM u JOIN t ON t.id = u.k WHERE u.k > 0"
	s.expect(q, "40 17220 300002 10xxx")
	if out := s.run("EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) " + q); !strings.Contains(out, "Seq Scan on t (never executed)") {
		t.Errorf("the right side was read: %s", out)
	}
}

// rows makes a query read its tables as rows.
func rows(q string) string {
	for _, name := range []string{"t", "u"} {
		for _, word := range []string{"FROM ", "JOIN "} {
			q = strings.ReplaceAll(q, word+name+" ", word+"(SELECT * FROM "+name+" OFFSET 0) "+name+" ")
		}
	}
	return q
}
