package deparse

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// builtinNames names objects for a reader who finds all of them.
type builtinNames struct{}

func (builtinNames) Type(t types.Type) string         { return types.FormatType(t) }
func (builtinNames) StoredType(t sql.TypeName) string { return Name(t.Name) }
func (builtinNames) Relation(name sql.Name) string    { return Name(name) }
func (builtinNames) Function(f *sql.FuncCall) string  { return Name(withoutCatalog(f.Name)) }
func (builtinNames) Collation(name sql.Name) string   { return Name(withoutCatalog(name)) }
func (builtinNames) OperatorSchema(sql.Expr) string   { return "" }

func printed(t *testing.T, text string, pretty bool) string {
	t.Helper()
	stmt, err := sql.ParseOne(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	cat, _, err := catalog.Bootstrap("test", "owner", "")
	if err != nil {
		t.Fatal(err)
	}
	env := binder.Env{Catalog: cat, Builtin: &builtin.Context{}, Meanings: &binder.Meanings{}}
	env.Meanings.RecordOperands()
	if _, err := plan.Bind(stmt, env); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return (&Printer{Env: env, Names: builtinNames{}, Pretty: pretty}).Query(stmt.(*sql.Select))
}

// TestPrintedQueriesMeanTheSame reads both printed forms again: they must print as the original does.
// The differential corpus compares the texts themselves with PostgreSQL's.
func TestPrintedQueriesMeanTheSame(t *testing.T) {
	const from = " FROM (VALUES (1, 2.5, 'a'::varchar, true, ARRAY[1])) t(n, x, s, b, list)"
	for _, query := range []string{
		"SELECT n - (n - 1), (n + 1) * 2, -(n + 1), n / (2 * n), 2 ^ (n ^ 2), (-n) ^ 2, -1::bigint" + from,
		"SELECT NOT (b OR b) AND b, (NOT b) IS NULL, (n = 1) = b, (b OR b) IS TRUE, (s || s) IS DISTINCT FROM s" + from,
		"SELECT s IN ('a', 'b'), n NOT IN (1, 2.5), (n = 1) IN (SELECT b), (b OR b) IN (SELECT true), n = ANY ((SELECT list)::int[])" + from,
		"SELECT (n + 1)::text, (s || 'x')::varchar(2), (s COLLATE \"C\") || s, (ARRAY[list])[1][1], (list || 2)[2], 'a\\''b'" + from,
		"SELECT (now() + '1 day') AT TIME ZONE (s || ''), extract(year FROM now()), trim(LEADING 'x' FROM s), position(s IN s || s)" + from,
		"SELECT n AS x, x AS n, 5 AS five" + from + " GROUP BY 1, t.x, five ORDER BY x DESC NULLS LAST, 3, t.x",
		"SELECT 1 AS a UNION ALL (SELECT 2 INTERSECT SELECT 2.5) EXCEPT (SELECT 3 ORDER BY 1 LIMIT 1) UNION SELECT NULL ORDER BY a",
		"WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT n + 1 FROM r WHERE n < 3) SELECT sum(n) OVER w FROM r WINDOW w AS (ORDER BY n ROWS 1 PRECEDING)",
	} {
		want := printed(t, query, false)
		for _, pretty := range []bool{false, true} {
			text := printed(t, query, pretty)
			if got := printed(t, text, false); got != want {
				t.Errorf("%s\nis printed as\n%s\nwhich means\n%s\nnot\n%s", query, text, got, want)
			}
		}
	}
}

func TestDeepIndentationIsBounded(t *testing.T) {
	const depth = 200
	text := printed(t, strings.Repeat("SELECT 1 WHERE EXISTS (", depth)+"SELECT 1"+strings.Repeat(")", depth), false)
	if len(text) > 200*depth {
		t.Errorf("%d nested queries take %d bytes", depth, len(text))
	}
}
