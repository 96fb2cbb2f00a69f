// Package fuzzy computes the edit distances and phonetic codes of PostgreSQL's extension fuzzystrmatch. The codes know
// ASCII letters only.
package fuzzy

import "strings"

// Costs are the prices of the edits.
type Costs struct{ Insert, Delete, Substitute int64 }

// Levenshtein returns the least cost of the edits that turn source into target.
func Levenshtein(source, target []rune, c Costs) int64 {
	row := make([]int64, len(target)+1)
	for j := range row {
		row[j] = int64(j) * c.Insert
	}
	for i, s := range source {
		diagonal := row[0]
		row[0] = int64(i+1) * c.Delete
		for j, t := range target {
			if s != t {
				diagonal += c.Substitute
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+c.Insert, row[j+1]+c.Delete)
		}
	}
	return row[len(target)]
}

const soundexLength = 4

// Soundex returns a word's first letter and three digits, or "" if it has no letter.
func Soundex(word string) string {
	digit := func(c byte) byte {
		if isLetter(c) {
			return "01230120022455012623010202"[c-'A']
		}
		return c
	}
	w := fromFirstLetter(upper(word))
	if w == "" {
		return ""
	}
	code := []byte{w[0]}
	for i := 1; i < len(w) && len(code) < soundexLength; i++ {
		if d := digit(w[i]); isLetter(w[i]) && d != digit(w[i-1]) && d != '0' {
			code = append(code, d)
		}
	}
	return string(code) + strings.Repeat("0", soundexLength-len(code))
}

// Difference counts the positions in which the Soundex codes of two words agree.
func Difference(a, b string) (same int64) {
	x, y := spelling{text: Soundex(a)}, spelling{text: Soundex(b)}
	for i := range soundexLength {
		if x.char(i) == y.char(i) {
			same++
		}
	}
	return same
}

func isLetter(c byte) bool { return c >= 'A' && c <= 'Z' }

func upper(s string) string {
	b := []byte(s)
	for i, c := range b {
		if c >= 'a' && c <= 'z' {
			b[i] -= 'a' - 'A'
		}
	}
	return string(b)
}

func fromFirstLetter(s string) string {
	for s != "" && !isLetter(s[0]) {
		s = s[1:]
	}
	return s
}

// spelling is a word in capitals with a position in it. Its methods take offsets from that position.
type spelling struct {
	text string
	at   int
}

// char returns 0 outside of the word.
func (s spelling) char(offset int) byte {
	if i := s.at + offset; i >= 0 && i < len(s.text) {
		return s.text[i]
	}
	return 0
}

// in reports whether a character is one of a set.
func (s spelling) in(offset int, set string) bool { return strings.IndexByte(set, s.char(offset)) >= 0 }

// has reports whether one of some strings begins at an offset.
func (s spelling) has(offset int, alternatives ...string) bool {
	i := s.at + offset
	for _, a := range alternatives {
		if i >= 0 && i < len(s.text) && strings.HasPrefix(s.text[i:], a) {
			return true
		}
	}
	return false
}

// begins reports whether the word begins with one of some strings.
func (s spelling) begins(alternatives ...string) bool { return s.has(-s.at, alternatives...) }
