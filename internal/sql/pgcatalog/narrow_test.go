package pgcatalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/test/plantest"
	"github.com/heliosdb/helios/types"
)

// madeFor returns the rows that a view makes for a scan with a condition, before the filter.
func madeFor(t *testing.T, v *View, relation, condition string, params ...types.Value) []types.Row {
	t.Helper()
	q, err := plan.Bind(plantest.Parse(t, "SELECT * FROM "+relation+" WHERE "+condition), binder.Env{Catalog: v.cat})
	if err != nil {
		t.Fatal(err)
	}
	rows, err := v.RowsFor(plantest.Nodes[*ir.Scan](q.Root)[0], params, asker{"postgres"})
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// TestNarrowedRowsAreComplete asks each listed relation for every value of its identifying columns.
func TestNarrowedRowsAreComplete(t *testing.T) {
	v := New(shop(t), quiet{})
	for name, columns := range owners {
		schema, bare, _ := strings.Cut(name, ".")
		rel, _ := v.cat.Relation(schema, bare)
		all, err := v.Rows(rel, asker{"postgres"})
		if err != nil {
			t.Fatal(err)
		}
		for _, column := range []string{columns.oid, columns.schema, columns.name} {
			if column == "" {
				continue
			}
			c, _ := rel.Column(column)
			text := func(row types.Row) string { return types.ToText(c.Type, row[c.Num-1]) }
			byValue := map[string][]types.Row{}
			for _, row := range all {
				byValue[text(row)] = append(byValue[text(row)], row)
			}
			for value, want := range byValue {
				got := slices.Clone(madeFor(t, v, name, fmt.Sprintf("%s = '%s'", column, value)))
				got = slices.DeleteFunc(got, func(row types.Row) bool { return text(row) != value })
				if !slices.Equal(printed(rel, got), printed(rel, want)) {
					t.Errorf("%s with %s = %s: %d rows, want %d", name, column, value, len(got), len(want))
				}
			}
		}
	}
}

func printed(rel *catalog.Relation, rows []types.Row) (cells []string) {
	for _, row := range rows {
		for i, value := range row {
			if !value.IsNull() {
				cells = append(cells, types.ToText(rel.Columns[i].Type, value))
			}
		}
	}
	return cells
}

// TestRowsOfOneTable counts the rows that are made, with a schema for each tenant.
func TestRowsOfOneTable(t *testing.T) {
	for _, tenants := range []types.OID{20, 200} {
		e := catalog.NewEdit(shop(t))
		for i := range tenants {
			schema := fmt.Sprint("s", i)
			e.PutSchema(&catalog.Schema{OID: 20000 + i, Name: schema, Owner: catalog.SuperuserOID})
			err := e.AddRelation(&catalog.Relation{
				OID: 30000 + i, Schema: schema, Name: "orders", Kind: catalog.KindTable, Owner: catalog.SuperuserOID,
				Columns: []catalog.Column{{Num: 1, Name: "id", Type: types.T(types.Int4OID)}},
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		v := New(e.Finish(8).WithVirtual(Relations()), quiet{})
		for _, x := range [][2]string{
			{"information_schema.columns", "table_schema = 's7' AND table_name = 'orders'"},
			{"information_schema.columns", "table_name = $1 AND 's7' = table_schema"},
			{"information_schema.columns", "table_schema = 's7'::text AND table_name = $1::varchar"},
			{"information_schema.columns", "table_schema = 's7'"},
			{"information_schema.tables", "table_schema = current_schema() AND table_name = 'orders'"},
			{"pg_tables", "schemaname = 's7' AND tablename = 'orders'"},
			{"pg_class", "oid = 30007"},
		} {
			if got := len(madeFor(t, v, x[0], x[1], types.Text("orders"))); got != 1 {
				t.Errorf("with %d tenants, %d rows are made of %s where %s", tenants, got, x[0], x[1])
			}
		}
	}
}
