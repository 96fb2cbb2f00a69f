package tsearch

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/base/unicode15"
)

// Chinese and Japanese are written without spaces, and Korean words carry their particles. Splitting
// such text into words takes a dictionary of the language. Instead each character is a word, and is
// indexed alone and together with the next one. A query asks for its bigrams, so that any substring
// is found. Stored tsvectors depend on these rules.

func isCJK(r rune) bool {
	const firstJamo, prolongedSound, halfwidthProlongedSound = 0x1100, 0x30FC, 0xFF70
	return r >= firstJamo && (r == prolongedSound || r == halfwidthProlongedSound ||
		unicode15.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul))
}

// narrow maps the fullwidth forms of ASCII characters to these.
func narrow(r rune) rune {
	if r >= 0xFF01 && r <= 0xFF5E {
		return r - 0xFF01 + '!'
	}
	return r
}

// bigrams emits the CJK characters of a token, and passes the text between them to other dictionaries.
func (a *analyzer) bigrams(t Token, word string, others []*Dictionary) {
	// Headlines are made of the terms' texts. If a filter has changed the token, its first term has all of it.
	filtered := word != t.Text
	piece := func(text string) Token {
		if filtered {
			text, t.Text = t.Text, ""
		}
		return Token{t.Type, text}
	}
	for before := ""; word != ""; {
		r, size := utf8.DecodeRuneInString(word)
		if !isCJK(r) {
			if size = strings.IndexFunc(word, isCJK); size < 0 {
				size = len(word)
			}
			a.token(piece(word[:size]), strings.Map(narrow, word[:size]), others)
			word = word[size:]
			continue
		}
		after := ""
		if next, more := utf8.DecodeRuneInString(word[size:]); isCJK(next) {
			after = word[:size+more]
		}
		a.position++
		a.emit(term{piece(word[:size]), word[:size], a.position, before, after})
		word, before = word[size:], after
	}
}

// queried is the lexeme that a query asks for: a bigram where there is one.
func (t term) queried() string {
	if t.before != "" || t.after != "" {
		return t.after
	}
	return t.lexeme
}
