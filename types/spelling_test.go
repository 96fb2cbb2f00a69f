package types

import (
	"bytes"
	"encoding/hex"
	"testing"
)

// TestSpellings holds that a spelling survives every copy of a value, and changes no key.
func TestSpellings(t *testing.T) {
	for _, c := range []struct {
		oid            OID
		spelled, plain string
	}{
		{BPCharOID, "é  ", "é"},
		{ArrayOf(BPCharOID), `{"a ",NULL}`, "{a,NULL}"},
		{NumRangeOID, "[0.00,10.10]", "[0,10.1]"},
		{MultirangeOf(NumRangeOID), "{(,1.0),[2,3.25)}", "{(,1),[2,3.25)}"},
		{CubeOID, "(2),(1)", "(1),(2)"},
		{CubeOID, "(1, 4),(2, -0)", "(1, 0),(2, 4)"},
	} {
		typ := T(c.oid)
		v, err := ParseText(typ, c.spelled, nil)
		if err != nil {
			t.Fatal(err)
		}
		plain, err := ParseText(typ, c.plain, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(AppendKey(nil, v, false, false), AppendKey(nil, plain, false, false)) || HashValue(v) != HashValue(plain) || !Equal(v, plain) {
			t.Errorf("%q differs from %q", c.spelled, c.plain)
		}
		var temp TempRows
		stored := make(Row, 1)
		_, storedErr := DecodeRow(stored, AppendRow(nil, []Type{typ}, Row{v}), []Type{typ}, nil)
		spilled, _, spilledErr := temp.Read(temp.Append(nil, Row{v}))
		sent, sentErr := ParseBinary(typ, AppendBinary(nil, typ, v))
		if storedErr != nil || spilledErr != nil || sentErr != nil {
			t.Fatal(storedErr, spilledErr, sentErr)
		}
		for i, copied := range []Value{stored[0], spilled[0], sent, new(Keeper).Keep(v)} {
			if got := ToText(typ, copied); got != c.spelled {
				t.Errorf("copy %d: got %q, want %q", i, got, c.spelled)
			}
		}
	}
}

// TestStoredSpellings fixes the bytes of rows with spellings, which every later release must read.
func TestStoredSpellings(t *testing.T) {
	for _, c := range []struct {
		oid          OID
		text, stored string
	}{
		{BPCharOID, "é  ", "01010004c3a92020"},
		{NumRangeOID, "[0.00,10.10]", "01010017020128030101280481010b0b00010200020009000000ff"},
		{MultirangeOf(NumRangeOID), "{(,1.0),[2,3.25)}", "010100284200012804810102000001280481010300010128048101041a000000000100000002000d000000ff"},
		{CubeOID, "(1, 4),(2, -0)", "01010023bff00000000000008000000000000000c000000000000000c010000000000000000500"},
	} {
		columns := []Type{T(c.oid)}
		v, err := ParseText(columns[0], c.text, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := hex.EncodeToString(AppendRow(nil, columns, Row{v})); got != c.stored {
			t.Errorf("%q is stored as %s, want %s", c.text, got, c.stored)
		}
		stored, _ := hex.DecodeString(c.stored)
		row := make(Row, 1)
		if _, err := DecodeRow(row, stored, columns, nil); err != nil || ToText(columns[0], row[0]) != c.text {
			t.Errorf("%s is not read as %q: %v", c.stored, c.text, err)
		}
	}
}
