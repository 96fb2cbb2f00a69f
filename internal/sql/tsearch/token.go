// Package tsearch is full-text search with PostgreSQL's results: the default parser, the built-in
// configurations, query construction, matching, ranking and headlines. It adds BM25 scoring.
package tsearch

import (
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/base/unicode15"
)

// TokenType classifies a token. The numbers are those of ts_token_type.
type TokenType byte

const (
	asciiWord TokenType = iota + 1
	word
	numWord
	email
	url
	host
	scientific
	version
	numPart
	wordPart
	asciiPart
	blank
	tag
	protocol
	numCompound
	asciiCompound
	compound
	urlPath
	filePath
	decimal
	signed
	unsigned
	entity
)

// TokenTypes holds the alias and description of token type i+1.
var TokenTypes = [...][2]string{
	{"asciiword", "Word, all ASCII"},
	{"word", "Word, all letters"},
	{"numword", "Word, letters and digits"},
	{"email", "Email address"},
	{"url", "URL"},
	{"host", "Host"},
	{"sfloat", "Scientific notation"},
	{"version", "Version number"},
	{"hword_numpart", "Hyphenated word part, letters and digits"},
	{"hword_part", "Hyphenated word part, all letters"},
	{"hword_asciipart", "Hyphenated word part, all ASCII"},
	{"blank", "Space symbols"},
	{"tag", "XML tag"},
	{"protocol", "Protocol head"},
	{"numhword", "Hyphenated word, letters and digits"},
	{"asciihword", "Hyphenated word, all ASCII"},
	{"hword", "Hyphenated word, all letters"},
	{"url_path", "URL path"},
	{"file", "File or path name"},
	{"float", "Decimal notation"},
	{"int", "Signed integer"},
	{"uint", "Unsigned integer"},
	{"entity", "XML entity"},
}

// hasParts reports whether the following tokens repeat the token's text piece by piece.
func (t TokenType) hasParts() bool {
	return t == url || t == numCompound || t == asciiCompound || t == compound
}

// Token is a piece of a document.
type Token struct {
	Type TokenType
	Text string
}

// Tokens splits text as PostgreSQL's default parser does. A URL or hyphenated word is followed by
// its parts.
func Tokens(text string) iter.Seq[Token] {
	return func(yield func(Token) bool) {
		s := scanner{text: text}
		for s.pos < len(text) {
			s.out = s.out[:0]
			s.scan()
			for _, t := range s.out {
				if !yield(t) {
					return
				}
			}
		}
	}
}

// scanner tokenizes a text. Its methods that try one kind of token take an offset and return the
// token's end, or 0 if there is no such token.
type scanner struct {
	text     string
	pos      int
	out      []Token
	inScript bool // between <script> or <style> and its end tag, where text is blank

	// A failed attempt rules out later ones within the text that it has read. Remembering that
	// keeps the scanner linear.
	noHostBefore, noPathBefore int
	noCommentEnd               bool
}

// emit ends the current token at end.
func (s *scanner) emit(t TokenType, end int) {
	s.out, s.pos = append(s.out, Token{t, s.text[s.pos:end]}), end
}

// at returns the byte at an offset, or 0 past the end.
func (s *scanner) at(i int) byte {
	if i < len(s.text) {
		return s.text[i]
	}
	return 0
}

// char returns the character at an offset and the offset after it.
func (s *scanner) char(i int) (r rune, next int) {
	if c := s.at(i); c < utf8.RuneSelf {
		return rune(c), i + 1
	}
	r, size := utf8.DecodeRuneInString(s.text[i:])
	return r, i + size
}

// skip returns the end of the run of characters from i that satisfy f.
func (s *scanner) skip(i int, f func(rune) bool) int {
	for i < len(s.text) {
		r, next := s.char(i)
		if !f(r) {
			break
		}
		i = next
	}
	return i
}

func (s *scanner) is(i int, f func(rune) bool) bool {
	r, _ := s.char(i)
	return f(r)
}

// The character classes are those of the locale C.UTF-8.

func isDigit(r rune) bool       { return r >= '0' && r <= '9' }
func isASCIILetter(r rune) bool { return r|0x20 >= 'a' && r|0x20 <= 'z' }
func isASCIIAlnum(r rune) bool  { return isDigit(r) || isASCIILetter(r) }
func isWordChar(r rune) bool    { return isAlnum(r) || isMark(r) }

func isLetter(r rune) bool {
	if r < utf8.RuneSelf {
		return isASCIILetter(r)
	}
	return unicode15.IsAlnum(r)
}

// isAlnum reports whether r is a letter or digit in the locale C.UTF-8.
func isAlnum(r rune) bool { return isDigit(r) || isLetter(r) }

// isMark reports whether r continues a word although it cannot begin one.
func isMark(r rune) bool { return r >= utf8.RuneSelf && unicode15.In(r, unicode.M) }

func isSpace(r rune) bool {
	return unicode.IsSpace(r) && r != 0x85 && r != 0xA0 && r != 0x2007 && r != 0x202F
}

func oneOf(r rune, set string) bool { return r < utf8.RuneSelf && strings.IndexByte(set, byte(r)) >= 0 }

// scan emits the token at the current offset, and its parts.
func (s *scanner) scan() {
	r, next := s.char(s.pos)
	t, end := blank, 0
	switch {
	case r == '<':
		t, end = tag, s.tag(next)
	case s.inScript:
	case isAlnum(r):
		s.scanWord()
		return
	case r == '-' || r == '+':
		t, end = s.signedNumber(next)
	case r == '&':
		t, end = entity, s.entity(next)
	case r == '~' || r == '/' || r == '.':
		t, end = filePath, s.path(s.pos)
	}
	if end == 0 {
		t, end = blank, s.skip(next, func(r rune) bool { return r != '<' && (s.inScript || !isAlnum(r) && !oneOf(r, "-+&/")) })
	}
	s.emit(t, end)
}

// scanWord emits a token that begins with a letter or digit.
func (s *scanner) scanWord() {
	start := s.pos
	digits := s.skip(start, isDigit)
	if digits > start && s.exponent(digits) != 0 {
		s.emit(scientific, s.exponent(digits))
		return
	}
	if s.is(start, isASCIIAlnum) && s.scanAddress() {
		return
	}
	end := s.skip(start, isWordChar)
	t := wordType(s.text[start:end])
	if end == digits {
		t, end = s.number(digits, unsigned)
	}
	c := s.at(end)
	switch {
	case c == '@' && t == numWord && s.host(end+1) != 0:
		s.emit(email, s.host(end+1))
	case c == '/' && (t == asciiWord || t == numWord || t == unsigned) && s.path(end) != 0:
		s.emit(filePath, s.path(end))
	case c == '.' && (t == asciiWord || t == numWord) && s.is(end+1, isFileChar):
		s.emit(filePath, s.path(end+1))
	case c == ':' && t == asciiWord && strings.HasPrefix(s.text[end:], "://"):
		s.emit(protocol, end+3)
	case t <= numWord && s.part(end) != 0:
		s.scanCompound(end)
	default:
		s.emit(t, end)
	}
}

// wordType returns asciiWord, word or numWord.
func wordType(text string) TokenType {
	t := asciiWord
	for _, c := range []byte(text) {
		if isDigit(rune(c)) {
			return numWord
		} else if c >= utf8.RuneSelf {
			t = word
		}
	}
	return t
}

// part reads a hyphen and a further part of a hyphenated word, which cannot be a number.
func (s *scanner) part(i int) int {
	if s.at(i) != '-' || !s.is(i+1, isAlnum) {
		return 0
	}
	if end := s.skip(i+1, isWordChar); end > s.skip(i+1, isDigit) {
		return end
	}
	return 0
}

// scanCompound emits a hyphenated word whose first part ends at first, and then its parts.
func (s *scanner) scanCompound(first int) {
	end := first
	for next := s.part(end); next != 0; next = s.part(end) {
		end = next
	}
	whole := s.text[s.pos:end]
	s.out = append(s.out, Token{[...]TokenType{asciiWord: asciiCompound, word: compound, numWord: numCompound}[wordType(whole)], whole})
	for part := range strings.SplitSeq(whole, "-") {
		s.emit([...]TokenType{asciiWord: asciiPart, word: wordPart, numWord: numPart}[wordType(part)], s.pos+len(part))
		if s.at(s.pos) == '-' && s.is(s.pos+1, isWordChar) { // so a number after the last part has no sign
			s.emit(blank, s.pos+1)
		}
	}
}

// signedNumber reads what follows a sign. A version number has no sign, which is then blank.
func (s *scanner) signedNumber(i int) (TokenType, int) {
	if !s.is(i, isDigit) {
		return blank, 0
	}
	t, end := s.number(s.skip(i, isDigit), signed)
	if t == version {
		return blank, i
	}
	return t, end
}

// number reads what follows the integer of type t that ends at i.
func (s *scanner) number(i int, t TokenType) (TokenType, int) {
	for s.at(i) == '.' && s.is(i+1, isDigit) {
		if i = s.skip(i+1, isDigit); t == decimal || t == version {
			t = version
		} else {
			t = decimal
		}
	}
	if end := s.exponent(i); end != 0 && t != version {
		return scientific, end
	}
	return t, i
}

func (s *scanner) exponent(i int) int {
	if s.at(i)|0x20 != 'e' {
		return 0
	}
	if i++; s.at(i) == '+' || s.at(i) == '-' {
		i++
	}
	if !s.is(i, isDigit) {
		return 0
	}
	return s.skip(i, isDigit)
}
