package unicode15

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// TestEveryCodePoint compares with digests of the tables of Go 1.26, which has Unicode 15.0. If a toolchain
// fails it, list the characters that have changed in this package. Stored keys depend on the digests.
func TestEveryCodePoint(t *testing.T) {
	tables := []*unicode.RangeTable{
		unicode.L, unicode.Lu, unicode.Lt, unicode.M, unicode.N, unicode.P, unicode.S, unicode.Zs, unicode.Cf, unicode.Co,
		unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul,
	}
	for _, c := range []struct {
		name, want string
		describe   func(r rune) string
	}{
		{"cases", "59b960611684b163", func(r rune) string {
			return string(ToLower(r)) + string(ToUpper(r)) + Lower("A"+string(r)) + Upper("a"+string(r))
		}},
		{"classes", "a5d5af2440d66af8", func(r rune) string {
			return bits(IsLetter(r), IsDigit(r), IsUpper(r), IsLower(r), IsAlnum(r))
		}},
		{"tables", "854a4f1c938eb4ea", func(r rune) string {
			in := make([]bool, len(tables))
			for i, table := range tables {
				in[i] = In(r, table)
			}
			return bits(in...)
		}},
		{"normal forms", "942cf13fa53a3162", func(r rune) string {
			text := string([]rune{'a', 0x301, r, 0x323, r, r})
			return Normalize(norm.NFC, text) + Normalize(norm.NFKD, text)
		}},
	} {
		digest := sha256.New()
		for r := range rune(unicode.MaxRune + 1) {
			digest.Write([]byte(c.describe(r)))
		}
		if got := fmt.Sprintf("%x", digest.Sum(nil)[:8]); got != c.want {
			t.Errorf("the digest of the %s is %s, want %s", c.name, got, c.want)
		}
	}
}

func bits(flags ...bool) string {
	text := make([]byte, len(flags))
	for i, set := range flags {
		if set {
			text[i] = 1
		}
	}
	return string(text)
}
