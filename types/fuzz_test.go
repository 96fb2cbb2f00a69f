package types

import (
	"bytes"
	"testing"
)

// FuzzDecodeKey holds that a column of a key is read or refused, and that what is read is
// written with the same bytes: keys with one meaning are one key.
func FuzzDecodeKey(f *testing.F) {
	for i, v := range []struct {
		t Type
		v Value
	}{
		{T(Int4OID), Int(-5)}, {T(TextOID), Text("a\x00b")}, {T(BoolOID), Bool(true)}, {T(Float8OID), Float(-1.5)}, {T(ByteaOID), Bytes([]byte{0, 1, 255})},
	} {
		f.Add(AppendKey(nil, v.v, i%2 == 1, false), uint16(v.t.OID), i%2 == 1)
	}
	numeric, err := ParseText(T(NumericOID), "-12345.67890", nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(AppendKey(nil, numeric, false, false), uint16(NumericOID), false)
	f.Fuzz(func(t *testing.T, b []byte, oid uint16, desc bool) {
		typ := T(OID(oid))
		v, rest, err := DecodeKey(b, typ, desc)
		if err != nil || v.IsNull() {
			return
		}
		used := b[:len(b)-len(rest)]
		again := AppendKey(nil, v, desc, false)
		w, rest, err := DecodeKey(again, typ, desc)
		if err != nil || len(rest) > 0 {
			t.Fatalf("%x reads as %s, which is written as %x: %v", used, ToText(typ, v), again, err)
		}
		if !bytes.Equal(AppendKey(nil, w, desc, false), again) {
			t.Fatalf("%x is not written again", again)
		}
	})
}

// FuzzDecodeRow holds that a stored row is read or refused, whatever its columns are.
func FuzzDecodeRow(f *testing.F) {
	columns := []Type{T(Int8OID), T(TextOID), T(NumericOID), T(ArrayOf(Int4OID)), T(JSONBOID)}
	array, err := ParseText(T(ArrayOf(Int4OID)), "{1,NULL,3}", nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(AppendRow(nil, columns, Row{Int(1), Text("x"), Null, array, Null}))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		row := make(Row, len(columns))
		if _, err := DecodeRow(row, b, columns, nil); err != nil {
			return
		}
		code := AppendRow(nil, columns, row)
		again := make(Row, len(columns))
		if _, err := DecodeRow(again, code, columns, nil); err != nil {
			t.Fatalf("%x reads as a row that is written as %x: %v", b, code, err)
		}
	})
}

// FuzzListText reads texts as vectors and arrays, whose bounds and nesting come from the client:
// an error with a SQLSTATE, or a value whose text and binary form give it again.
func FuzzListText(f *testing.F) {
	lists := []OID{VectorOID, HalfvecOID, SparsevecOID, ArrayOf(Int4OID), ArrayOf(TextOID), ArrayOf(Float8OID), ArrayOf(VectorOID)}
	for i, s := range []string{"[1, -2.5e3]", "[65504,1e-8]", "{1:1,3:2}/5", "[0:1][2:2]={{1},{NULL}}", `{"a\"b", c\,d ,""}`, "{NaN,-inf}", `{"[1,2]"}`} {
		f.Add(s, uint8(i))
	}
	f.Fuzz(func(t *testing.T, s string, pick uint8) {
		typ := T(lists[int(pick)%len(lists)])
		v, err := ParseText(typ, s, nil)
		if CodeOf(err) == "XX000" {
			t.Fatalf("an error without a SQLSTATE of its own: %v", err)
		}
		if err != nil {
			return
		}
		text := ToText(typ, v)
		if again, err := ParseText(typ, text, nil); err != nil || ToText(typ, again) != text {
			t.Fatalf("%s: %q prints as %q, which does not read so: %v", typ, s, text, err)
		}
		if again, err := ParseBinary(typ, AppendBinary(nil, typ, v)); err != nil || ToText(typ, again) != text {
			t.Fatalf("%s: the binary form of %q does not read so: %v", typ, text, err)
		}
	})
}
