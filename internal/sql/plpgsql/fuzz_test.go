package plpgsql

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// FuzzBody checks that the parser answers any body with a program or a client error.
func FuzzBody(f *testing.F) {
	for _, body := range []string{
		"BEGIN END",
		"#variable_conflict use_column\n<<l>> DECLARE a int[] NOT NULL := '{}'; r t%ROWTYPE; v CONSTANT t.c%TYPE = 1; b ALIAS FOR $1; BEGIN a[1] := n; r.x[2:3] = l.v; END l;",
		"BEGIN IF n > 0 THEN RETURN 1; ELSIF n < 0 THEN NULL; ELSE CASE n WHEN 1, 2 THEN PERFORM 1; ELSE RETURN NEXT n; END CASE; END IF; END",
		"DECLARE r record; BEGIN <<x>> FOR i IN REVERSE 9..1 BY 2 LOOP EXIT x WHEN i = 1; END LOOP; FOR r IN EXECUTE 'a' USING n LOOP CONTINUE; END LOOP; FOREACH n SLICE 1 IN ARRAY '{}' LOOP END LOOP; WHILE true LOOP END LOOP; END",
		"DECLARE c SCROLL CURSOR (k int) FOR SELECT k; d refcursor; BEGIN OPEN c(k := 1); FETCH ABSOLUTE 2 FROM c INTO n; MOVE LAST IN c; CLOSE c; OPEN d FOR EXECUTE 'a'; FOR r IN c(1) LOOP END LOOP; END",
		"BEGIN RAISE NOTICE '% %%', n USING HINT = 'h'; ASSERT n > 0, 'm'; EXCEPTION WHEN SQLSTATE '22012' OR others THEN GET STACKED DIAGNOSTICS n = MESSAGE_TEXT; RAISE; END",
		"BEGIN SELECT 1 INTO STRICT n FROM t; INSERT INTO t VALUES (1) RETURNING a INTO n; EXECUTE $q$a$q$ INTO n; CALL p(n); COMMIT AND CHAIN; RETURN QUERY SELECT 1; END",
	} {
		f.Add(body, false)
		f.Add(body, true)
	}
	integer := catalog.TypeRef{Type: types.T(types.Int4OID)}
	f.Fuzz(func(t *testing.T, body string, setOf bool) {
		if !utf8.ValidString(body) || strings.Contains(body, "\x00") { // the protocol refuses these
			return
		}
		_, err := Analyze(&catalog.Function{
			Name: "f", Language: "plpgsql", Source: body, Result: integer, SetOf: setOf,
			Params: []catalog.Parameter{{Name: "n", Mode: catalog.ModeIn, TypeRef: integer}},
		})
		var e *types.Error
		if err != nil && (!errors.As(err, &e) || strings.HasPrefix(e.Code, "XX")) {
			t.Fatalf("%q: %v", body, err)
		}
	})
}
