package sqltext

import (
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/sql"
)

func normalize(t *testing.T, text string) *Fingerprint {
	t.Helper()
	parsed, err := sql.Parse(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return Normalize(parsed[0].Statement, parsed[0].Text)
}

// postgresTexts pairs statements with the texts that pg_stat_statements of PostgreSQL 15 shows.
var postgresTexts = [][2]string{
	{"SELECT 1, -2.5e-3, - 4, 'it''s', E'a\\'b', $x$ ' $x$, B'01', true, NULL", "SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9"},
	{"select a - 1 from t where a is null or b is not null order by 1 limit 10", "select a - $1 from t where a is null or b is not null order by 1 limit $2"},
	{"SELECT a, count(*) FROM t WHERE a IN (1, 2) GROUP BY 1", "SELECT a, count(*) FROM t WHERE a IN ($1, $2) GROUP BY 1"},
	{"SELECT 'x'::varchar(20), interval '1 day', a AS \"7 'b'\" FROM t", "SELECT $1::varchar(20), interval $2, a AS \"7 'b'\" FROM t"},
	{"INSERT INTO t VALUES (1, 'a'\n'b'), (2, DEFAULT) /* 3 */ RETURNING a", "INSERT INTO t VALUES ($1, $2), ($3, DEFAULT) /* 3 */ RETURNING a"},
	{"UPDATE t SET b = NULL WHERE (a > 5) IS TRUE", "UPDATE t SET b = $1 WHERE (a > $2) IS TRUE"},
	{"SELECT extract(year FROM now())", "SELECT extract($1 FROM now())"},
	{"SET work_mem = '8MB'", "SET work_mem = '8MB'"},
}

func TestNormalize(t *testing.T) {
	for _, x := range append(postgresTexts, [][2]string{
		{"SELECT 5, $2, $1", "SELECT $3, $2, $1"},
		{"ALTER ROLE r PASSWORD 'secret'", "ALTER ROLE r PASSWORD '<redacted>'"},
	}...) {
		if got, want := normalize(t, x[0]).Text, x[1]; got != want {
			t.Errorf("%s\n got %s\nwant %s", x[0], got, want)
		}
	}
}

func TestID(t *testing.T) {
	for _, x := range []struct {
		a, b string
		same bool
	}{
		{"SELECT a FROM t WHERE a = 1", "select  A from T /* c */ where a=-2", true},
		{"ALTER ROLE r PASSWORD 'a'", "ALTER ROLE r PASSWORD 'b'", true},
		{"SELECT a, b FROM t ORDER BY 1", "SELECT a, b FROM t ORDER BY 2", false},
		{`SELECT "a" FROM t`, `SELECT "A" FROM t`, false},
		{"SELECT a b FROM t", "SELECT ab FROM t", false},
	} {
		if got := normalize(t, x.a).ID == normalize(t, x.b).ID; got != x.same {
			t.Errorf("%s and %s: same ID is %t", x.a, x.b, got)
		}
	}
}

func TestLongStatement(t *testing.T) {
	columns := "SELECT " + strings.Repeat("é, ", MaxBytes)
	a, b := normalize(t, columns+"a"), normalize(t, columns+"b")
	if len(a.Text) > MaxBytes || !utf8.ValidString(a.Text) || a.Text != b.Text || a.ID == b.ID {
		t.Errorf("%d bytes, IDs %d and %d", len(a.Text), a.ID, b.ID)
	}
}

func TestRedact(t *testing.T) {
	for _, text := range []string{
		"CREATE USER u WITH ENCRYPTED PASSWORD 'secret'",
		"alter role u password/* ' */E'\\'secret'",
		"SELECT ';'; ALTER ROLE u PASSWORD $p$secret$p$",
		"ALTER ROLE u PASSWORD 'a' -- more\n'secret'",
		"ALTER ROLE u PASSWORD U&'secret'",
		"CREATE SUBSCRIPTION s CONNECTION 'host=h password=secret' PUBLICATION p",
		"DO $$ BEGIN CREATE ROLE u PASSWORD 'secret'; END $$",
		"ALTER ROLE u PASSWORD 'secret",
	} {
		if got := Redact(text); strings.Contains(got, "secret") || !strings.Contains(got, "<redacted>") {
			t.Errorf("%s\nbecame %s", text, got)
		}
	}
	const harmless = "ALTER ROLE u PASSWORD NULL VALID UNTIL 'infinity'"
	if got := Redact(harmless); got != harmless {
		t.Errorf("got %s", got)
	}
}

func TestScanAdvances(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOf(rapid.RuneFrom([]rune("'\"$\\/*-eu&1. \né"))).Draw(t, "text")
		for i := 0; i < len(text); {
			_, end := scan(text, i)
			if end <= i || end > len(text) {
				t.Fatalf("the token at %d ends at %d", i, end)
			}
			i = end
		}
	})
}
