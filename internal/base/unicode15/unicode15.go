// Package unicode15 has the cases, classes and normal forms of Unicode 15.0, whichever later version the
// toolchain has. Index keys and placement hashes depend on them, so they must not change.
//
// It derives them from Go's tables: a later character is treated as unassigned, and the few older
// ones whose properties have changed are listed.
package unicode15

import (
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/unicode/rangetable"
)

var assigned = rangetable.Assigned("15.0.0")

const (
	firstUnassigned = 0x378
	pharyngeal      = 'ʕ' // in lower case until Unicode 17
)

// Assigned reports whether Unicode 15 has the character r.
func Assigned(r rune) bool { return r < firstUnassigned || unicode.Is(assigned, r) }

// In reports whether r is in one of the general categories or scripts. For the category Ll, use IsLower.
func In(r rune, tables ...*unicode.RangeTable) bool { return unicode.In(r, tables...) && Assigned(r) }

// IsLetter reports whether r is in the category L.
func IsLetter(r rune) bool { return unicode.IsLetter(r) && Assigned(r) }

// IsDigit reports whether r is in the category Nd.
func IsDigit(r rune) bool { return unicode.IsDigit(r) && Assigned(r) }

// IsUpper reports whether r is in the category Lu.
func IsUpper(r rune) bool { return unicode.IsUpper(r) && Assigned(r) }

// IsLower reports whether r is in the category Ll.
func IsLower(r rune) bool { return r == pharyngeal || unicode.IsLower(r) && Assigned(r) }

// IsAlnum reports whether r is a letter, a digit or a mark that belongs to words, as in the locale C.UTF-8.
func IsAlnum(r rune) bool {
	if unicode.IsLetter(r) || unicode.IsDigit(r) {
		return Assigned(r)
	}
	return r > unicode.MaxLatin1 && In(r, unicode.Nl, unicode.Other_Alphabetic) && !alphabeticSince16(r)
}

// alphabeticSince16 reports whether r is one of the combining Latin letters that Unicode 16 made alphabetic.
func alphabeticSince16(r rune) bool {
	return r >= 0x363 && r <= 0x36f || r >= 0x1dd3 && r <= 0x1de6
}

// ToLower returns the lower case of r.
func ToLower(r rune) rune { return paired(r, unicode.ToLower(r)) }

// ToUpper returns the upper case of r.
func ToUpper(r rune) rune { return paired(r, unicode.ToUpper(r)) }

// paired returns other, which is another case of r, if Unicode 15 has both. Otherwise it returns r.
func paired(r, other rune) rune {
	if other == r || Assigned(r) && Assigned(other) {
		return other
	}
	return r
}

// Lower returns s in lower case.
func Lower(s string) string {
	if isASCII(s) {
		return strings.ToLower(s) // faster
	}
	return strings.Map(ToLower, s)
}

// Upper returns s in upper case.
func Upper(s string) string {
	if isASCII(s) {
		return strings.ToUpper(s)
	}
	return strings.Map(ToUpper, s)
}

func isASCII(s string) bool {
	for i := range len(s) {
		if s[i] > unicode.MaxASCII {
			return false
		}
	}
	return true
}

// Normalize returns s in a normal form. An unassigned character stays, and nothing combines across it.
func Normalize(form norm.Form, s string) string {
	var out strings.Builder
	start := 0
	for i, r := range s {
		if !Assigned(r) {
			out.WriteString(form.String(s[start:i]))
			size, _ := out.WriteRune(r)
			start = i + size
		}
	}
	if start == 0 {
		return form.String(s)
	}
	out.WriteString(form.String(s[start:]))
	return out.String()
}
