package builtin

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"sync"
	"unicode"
)

// Classes of characters as they stand in RE2's brackets. RE2's own names mean ASCII, those of
// PostgreSQL what lc_ctype says.

// spaceClass is white space, without the blanks at which no line breaks.
const spaceClass = `\t-\r \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}`

// alphaClass is letters, digits of other scripts and the marks that belong to words.
var alphaClass = sync.OnceValue(func() string {
	var b strings.Builder
	b.WriteString(`\pL\p{Nd}\p{Nl}`)
	for _, r := range unicode.Other_Alphabetic.R16 {
		writeRange(&b, rune(r.Lo), rune(r.Hi))
	}
	for _, r := range unicode.Other_Alphabetic.R32 {
		writeRange(&b, rune(r.Lo), rune(r.Hi))
	}
	return b.String()
})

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
		return `\p{Lu}\p{Lt}`
	case "[:lower:]":
		return `\p{Ll}`
	case "[:space:]":
		return spaceClass
	case "[:punct:]":
		return `[:punct:]\pP\pS`
	case "[:cntrl:]":
		return `\p{Cc}`
	case "[:graph:]":
		return `\pL\pM\pN\pP\pS\p{Cf}\p{Co}`
	case "[:print:]":
		return `\pL\pM\pN\pP\pS\p{Cf}\p{Co}\p{Zs}`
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
