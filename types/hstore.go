package types

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
)

// HstorePair is a key of an hstore with its value, which is text or NULL.
type HstorePair struct {
	Key   string
	Value Value
}

// NewHstore returns the hstore of pairs in any order, which it reorders. Of equal keys the first
// one counts. The value holds the type's binary format, with keys sorted by length and then bytes.
func NewHstore(pairs []HstorePair) Value {
	slices.SortStableFunc(pairs, func(a, b HstorePair) int { return compareJSONKeys(a.Key, b.Key) })
	pairs = slices.CompactFunc(pairs, func(a, b HstorePair) bool { return a.Key == b.Key })
	b := binary.BigEndian.AppendUint32(nil, uint32(len(pairs)))
	for _, p := range pairs {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(p.Key))), p.Key...)
		if p.Value.IsNull() {
			b = binary.BigEndian.AppendUint32(b, math.MaxUint32)
		} else {
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(p.Value.AsText()))), p.Value.AsText()...)
		}
	}
	return Bytes(b)
}

// AsHstore returns the sorted pairs of a value of type hstore. They point into v.
func (v Value) AsHstore() []HstorePair {
	r := wireReader{rest: v.AsText()}
	return r.hstore()
}

func (r *wireReader) hstore() []HstorePair {
	n := r.uint(4)
	pairs := make([]HstorePair, 0, min(n, len(r.rest)/8))
	for ; n > 0 && !r.failed; n-- {
		p := HstorePair{Key: r.take(r.uint(4))}
		if size := r.uint(4); size != math.MaxUint32 {
			p.Value = Text(r.take(size))
		}
		pairs = append(pairs, p)
	}
	return pairs
}

func parseHstoreBinary(b []byte) (Value, error) {
	r := wireReader{rest: string(b)}
	pairs := r.hstore()
	if !r.done() || slices.ContainsFunc(pairs, func(p HstorePair) bool { return CheckUTF8(p.Key+" "+p.Value.AsText()) != nil }) {
		return Null, errBinary("hstore")
	}
	return NewHstore(pairs), nil
}

var hstoreEscapes = strings.NewReplacer(`"`, `\"`, `\`, `\\`)

func appendHstore(dst []byte, v Value) []byte {
	quote := func(s string) { dst = append(append(append(dst, '"'), hstoreEscapes.Replace(s)...), '"') }
	for i, p := range v.AsHstore() {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		quote(p.Key)
		if dst = append(dst, "=>"...); p.Value.IsNull() {
			dst = append(dst, "NULL"...)
		} else {
			quote(p.Value.AsText())
		}
	}
	return dst
}

func parseHstore(text string) (Value, error) {
	s := tsScanner{input: text, rest: text}
	var pairs []HstorePair
	for s.skipSpace(); s.rest != ""; s.skipSpace() {
		key, _, ok := s.hstoreWord('=')
		if s.skipSpace(); !ok || !s.accept('=') || !s.accept('>') {
			return Null, s.hstoreError()
		}
		s.skipSpace()
		value, quoted, ok := s.hstoreWord(',')
		if s.skipSpace(); !ok || s.rest != "" && !s.accept(',') {
			return Null, s.hstoreError()
		}
		p := HstorePair{Key: key}
		if quoted || !strings.EqualFold(value, "null") {
			p.Value = Text(value)
		}
		pairs = append(pairs, p)
	}
	return NewHstore(pairs), nil
}

func (s *tsScanner) hstoreError() error {
	if s.rest == "" {
		return Refusal("Unexpected end of string")
	}
	return Refusal("Syntax error near \"%c\" at position %d", []rune(s.rest)[0], len(s.input)-len(s.rest))
}

// hstoreWord reads a quoted word, or a bare one that ends before white space or the delimiter.
func (s *tsScanner) hstoreWord(delimiter byte) (word string, quoted, ok bool) {
	var b []byte
	for quoted = s.accept('"'); ; s.rest = s.rest[1:] {
		c := s.peek()
		switch {
		case quoted && s.accept('"'):
			return string(b), true, true
		case !quoted && (c == 0 || isSpace(c) || c == delimiter && (b != nil || c == '=')):
			return string(b), false, b != nil
		case s.accept('\\'):
			c = s.peek()
		}
		if c == 0 {
			return "", quoted, false
		}
		b = append(b, c)
	}
}
