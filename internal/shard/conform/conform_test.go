package conform

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// TestConverter converts by a cast, through text, and with a value that fits neither.
func TestConverter(t *testing.T) {
	cat, _, err := catalog.Bootstrap("db", "helios", "")
	if err != nil {
		t.Fatal(err)
	}
	column := func(num int16, oid types.OID) catalog.Column {
		return catalog.Column{Num: num, Name: fmt.Sprint("c", num), Type: types.T(oid)}
	}
	old := []types.Type{types.T(types.Float8OID), types.T(types.TextOID), types.T(types.TextOID)}
	rel := &catalog.Relation{OID: 20000, Database: catalog.DatabaseOID, Kind: catalog.KindTable, Columns: []catalog.Column{
		column(1, types.Int4OID), column(2, types.Int4OID), column(3, types.TextOID), column(4, types.Int4OID), column(5, types.Int4OID),
	}}
	rel.Columns[2].Dropped, rel.Columns[4].NotNull = true, true
	c := New(t.Context(), cat, old, &tablecodec.Table{Rel: rel, Missing: types.Row{3: types.Int(9), 4: types.Null}}, nil)

	for text, want := range map[string]types.Value{"17": types.Int(17), "seventeen": types.Null} {
		row, err := c.Row(t.Context(), types.Row{types.Float(1.6), types.Text(text), types.Text("dropped")})
		if err != nil {
			t.Fatal(err)
		}
		c.Kept()
		if row[0].AsInt() != 2 || row[1] != want || !row[2].IsNull() || row[3].AsInt() != 9 || !row[4].IsNull() {
			t.Errorf("%s: got %v", text, row)
		}
	}
	if _, err := c.Row(t.Context(), types.Row{types.Float(0), types.Text("another shard's"), types.Null}); err != nil {
		t.Fatal(err)
	}
	var got string
	for _, d := range c.Damage() {
		got += fmt.Sprintf("%s:%d ", d.Name, d.Rows)
	}
	if want := "c1:2 c2:1 c2:1 c5:2 "; got != want {
		t.Errorf("damage: got %q, want %q", got, want)
	}
}
