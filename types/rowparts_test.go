package types

import (
	"slices"
	"testing"
)

func TestPartsOfStoredRows(t *testing.T) {
	columns, vector := []Type{T(TextOID), T(VectorOID), T(VectorOID), T(Int4OID)}, []float32{1, 2, 3}
	stored := AppendRow(nil, columns, Row{Text("a"), Null, Vector(vector), Int(7)})
	isVector := func(t Type) bool { return t.OID == VectorOID }
	emptied, err := AppendEmptied(nil, stored, columns[:3], isVector)
	if want := AppendRow(nil, columns, Row{Text("a"), Null, Vector(nil), Int(7)}); err != nil || !slices.Equal(emptied, want) {
		t.Errorf("AppendEmptied = %x, %v, want %x", emptied, err, want)
	}
	for i, want := range [][]float32{nil, nil, vector, nil, nil} {
		if got := CopyVector(nil, stored, append(columns, T(VectorOID))[:i+1]); !slices.Equal(got, want) {
			t.Errorf("CopyVector of column %d = %v, want %v", i, got, want)
		}
	}
	for n := range len(stored) - 4 {
		if _, err := AppendEmptied(nil, stored[:n], columns[:3], isVector); err == nil || CopyVector(nil, stored[:n], columns[:3]) != nil {
			t.Errorf("a row truncated to %d bytes is accepted", n)
		}
	}
}
