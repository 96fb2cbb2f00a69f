package sql

import (
	"runtime"
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestRuns holds that texts are refused which the C scanner would take hours for, and none
// that only look like them.
func TestRuns(t *testing.T) {
	times := func(s string) string { return strings.Repeat(s, 200_000) }
	for name, c := range map[string]struct{ text, code string }{
		"nested comments":    {"SELECT " + times("/*") + times("*/") + " 1", "54001"},
		"open comments":      {times("/*"), "54001"},
		"comments far apart": {"SELECT " + times("/* ") + times("*/ ") + " 1", ""},
		"signs":              {"SELECT " + times("+") + "1", "54001"},
		"mixed signs":        {"SELECT " + times("+@-") + "1", "54001"},
		"signs, a comment":   {"SELECT " + times("+") + "-- \n1", "54001"},
		"a line":             {times("-") + "\nSELECT 1", ""},
		"a box":              {"/" + times("*") + "/ SELECT 1", ""},
		"a literal":          {"SELECT '" + times("+/*") + "'", ""},
		"a literal, escapes": {`SELECT E'\'` + times("+/*") + `'`, ""},
		"a literal, dollars": {"SELECT $x$'" + times("+/*") + "$x$", ""},
		"a name":             {`SELECT 1 AS "` + times("+/*") + `"`, ""},
		"a doubled quote":    {"SELECT '''" + times("+") + "'", ""},
		"after a comment":    {"SELECT /* ' */ " + times("+") + "1 -- '", "54001"},
		"after a parameter":  {"SELECT $1 $2 " + times("+") + "1, a$b$" + "1", "54001"},
		"a backslash":        {`SELECT '\', ` + times("+") + "1", "54001"},
	} {
		_, err := Parse(c.text)
		if got := types.CodeOf(err); got != c.code {
			t.Errorf("%s: %q (%v), want %q", name, got, err, c.code)
		}
	}
}

// TestTokens holds that a text of very many tokens is refused before anything is made of them, and
// that long literals are not meant.
func TestTokens(t *testing.T) {
	const most = 10_000
	for name, part := range map[string]string{
		"rows": "(1),", "literals": "''", "names": `"a"`, "dollars": "$$$$ ", "parameters": "$1", "comments": "/**/ ", "lines": "--\n",
		"words": "a ", "signs": "1+", "statements": ";", "points": ".1", "fields": "a1.",
	} {
		if err := checkRuns(strings.Repeat(part, most+2), most); types.CodeOf(err) != "54000" {
			t.Errorf("%s: %v, want 54000", name, err)
		}
	}
	for _, text := range []string{
		strings.Repeat("0.25,", most/2),
		"'[" + strings.Repeat("1,", 2*most) + "1]', " + strings.Repeat(" ", 2*most) + strings.Repeat("a", 2*most),
	} {
		if err := checkRuns(text, most); err != nil {
			t.Errorf("%.20s…: %v", text, err)
		}
	}
	text := "VALUES " + strings.Repeat("(1),", tokensMax/4+1)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Parse(text)
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; types.CodeOf(err) != "54000" || took > 1<<20 {
		t.Errorf("%v, want 54000; %d MB to refuse it", err, took>>20)
	}
}
