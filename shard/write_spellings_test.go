package shard

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestSpellingsAreStored holds that every way to write a row keeps its spellings.
func TestSpellingsAreStored(t *testing.T) {
	s := openSQL(t, vfs.NewMem()).session()
	s.run("CREATE EXTENSION cube; CREATE TYPE pair AS (r numrange, c char(2))")
	s.run("CREATE TABLE t (id int PRIMARY KEY, b bpchar, r numrange[], c cube, p pair)")
	const (
		values = `'a ', '{"[1.50,2)"}', '(2),(1)', ROW('[1.0,2)', 'x')::pair`
		want   = `a ;{"[1.50,2)"};(2),(1);("[1.0,2)","x ")`
	)
	s.run("INSERT INTO t VALUES (0, " + values + "); INSERT INTO t VALUES (1)")
	s.run("UPDATE t SET (b, r, c, p) = (" + values + ") WHERE id = 1")
	s.run("INSERT INTO t SELECT i, " + values + " FROM generate_series(2, 500) i")
	s.expect("SELECT DISTINCT concat_ws(';', b, r, c, p) FROM t", want)
	s.run(`CREATE TABLE added (id int PRIMARY KEY); INSERT INTO added VALUES (1);
		ALTER TABLE added ADD b bpchar DEFAULT 'a ', ADD r numrange[] DEFAULT '{"[1.50,2)"}', ADD c cube DEFAULT '(2),(1)',
			ADD p pair DEFAULT '("[1.0,2)",x)'`)
	s.expect("SELECT concat_ws(';', b, r, c, p) FROM added", want)
}

// TestReplacedViewLosesLengths replaces a view whose columns are character(n), as release 0.6.0 stored them for this query.
func TestReplacedViewLosesLengths(t *testing.T) {
	s := openSQL(t, vfs.NewMem()).session()
	const modifiers = "SELECT string_agg(atttypmod::text, ' ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = 'v'::regclass AND attnum > 0"
	s.run("CREATE TABLE t (c char(2)); CREATE VIEW v AS SELECT c AS fits, c FROM t")
	s.expect(modifiers, "6 6")
	s.run("CREATE OR REPLACE VIEW v AS SELECT coalesce(c, 'x') AS fits, c FROM t UNION SELECT 'y', 'y'")
	s.expect(modifiers, "-1 -1")
}

func TestRetypedArrayKeepsItsBlanks(t *testing.T) {
	s := openSQL(t, vfs.NewMem()).session()
	s.run("CREATE TABLE t (id int PRIMARY KEY, a char(3)[]); INSERT INTO t VALUES (1, '{x}')")
	s.run("ALTER TABLE t ALTER a TYPE bpchar[]")
	s.expect("SELECT a FROM t", `{"x  "}`)
}

// TestTrigramsUnderC holds that a match which folds only ASCII still uses an index of trigrams.
func TestTrigramsUnderC(t *testing.T) {
	s := openSQL(t, vfs.NewMem()).session()
	s.run(`CREATE EXTENSION pg_trgm; CREATE TABLE t (id int PRIMARY KEY, w text COLLATE "C"); CREATE INDEX trigrams ON t USING gin (w gin_trgm_ops)`)
	s.run("INSERT INTO t VALUES (1, 'ÉCOLE'), (2, 'éCOLE'), (3, 'other'); SET enable_seqscan = off")
	for _, cond := range []string{"w ILIKE '%école%'", "w ~* 'école'", `w ~ 'éCOL\w'`} {
		s.expect("SELECT id FROM t WHERE "+cond, "2")
		if plan := s.run("EXPLAIN SELECT id FROM t WHERE " + cond); !strings.Contains(plan, "trigrams") {
			t.Errorf("%s uses no index:\n%s", cond, plan)
		}
	}
}
