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

// Cost estimates the memory of a statement from its text, which it is shown in pieces. It knows quotes but no escapes
// or comments, so it may miscount an odd text. The zero value has seen nothing.
type Cost struct {
	bytes, tokens int64
	values        bool
	inWord        bool
	quoted        bool
}

// Add counts the next piece of the text.
func (c *Cost) Add(piece []byte) {
	if head := piece[:min(len(piece), valuesWithin)]; c.bytes == 0 {
		c.values = bytes.Contains(head, []byte("VALUES")) || bytes.Contains(head, []byte("values"))
	}
	c.bytes += int64(len(piece))
	for i := 0; i < len(piece); i++ {
		if c.quoted {
			n := bytes.IndexByte(piece[i:], '\'')
			if n < 0 {
				return
			}
			i, c.quoted = i+n, false
			continue
		}
		b, inWord := piece[i], c.inWord
		c.inWord, c.quoted = isWordByte(b), b == '\''
		if separates := b <= ' ' || b == ',' || b == '(' || b == ')'; !separates && !(inWord && c.inWord) {
			c.tokens++
		}
	}
}

func isWordByte(b byte) bool {
	return b|0x20 >= 'a' && b|0x20 <= 'z' || b >= '0' && b <= '9' || b >= 0x80 || b == '_' || b == '.' || b == '$' || b == '"' || b == '-'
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
	// Release ends the use of the messages so far, and empties the ticket.
	Release()
}

// Conn is a connection that charges its messages, once it has been given a Session.
type Conn interface{ ChargeTo(Session) }
