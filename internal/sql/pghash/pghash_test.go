package pghash

import (
	"testing"

	"github.com/heliosdb/helios/types"
)

// The expected values are those of PostgreSQL 15's hash functions with the partition seed.
func TestValues(t *testing.T) {
	for _, c := range []struct {
		typ  types.OID
		text string
		want int64
	}{
		{types.Int4OID, "-7", -7298374200968567817},
		{types.Int8OID, "-7", -7298374200968567817},
		{types.Int8OID, "9000000000", 4159536986464298896},
		{types.TextOID, "", -5700645584453517373},
		{types.TextOID, "longer than twelve bytes!", 2164429941875803446},
		{types.Float8OID, "NaN", -6475869854796787835},
		{types.UUIDOID, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", 424513190990560493},
	} {
		v, err := types.ParseText(types.T(c.typ), c.text, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := int64(value(c.typ, v)); got != c.want {
			t.Errorf("%s %q hashes to %d, want %d", c.typ.Name(), c.text, got, c.want)
		}
	}
}
