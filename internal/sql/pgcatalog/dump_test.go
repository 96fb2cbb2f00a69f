package pgcatalog

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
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
		"SELECT public.lower('A') AS c":                     " SELECT lower('A'::text) AS c;",
		"SELECT 1::public.int4 OPERATOR(public.+) 1 AS c":   " SELECT (1 + 1) AS c;",
		"SELECT '[1]'::pg_catalog.vector <-> '[2]' AS c":    " SELECT ('[1]'::public.vector OPERATOR(public.<->) '[2]'::public.vector) AS c;",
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

// counting is a session that counts how often each relation is read.
type counting struct {
	asker
	reads map[string]int
}

func (c counting) Rows(relation string) ([]types.Row, bool) {
	c.reads[relation]++
	return nil, false
}

// TestCorrelatedLookupReadsCatalogOnce runs the kind of subquery that pg_dump has for each index.
func TestCorrelatedLookupReadsCatalogOnce(t *testing.T) {
	view, s := New(shop(t), quiet{}), counting{reads: map[string]int{}}
	stmt, err := sql.ParseOne(`SELECT indnatts, (SELECT count(*) FROM pg_attribute WHERE attrelid = indexrelid AND attnum > 0),
		(SELECT count(*) FROM pg_class WHERE nullif(indrelid, indrelid) = oid) FROM pg_index`)
	if err != nil {
		t.Fatal(err)
	}
	q, err := plan.Bind(stmt, binder.Env{Catalog: view.cat})
	if err != nil {
		t.Fatal(err)
	}
	res, err := exec.Run(t.Context(), q, &exec.Env{Source: &tables{view: view, session: s}})
	if err != nil {
		t.Fatal(err)
	}
	rows, err := exec.ReadAll(t.Context(), res.Rows)
	if err != nil || len(rows) < 2 {
		t.Fatalf("%d indexes, %v", len(rows), err)
	}
	for _, row := range rows {
		if row[1].AsInt() != row[0].AsInt() || row[2].AsInt() != 0 {
			t.Errorf("an index of %d columns has %d attributes, and NULL finds %d relations", row[0].AsInt(), row[1].AsInt(), row[2].AsInt())
		}
	}
	if got := s.reads["pg_attribute"]; got != 1 {
		t.Errorf("pg_attribute was read %d times for %d indexes, want once", got, len(rows))
	}
}
