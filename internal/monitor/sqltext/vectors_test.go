package sqltext

import (
	"strings"
	"testing"
)

func TestLiftVectors(t *testing.T) {
	expand := strings.NewReplacer("VEC", strings.Repeat("0.5, ", 15)+"-1e-05", "OTHER", strings.Repeat("2,", 15)+"2", "TINY", strings.Repeat("1,", 15)+"1e-50")
	for text, want := range map[string]string{
		`SELECT e <=> '[VEC]' FROM t ORDER BY e <=> '[VEC]'LIMIT 1`:           `SELECT e <=> $1 FROM t ORDER BY e <=> $1 LIMIT 1`,
		`/* a */ (select '[VEC]'::vector(16), $2, '[OTHER]')`:                 `/* a */ (select $3::vector(16), $2, $4)`,
		`WITH q AS (VALUES (CAST(array [VEC] AS public.vector(16)))) TABLE q`: `WITH q AS (VALUES (CAST($1 AS public.vector(16)))) TABLE q`,
		`SELECT ARRAY[VEC]::halfvec, '$5', "$6" -- $7`:                        `SELECT $1::halfvec, '$5', "$6" -- $7`,

		`SELECT '[VEC]' FROM t WHERE a = 'x' AND m->>'k'='' OR b = 'x'OR c`: `SELECT $1 FROM t WHERE a = $2 AND m->>'k'=$3 OR b = $2 OR c`,
		`SELECT '[VEC]', a <= 'x', a != 'x', f(a => 'x', b := 'x')`:         `SELECT $1, a <= 'x', a != 'x', f(a => 'x', b := 'x')`,
		"SELECT '[VEC]', a = 'x''y', a = E'x', a = 'x'\n'y', a = 'x":        "SELECT $1, a = 'x''y', a = E'x', a = 'x'\n'y', a = 'x",
		"SELECT '[VEC]', date -- =\n'2020-01-01', a = '":                    "SELECT $1, date -- =\n'2020-01-01', a = '",

		`SELECT a[1] = 'x'`:              "",
		`SELECT '[VEC]'::vector(3)`:      "",
		`SELECT ARRAY[VEC]`:              "",
		`SELECT ARRAY[VEC]::real[]`:      "",
		`SELECT ARRAY[TINY]::vector`:     "",
		`SELECT ARRAY[VEC, x]::vector`:   "",
		`SELECT ARRAY[VEC, 1e`:           "",
		`SELECT E'[VEC]', $$'[VEC]'$$`:   "",
		`SELECT 'a''[VEC]'`:              "",
		`SELECT '[VEC]''a'`:              "",
		"SELECT '[VEC]'\n'a'":            "",
		`SELECT 1 /* '[VEC]' */`:         "",
		`SELECT '[VEC`:                   "",
		`SELECT '[`:                      "",
		`SELECT '[]', '["a"]'`:           "",
		`INSERT INTO t VALUES ('[VEC]')`: "",
	} {
		got := ""
		if l := LiftVectors(expand.Replace(text), 0); l != nil {
			got = l.Text
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	if l := LiftVectors(expand.Replace(`SELECT '[VEC]'`), 2); l.Text != "SELECT $3" || l.First != 3 {
		t.Errorf("after two declared parameters: %+v", l)
	}
}
