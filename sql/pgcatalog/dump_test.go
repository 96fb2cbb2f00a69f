package pgcatalog

import (
	"testing"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// dumper is a session with the settings of pg_dump.
type dumper struct{ asker }

func (dumper) SearchPath() []string { return nil }

func (dumper) Setting(name string) (string, bool) { return "off", name == "synchronize_seqscans" }

// TestDumpQualifiesOlderViews dumps view texts in the forms that b9ead5c stored.
func TestDumpQualifiesOlderViews(t *testing.T) {
	for stored, want := range map[string]string{
		"SELECT nextval('counter') AS c":                    " SELECT nextval('app.counter'::regclass) AS c;",
		"SELECT pg_table_size('counter') AS c":              " SELECT pg_table_size('app.counter'::regclass) AS c;",
		"SELECT 'halfvec'::regtype AS c":                    " SELECT 'public.halfvec'::regtype AS c;",
		"SELECT (NULL::typed).a AS c":                       " SELECT (NULL::app.typed).a AS c;",
		"SELECT public.lower('A') AS c":                     " SELECT lower('A') AS c;",
		"SELECT 1::public.int4 OPERATOR(public.+) 1 AS c":   " SELECT 1::int4 + 1 AS c;",
		"SELECT '[1]'::pg_catalog.vector <-> '[2]' AS c":    " SELECT '[1]'::public.vector OPERATOR(public.<->) '[2]' AS c;",
		"SELECT pg_catalog.vector_norm('[1]'::vector) AS c": " SELECT public.vector_norm('[1]'::public.vector) AS c;",
	} {
		edit := catalog.NewEdit(shop(t))
		view := &catalog.Relation{
			OID: 18000, Schema: "app", Name: "older", Kind: catalog.KindView, View: stored,
			Columns: []catalog.Column{{Num: 1, Name: "c", Type: types.T(types.TextOID)}},
		}
		typed := &catalog.Relation{
			OID: 18001, RowType: 18002, Schema: "app", Name: "typed", Kind: catalog.KindView, View: "SELECT 1 AS a",
			Columns: []catalog.Column{{Num: 1, Name: "a", Type: types.T(types.Int4OID)}},
		}
		for _, r := range []*catalog.Relation{view, typed} {
			if err := edit.AddRelation(r); err != nil {
				t.Fatal(err)
			}
		}
		lookup := New(edit.Catalog(), quiet{}).Lookup(dumper{}, nil)
		got, _, err := lookup.Definition("pg_get_viewdef", []types.Value{types.Int(18000)})
		if err != nil || got != want {
			t.Errorf("%s is dumped as %q, %v; want %q", stored, got, err, want)
		}
	}
}
