package admission

import (
	"bytes"
	"context"
)

// FreeBytes is the length up to which a message is read at once. The limit of connections bounds the memory of such
// messages.
const FreeBytes = 32 << 10

// What a statement takes at its peak.
const (
	// ByteCost is the memory for each byte of a message: the message, its text, the parser's copy, the values, and the
	// rows that are written.
	ByteCost = 5
	// tokenCost is the memory for each name, literal and operator that passes through PostgreSQL's parser, and
	// valueCost that for one in a list of VALUES, which does not.
	tokenCost, valueCost = 900, 300
	// valuesWithin is how far into a text the word VALUES is looked for.
	valuesWithin = 8 << 10
)

// Cost estimates the memory of a statement from its text, which it is shown in pieces. The zero value has seen nothing.
type Cost struct {
	bytes, tokens int64
	values        bool

	in       lexState
	previous byte   // the last byte that may begin a pair, such as the first of "--"
	word     int    // the length of the word so far
	depth    int    // of nested comments
	tag      []byte // of a dollar quote, with its dollar signs
	matched  int    // how much of the tag has recurred
}

// lexState is the part of a text that Cost has come to. Only code has tokens: a literal of many megabytes is cheap, so
// an apostrophe in a comment must not be taken for its beginning.
type lexState uint8

const (
	inCode lexState = iota
	inString
	inEscapeString
	afterEscapeString // another apostrophe continues it
	inName
	inLineComment
	inBlockComment
	inTag
	inDollarString
)

// tagMax is the longest tag of a dollar quote that Cost follows.
const tagMax = 64

// Add counts the next piece of the text.
func (c *Cost) Add(piece []byte) {
	if head := piece[:min(len(piece), valuesWithin)]; c.bytes == 0 {
		c.values = bytes.Contains(head, []byte("VALUES")) || bytes.Contains(head, []byte("values"))
	}
	c.bytes += int64(len(piece))
	for i := 0; i < len(piece); i++ {
		switch c.in {
		case inCode:
			c.addCode(piece[i])
		case inString, inName, inLineComment:
			n := bytes.IndexByte(piece[i:], closers[c.in])
			if n < 0 {
				return
			}
			i, c.in = i+n, inCode
		default:
			c.addQuoted(piece[i])
		}
	}
}

var closers = [...]byte{inString: '\'', inName: '"', inLineComment: '\n'}

func (c *Cost) addCode(b byte) {
	previous, word := c.previous, c.word
	if c.previous, c.word = b, 0; isWordByte(b) {
		c.word = word + 1
	}
	if separates := b <= ' ' || b == ',' || b == '(' || b == ')'; !separates && c.word <= 1 {
		c.tokens++
	}
	switch {
	case b == '\'' && word == 1 && previous|0x20 == 'e':
		c.in = inEscapeString
	case b == '\'':
		c.in = inString
	case b == '"':
		c.in = inName
	case b == '-' && previous == '-':
		c.in = inLineComment
	case b == '*' && previous == '/':
		c.in, c.depth = inBlockComment, 1
	case b == '$' && word == 0:
		c.in, c.tag = inTag, append(c.tag[:0], b)
	default:
		return
	}
	c.previous, c.word = 0, 0
}

// addQuoted follows the states whose end is more than one byte.
func (c *Cost) addQuoted(b byte) {
	previous := c.previous
	switch c.previous = b; c.in {
	case inEscapeString:
		if previous == '\\' {
			c.previous = 0
		} else if b == '\'' {
			c.in = afterEscapeString
		}
	case afterEscapeString:
		if c.in = inEscapeString; b != '\'' {
			c.in, c.previous = inCode, 0
			c.addCode(b)
		}
	case inBlockComment:
		if previous == '/' && b == '*' {
			c.depth, c.previous = c.depth+1, 0
		} else if previous == '*' && b == '/' {
			c.depth, c.previous = c.depth-1, 0
		}
		if c.depth == 0 {
			c.in = inCode
		}
	case inTag:
		c.addTag(b)
	case inDollarString:
		if b == c.tag[c.matched] {
			c.matched++
		} else if c.matched = 0; b == '$' {
			c.matched = 1
		}
		if c.matched == len(c.tag) {
			c.in = inCode
		}
	}
}

// addTag follows a dollar sign, which begins a dollar quote or a parameter.
func (c *Cost) addTag(b byte) {
	digit := b >= '0' && b <= '9'
	switch inTag := isLetter(b) || digit && len(c.tag) > 1; {
	case b == '$':
		c.in, c.tag, c.matched = inDollarString, append(c.tag, b), 0
	case inTag && len(c.tag) < tagMax:
		c.tag = append(c.tag, b)
	default:
		c.in, c.previous, c.word = inCode, 0, 2
		c.addCode(b)
	}
}

func isLetter(b byte) bool { return b|0x20 >= 'a' && b|0x20 <= 'z' || b >= 0x80 || b == '_' }

func isWordByte(b byte) bool {
	return isLetter(b) || b >= '0' && b <= '9' || b == '.' || b == '$' || b == '-'
}

// Bytes returns the estimate.
func (c *Cost) Bytes() int64 {
	if c.values {
		return ByteCost*c.bytes + valueCost*c.tokens
	}
	return ByteCost*c.bytes + tokenCost*c.tokens
}

// CostOf is the estimate for a whole text.
func CostOf(text string) int64 {
	var c Cost
	var piece [valuesWithin]byte
	for len(text) > 0 {
		n := copy(piece[:], text)
		c.Add(piece[:n])
		text = text[n:]
	}
	return c.Bytes()
}

// Session is the side of a session to which its connection charges large messages.
type Session interface {
	Gate() *Gate
	Ticket() *Ticket
	// Admit grows the ticket as a statement that can be cancelled. text is the beginning of the statement, if the
	// message has one.
	Admit(ctx context.Context, bytes int64, text string) error
	// Release ends the use of the messages so far. The ticket keeps only what open portals hold.
	Release()
}

// Conn is a connection that charges its messages, once it has been given a Session.
type Conn interface{ ChargeTo(Session) }
