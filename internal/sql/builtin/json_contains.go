package builtin

import (
	"cmp"
	"strings"

	"github.com/heliosdb/helios/types"
)

// objectContains is @> for the normalized texts of two jsonb objects. Both list their keys in one
// order, so it takes one pass, and parses only values of equal keys whose texts differ.
func objectContains(ctx *Context, x, y string) (bool, error) {
	x = x[1:]
	for key, want, y := cutMember(y[1:]); key != ""; key, want, y = cutMember(y) {
		var other, got string
		for other != key {
			if other, got, x = cutMember(x); other == "" {
				return false, nil
			}
		}
		if got == want {
			continue
		}
		if strings.HasPrefix(want, `"`) { // a string has one normalized text
			return false, nil
		}
		a, err := types.ParseJSON(got)
		if err != nil {
			return false, err
		}
		b, err := types.ParseJSON(want)
		if err != nil || !containsJSON(ctx, a, b) {
			return false, cmp.Or(err, ctx.check())
		}
	}
	return true, nil
}
