package types

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/heliosdb/helios/internal/base/unicode15"
)

// Values of ltree, lquery and ltxtquery hold their canonical text. The dot sorts before every
// character of a label, so the bytes of paths compare label by label.

// The limits of ltree.
const (
	LtreeLevelsMax = 65535
	labelRunesMax  = 255
	ltxtNodesMax   = 1000
)

// LabelPattern matches a label of a path.
type LabelPattern struct {
	Text                   string
	Words, AnyCase, Prefix bool // the modifiers %, @ and *
}

// LqueryLevel matches between Least and Most labels: those that match one of Labels or, with Not, none.
// A star has no Labels, and Not.
type LqueryLevel struct {
	Labels      []LabelPattern
	Not         bool
	Least, Most int
}

// Ltxtquery is a node of an ltxtquery: '&' or '|' over Left and Right, '!' over Left, or 0 for a word.
type Ltxtquery struct {
	Op          byte
	Left, Right *Ltxtquery
	Word        LabelPattern
}

// AsLquery returns the levels of a value of type lquery.
func (v Value) AsLquery() []LqueryLevel { return (&labelScanner{rest: v.AsText()}).lquery() }

// AsLtxtquery returns the tree of a value of type ltxtquery.
func (v Value) AsLtxtquery() *Ltxtquery { return (&labelScanner{rest: v.AsText()}).chain('|') }

// labelScanner reads the three types. It keeps the first error.
type labelScanner struct {
	rest   string
	out    []byte // the canonical text of an lquery
	nodes  int    // of an ltxtquery
	failed bool
	err    error
}

func (s *labelScanner) accept(c byte) (found bool) {
	s.rest, found = strings.CutPrefix(s.rest, string(c))
	return found
}

func (s *labelScanner) refuse(code, format string, args ...any) {
	if !s.failed {
		s.failed, s.err = true, Errorf(code, format, args...)
	}
}

func (s *labelScanner) label() string {
	after := strings.TrimLeftFunc(s.rest, func(r rune) bool { return r == '_' || unicode15.IsLetter(r) || unicode15.IsDigit(r) })
	label := s.rest[:len(s.rest)-len(after)]
	if s.rest, s.failed = after, s.failed || label == ""; utf8.RuneCountInString(label) > labelRunesMax {
		s.refuse("42622", "label string is too long")
	}
	return label
}

func (s *labelScanner) pattern() LabelPattern {
	p := LabelPattern{Text: s.label()}
	for {
		switch {
		case s.accept('%'):
			p.Words = true
		case s.accept('@'):
			p.AnyCase = true
		case s.accept('*'):
			p.Prefix = true
		default:
			return p
		}
	}
}

func (p LabelPattern) appendTo(dst []byte) []byte {
	dst = append(dst, p.Text...)
	for i, set := range []bool{p.Words, p.AnyCase, p.Prefix} {
		if set {
			dst = append(dst, "%@*"[i])
		}
	}
	return dst
}

// levels calls level for each part between dots.
func (s *labelScanner) levels(level func()) {
	for n, more := 1, true; more && !s.failed; n, more = n+1, s.accept('.') {
		if level(); n > LtreeLevelsMax {
			s.refuse("54000", "number of labels exceeds the maximum allowed (%d)", LtreeLevelsMax)
		}
	}
}

func (s *labelScanner) lquery() (levels []LqueryLevel) {
	s.levels(func() {
		if levels != nil {
			s.out = append(s.out, '.')
		}
		levels = append(levels, s.level())
	})
	return levels
}

func (s *labelScanner) level() LqueryLevel {
	l := LqueryLevel{Least: 1, Most: 1}
	if s.accept('*') {
		l, s.out = LqueryLevel{Not: true, Most: LtreeLevelsMax}, append(s.out, '*')
	} else {
		if l.Not = s.accept('!'); l.Not {
			s.out = append(s.out, '!')
		}
		for more := true; more && !s.failed; {
			l.Labels = append(l.Labels, s.pattern())
			s.out = l.Labels[len(l.Labels)-1].appendTo(s.out)
			if more = s.accept('|'); more {
				s.out = append(s.out, '|')
			}
		}
	}
	if s.accept('{') {
		s.quantifier(&l)
	}
	return l
}

// count reads a number, and returns otherwise if there is none.
func (s *labelScanner) count(otherwise int) int {
	after := strings.TrimLeft(s.rest, "0123456789")
	digits := s.rest[:len(s.rest)-len(after)]
	if s.rest = after; digits == "" {
		return otherwise
	}
	n, err := strconv.Atoi(digits)
	if err != nil || n > LtreeLevelsMax {
		s.refuse("54000", "limit (%s) exceeds the maximum allowed (%d)", digits, LtreeLevelsMax)
	}
	return n
}

func (s *labelScanner) quantifier(l *LqueryLevel) {
	l.Least = s.count(-1)
	if l.Most = l.Least; s.accept(',') {
		l.Least, l.Most = max(l.Least, 0), s.count(LtreeLevelsMax)
	}
	s.failed = !s.accept('}') || s.failed || l.Least < 0 || l.Least > l.Most
	least, most := strconv.Itoa(l.Least), strconv.Itoa(l.Most)
	text := least
	if l.Least != l.Most {
		if l.Most == LtreeLevelsMax {
			most = ""
		}
		text = strings.TrimPrefix(least, "0") + "," + most
	}
	if text != "," || l.Labels != nil {
		s.out = append(s.out, "{"+text+"}"...)
	}
}

// token is accept after white space.
func (s *labelScanner) token(c byte) bool {
	s.rest = s.rest[spanOf(s.rest, 0, isSpace):]
	return s.accept(c)
}

// chain reads operands that op joins; & binds tighter than |.
func (s *labelScanner) chain(op byte) *Ltxtquery {
	operand := s.operand
	if op == '|' {
		operand = func() *Ltxtquery { return s.chain('&') }
	}
	q := operand()
	for !s.failed && s.token(op) {
		q = &Ltxtquery{Op: op, Left: q, Right: operand()}
	}
	return q
}

func (s *labelScanner) operand() *Ltxtquery {
	if s.nodes++; s.nodes > ltxtNodesMax {
		s.refuse("54001", "ltxtquery is too large")
	}
	switch {
	case s.failed:
		return nil
	case s.token('!'):
		return &Ltxtquery{Op: '!', Left: s.operand()}
	case s.token('('):
		q := s.chain('|')
		s.failed = !s.token(')') || s.failed
		return q
	}
	return &Ltxtquery{Word: s.pattern()}
}

func (q *Ltxtquery) appendTo(dst []byte, top bool) []byte {
	switch {
	case q.Op == 0:
		return q.Word.appendTo(dst)
	case q.Op == '!' && q.Left.Op == 0:
		return q.Left.appendTo(append(dst, '!'), true)
	case q.Op == '!':
		return append(q.Left.appendTo(append(dst, "!( "...), true), " )"...)
	case q.Op == '|' && !top:
		return append(q.appendTo(append(dst, "( "...), true), " )"...)
	}
	return q.Right.appendTo(append(q.Left.appendTo(dst, false), ' ', q.Op, ' '), false)
}

type ltreeCodec struct{}

func (ltreeCodec) parseText(oid OID, text string, _ *Settings) (Value, error) {
	s := &labelScanner{rest: text}
	switch {
	case oid == LqueryOID:
		s.lquery()
	case oid == LtxtqueryOID:
		if q := s.chain('|'); !s.failed && s.rest == "" {
			s.out = q.appendTo(nil, true)
			s = &labelScanner{rest: string(s.out), out: s.out}
			s.chain('|') // the parentheses of the canonical text count too
		}
	case text != "":
		s.levels(func() { s.label() })
		s.out = []byte(text)
	}
	switch {
	case s.err != nil:
		return Null, s.err
	case s.rest != "":
		return Null, Errorf("42601", "%s syntax error at character %d", oid.Name(), utf8.RuneCountInString(text[:len(text)-len(s.rest)])+1)
	case s.failed:
		return Null, Errorf("42601", "%s syntax error", oid.Name())
	}
	return Bytes(s.out), nil
}

func (ltreeCodec) appendText(dst []byte, _ OID, v Value, _ *Settings) []byte {
	return append(dst, v.AsBytes()...)
}

// ltreeVersion precedes the text in binary format.
const ltreeVersion = 1

func (c ltreeCodec) parseBinary(oid OID, b []byte) (Value, error) {
	if len(b) == 0 || b[0] != ltreeVersion {
		return Null, Errorf("22P03", "unsupported %s version number", oid.Name())
	}
	return c.parseText(oid, string(b[1:]), nil)
}

func (ltreeCodec) appendBinary(dst []byte, _ OID, v Value) []byte {
	return append(append(dst, ltreeVersion), v.AsBytes()...)
}
