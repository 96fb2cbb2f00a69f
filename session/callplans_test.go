package session

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/test/plantest"
)

// TestCallsOutliveTheirCatalog keeps only the plans that no definition can change.
func TestCallsOutliveTheirCatalog(t *testing.T) {
	cat := plantest.Env(t, `CREATE TABLE t (a int); CREATE FUNCTION own(text) RETURNS text RETURN $1`).Catalog
	for text, want := range map[string]bool{
		"SELECT set_config($1, $2, true), set_config($3, $4, true)": true,
		"SELECT own($1)":                               false,
		"SELECT public.own($1)":                        false,
		"SELECT nextval('t')":                          false,
		"SELECT upper($1) FROM t":                      false,
		"SELECT upper($1) WHERE 't'::regclass IS NULL": false,
	} {
		parsed, err := sql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		query, err := plan.Bind(parsed[0].Statement, binder.Env{Catalog: cat, SearchPath: []string{"public"}})
		if err != nil {
			t.Fatal(err)
		}
		plans := newPlanCache(1 << 20)
		plans.putCalls(&planEntry{key: planKey{text: text, version: 1}, parsed: parsed, query: query}, cat)
		e, got := plans.getCalls(planKey{text: text, version: 2}, cat, true)
		if got != want || got && !e.isOf(cat, true) {
			t.Errorf("%s: kept is %t, want %t", text, got, want)
		}
	}
}
