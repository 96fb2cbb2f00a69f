package backup

import "testing"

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
