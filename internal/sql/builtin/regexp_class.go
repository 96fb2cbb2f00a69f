package builtin

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"sync"
	"unicode"

	"github.com/heliosdb/helios/internal/base/unicode15"
)

// Classes of characters as they stand in RE2's brackets. RE2's own names mean ASCII, those of
// PostgreSQL what lc_ctype says.

// spaceClass is white space, without the blanks at which no line breaks.
const spaceClass = `\t-\r \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}`

// These are written as ranges, because RE2's names of categories follow the toolchain's version of Unicode.
var (
	alphaClass = classOf(unicode15.IsAlnum) // letters, digits of other scripts and the marks that belong to words
	lowerClass = classOf(unicode15.IsLower)
	upperClass = classIn(unicode.Lu, unicode.Lt)
	punctClass = classIn(unicode.P, unicode.S)
	graphClass = classIn(unicode.L, unicode.M, unicode.N, unicode.P, unicode.S, unicode.Cf, unicode.Co)
)

// classOf returns a function that lists the characters that pass a test. Its first call computes the list.
func classOf(test func(rune) bool) func() string {
	return sync.OnceValue(func() string {
		var b strings.Builder
		for r := rune(0); r <= unicode.MaxRune; r++ {
			low := r
			for test(r) {
				r++
			}
			if r > low {
				writeRange(&b, low, r-1)
			}
		}
		return b.String()
	})
}

func classIn(categories ...*unicode.RangeTable) func() string {
	return classOf(func(r rune) bool { return unicode15.In(r, categories...) })
}

func writeRange(b *strings.Builder, low, high rune) { fmt.Fprintf(b, `\x{%x}-\x{%x}`, low, high) }

func wordClass() string { return alphaClass() + "_" }

// notWordClass and notSpaceClass are the other characters, for brackets with more in them.
var (
	notWordClass  = sync.OnceValue(func() string { return complement(wordClass()) })
	notSpaceClass = sync.OnceValue(func() string { return complement(spaceClass) })
)

func complement(class string) string {
	re, err := syntax.Parse("[^"+class+"]", syntax.Perl)
	if err != nil {
		panic(err) // the classes are those of this file
	}
	var b strings.Builder
	for i := 0; i < len(re.Rune); i += 2 {
		writeRange(&b, re.Rune[i], re.Rune[i+1])
	}
	return b.String()
}

// namedClass is what [:name:] is inside brackets.
func namedClass(name string) string {
	switch name {
	case "[:alpha:]", "[:alnum:]":
		return alphaClass()
	case "[:upper:]":
		return upperClass()
	case "[:lower:]":
		return lowerClass()
	case "[:space:]":
		return spaceClass
	case "[:punct:]":
		return punctClass()
	case "[:cntrl:]":
		return `\p{Cc}`
	case "[:graph:]":
		return graphClass()
	case "[:print:]":
		return graphClass() + `\p{Zs}`
	}
	return name
}

// classEscape is what an escape is inside brackets; false for those that RE2 has, too.
func classEscape(c byte) (class string, ok bool) {
	switch c {
	case 'w':
		return wordClass(), true
	case 'W':
		return notWordClass(), true
	case 's':
		return spaceClass, true
	case 'S':
		return notSpaceClass(), true
	case 'b':
		return `\x08`, true
	case 'e':
		return `\x1b`, true
	case 'B':
		return `\\`, true
	}
	return "", false
}
