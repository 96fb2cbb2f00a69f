package sql

import (
	"os"
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestNewerKeywordsAreListed compares the parser's keywords with those of PostgreSQL 15.
func TestNewerKeywordsAreListed(t *testing.T) {
	data, err := os.ReadFile("builtin/data/keywords.tsv")
	if err != nil {
		t.Fatal(err)
	}
	older := makeSet(string(data))
	for word := range keywords {
		if older[word] == newerKeywords[word] {
			t.Errorf("%s: a keyword in PostgreSQL 15: %v, listed as newer: %v", word, older[word], newerKeywords[word])
		}
	}
}

func TestNewerKeywordsAreNames(t *testing.T) {
	for _, template := range []string{
		"CREATE TABLE # (# int, format #, CHECK (# > 0))", "SELECT #, #.#, 1 #, 2 AS # FROM # #", "SELECT #()", "SELECT #(a)", "SELECT # /* */ (a, 'b')",
		"SELECT * FROM #(1) #(#)", "SELECT f(# => 1), x::#.t", "CREATE FUNCTION #(# int) RETURNS int RETURN #", "CREATE TYPE # AS ENUM ('#')",
		`SELECT "a"#, u&#`, "UPDATE # SET # = # RETURNING #", "WITH # AS (SELECT) TABLE #", "GRANT # TO #", "SET search_path = #",
	} {
		for word := range newerKeywords {
			text := strings.ReplaceAll(strings.ReplaceAll(template, "'#'", "'a'"), "#", strings.ToUpper(word))
			want, err := ParseOne(strings.ReplaceAll(text, strings.ToUpper(word), ` "`+word+`" `))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := ParseOne(text); err != nil || Print(got) != Print(want) {
				t.Errorf("%s: %v", text, err)
			}
		}
	}
}

func TestNewerKeywordsKeepPositions(t *testing.T) {
	const second = "SELECT json_value(system_user), é"
	parsed, err := Parse("TABLE system_user;" + second + ";TABLE system_user")
	if err != nil || len(parsed) != 3 || parsed[0].Text != parsed[2].Text || parsed[1].Text != second {
		t.Fatalf("got %+v, %v", parsed, err)
	}
	targets := parsed[1].Statement.(*Select).Targets
	if got := [2]int{targets[0].Expr.Pos(), targets[1].Expr.Pos()}; got != [2]int{7, strings.Index(second, "é")} {
		t.Errorf("the targets are at %v", got)
	}
	_, err = Parse("SELECT é, system_user a System_User")
	if e := types.AsError(err); e.Position != 25 || e.Message != `syntax error at or near "System_User"` {
		t.Errorf("%s at %d", e.Message, e.Position)
	}
	if stmt, err := ParseOne("SELECT json_value(a, '$' RETURNING int)"); err != nil || stmt.(*Unsupported).What != "SQL/JSON syntax" {
		t.Errorf("got %v, %v", stmt, err)
	}
}
