package filterterm

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// table has the document in m, j and s.
var table = &catalog.Relation{Name: "t", Columns: []catalog.Column{
	{Num: 1, Name: "m", Type: types.T(types.JSONBOID)},
	{Num: 2, Name: "j", Type: types.T(types.JSONOID)},
	{Num: 3, Name: "s", Type: types.T(types.TextOID)},
	{Num: 4, Name: "n", Type: types.T(types.Int4OID)},
	{Num: 5, Name: "tags", Type: types.T(types.ArrayOf(types.TextOID))},
	{Num: 6, Name: "b", Type: types.T(types.BoolOID)},
}}

type analyzer struct{ env binder.Env }

func newAnalyzer(t *testing.T) analyzer {
	cat, _, err := catalog.Bootstrap("db", "admin", "")
	if err != nil {
		t.Fatal(err)
	}
	return analyzer{binder.Env{Catalog: cat, SearchPath: []string{"public"}, Builtin: &builtin.Context{}}}
}

// analyze returns the terms of a filter over table, and its test.
func (a analyzer) analyze(text string) ([]Term, func(types.Row) (bool, error), error) {
	parsed, err := sql.ParseExpr(text)
	if err != nil {
		return nil, nil, err
	}
	filter, err := binder.BindExpr(parsed, table, ir.BoolType, a.env)
	if err != nil {
		return nil, nil, err
	}
	ctx, env := context.Background(), &exec.Env{Builtin: &builtin.Context{}}
	test, err := exec.CompileFilter(ctx, filter, env)
	scan := &ir.Scan{Rel: table, Attrs: []int{0, 1, 2, 3, 4, 5}, Filter: filter}
	return Of(scan, func(e ir.Expr) (types.Value, error) { return exec.EvalConst(ctx, e, env) }), test, err
}

func TestTermsOfSpellings(t *testing.T) {
	a := newAnalyzer(t)
	for want, filters := range map[string][]string{
		"m ->> 'k': 1": {
			`m ->> 'k' = 'x'`, `'x' = m ->> ('k' || '')`, `m -> 'k' = '"x"'`, `m['k'] = '"x"'`, `m #>> '{k}' = 'x'`, `m @> '{"k": "x"}'`,
			`'{"k": ["x"]}' <@ m`, `m -> 'k' ? 'x'`, `m -> 'k' ->> 0 = 'x'`, `m @@ '$.k == "x"'`, `m @? '$.k ? (@ == "x")'`,
			`m @? 'strict $ ? (@.k[*] == "x")'`, `jsonb_path_match(m, '$.k == $v', '{"v": "x"}')`, `jsonb_extract_path_text(m, 'k') = 'x'`,
			`(m ->> 'k')::varchar = 'x'`, `m ->> 'k' IS NOT DISTINCT FROM 'x'`, `(m ->> 'k' = 'x') IS TRUE`,
			`'x' IS NULL OR m ->> 'k' = 'x'`,
			`CASE WHEN 'x' IS NULL THEN m ->> 'k' IS NULL ELSE m ->> 'k' = 'x' END`, `CASE WHEN n > 0 THEN m ->> 'k' = 'x' END`,
			`CASE length(now()::text) WHEN 0 THEN true WHEN 1 THEN true ELSE m ->> 'k' = 'x' END`, `m ->> 'k' IN ('1', '1.0') AND n > 1`,
		},
		"m ->> 'k': 2": {
			`m ->> 'k' IN ('x', 'y', NULL)`, `m ->> 'k' = ANY ('{x,y}')`, `m ->> 'k' = 'x' OR m @> '{"k": 1}'`, `m -> 'k' ?| '{x,y}'`,
			`m @@ '$.k == "x" || $.k == 2'`, `jsonb_path_match(m, '$.k == $v', '{"v": ["x", "y"]}')`,
		},
		"j -> 'a' ->> 'k': 1":   {`j -> 'a' ->> 'k' = 'x'`, `j::jsonb @@ '$.a.k == "x"'`, `(j -> 'a')::jsonb @> '{"k": true}'`},
		"(j ->> 'k')::uuid: 1":  {`(j ->> 'k')::uuid = md5('')::uuid`},
		"s ->> 'k': 1":          {`s::jsonb ->> 'k' = 'x'`},
		"n: 1":                  {`n = 1`, `n::bigint = 1`, `n::text = '1'`, `n = 1 AND s LIKE 'x%' OR n = 1 AND b`},
		"n: 0":                  {`n = ANY ('{}')`},
		"b: 1":                  {`b`, `NOT b`, `b IS TRUE`, `b = false`},
		"tags: 1":               {`tags @> '{x,y}'`, `'x' = ANY (tags)`, `tags && '{x}'`},
		"m ->> 'k': 1, n: 2":    {`m @> '{"k": 1}' AND n IN (1, 2)`, `CASE WHEN m ->> 'k' = 'x' THEN n = 1 OR n = 2 END`},
		"m ->> 'a': 1, tags: 2": {`m @@ '$.a == 1 && $.b > 1' AND tags && '{x,y}'`},
		"": {
			`n = 1 OR b`, `n <> 1`, `NOT (n = 1)`, `m ->> 'k' IS NULL`, `m ->> 'k' = s`, `m ->> s = 'x'`, `m ->> 'k' = '[1]'`, `m @> '{}'`,
			`m #>> '{k,0}' = 'x'`, `m @? '$.k == "x"'`, `m @@ '$.k.size() == 1'`, `n = (random() * 2)::int`, `lower(s) = 'x'`, `false`,
			`s::varchar(1) = 'x'`, `n IS NOT DISTINCT FROM NULL`, `tags @> '{}'`, `n = 1 / (length(now()::text) * 0)`,
		},
	} {
		for _, filter := range filters {
			terms, _, err := a.analyze(filter)
			var got []string
			for _, term := range terms {
				got = append(got, fmt.Sprintf("%s: %d", term.Field.Describe(table.Columns[term.Field.Column].Name), len(term.Keys)))
			}
			if err != nil || strings.Join(got, ", ") != want {
				t.Errorf("%s has the terms %q, %v; want %q", filter, got, err, want)
			}
		}
	}
}

func TestKeysOfRows(t *testing.T) {
	field := Field{json: true}.below("k")
	x, one := field.textKey("x"), field.textKey("1")
	for document, want := range map[string][]Key{
		`{"k": "x"}`: {x}, `{"k": 1, "k": "x"}`: {x}, `[{"k": [1.0, ["1e0"]]}]`: {one}, `{"k": {"x": 2}}`: {x},
		`{"a": {"k": 1}}`: {Absent}, `{"k": []}`: {Absent}, `{"k": "x", "a": "\u0000"}`: {Unknown}, `{"k"`: {Unknown},
	} {
		if got := field.AppendKeys(nil, types.Text(document)); !slices.Equal(got, want) {
			t.Errorf("%s has the keys %x, want %x", document, got, want)
		}
	}
}

// The values are few, so that drawn filters often match drawn rows.
var (
	scalars = rapid.SampledFrom([]string{
		`"x"`, `"\u0078"`, `"k"`, `1`, `1.0`, `1e0`, `0.6`, `-0`, `0`, `"1"`, `" 1"`, `"01"`, `"1.0"`, `true`, `"true"`, `"t"`,
		`null`, `"null"`, `"[1]"`,
	})
	texts = rapid.SampledFrom([]string{`x`, `k`, `1`, `1.0`, `1e0`, `0`, `-0`, ` 1`, `true`, `null`, `[1]`, `{}`})
	names = rapid.SampledFrom([]string{"k", "k", "k", "a", "0"})
)

func drawJSON(t *rapid.T, depth int) string {
	var members []string
	kind := rapid.IntRange(0, 3).Draw(t, "kind")
	if depth == 0 || kind == 0 {
		return scalars.Draw(t, "scalar")
	}
	for range rapid.IntRange(0, 3).Draw(t, "members") {
		member := drawJSON(t, depth-1)
		if kind > 1 {
			member = `"` + names.Draw(t, "name") + `": ` + member
		}
		members = append(members, member)
	}
	if kind > 1 {
		return "{" + strings.Join(members, ", ") + "}"
	}
	return "[" + strings.Join(members, ", ") + "]"
}

// grammar has the alternatives of each placeholder. The first one of each is not recursive.
var grammar = map[string][]string{
	"FILTER": {
		"TEST", "TEST", "TEST", "(FILTER AND FILTER)", "(FILTER OR FILTER)", "(NOT FILTER)", "(FILTER) IS TRUE", "((FILTER) = false)",
		"CASE WHEN FILTER THEN FILTER END", "CASE WHEN FILTER THEN FILTER ELSE FILTER END",
		"CASE n WHEN 0 THEN FILTER WHEN 1 THEN FILTER END",
	},
	"TEST": {
		"STRING = 'WORD'", "STRING IN ('WORD', 'WORD', NULL)", "STRING IS NOT DISTINCT FROM 'WORD'", "STRING IS NULL",
		"BINARY = 'DOCUMENT'",
		"(STRING)::int = 1", "(STRING)::numeric = 1", "(STRING)::float8 IN (0, 1)", "(STRING)::bool", "(BINARY)::int = 1", "(BINARY)::bool",
		"BINARY @> 'DOCUMENT'", "'DOCUMENT' <@ BINARY", "BINARY ? 'WORD'", "BINARY ?| ARRAY['WORD', 'WORD']",
		"BINARY ?& ARRAY['WORD', NULL]",
		"BINARY @@ 'MODE PREDICATE'", "BINARY @? 'MODE ROUTE'", "BINARY @? 'MODE PREDICATE'",
		`jsonb_path_match(BINARY, 'MODE ROUTE == $v', '{"v": DOCUMENT}')`,
		`jsonb_path_exists(BINARY, 'MODE ROUTE ? (@ == $v)', '{"v": DOCUMENT}')`,
		"n = 1", "n::text = 'WORD'", "n IS NOT DISTINCT FROM NULL", "b", "true", "NULL::bool",
		"tags @> ARRAY['WORD', 'WORD']", "tags @> ARRAY[NULL, 'WORD']", "tags && ARRAY['WORD', 'WORD']", "'WORD' = ANY (tags)",
		"tags <@ ARRAY['WORD']",
	},
	"BINARY": {
		"m", "m", "m", "j::jsonb", "s::jsonb", "(EITHER -> 'NAME')::jsonb", "(EITHER -> 0)::jsonb", "(BINARY)['NAME']",
		"(BINARY #> '{NAME}')",
	},
	"EITHER": {"j", "m::json", "BINARY", "(EITHER -> 'NAME')"},
	"STRING": {
		"(EITHER ->> 'NAME')", "(EITHER ->> -1)", "(EITHER #>> '{NAME,NAME}')", "(EITHER #>> '{}')",
		"jsonb_extract_path_text(BINARY, 'NAME')", "s",
	},
	"MODE": {"lax", "lax", "strict"},
	"ROUTE": {
		`$."NAME"`, "$", `ROUTE."NAME"`, "ROUTE[*]", "ROUTE[0]", "ROUTE.*", "ROUTE.size()",
		`ROUTE ? (@."NAME" == SCALAR)`, "ROUTE ? (PREDICATE)",
	},
	"PREDICATE": {
		"ROUTE == SCALAR", "SCALAR == ROUTE", "ROUTE != SCALAR", "(PREDICATE && PREDICATE)", "(PREDICATE || PREDICATE)", "!(PREDICATE)",
		"exists(ROUTE)", "(PREDICATE) is unknown", "ROUTE == ROUTE",
	},
}

// expand replaces the placeholders of a text.
func expand(t *rapid.T, text string, depth int) string {
	for _, name := range []string{
		"FILTER", "TEST", "STRING", "BINARY", "EITHER", "MODE", "PREDICATE", "ROUTE", "DOCUMENT",
		"SCALAR", "WORD", "NAME",
	} {
		before, after, found := strings.Cut(text, name)
		if !found {
			continue
		}
		var part string
		switch choices := grammar[name]; {
		case name == "DOCUMENT":
			part = drawJSON(t, 2)
		case choices == nil:
			part = map[string]*rapid.Generator[string]{"SCALAR": scalars, "WORD": texts, "NAME": names}[name].Draw(t, name)
		case depth == 0:
			part = expand(t, choices[0], 0)
		default:
			part = expand(t, rapid.SampledFrom(choices).Draw(t, name), depth-1)
		}
		return expand(t, before, depth) + part + expand(t, after, depth)
	}
	return text
}

func drawRow(t *rapid.T) (row types.Row) {
	document := drawJSON(t, 3)
	tags := fmt.Sprintf("{%q,%q}", texts.Draw(t, "tag"), texts.Draw(t, "tag"))
	bit := rapid.SampledFrom([]string{"0", "1"})
	for i, text := range []string{document, document, document, bit.Draw(t, "n"), tags, bit.Draw(t, "b")} {
		v, err := types.ParseText(table.Columns[i].Type, text, nil)
		if err != nil {
			t.Fatal(err)
		}
		if rapid.IntRange(0, 15).Draw(t, "null") == 15 {
			v = types.Null
		}
		row = append(row, v)
	}
	return row
}

// TestTermsAdmitMatches holds the package's invariant for drawn filters and rows.
func TestTermsAdmitMatches(t *testing.T) {
	a, admitted := newAnalyzer(t), 0
	rapid.Check(t, func(t *rapid.T) {
		rows := rapid.SliceOfN(rapid.Custom(drawRow), 40, 40).Draw(t, "rows")
		for range 40 {
			filter := expand(t, "FILTER", 5)
			terms, test, err := a.analyze(filter)
			if err != nil {
				t.Fatalf("%s: %v", filter, err)
			}
			for _, row := range rows {
				if pass, err := test(row); !pass || err != nil {
					continue
				}
				for _, term := range terms {
					if admitted++; !term.Admits(row[term.Field.Column]) {
						t.Fatalf("%s passes %v, which its term %+v rejects", filter, row, term)
					}
				}
			}
		}
	})
	if t.Log(admitted); admitted < 100 {
		t.Errorf("only %d terms were tested on a matching row", admitted)
	}
}

func TestDuplicateKeys(t *testing.T) {
	field := Field{json: true}.below("a").below("b")
	term := Term{Field: field, Keys: []Key{field.textKey("1")}}
	if !term.Admits(types.Text(`{"a": {"b": 1}, "a": {"c": 2}}`)) {
		t.Error("a path through an earlier duplicate key is not admitted")
	}
}
