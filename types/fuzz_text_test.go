package types

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// fuzzForms checks that whatever a type's text or binary input accepts survives the text, binary
// and stored forms.
func fuzzForms(f *testing.F, oid OID, seeds ...string) {
	typ := T(oid)
	for _, s := range seeds {
		f.Add(s, false)
		if v, err := ParseText(typ, s, nil); err == nil {
			f.Add(string(AppendBinary(nil, typ, v)), true)
		}
	}
	f.Fuzz(func(t *testing.T, s string, binary bool) {
		var v Value
		var err error
		switch {
		case binary:
			v, err = ParseBinary(typ, []byte(s))
		case !utf8.ValidString(s) || strings.Contains(s, "\x00"): // the protocol refuses these
			return
		default:
			v, err = ParseText(typ, s, nil)
		}
		if err != nil {
			return
		}
		text := ToText(typ, v)
		if again, err := ParseText(typ, text, nil); err != nil || ToText(typ, again) != text {
			t.Fatalf("%q prints as %q, which reads as %q, error %v", s, text, ToText(typ, again), err)
		}
		if again, err := ParseBinary(typ, AppendBinary(nil, typ, v)); err != nil || Compare(v, again) != 0 {
			t.Fatalf("%q changes in binary form to %q, error %v", text, ToText(typ, again), err)
		}
		row := make(Row, 1)
		if _, err := DecodeRow(row, AppendRow(nil, []Type{typ}, Row{v}), []Type{typ}, nil); err != nil || HashValue(row[0]) != HashValue(v) {
			t.Fatalf("%q changes in stored form to %q, error %v", text, ToText(typ, row[0]), err)
		}
	})
}

func FuzzTSQuery(f *testing.F) {
	fuzzForms(f, TSQueryOID, "", "a & (b | !c)", "'it''s':*AB <-> b <16384> !(c <0> d)", `a\ b | '\\'`, "((a)", "!!a <2")
}

func FuzzTSVector(f *testing.F) {
	f.Add("\x00\x00\x00\x01a\x00\x00\x01\x00\x00", true) // position 0
	fuzzForms(f, TSVectorOID, "", "a:1A,2,16383C b 'it''s':3", `a\ b '\\':99999 é`, "a:1 a:1B a", "a:0", "'")
}

func FuzzHstore(f *testing.F) {
	fuzzForms(f, HstoreOID, "", `a=>1, "b c"=>NULL, d=>"NULL"`, `"\"" => "\\", a=>b, a=>c`, `""=>""`, "a=>", "a=b")
}
