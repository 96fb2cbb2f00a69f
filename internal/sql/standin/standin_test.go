package standin

import (
	"bytes"
	"testing"

	"github.com/heliosdb/helios/types"
)

// TestUnknownTypes reads a row whose first three columns have types that the process does not know.
func TestUnknownTypes(t *testing.T) {
	never := func(types.OID) bool { return false }
	enum := types.T(types.EnumOID("public", "mood", nil, 1, never))
	pair := &types.Composite{Names: []string{"m"}, Types: []types.Type{enum}}
	pair.OID = pair.NewOID("", never)
	label := types.EnumValue(&types.EnumLabel{Name: "low", Order: types.EnumStep})
	labels := types.ArrayValue(&types.Array{Elem: enum.OID, Dims: []int{1}, Lower: []int{1}, Elems: []types.Value{label}})
	columns := []types.Type{enum, types.T(enum.OID + 1), types.T(pair.OID), types.T(types.Int4OID)}
	stored := types.AppendRow(nil, columns, types.Row{label, labels, pair.Value([]types.Value{label}), types.Int(7)})

	row, read := make(types.Row, len(columns)), make([]types.Type, len(columns))
	for i, c := range columns {
		if read[i] = Type(c, true); Type(c, false) != c {
			t.Errorf("column %d has another type although it is not dropped", i)
		}
	}
	if _, err := types.DecodeRow(row, stored, read, nil); err != nil || row[3].AsInt() != 7 {
		t.Fatalf("row %v, error %v", row, err)
	}
	if again := types.AppendRow(nil, columns, row); !bytes.Equal(again, stored) {
		t.Errorf("the row is stored as %x, want %x", again, stored)
	}
	if types.RegisterEnum(&types.Enum{OID: enum.OID}, 1); Type(enum, true) != enum {
		t.Error("a known type has a stand-in")
	}
}
