package backup

import (
	"fmt"
	"testing"
)

func TestReferencesNameTheSameObjects(t *testing.T) {
	w := newWorld(t, nil, `CREATE TEXT SEARCH CONFIGURATION own (COPY = german); CREATE TEXT SEARCH DICTIONARY words (TEMPLATE = simple);
		CREATE FUNCTION f(int) RETURNS int RETURN 1; CREATE FUNCTION f(text) RETURNS int RETURN 2;
		CREATE TABLE t (c regconfig, d regdictionary[], p regprocedure);
		INSERT INTO t VALUES ('own', ARRAY['words'::regdictionary, 'simple'::regdictionary], 'f(text)')`)
	w.backup()
	w.must(w.restoreAs("again", 0))
	const row = "SELECT concat_ws(' ', c::text, d[1]::text, d[2]::text, p::text) FROM t"
	w.want("again", row, "own words simple f(text)")
}

// TestReferencesOfBranch: the inherited rows of a branch have the OIDs of its parent's objects.
func TestReferencesOfBranch(t *testing.T) {
	w := newWorld(t, nil, `CREATE TEXT SEARCH CONFIGURATION own (COPY = german); CREATE TYPE pair AS (a int);
		CREATE TYPE span AS RANGE (subtype = int);
		CREATE TABLE old (id int CONSTRAINT old_key PRIMARY KEY); CREATE TABLE t (c regconfig, r regclass[], y regtype[]);
		INSERT INTO t VALUES ('own', '{t,old,old_key}', '{pair,pair[],span,span[],t}')`)
	w.exec("heliosdb", "CALL helios.create_branch('dev')")
	w.exec("dev", "ALTER TABLE old RENAME TO renamed")
	w.backup()
	w.must(w.restoreAs("again", 0))
	_, err := w.r.Restore(w.Context(), w.url, RestoreOptions{Database: "dev", As: "apart"})
	w.must(err)
	const row = `SELECT concat_ws(' ', c = 'own'::regconfig, r = '{t,%s,old_key}'::regclass[],
		y = '{pair,pair[],span,span[],t}'::regtype[]) FROM t`
	w.want("again", fmt.Sprintf(row, "old"), "t t t")
	w.want("apart", fmt.Sprintf(row, "renamed"), "t t t")
}
