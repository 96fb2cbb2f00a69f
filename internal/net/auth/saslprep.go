package auth

import (
	"slices"
	"unicode/utf8"

	"github.com/xdg-go/stringprep"
	"golang.org/x/text/unicode/norm"
)

// prohibited are the characters with which SASLprep refuses a password (RFC 4013, 2.3 and 2.5).
var prohibited = []stringprep.Set{
	stringprep.TableA1, stringprep.TableC1_2, stringprep.TableC2_1, stringprep.TableC2_2, stringprep.TableC3, stringprep.TableC4,
	stringprep.TableC5, stringprep.TableC6, stringprep.TableC7, stringprep.TableC8, stringprep.TableC9,
}

// mongolianSoftHyphen is in table B.1 of RFC 3454, and missing from the library's copy.
const mongolianSoftHyphen = '\u1806'

// saslPrepare prepares a password as PostgreSQL and libpq do. They differ from the library's SASLprep:
// U+200B is a space, characters are checked before normalization, and a password that is refused, or of
// which nothing is left, is used as it is.
func saslPrepare(password string) string {
	if !utf8.ValidString(password) {
		return password
	}
	var mapped []rune
	for _, r := range password {
		_, dropped := stringprep.TableB1.Map(r)
		switch {
		case stringprep.TableC1_2.Contains(r):
			mapped = append(mapped, ' ')
		case dropped, r == mongolianSoftHyphen:
		case slices.ContainsFunc(prohibited, func(set stringprep.Set) bool { return set.Contains(r) }):
			return password
		default:
			mapped = append(mapped, r)
		}
	}
	if len(mapped) == 0 || !oneDirection(mapped) {
		return password
	}
	return norm.NFKC.String(string(mapped))
}

// oneDirection applies RFC 3454, 6: a text with right-to-left characters begins and ends with one, and
// has no left-to-right ones.
func oneDirection(text []rune) bool {
	rightToLeft := stringprep.TableD1.Contains
	return !slices.ContainsFunc(text, rightToLeft) ||
		rightToLeft(text[0]) && rightToLeft(text[len(text)-1]) && !slices.ContainsFunc(text, stringprep.TableD2.Contains)
}
