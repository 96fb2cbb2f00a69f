package session

import (
	"testing"

	"github.com/heliosdb/helios/types"
)

func TestParameterSize(t *testing.T) {
	for _, c := range []struct {
		typ          types.OID
		stored, sent int
		code         string
	}{
		{types.TextOID, 0, valueBytesMax, ""},
		{types.TextOID, 0, valueBytesMax + 1, "54000"},
		{types.ByteaOID, valueBytesMax, 2*valueBytesMax + 2, ""}, // in hexadecimal
		{types.ByteaOID, valueBytesMax + 1, valueBytesMax + 1, "54000"},
		{types.ArrayOf(types.TextOID), 0, 2 * valueBytesMax, ""},
	} {
		err := checkValueSize(c.typ, types.Bytes(make([]byte, c.stored)), c.sent)
		if (err == nil) != (c.code == "") || err != nil && types.CodeOf(err) != c.code {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
