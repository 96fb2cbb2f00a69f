package types

import (
	"slices"
	"testing"

	"github.com/cockroachdb/apd/v3"
	"pgregory.net/rapid"
)

// TestSmallNumerics compares the conversions of 64-bit coefficients with the general ones.
func TestSmallNumerics(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := &apd.Decimal{Exponent: rapid.Int32Range(-30, 0).Draw(t, "exponent")}
		d.Coeff.SetUint64(rapid.Uint64().Draw(t, "coefficient"))
		d.Negative = !d.IsZero() && rapid.Bool().Draw(t, "negative")
		want, wantWeight := base10000(d)
		if got, weight, ok := smallBase10000(d, new([smallGroups]uint16)); ok && (!slices.Equal(got, want) || weight != wantWeight) {
			t.Fatalf("%v has digits %v of weight %d, want %v of %d", d, got, weight, want, wantWeight)
		}
		back, err := parseNumericBinary(appendNumericBinary(nil, d))
		if err != nil || back.AsNumeric().CmpTotal(d) != 0 {
			t.Fatalf("%v is read as %v, %v", d, back.AsNumeric(), err)
		}
	})
}
