package types

import (
	"strings"
	"testing"
)

func TestKeeperParsesBinary(t *testing.T) {
	var k Keeper
	for _, c := range []struct {
		oid  OID
		text string
	}{
		{TextOID, ""},
		{TextOID, "naïve"},
		{VarcharOID, strings.Repeat("long ", 200)},
		{JSONBOID, `{"b": [1.50, null], "a": "x"}`},
		{ByteaOID, `\x`},
		{ByteaOID, `\x00ff`},
		{UUIDOID, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
		{Int4OID, "-7"},
	} {
		want, err := parseBase(T(c.oid), c.text, nil)
		if err != nil {
			t.Fatal(err)
		}
		b := AppendBinary([]byte{}, T(c.oid), want)
		got, err := k.ParseBinary(T(c.oid), b)
		clear(b) // the connection reuses it
		if err != nil || got.Kind() != want.Kind() || Compare(got, want) != 0 {
			t.Errorf("%s %q: got %v, %v", c.oid.Name(), c.text, got, err)
		}
	}
	for oid, b := range map[OID]string{TextOID: "\xff", JSONBOID: "\x02{}", UUIDOID: "short"} {
		if _, err := k.ParseBinary(T(oid), []byte(b)); err == nil {
			t.Errorf("%s %q was accepted", oid.Name(), b)
		}
	}
}

// SkipKey must refuse a string without its end, as DecodeKey does.
func TestSkipKeyOfCutString(t *testing.T) {
	for _, desc := range []bool{false, true} {
		key := AppendKey(nil, Bytes([]byte{0, 1, 0xFF, 0}), desc, false)
		for n := 1; n <= len(key); n++ {
			if rest, err := SkipKey(key[:n], T(ByteaOID), desc); (err == nil) != (n == len(key)) || len(rest) > 0 {
				t.Errorf("%x: got %x, %v", key[:n], rest, err)
			}
		}
	}
}
