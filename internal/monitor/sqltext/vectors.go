package sqltext

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// Lifted is a query whose vector literals have been replaced by parameters, so that one plan serves all
// vectors. So have the strings that it compares with, such as a tenant's name. The types of the literals are
// known only once Text has been bound.
type Lifted struct {
	Text     string
	First    int // the number of the first new parameter
	Literals []Literal
}

// Literal is the value of one new parameter. Equal literals share it.
type Literal struct {
	Text     string // in the input syntax of its type
	Array    bool   // it was written as ARRAY[…], whose elements are of type numeric
	Compared bool   // it is no vector, but a string that follows the operator =
}

// liftedDimsMin is the length from which parsing and planning a literal costs more than binding it.
var liftedDimsMin = threshold.Of("sqltext.liftedDimsMin", 16, 1, 3)

// These bound the distinct vectors and strings that are lifted from a query, which are searched linearly.
const liftedMax, comparedMax = 64, 16

// LiftVectors replaces the literals of a SELECT that look like vectors: '[1,2]', and ARRAY[1,2] under a cast
// to a vector type. It also replaces the plain strings that follow the operator =. The new parameters follow the
// query's own and the declared ones. It returns nil if there is no vector, or if one contradicts the length in
// its cast, which must fail even without rows.
func LiftVectors(text string, declared int) *Lifted { return lift(text, declared, comparedMax) }

// LiftOnlyVectors is LiftVectors that leaves the strings in the text.
func LiftOnlyVectors(text string, declared int) *Lifted { return lift(text, declared, 0) }

// HasStrings reports whether anything but vectors has been lifted.
func (l *Lifted) HasStrings() bool {
	return slices.ContainsFunc(l.Literals, func(x Literal) bool { return x.Compared })
}

// occurrence is the place of a literal in a query, and its index in Lifted.Literals.
type occurrence struct{ start, end, literal int }

func lift(text string, declared, stringsMax int) *Lifted {
	if strings.IndexByte(text, '[') < 0 || !isSelect(text) {
		return nil
	}
	var found []occurrence
	l, compared := &Lifted{First: declared + 1}, 0
	for i := 0; i < len(text); {
		literal, end, ok := vectorAt(text, i)
		if !ok && compared < stringsMax {
			literal, ok = comparedAt(text, i, end)
		}
		if !ok {
			if text[i] == '$' && i+1 < end && isDigit(text[i+1]) {
				n, _ := strconv.Atoi(text[i+1 : end])
				l.First = max(l.First, min(n, 1<<16)+1)
			}
			i = end
			continue
		}
		at := slices.Index(l.Literals, literal)
		if at < 0 {
			at, l.Literals = len(l.Literals), append(l.Literals, literal)
			if literal.Compared {
				compared++
			}
		}
		_, dims := vectorCastAt(text, end)
		if dims > 0 && dims != 1+strings.Count(literal.Text, ",") || len(l.Literals)-compared > liftedMax {
			return nil
		}
		found, i = append(found, occurrence{i, end, at}), end
	}
	if len(l.Literals) == compared {
		return nil
	}
	l.Text = withParameters(text, found, l.First)
	return l
}

// withParameters replaces literals by parameters, whose numbers begin at first.
func withParameters(text string, found []occurrence, first int) string {
	var out []byte
	from := 0
	for _, o := range found {
		out = strconv.AppendInt(append(append(out, text[from:o.start]...), '$'), int64(first+o.literal), 10)
		if from = o.end; from < len(text) && (isLetter(text[from]) || isDigit(text[from])) {
			out = append(out, ' ')
		}
	}
	return string(append(out, text[from:]...))
}

// comparedAt returns the token text[i:end] as a literal, if it is a string without escapes that follows the
// operator =.
func comparedAt(text string, i, end int) (Literal, bool) {
	token := text[i:end]
	if token[0] != '\'' || strings.IndexByte(token[1:], '\'') != len(token)-2 || len(token) < 2 {
		return Literal{}, false
	}
	left, follows := strings.CutSuffix(strings.TrimRight(text[:i], " "), "=")
	if !follows || strings.ContainsAny(left[len(left)-1:], "+-*/<>=~!@#%^&|`?:") { // the end of another operator
		return Literal{}, false
	}
	return Literal{Text: token[1 : len(token)-1], Compared: true}, true
}

// next returns the next token that is not blank, and its end. The token is "" at the end of the text.
func next(text string, i int) (token string, end int) {
	for ; i < len(text); i = end {
		var kind tokenKind
		if kind, end = scan(text, i); kind != blank {
			return text[i:end], end
		}
	}
	return "", len(text)
}

func isSelect(text string) bool {
	token, end := next(text, 0)
	for token == "(" {
		token, end = next(text, end)
	}
	return strings.EqualFold(token, "select") || strings.EqualFold(token, "with")
}

// vectorAt returns the literal that starts at text[i]. If there is none, end is that of the token there.
func vectorAt(text string, i int) (literal Literal, end int, ok bool) {
	if strings.HasPrefix(text[i:], "'[") {
		end = after(text, i+1, "'") // unlike scan, it does not look at each of some ten thousand bytes
		closed := strings.HasSuffix(text[:end], "]'") && !strings.HasPrefix(text[end:], "'") && continuation(text, end) < 0
		if literal.Text = text[i+1 : end-1]; closed && looksLikeVector(literal.Text) {
			return literal, end, true
		}
	}
	kind, end := scan(text, i)
	if kind != word || !strings.EqualFold(text[i:end], "array") {
		return Literal{}, end, false
	}
	open := skip(text, end, isSpace)
	if !strings.HasPrefix(text[open:], "[") {
		return Literal{}, end, false
	}
	last := plainNumbersEnd(text, open+1)
	if !strings.HasPrefix(text[last:], "]") || !looksLikeVector(text[open:last+1]) {
		return Literal{}, end, false
	}
	if cast, _ := vectorCastAt(text, last+1); !cast {
		return Literal{}, end, false
	}
	return Literal{Text: text[open : last+1], Array: true}, last + 1, true
}

// looksLikeVector reports whether a text in brackets begins with a number and is long enough.
func looksLikeVector(s string) bool {
	c := s[skip(s, 1, isSpace)]
	return (isDigit(c) || c == '-' || c == '.') && 1+strings.Count(s, ",") >= liftedDimsMin
}

// plainNumbersEnd returns the end of a list of numbers that no conversion rounds to zero or finds out of range.
// Types numeric and vector disagree about those.
func plainNumbersEnd(text string, i int) int {
	const lengthMax, exponentMax = 25, 12
	for start := i; i < len(text); i++ {
		switch c := text[i]; {
		case c == ',', isSpace(c):
			start = i + 1
		case i-start >= lengthMax:
			return i
		case c|0x20 == 'e':
			exponent, err := strconv.Atoi(text[i+1 : max(i+1, numberEnd(text, i))])
			if err != nil || exponent < -exponentMax || exponent > exponentMax {
				return i
			}
		case !isDigit(c) && c != '.' && c != '-' && c != '+':
			return i
		}
	}
	return i
}

// vectorCastAt reports whether text[i:] begins with "::" or AS and the name of a vector type. dims is the
// length that the type states, or 0.
func vectorCastAt(text string, i int) (ok bool, dims int) {
	token, i := next(text, i)
	if token == ":" {
		token, i = next(text, i)
	}
	if token != ":" && !strings.EqualFold(token, "as") {
		return false, 0
	}
	name, i := next(text, i)
	if token, i = next(text, i); token == "." {
		name, i = next(text, i)
		token, i = next(text, i)
	}
	if name = strings.Trim(name, `"`); !strings.EqualFold(name, "vector") && !strings.EqualFold(name, "halfvec") {
		return false, 0
	}
	if token == "(" {
		token, _ = next(text, i)
		dims, _ = strconv.Atoi(token)
	}
	return true, dims
}
