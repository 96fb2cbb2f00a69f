package builtin

import (
	"strings"
	"unicode/utf8"

	"github.com/cockroachdb/apd/v3"

	"github.com/heliosdb/helios/types"
)

// numberReader reads a number by a pattern: both are walked together, a character for a
// piece, except where the text lacks what the pattern has.
type numberReader struct {
	*numberPattern
	text            string
	at              int  // the next character
	mark            byte // the sign that was read, or a blank
	digits          []byte
	before, decimal int  // digits read before and behind the point
	pointed         bool // the point is read
}

func toNumber(text, pattern string) (types.Value, error) {
	if pattern == "" {
		return types.Null, nil
	}
	p, err := parseNumberPattern(pattern)
	switch {
	case err != nil:
		return types.Null, err
	case p.exponent:
		return types.Null, types.Errorf("0A000", "\"EEEE\" not supported for input")
	case p.roman:
		return types.Null, types.Errorf("0A000", "\"RN\" not supported for input")
	}
	r := &numberReader{numberPattern: p, text: text, mark: ' '}
	for _, node := range p.nodes {
		if r.at >= len(r.text) {
			break
		}
		r.read(node)
	}
	v, err := types.ParseNumeric(string(r.mark) + strings.TrimSuffix(string(r.digits), "."))
	if err != nil {
		return types.Null, err
	}
	precision := p.whole + p.multiply + r.decimal
	if v, err = types.Coerce(v, types.Type{OID: types.NumericOID, Mod: int32(precision<<16|r.decimal) + 4}, false); err != nil || !p.shift {
		return v, err
	}
	factor, err := powNumeric(apd.New(10, 0), apd.New(int64(-p.multiply), 0))
	if err != nil {
		return types.Null, err
	}
	d, err := mulNumeric(v.AsNumeric(), factor)
	if err != nil {
		return types.Null, err
	}
	return types.CheckNumeric(d)
}

func (r *numberReader) more() bool { return r.at < len(r.text) }

func (r *numberReader) read(node numberNode) {
	c := r.text[r.at]
	switch node.key {
	case "9", "0", ".", "D":
		r.readDigit(node.key)
		r.at++
	case ",", "G":
		if !r.fm && c == ',' {
			r.at++
		}
	case "L":
		r.skipOther(1)
	case "TH":
		if !r.point {
			r.skipOther(2)
		}
	case "MI", "PL", "SG":
		if c == '-' && node.key != "PL" || c == '+' && node.key != "MI" {
			r.mark = c
			r.at++
		} else {
			r.skipOther(1)
		}
	case "":
		_, size := utf8.DecodeRuneInString(r.text[r.at:])
		r.at += size
	}
}

// skipOther steps over so many characters that are no part of a number.
func (r *numberReader) skipOther(n int) {
	for ; n > 0 && r.more() && strings.IndexByte("0123456789.,+-", r.text[r.at]) < 0; n-- {
		_, size := utf8.DecodeRuneInString(r.text[r.at:])
		r.at += size
	}
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// readDigit reads a digit or the point, with a sign beside it, and stays on its last character.
func (r *numberReader) readDigit(key string) {
	if r.text[r.at] == ' ' {
		r.at++
	}
	if r.more() && r.mark == ' ' && (key == "9" || key == "0") && r.before+r.decimal == 0 {
		r.signBefore()
	}
	if !r.more() {
		return
	}
	read := false
	switch c := r.text[r.at]; {
	case isDigit(c):
		if r.pointed && r.decimal == r.fraction {
			return
		}
		r.digits = append(r.digits, c)
		if r.pointed {
			r.decimal++
		} else {
			r.before++
		}
		read = true
	case c == '.' && r.point && !r.pointed:
		r.digits = append(r.digits, c)
		r.pointed, read = true, true
	}
	if r.mark == ' ' && r.before+r.decimal > 0 {
		r.signBehind(read)
	}
}

func (r *numberReader) signBefore() {
	c := r.text[r.at]
	switch {
	case c == '-', c == '<' && r.bracket:
		r.mark = '-'
	case c == '+':
		r.mark = '+'
	default:
		return
	}
	r.at++
}

// signBehind reads the sign behind the last digit, whose place the pattern does not tell.
func (r *numberReader) signBehind(read bool) {
	next := r.at + 1
	switch {
	case r.sign != 0 && read:
		if next < len(r.text) && (r.text[next] == '-' || r.text[next] == '+') {
			r.mark, r.at = r.text[next], next
		}
	case !read && r.sign == 0 && (r.plus || r.minus):
		if c := r.text[r.at]; c == '-' || c == '+' {
			r.mark = c
		}
	}
}
