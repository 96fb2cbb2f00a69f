package builtin

import (
	"cmp"
	"strings"

	"github.com/heliosdb/helios/types"
)

// objectContains is @> for the normalized texts of two jsonb objects. Both list their keys in one
// order, so it takes one pass, and parses only values of equal keys whose texts differ.
func objectContains(ctx *Context, x, y string) (bool, error) {
	for x, y = x[1:], y[1:]; len(y) > 1; {
		var key, want, other, got string
		for key, want, y = cutMember(y); other != key; other, got, x = cutMember(x) {
			if len(x) <= 1 {
				return false, nil
			}
		}
		if got == want {
			continue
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

// cutMember returns the texts of the key and value with which the rest of a normalized object begins.
func cutMember(s string) (key, value, rest string) {
	key, rest = cutJSON(s)
	value, rest = cutJSON(strings.TrimPrefix(rest, " "))
	return key, value, strings.TrimPrefix(rest, " ")
}

// cutJSON cuts s around the punctuation that ends its first value.
func cutJSON(s string) (value, rest string) {
	for i, depth := 0, 0; i < len(s); i++ {
		switch c := s[i]; c {
		case '"':
			for i++; i < len(s) && s[i] != '"'; i++ {
				if s[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			depth++
		case '}', ']', ',', ':':
			if depth == 0 {
				return s[:i], s[i+1:]
			}
			if c == '}' || c == ']' {
				depth--
			}
		}
	}
	return s, ""
}
