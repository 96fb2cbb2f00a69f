package types

import (
	"encoding/binary"
	"strconv"
	"strings"
)

// TSOp is the operation of a tsquery node. The numbers are those of the binary format.
type TSOp byte

// The operations of a tsquery.
const (
	TSLexeme TSOp = iota
	TSNot
	TSAnd
	TSOr
	TSPhrase
)

// MaxTSDistance is the largest distance of a phrase operator.
const MaxTSDistance = 1 << 14

// maxTSQueryNodes bounds the size of a tsquery, and with it the depth of all recursion over one.
const maxTSQueryNodes = 1 << 16

// TSQuery is a node of a parsed tsquery. nil is the empty query.
type TSQuery struct {
	Op          TSOp
	Word        string
	Weights     byte // bit w is set if weight w matches; 0 matches all
	Prefix      bool
	Distance    int      // of TSPhrase
	Left, Right *TSQuery // TSNot has only Right
}

// precedence returns how tightly the node's operator binds.
func (q *TSQuery) precedence() int { return [...]int{5, 4, 2, 1, 3}[q.Op] }

// Value encodes the query as two sizes, by which PostgreSQL sorts first, and its binary format.
// A query that exceeds the limits is SQLSTATE 54000.
func (q *TSQuery) Value() (Value, error) {
	b, nodes, wordBytes := make([]byte, 8, 64), 0, 0
	for stack := []*TSQuery{q}; len(stack) > 0; {
		n := stack[len(stack)-1]
		if stack = stack[:len(stack)-1]; n == nil {
			continue
		}
		if nodes++; nodes > maxTSQueryNodes || wordBytes > maxTSVectorBytes {
			return Null, errTSQuerySize
		}
		switch n.Op {
		case TSLexeme:
			if len(n.Word) > MaxLexemeBytes {
				return Null, Errorf("54000", "word is too long in tsquery: \"%s\"", n.Word)
			}
			b = append(append(append(b, 1, n.Weights, byte(Bool(n.Prefix).n)), n.Word...), 0)
			wordBytes += len(n.Word) + 1
		case TSPhrase:
			b = binary.BigEndian.AppendUint16(append(b, 2, byte(n.Op)), uint16(min(n.Distance, MaxTSDistance)))
		default:
			b = append(b, 2, byte(n.Op))
		}
		stack = append(stack, n.Left, n.Right)
	}
	binary.BigEndian.PutUint32(b, uint32(nodes))
	binary.BigEndian.PutUint32(b[4:], uint32(wordBytes))
	return Bytes(b), nil
}

var errTSQuerySize = Errorf("54000", "tsquery is too large").
	WithDetail("A tsquery can have at most %d lexemes and operators, and 1 MB of text.", maxTSQueryNodes)

// AsTSQuery decodes a value of type tsquery. The result shares no memory with v.
func (v Value) AsTSQuery() *TSQuery {
	r := wireReader{rest: strings.Clone(v.AsText())}
	nodes := r.uint(4)
	if r.uint(4); nodes == 0 {
		return nil
	}
	return r.tsquery(&nodes)
}

// tsquery reads a subtree in prefix order, right operand first, and counts down its nodes.
func (r *wireReader) tsquery(nodes *int) *TSQuery {
	q, kind := &TSQuery{}, r.uint(1)
	if *nodes--; kind == 1 {
		q.Weights, q.Prefix, q.Word = byte(r.uint(1)), r.uint(1) != 0, r.cstring()
		r.failed = r.failed || q.Weights > 15
		return q
	}
	if q.Op = TSOp(r.uint(1)); r.failed || kind != 2 || q.Op < TSNot || q.Op > TSPhrase || *nodes <= 0 {
		r.failed = true
		return nil
	}
	if q.Op == TSPhrase {
		q.Distance = r.uint(2)
	}
	if q.Right = r.tsquery(nodes); q.Op != TSNot {
		q.Left = r.tsquery(nodes)
	}
	return q
}

func parseTSQueryBinary(b []byte) (Value, error) {
	r := wireReader{rest: string(b)}
	var q *TSQuery
	nodes := r.uint(4)
	if nodes > maxTSQueryNodes {
		return Null, errTSQuerySize
	}
	if nodes > 0 {
		q = r.tsquery(&nodes)
	}
	if nodes != 0 || !r.done() {
		return Null, errBinary("tsquery")
	}
	return q.Value()
}

// String returns the text form of the query.
func (q *TSQuery) String() string {
	if q == nil {
		return ""
	}
	return string(q.append(nil, false))
}

func (q *TSQuery) append(dst []byte, parenthesize bool) []byte {
	switch {
	case parenthesize:
		return append(q.append(append(dst, "( "...), false), " )"...)
	case q.Op == TSLexeme:
		return q.appendLexeme(dst)
	case q.Op == TSNot:
		return q.Right.append(append(dst, '!'), q.Right.precedence() < q.precedence())
	}
	dst = q.Left.append(dst, q.Left.precedence() < q.precedence())
	switch {
	case q.Op == TSAnd:
		dst = append(dst, " & "...)
	case q.Op == TSOr:
		dst = append(dst, " | "...)
	case q.Distance == 1:
		dst = append(dst, " <-> "...)
	default:
		dst = append(strconv.AppendInt(append(dst, " <"...), int64(q.Distance), 10), "> "...)
	}
	return q.Right.append(dst, q.Right.precedence() < q.precedence() || q.Op == TSPhrase && q.Right.Op == TSPhrase)
}

func (q *TSQuery) appendLexeme(dst []byte) []byte {
	if dst = appendLexeme(dst, q.Word); q.Prefix || q.Weights != 0 {
		dst = append(dst, ':')
	}
	if q.Prefix {
		dst = append(dst, '*')
	}
	for w := 3; w >= 0; w-- {
		if q.Weights>>w&1 != 0 {
			dst = append(dst, byte('D'-w))
		}
	}
	return dst
}

// ParseTSQuery parses the text form of a tsquery without normalizing its words.
func ParseTSQuery(text string) (*TSQuery, error) {
	p := tsQueryParser{tsScanner: tsScanner{kind: "tsquery", input: text, rest: text}}
	if p.skipSpace(); p.rest == "" {
		return nil, nil
	}
	q, err := p.binary(1)
	if err == nil && p.rest != "" {
		return nil, p.syntaxError()
	}
	return q, err
}

// tsQueryParser parses by precedence climbing.
type tsQueryParser struct {
	tsScanner
	operands int
}

// binary parses operands that are joined by operators of at least the given precedence.
func (p *tsQueryParser) binary(precedence int) (*TSQuery, error) {
	left, err := p.operand()
	for err == nil {
		p.skipSpace()
		before := p.rest
		var q *TSQuery
		if q, err = p.operator(); q == nil || q.precedence() < precedence {
			p.rest = before
			break
		}
		q.Left, left = left, q
		q.Right, err = p.binary(q.precedence() + 1)
	}
	return left, err
}

// operator reads a binary operator, or returns nil if none follows.
func (p *tsQueryParser) operator() (*TSQuery, error) {
	switch {
	case p.accept('&'):
		return &TSQuery{Op: TSAnd}, nil
	case p.accept('|'):
		return &TSQuery{Op: TSOr}, nil
	case !p.accept('<'):
		return nil, nil
	}
	distance, ok := 1, p.accept('-')
	if !ok {
		distance, ok = p.number()
	}
	if distance > MaxTSDistance {
		return nil, Errorf("22023", "distance in phrase operator must be an integer value between zero and %d inclusive", MaxTSDistance)
	}
	if !ok || !p.accept('>') {
		return nil, p.syntaxError()
	}
	return &TSQuery{Op: TSPhrase, Distance: distance}, nil
}

func (p *tsQueryParser) operand() (q *TSQuery, err error) {
	if p.operands++; p.operands > maxTSQueryNodes {
		return nil, errTSQuerySize
	}
	switch p.skipSpace(); {
	case p.rest == "":
		return nil, Errorf("42601", "no operand in tsquery: \"%s\"", p.input)
	case p.peek() == ':':
		return nil, p.syntaxError()
	case p.accept('!'):
		q, err = p.operand()
		return &TSQuery{Op: TSNot, Right: q}, err
	case p.accept('('):
		if q, err = p.binary(1); err == nil && !p.accept(')') {
			err = p.syntaxError()
		}
		return q, err
	}
	q = &TSQuery{}
	if q.Word, err = p.word(":!&|()<"); err != nil || !p.accept(':') {
		return q, err
	}
	for ; ; p.rest = p.rest[1:] {
		switch w := strings.IndexByte("dcbaDCBA*", p.peek()); w {
		case -1:
			return q, nil
		case 8:
			q.Prefix = true
		default:
			q.Weights |= 1 << (w % 4)
		}
	}
}
