package builtin

import (
	"strings"

	"github.com/heliosdb/helios/types"
)

// numberNode is one piece of a number pattern: a keyword or one character.
type numberNode struct {
	key  string // "9", "0", ",", ".", "S", "MI" …, in upper case; "" for a character
	text string // as written
}

// numberPattern is a parsed number pattern of to_char and to_number.
type numberPattern struct {
	nodes                    []numberNode
	whole, fraction          int  // digit positions before and after the point
	multiply                 int  // digits behind V
	zero                     bool // a 0 before the point: zeros are shown from position zeroFrom on
	zeroFrom, zeroTo         int  // zeroTo: positions up to the last 0, whose digits FM keeps
	point, shift, fm         bool
	plus, minus, bracket     bool // PL or SG, MI or SG, PR
	sign                     byte // of S: '<' before the number, '>' behind it, 0 without one
	signAt                   int  // positions before S
	roman, exponent, blanked bool
}

// numberKeywords are the keywords of number patterns, longer ones before their prefixes.
var numberKeywords = []string{
	"EEEE", "FM", "MI", "PL", "PR", "RN", "SG", "SP", "TH", ",", ".", "0", "9", "B", "C", "D", "G", "L", "S", "V",
}

func parseNumberPattern(s string) (*numberPattern, error) {
	if err := checkPattern(s); err != nil {
		return nil, err
	}
	p := &numberPattern{}
	for s != "" {
		key := ""
		for _, k := range numberKeywords {
			if strings.HasPrefix(s, k) || strings.HasPrefix(s, strings.ToLower(k)) {
				key = k
				break
			}
		}
		if key == "" {
			s = p.appendText(s)
			continue
		}
		node := numberNode{key, s[:len(key)]}
		s = s[len(key):]
		if err := p.note(key); err != nil {
			return nil, err
		}
		p.nodes = append(p.nodes, node)
	}
	if p.whole+p.fraction+p.multiply > 1000 {
		return nil, types.Errorf("22023", "number pattern too long")
	}
	return p, nil
}

// appendText adds what stands for itself at the head of s and gives the rest.
func (p *numberPattern) appendText(s string) string {
	texts, rest := appendText(nil, s)
	for _, t := range texts {
		p.nodes = append(p.nodes, numberNode{text: t.text})
	}
	return rest
}

func badPattern(format string, args ...any) error { return types.Errorf("42601", format, args...) }

// note takes up what a keyword says of the whole pattern.
func (p *numberPattern) note(key string) error {
	if p.exponent && key != "EEEE" {
		return badPattern("\"EEEE\" must be the last pattern used")
	}
	switch key {
	case "9", "0":
		if p.bracket {
			return badPattern("\"%s\" must be ahead of \"PR\"", key)
		}
		p.digit(key)
	case "B":
		p.blanked = p.blanked || p.whole == 0 && p.fraction == 0 && !p.zero
	case ".", "D":
		if p.point {
			return badPattern("multiple decimal points")
		}
		if p.shift {
			return badPattern("cannot use \"V\" and decimal point together")
		}
		p.point = true
	case "V":
		if p.point {
			return badPattern("cannot use \"V\" and decimal point together")
		}
		p.shift = true
	case "FM":
		p.fm = true
	case "RN":
		p.roman = true
	case "EEEE":
		if p.exponent {
			return badPattern("cannot use \"EEEE\" twice")
		}
		if p.blanked || p.fm || p.signed() || p.roman || p.shift {
			return types.Errorf("42601", "\"EEEE\" is incompatible with other formats").
				WithDetail("\"EEEE\" may only be used together with digit and decimal point patterns.")
		}
		p.exponent = true
	default:
		return p.noteSign(key)
	}
	return nil
}

func (p *numberPattern) digit(key string) {
	switch {
	case p.shift && key == "9":
		p.multiply++
		return
	case p.point:
		p.fraction++
	default:
		if key == "0" && !p.zero {
			p.zero, p.zeroFrom = true, p.whole
		}
		p.whole++
	}
	if key == "0" {
		p.zeroTo = p.whole + p.fraction
	}
}

func (p *numberPattern) signed() bool { return p.sign != 0 || p.plus || p.minus || p.bracket }

func (p *numberPattern) noteSign(key string) error {
	switch key {
	case "S":
		if p.sign != 0 {
			return badPattern("cannot use \"S\" twice")
		}
		if p.signed() {
			return badPattern("cannot use \"S\" and \"PL\"/\"MI\"/\"SG\"/\"PR\" together")
		}
		if p.sign, p.signAt = '<', p.whole; p.point {
			p.sign = '>'
		}
	case "MI", "PL", "SG":
		if p.sign != 0 {
			return badPattern("cannot use \"S\" and \"%s\" together", key)
		}
		p.minus = p.minus || key != "PL"
		p.plus = p.plus || key != "MI"
	case "PR":
		if p.sign != 0 || p.plus || p.minus {
			return badPattern("cannot use \"PR\" and \"S\"/\"PL\"/\"MI\"/\"SG\" together")
		}
		p.bracket = true
	}
	return nil
}
