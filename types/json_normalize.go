package types

import (
	"slices"
	"strings"
)

// jsonNormalizer writes the jsonb text of a usual document in one pass, without a tree. A filter such as
// m::jsonb @@ path does that for each row. It gives up at anything unusual, errors included, and leaves
// that document to the parser.
type jsonNormalizer struct {
	jsonParser
	out     []byte
	members []jsonMember // of the objects that are open
}

// jsonMember is a member that has been written, as out[start:end].
type jsonMember struct {
	key        string
	start, end int
}

const (
	// normalizedDepthMax bounds how often a byte is moved: each object that is out of order moves its members.
	normalizedDepthMax = 8
	// plainNumberMax is a length up to which no number is out of range.
	plainNumberMax = 100
)

func normalizeUsualJSON(s string) (text string, ok bool) {
	n := jsonNormalizer{jsonParser: jsonParser{s: s, build: true}, out: make([]byte, 0, len(s)+len(s)/8), members: make([]jsonMember, 0, 8)}
	if !n.writeValue() {
		return "", false
	}
	if n.skip(); n.i < len(s) {
		return "", false
	}
	return string(n.out), true
}

func (n *jsonNormalizer) writeValue() bool {
	if n.skip(); n.i == len(n.s) {
		return false
	}
	start := n.i
	switch c := n.s[n.i]; {
	case c == '{', c == '[':
		n.depth++
		ok := n.depth <= normalizedDepthMax && n.writeMembers(c)
		n.depth--
		return ok
	case c == '"':
		_, ok := n.writeString()
		return ok
	case c == '-', isDigit(c):
		n.build = false
		_, err := n.number()
		n.build = true
		text := n.s[start:n.i]
		negativeZero := c == '-' && strings.Trim(text, "-0.") == ""
		if err != nil || negativeZero || len(text) > plainNumberMax || strings.ContainsAny(text, "eE") {
			return false
		}
	default:
		if _, err := n.anyValue(); err != nil {
			return false
		}
	}
	n.out = append(n.out, n.s[start:n.i]...)
	return true
}

func (n *jsonNormalizer) writeString() (string, bool) {
	start := n.i
	s, err := n.str()
	if len(s)+2 == n.i-start { // it has no escapes
		n.out = append(n.out, n.s[start:n.i]...)
	} else {
		n.out = AppendJSONString(n.out, s)
	}
	return s, err == nil
}

// accept consumes c if it is the next token.
func (n *jsonNormalizer) accept(c byte) bool {
	if n.skip(); n.i == len(n.s) || n.s[n.i] != c {
		return false
	}
	n.i++
	return true
}

// writeMembers writes the array or the object that open begins.
func (n *jsonNormalizer) writeMembers(open byte) bool {
	closing, first := open+2, len(n.members) // in ASCII, for both kinds
	n.i++
	n.out = append(n.out, open)
	for count := 0; !n.accept(closing); count++ {
		if count > 0 {
			if !n.accept(',') {
				return false
			}
			n.out = append(n.out, ", "...)
		}
		if open == '{' && !n.writeMember() || open == '[' && !n.writeValue() {
			return false
		}
	}
	if !n.sortMembers(n.members[first:]) {
		return false
	}
	n.out, n.members = append(n.out, closing), n.members[:first]
	return true
}

func (n *jsonNormalizer) writeMember() bool {
	if n.skip(); n.i == len(n.s) || n.s[n.i] != '"' {
		return false
	}
	start := len(n.out)
	key, ok := n.writeString()
	if n.out = append(n.out, ": "...); !ok || !n.accept(':') || !n.writeValue() {
		return false
	}
	n.members = append(n.members, jsonMember{key, start, len(n.out)})
	return true
}

// sortMembers puts the members that end the output into jsonb's order. It returns false for duplicate keys.
func (n *jsonNormalizer) sortMembers(members []jsonMember) bool {
	byKey := func(a, b jsonMember) int { return compareJSONKeys(a.key, b.key) }
	if !slices.IsSortedFunc(members, byKey) {
		start, end := members[0].start, len(n.out)
		slices.SortFunc(members, byKey)
		n.out = slices.Grow(n.out, end-start)
		for i, m := range members {
			if i > 0 {
				n.out = append(n.out, ", "...)
			}
			n.out = append(n.out, n.out[m.start:m.end]...)
		}
		n.out = append(n.out[:start], n.out[end:]...)
	}
	for i := 1; i < len(members); i++ {
		if members[i-1].key == members[i].key {
			return false
		}
	}
	return true
}
