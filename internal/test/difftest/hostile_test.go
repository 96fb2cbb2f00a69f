package difftest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/heliosdb/helios/internal/test/sample"
)

// attack is input that is too much, with the SQLSTATE that PostgreSQL answers, "" for none.
// Helios answers the same, or what helios says, for a reason.
type attack struct {
	name, text string
	want       string
	helios     string // "ok" for none
	why        string
	slow       bool // not for PostgreSQL: it has no such type, or takes all of the machine
}

// attacks are statements that are too long to be written down.
func attacks() []attack {
	times := func(n int, s string) string { return strings.Repeat(s, n) }
	list := func(n int, f string) string {
		var b strings.Builder
		for i := range n {
			if i > 0 {
				b.WriteString(", ")
			}
			fmt.Fprintf(&b, f, i)
		}
		return b.String()
	}
	many := func(n int) int { // as many as it should bear, or a tenth
		if os.Getenv("HELIOS_LONG") == "" {
			n /= 10
		}
		return n
	}
	return append(slices.Concat(vectorAttacks(), doublingAttacks()), []attack{
		{name: "brackets", text: "SELECT " + times(100_000, "(") + "1" + times(100_000, ")"), want: "42601", helios: "54001", why: "PostgreSQL says that memory is exhausted"},
		{name: "open brackets", text: "SELECT " + times(1_000_000, "("), want: "42601", helios: "54001", why: "the same"},
		{name: "not", text: "SELECT " + times(200_000, "NOT ") + "true", want: "42601", helios: "54001", why: "the same"},
		{name: "minus", text: "SELECT " + times(100_000, "- ") + "1", want: "42601", helios: "54001", why: "the same"},
		{name: "subqueries", text: "SELECT " + times(20_000, "(SELECT ") + "1" + times(20_000, ")"), want: "42601", helios: "54001", why: "the same"},
		{name: "case", text: "SELECT " + times(20_000, "CASE WHEN true THEN ") + "1" + times(20_000, " END"), want: "42601", helios: "54001", why: "the same"},
		{name: "sum", text: "SELECT 1" + times(100_000, " + 1"), want: "54001"},
		{name: "sum of cases", text: "SELECT 1" + times(50_000, " + CASE WHEN true AND true THEN 1 END"), want: "54001"},
		{name: "casts", text: "SELECT 1" + times(100_000, "::int"), want: "54001"},
		{name: "unions", text: "SELECT 1" + times(20_000, " UNION ALL SELECT 1"), want: "54001"},
		{name: "array brackets", text: "SELECT ARRAY" + times(5_000, "[") + "1" + times(5_000, "]"), want: "54001"},
		{name: "functions", text: "SELECT " + times(20_000, "abs(") + "1" + times(20_000, ")"), want: "42601", helios: "54001", why: "as brackets"},

		{name: "long sum", text: "SELECT id" + times(1_200, " + id") + " FROM hostile", want: ""},
		{name: "long concatenation", text: "SELECT length('a'" + times(4_000, " || 'a'") + ")", want: ""},
		{name: "long union", text: "SELECT count(*) FROM (SELECT id FROM hostile" + times(1_200, " UNION ALL SELECT id FROM hostile") + ") u", want: ""},
		{name: "or", text: "SELECT count(*) FROM hostile WHERE " + strings.ReplaceAll(list(many(100_000), "t = '%d'"), ", ", " OR "), want: "", slow: true},
		{name: "and", text: "SELECT count(*) FROM hostile WHERE " + strings.ReplaceAll(list(many(50_000), "t <> '%d'"), ", ", " AND "), want: "", slow: true},
		{name: "in", text: "SELECT count(*) FROM hostile WHERE id IN (" + list(many(100_000), "%d") + ")", want: ""},
		{name: "in of texts", text: "SELECT count(*) FROM hostile WHERE t IN (" + list(many(50_000), "'t%d'") + ")", want: ""},
		{name: "not in", text: "SELECT count(*) FROM hostile WHERE id NOT IN (" + list(many(50_000), "%d") + ")", want: ""},
		{name: "any", text: "SELECT count(*) FROM hostile WHERE id = ANY ('{" + list(many(100_000), "%d") + "}')", want: ""},
		{name: "values", text: "SELECT count(*) FROM (VALUES (" + strings.ReplaceAll(list(many(20_000), "%d"), ", ", "), (") + ")) v", want: ""},
		{name: "rows", text: "INSERT INTO hostile VALUES (" + strings.ReplaceAll(list(many(5_000), "10%d"), ", ", ", 'x'), (") + ", 'x'); DELETE FROM hostile WHERE t = 'x'", want: ""},
		{name: "statements", text: times(many(3_000), "SELECT 1;"), want: ""},
		{name: "white space", text: "SELECT" + times(8<<20, " ") + "1", want: ""},
		{name: "comment", text: "SELECT /*" + times(8<<20, "x") + "*/ 1", want: ""},
		{name: "nested comments", text: "SELECT " + times(5_000, "/*") + times(5_000, "*/") + " 1", want: ""},
		{name: "many nested comments", text: "SELECT " + times(100_000, "/*") + times(100_000, "*/") + " 1", want: "54001", slow: true},
		{name: "signs", text: "SELECT " + times(100_000, "+") + "1", want: "54001", slow: true},
		{name: "literal", text: "SELECT length('" + times(8<<20, "x") + "')", want: ""},
		{name: "name", text: "SELECT 1 AS " + times(1<<20, "n"), want: ""},
		{name: "digits", text: "SELECT length((" + times(100_000, "9") + ")::text)", want: ""},
		{name: "too many digits", text: "SELECT " + times(200_000, "9"), want: "22003"},
		{name: "targets", text: "SELECT " + list(1665, "%d"), want: "54011"},
		{name: "all targets", text: "SELECT " + list(1664, "%d"), want: ""},
		{name: "columns", text: "CREATE TABLE hostile_wide (" + list(1601, "c%d int") + ")", want: "54011"},
		{name: "index columns", text: "CREATE INDEX ON hostile (" + times(32, "id, ") + "id)", want: "54011"},
		{name: "tables", text: "SELECT 1 FROM " + list(many(2_000), "hostile h%d") + " LIMIT 0", want: ""},

		{name: "json depth", text: "SELECT '" + times(100_000, "[") + "'::json", want: "54001"},
		{name: "jsonb depth", text: "SELECT '" + times(100_000, `{"a":`) + "'::jsonb", want: "54001"},
		{name: "regex depth", text: "SELECT 'a' ~ '" + times(50_000, "(") + "'", want: "2201B"},
		{name: "regex repetition", text: "SELECT 'a' ~ '((((a{100}){100}){100}){100})'", want: "2201B"},
		{name: "regex alternatives", text: "SELECT 'a' ~ '" + times(1_000, "a|") + "a'", want: ""},
		{name: "array text depth", text: "SELECT '" + times(100_000, "{") + "'::int[]", want: "54000"},
		{name: "like", text: "SELECT repeat('a', 100000) LIKE repeat('%a', 100) || '%b'", want: ""},

		{name: "text from an aggregate", text: "SELECT length(string_agg(repeat('x', 1000000), '')) FROM generate_series(1, 2000)", want: "54000", helios: "53200|54000", why: "PostgreSQL's limit is 1 GB"},
		{name: "doubled", text: "WITH RECURSIVE r(t) AS (SELECT 'x' UNION ALL SELECT t || t FROM r WHERE length(t) < 1000000000) SELECT max(length(t)) FROM r", want: "54000", helios: "53200|54000", why: "the same", slow: true},
		{name: "array from an aggregate", text: "SELECT cardinality(array_agg(repeat('x', 10000) || i)) FROM generate_series(1, 20000) i", want: "54000", slow: true},
		{name: "repeat", text: "SELECT length(repeat('x', 1000000000))", want: "", helios: "54000", why: "a value has at most 64 MiB"},
		{name: "concatenation", text: "SELECT length(repeat('x', 60000000) || repeat('y', 60000000))", want: "", helios: "54000", why: "the same"},
		{name: "replace", text: "SELECT length(replace(repeat('x', 1000000), 'x', repeat('y', 10000)))", want: "54000"},
		{name: "huge power", text: "SELECT 999999999::numeric ^ 999999999", want: "22003"},
		{name: "factorial", text: "SELECT length(factorial(5000)::text)", want: ""},
	}...)
}

// doublingAttacks are short, and twice as large with each of their levels if they are taken literally.
// PostgreSQL runs out of memory over some.
func doublingAttacks() []attack {
	const levels = 60
	nest := func(around, inner string) string {
		before, after, _ := strings.Cut(around, "@")
		return strings.Repeat(before, levels) + inner + strings.Repeat(after, levels)
	}
	chain := func(n int, format string) (text string) {
		for i := range n {
			text += fmt.Sprintf(format, i+1, i)
		}
		return text
	}
	operand := func(around string) string { return "SELECT " + nest(around, "(id > 0)") + " FROM hostile" }
	const doubles = "(SELECT id::float8 AS a FROM hostile) s"
	all := []attack{
		{name: "between", text: operand("(@ BETWEEN true AND true)"), want: "54001"},
		{name: "between in subqueries", text: operand("((SELECT @) BETWEEN true AND true)"), want: "54001"},
		{name: "case", text: operand("CASE @ WHEN true THEN true WHEN false THEN false END"), want: "54001"},
		{name: "row comparison", text: operand("((@, 1) < (true, 2))"), want: "54001"},
		{name: "row in a list", text: operand("((@, 1) IN ((true, 1), (false, 2)))"), want: "54001"},
		{name: "condition", text: "SELECT * FROM " + nest("(SELECT a + a AS a FROM @) s", doubles) + " WHERE a > 0"},
		{name: "condition on groups", text: "SELECT * FROM " + nest("(SELECT a + a AS a FROM @ GROUP BY 1) s", doubles) + " WHERE a > 0"},
		{name: "order", text: "SELECT * FROM " + nest("(SELECT a + a AS a FROM @) s", doubles) + " ORDER BY a LIMIT 1"},
		{name: "one row", text: "SELECT * FROM hostile, LATERAL " + nest("(SELECT a + a AS a FROM @) s", "(SELECT id::float8 AS a) s")},
		{name: "with", text: "WITH c0 AS (SELECT id FROM hostile)" +
			chain(levels, ", c%d AS NOT MATERIALIZED (SELECT * FROM c%[2]d INTERSECT SELECT * FROM c%[2]d)") + " SELECT * FROM c60"},
		{name: "joins", text: "SELECT id FROM hostile h0" + chain(levels, " FULL JOIN (SELECT id, %[2]d FROM hostile) h%[1]d USING (id)")},
		{name: "views", text: "CREATE TEMP VIEW v0 AS SELECT 1 AS a" +
			chain(14, "; CREATE TEMP VIEW v%d AS SELECT x.a FROM v%[2]d x, v%[2]d y"), want: "54001"},
		{name: "quotes of rows", text: "SELECT " + nest("ROW(@)", "'a b'"), want: "54000"},
		{name: "rows of rows", text: "SELECT * FROM " + nest("(SELECT ROW(a, a) AS a FROM @) s", doubles), want: "54000"},
	}
	for i := range all {
		all[i].name, all[i].slow = "doubling: "+all[i].name, true
	}
	return all
}

// vectorAttacks are about pgvector's type.
func vectorAttacks() []attack {
	elements := func(n int) string { return "[" + strings.TrimSuffix(strings.Repeat("1,", n), ",") + "]" }
	all := []attack{
		{name: "wrong dims", text: "INSERT INTO hostile_vectors VALUES (2, '[1,2]')", want: "22000"},
		{name: "wrong dims in an operator", text: "SELECT '[1,2]'::vector <-> '[1,2,3]'", want: "22000"},
		{name: "NaN", text: "SELECT '[NaN,1]'::vector", want: "22000"},
		{name: "Infinity", text: "SELECT '[Infinity,1]'::vector", want: "22000"},
		{name: "empty", text: "SELECT '[]'::vector", want: "22000"},
		{name: "two dimensions", text: "SELECT ARRAY[[1, 2], [3, 4]]::float4[]::vector", want: "22000"},
		{name: "1e39", text: "SELECT '[1e39]'::vector", want: "22003"},
		{name: "1e400", text: "SELECT '[1e400]'::vector", want: "22003"},
		{name: "null in an array", text: "SELECT ARRAY[1, NULL]::float4[]::vector", want: "22004"},
		{name: "vector(0)", text: "CREATE TABLE hostile_bad (v vector(0))", want: "22023"},
		{name: "vector(16001)", text: "CREATE TABLE hostile_bad (v vector(16001))", want: "22023"},
		{name: "16,001 dims", text: "SELECT '" + elements(16001) + "'::vector", want: "54000"},
		{name: "16,000 dims", text: "SELECT vector_dims('" + elements(16000) + "'::vector)", want: ""},
		{name: "bad text", text: "SELECT '[1,x]'::vector", want: "22P02"},
		{name: "unterminated", text: "SELECT '[1,2'::vector", want: "22P02"},
		{name: "overflow", text: "SELECT '[3e38]'::vector + '[3e38]'", want: "22003"},
		{name: "underflow of a product", text: "SELECT '[1e-30]'::vector * '[1e-30]'", want: "22003"},
		{name: "zero vector", text: "SELECT 1 FROM (SELECT '[0,0]'::vector <=> '[1,2]' AS d) x WHERE d = 'NaN'", want: ""},
		{name: "far apart", text: "SELECT 1 FROM (SELECT '[3e38]'::vector <-> '[-3e38]' AS d) x WHERE d = 'Infinity'", want: ""},
		{name: "hnsw", text: "CREATE TABLE hostile_long (v bit(64001)); CREATE INDEX ON hostile_long USING hnsw (v bit_hamming_ops)", want: "54000"},
	}
	for i := range all {
		all[i].name, all[i].slow = "vector: "+all[i].name, true
	}
	return all
}

// TestHostile sends statements that are too much for somebody to a shard, to a cluster and,
// if there is one, to PostgreSQL. What matters most is that the next statement is answered.
func TestHostile(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	sides := []*side{{name: "shard", url: startShard(t)}, {name: "cluster", url: startCluster(t)}}
	if url := os.Getenv("HELIOS_POSTGRES"); url != "" && sample.Has(t, 0, 4) {
		sides = append(sides, &side{name: "PostgreSQL", url: url})
	}
	for _, s := range sides {
		t.Run(s.name, func(t *testing.T) {
			s.open(t, "hostile", "")
			defer s.close(t, "hostile")
			c := s.session(t, "a")
			prepareHostile(t, s, c)
			for _, a := range attacks() {
				if s.name == "PostgreSQL" && a.slow {
					continue
				}
				c = a.send(t, s, c)
			}
			sendQuoted(t, c)
			if s.name != "PostgreSQL" {
				copyBadVectors(t, c)
			}
		})
	}
}

func prepareHostile(t *testing.T, s *side, c *client) {
	t.Helper()
	texts := []string{"CREATE TABLE hostile (id int PRIMARY KEY, t text)", "INSERT INTO hostile VALUES (0, 'zero'), (1, 'one'), (7, 't7')"}
	if s.name != "PostgreSQL" {
		texts = append(texts, "CREATE TABLE hostile_vectors (id int PRIMARY KEY, v vector(3))")
	}
	for _, text := range texts {
		if _, err := c.conn.Exec(t.Context(), text).ReadAll(); err != nil {
			t.Fatal(err)
		}
	}
}

// send runs an attack and gives the session to go on with.
func (a attack) send(t *testing.T, s *side, c *client) *client {
	t.Helper()
	begun := time.Now()
	_, err := c.conn.Exec(t.Context(), a.text).ReadAll()
	code := codeOf(err)
	want := a.want
	if s.name != "PostgreSQL" && a.helios != "" {
		want = a.helios
	}
	if want != code && !(strings.Contains(want, "|") && code != "" && strings.Contains(want, code)) && (want != "ok" || code != "") {
		t.Errorf("%s: %q (%.200v), want %q", a.name, code, err, want)
	}
	if took := time.Since(begun); took > 5*time.Second {
		t.Logf("%s: %v", a.name, took)
	}
	if c.conn.IsClosed() {
		t.Errorf("%s: the connection is closed", a.name)
		delete(s.sessions, "a")
		c = s.session(t, "a")
	}
	if _, err := c.conn.Exec(t.Context(), "SELECT 1").ReadAll(); err != nil {
		t.Fatalf("%s: the next statement: %v", a.name, err)
	}
	return c
}

func codeOf(err error) string {
	var refused *pgconn.PgError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &refused):
		return refused.Code
	case errors.Is(err, context.DeadlineExceeded):
		return "deadline"
	}
	return "connection: " + err.Error()
}
