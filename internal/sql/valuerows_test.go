package sql

import (
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

var (
	plainValues = []string{
		"0", "-0", "007", "42", "-2147483648", "2147483648", "0099999999999", "123456789012345678901234567890", "1.50", "-0.0", "1e-05", "2.5E+3",
		"''", "'a'", "'it''s'", "''''", `'\'`, "'), (1'", "'--'", "'größe'", "'a\nb'", "NULL", "null", "True", "FALSE", "default", "$1", "$012",
		"'[1,2]'::vector", "'{}'::JSONB", "$2::integer", "NULL::timestamp", "1::bigint", "1.5::real", "'1 day'::interval",
	}
	otherValues = []string{
		"-1::text", "- 1", "--1\n", "+1", "1.", ".5", "1e", "1a", "0x1F", "1_000", "1..2", "$", "$a$b$a$", "$99999999999", "$1a", `E'\''`, "'a'\n'b'", "'a' 'b'",
		"x'1F'", "now()", "(1)", "1 + 1", "nulls", "", "'", "/* ), ( */ 1", "1::char", "1::", "1::int[]", "1::numeric(3)", "1::double precision",
		"1::a.b", "1::select", "1::int::text", "default::int", "1 ::int", "1:: int", "1\v",
	}
)

func rowsOf(t *rapid.T, values []string) string {
	value := rapid.Custom(func(t *rapid.T) string {
		space := rapid.SampledFrom([]string{"", "", " ", "\r\n\t"})
		return space.Draw(t, "before") + rapid.SampledFrom(values).Draw(t, "value") + space.Draw(t, "after")
	})
	row := rapid.Map(rapid.SliceOfN(value, 1, 3), func(row []string) string { return "(" + strings.Join(row, ",") + ")" })
	return strings.Join(rapid.SliceOfN(row, valueRowsMin, 8).Draw(t, "rows"), rapid.SampledFrom([]string{",", " ,\n"}).Draw(t, "comma"))
}

var padding = strings.Repeat(" ", valueRowsBytesMin)

func TestPlainRowsSkipTheParser(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.SampledFrom([]string{"", "\n ", "BEGIN; ", "/* ä */ "}).Draw(t, "head") + `INSERT INTO "t" (a, b) VALUES ` + rowsOf(t, plainValues) +
			rapid.SampledFrom([]string{"", ";", ", (now())", " ON CONFLICT (a) DO UPDATE SET b = excluded.b::text RETURNING a; COMMIT"}).Draw(t, "tail") + padding
		want, err := parseLong(text)
		if got := parseValueRows(text); got == nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q is %+v, want %+v, %v", text, got, want, err)
		}
	})
}

// TestValueRowsParseAsTheGrammarDoes also puts rows where they are none, and values that only the parser knows.
func TestValueRowsParseAsTheGrammarDoes(t *testing.T) {
	const insert = "INSERT INTO t VALUES "
	around := [][2]string{
		{insert, ""},
		{insert, " UNION SELECT 1"},
		{insert, " ORDER BY 1 LIMIT 2"},
		{insert, " nonsense"},
		{"INSERT INTO t (VALUES ", ")"},
		{"INSERT INTO t SELECT * FROM (VALUES ", ") v"},
		{"WITH w AS (" + insert, ") " + insert + "(0), (0)"},
		{"EXPLAIN " + insert, ""},
		{"UPDATE t SET (a, b) = (VALUES ", ") WHERE a BETWEEN 1 AND 2"},
		{"SELECT (VALUES ", ") BETWEEN SYMMETRIC 1 AND 2"},
		{"SELECT my_values ", ""},
		{"CREATE FUNCTION f() RETURNS int BEGIN ATOMIC VALUES ", "; END"},
		{"MERGE INTO t USING (VALUES ", ") v ON true WHEN MATCHED THEN DELETE"},
		{"/* " + insert, " */ " + insert + "(0), (0)"},
		{"-- " + insert, "\n" + insert + "(0), (0)"},
		{"SELECT $x$ " + insert, " $x$"},
		{"INSERT INTO t SELECT ' VALUES ", "'"},
		{`INSERT INTO "t VALUES `, `" VALUES (0), (0)`},
	}
	rapid.Check(t, func(t *rapid.T) {
		ends := rapid.SampledFrom(around).Draw(t, "around")
		odd := rapid.SampledFrom([]string{"", ", (%)", ", (1, %), (2)"}).Draw(t, "odd row")
		text := ends[0] + rowsOf(t, plainValues) + strings.Replace(odd, "%", rapid.SampledFrom(otherValues).Draw(t, "odd value"), 1) +
			", " + rowsOf(t, plainValues) + ends[1] + padding
		if got := parseValueRows(text); got != nil {
			if want, err := parseLong(text); !reflect.DeepEqual(got, want) {
				t.Fatalf("%q is %+v, want %+v, %v", text, got, want, err)
			}
		}
	})
}

func BenchmarkValueRows(b *testing.B) {
	text := "INSERT INTO t VALUES " + strings.Repeat("(12345, 7, '2024-01-01 10:00:00', NULL, 123.456, 'abcdefghijklmnopqrstuvwx'), ", 1000) + "(0)"
	b.Run("by=scanner", func(b *testing.B) {
		for b.Loop() {
			parseValueRows(text)
		}
	})
	b.Run("by=parser", func(b *testing.B) {
		for b.Loop() {
			if _, err := parseLong(text); err != nil {
				b.Fatal(err)
			}
		}
	})
}
