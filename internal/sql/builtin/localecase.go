package builtin

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
	"golang.org/x/text/unicode/norm"

	"github.com/heliosdb/helios/internal/base/unicode15"
	"github.com/heliosdb/helios/types"
)

// These functions change case as a collation does. Their second argument is its CaseRules.
const (
	// LocaleCase, followed by lower, upper or initcap, names that function.
	LocaleCase = "helios_locale_"
	// LocaleFolded is lower for an operand of ILIKE, which is a text or an array of texts.
	LocaleFolded = LocaleCase + "folded"
	// LocalePattern is CaseRules.Widen.
	LocalePattern = LocaleCase + "pattern"
)

// CaseRules names how a collation changes case. The zero value maps each character by itself, as the C library does.
// ICU also looks at the context, and may make several characters of one.
type CaseRules string

const (
	libcTurkish   CaseRules = "libc-tr"
	icuRoot       CaseRules = "icu"
	icuTurkish    CaseRules = "icu-tr"
	icuLithuanian CaseRules = "icu-lt"
	icuGreek      CaseRules = "icu-el"
	icuDutch      CaseRules = "icu-nl"
	icuArmenian   CaseRules = "icu-hy"
)

// CaseRulesOf returns the rules of a locale of ICU or of the C library.
func CaseRulesOf(locale string, icu bool) CaseRules {
	if end := strings.IndexAny(locale, "-_.@"); end >= 0 {
		locale = locale[:end]
	}
	switch lang := strings.ToLower(locale); {
	case (lang == "tr" || lang == "az") && icu:
		return icuTurkish
	case lang == "tr" || lang == "az":
		return libcTurkish
	case !icu:
		return ""
	case lang == "lt" || lang == "el" || lang == "nl" || lang == "hy":
		return icuRoot + "-" + CaseRules(lang)
	}
	return icuRoot
}

func localeCaseFuncs() map[string]evalFunc {
	by := func(change func(CaseRules, string) string) evalFunc {
		return func(_ *Context, a []types.Value) (types.Value, error) {
			return mapText(a[0], func(s string) (string, error) {
				s = change(CaseRules(a[1].AsText()), s)
				return s, checkSize(int64(len(s)))
			})
		}
	}
	return map[string]evalFunc{
		LocaleCase + "lower": by(CaseRules.lower), LocaleCase + "upper": by(CaseRules.upper), LocaleCase + "initcap": by(CaseRules.initcap),
		LocaleFolded: by(CaseRules.lower), LocalePattern: by(CaseRules.Widen),
	}
}

// isPlain reports whether the rules change a text as those of ASCII do.
func (c CaseRules) isPlain(s string) bool {
	return c != libcTurkish && c != icuTurkish && !strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf })
}

func (c CaseRules) language() language.Tag {
	if c == icuTurkish {
		return language.Turkish
	}
	return language.Und
}

// inUnicode15 applies a change of case as if the characters of later versions did not exist.
func inUnicode15(caser cases.Caser, s string) string {
	var out strings.Builder
	for {
		end := strings.IndexFunc(s, func(r rune) bool { return !unicode15.Assigned(r) })
		if end < 0 {
			end = len(s)
		}
		for _, r := range caser.String(s[:end]) {
			if !unicode15.Assigned(r) { // a later capital of an older letter
				r = unicode.ToLower(r)
			}
			out.WriteRune(r)
		}
		if end == len(s) {
			return out.String()
		}
		_, size := utf8.DecodeRuneInString(s[end:])
		out.WriteString(s[end : end+size])
		s = s[end+size:]
	}
}

func (c CaseRules) lower(s string) string {
	switch {
	case c.isPlain(s):
		return strings.ToLower(s)
	case c == libcTurkish:
		return unicode15.Lower(strings.ReplaceAll(s, "I", "ı"))
	case c == icuLithuanian:
		s = dottedAccents.Replace(accentedI.ReplaceAllString(s, "${1}\u0307${2}"))
	}
	return inUnicode15(cases.Lower(c.language()), s)
}

func (c CaseRules) upper(s string) string {
	switch {
	case c.isPlain(s):
		return strings.ToUpper(s)
	case c == libcTurkish:
		return unicode15.Upper(strings.ReplaceAll(s, "i", "İ"))
	case c == icuGreek:
		s = greekWord.ReplaceAllStringFunc(s, withoutAccents)
	case c == icuLithuanian:
		s = explicitDot.ReplaceAllString(s, "${1}")
	case c == icuArmenian:
		s = strings.ReplaceAll(s, "և", "եվ")
	}
	return inUnicode15(cases.Upper(c.language()), s)
}

// Lithuanian keeps the dot of i and j below an accent. The rules of package cases for it, and for Greek, differ from ICU's.
var (
	accentedI     = regexp.MustCompile(`([IJĮ])([\x{300}-\x{314}])`)
	dottedAccents = strings.NewReplacer("Ì", "i\u0307\u0300", "Í", "i\u0307\u0301", "Ĩ", "i\u0307\u0303")
	explicitDot   = regexp.MustCompile(`([ijį])\x{307}`)
)

var (
	greekWord = regexp.MustCompile(`[\x{386}\x{388}-\x{3ce}\x{1f00}-\x{1fbc}\x{1fc2}-\x{1fcc}\x{1fd0}-\x{1fdb}\x{1fe0}-\x{1fec}` +
		`\x{1ff2}-\x{1ffc}\x{300}-\x{345}]+`)
	greekHiatus = regexp.MustCompile(`([αεηιουωΑΕΗΙΟΥΩ][\x{313}\x{314}]?[\x{300}\x{301}\x{342}][ιυΙΥ])([^\x{308}]|$)`)
	greekAccent = regexp.MustCompile(`[\x{300}-\x{304}\x{306}\x{311}\x{313}\x{314}\x{342}]`)
)

// withoutAccents prepares a Greek word for capitals. A diaeresis takes over from an accent that parts two vowels,
// and the word for "or" keeps its accent.
func withoutAccents(word string) string {
	if first, _ := utf8.DecodeRuneInString(word); unicode.IsMark(first) {
		return word
	}
	if word == "ή" || word == "Ή" {
		return norm.NFD.String(word)
	}
	word = greekHiatus.ReplaceAllString(norm.NFD.String(word), "${1}\u0308${2}")
	return norm.NFC.String(greekAccent.ReplaceAllString(word, ""))
}

func (c CaseRules) initcap(s string) string {
	var out strings.Builder
	for s != "" {
		end := c.wordLength(s)
		word := strings.TrimLeft(s[:end], "_")
		out.WriteString(s[:end-len(word)])
		out.WriteString(c.capitalized(word))
		s = s[end:]
	}
	return out.String()
}

func (c CaseRules) capitalized(word string) string {
	_, size := utf8.DecodeRuneInString(word)
	first, lower := word[:size], c.lower(word)
	switch {
	case c == libcTurkish && strings.ContainsFunc(first, unicode15.IsLetter):
		return c.upper(first) + c.lower(word[size:])
	case c == libcTurkish:
		return first + c.lower(word[size:])
	case c == icuDutch && strings.HasPrefix(lower, "ij"):
		return "IJ" + lower[2:]
	}
	rest, ok := strings.CutPrefix(lower, c.lower(first)) // the first letter is the context of a final sigma
	if !ok || c == icuLithuanian && strings.ContainsAny(first, "IJĮ") {
		rest = c.lower(word[size:])
	}
	return inUnicode15(cases.Title(c.language()), first) + rest
}

// unspaced are the scripts whose letters make no word with those of others.
var unspaced = []*unicode.RangeTable{
	unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul, unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar,
}

// wordLength returns the bytes of the word that s begins with, or those of its first character if that is in no word.
// ICU continues a word across marks and underscores, and across some punctuation between two letters or two digits.
func (c CaseRules) wordLength(s string) int {
	isLetter := func(r rune) bool { return unicode15.IsLetter(r) && (c == libcTurkish || !unicode.In(r, unspaced...)) }
	var last rune
	for i, r := range s {
		next, _ := utf8.DecodeRuneInString(s[min(len(s), i+utf8.RuneLen(r)):])
		switch {
		case isLetter(r), unicode15.IsDigit(r), c != libcTurkish && r == '_':
			last = r
		case i == 0:
			_, size := utf8.DecodeRuneInString(s)
			return size
		case c == libcTurkish:
			return i
		case unicode15.In(r, unicode.M, unicode.Cf) && r != '\u200b':
		case isLetter(last) && isLetter(next) && slices.Contains([]rune("'‘’.·"), r):
		case unicode15.IsDigit(last) && unicode15.IsDigit(next) && slices.Contains([]rune("'‘’.,;"), r):
		default:
			return i
		}
	}
	return len(s)
}

var patternCharacter = regexp.MustCompile(`(?s)\\?.`)

// Widen takes a pattern of LIKE in lower case. It returns one that a text matches by the plain ILIKE if it matches the
// given one by these rules, so that an index of trigrams finds the text.
func (c CaseRules) Widen(pattern string) string {
	varying := "σς\u0307_"
	if c == libcTurkish || c == icuTurkish || c == icuLithuanian {
		varying += "iı\u0300\u0301\u0303"
	}
	return patternCharacter.ReplaceAllStringFunc(pattern, func(character string) string {
		if strings.ContainsAny(character, varying) {
			return "%"
		}
		return character
	})
}
