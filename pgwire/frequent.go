package pgwire

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/jackc/pgproto3/v2"
)

// frequent reads the messages that come with every prepared statement, Bind and Execute.
// Drivers repeat themselves: names and formats that are those of the message before are not
// made anew. Nothing of them is changed later, so Sessions may keep them.
type frequent struct {
	bind    pgproto3.Bind
	execute pgproto3.Execute
}

// receiveFrequent gives the next message if it is one of these, nil if it is another, which
// is left where it is. An error of the connection stays with the reader.
func (c *conn) receiveFrequent() (pgproto3.FrontendMessage, error) {
	kind, ok := c.in.peek()
	if !ok || kind != 'B' && kind != 'E' {
		return nil, nil
	}
	header, err := c.in.Next(headerSize)
	if err != nil {
		return nil, err
	}
	size := int(int32(binary.BigEndian.Uint32(header[1:]))) - 4
	if size < 0 {
		return nil, errMalformed
	}
	body, err := c.in.Next(size)
	if err != nil {
		return nil, err
	}
	return c.frequent.decode(kind, body)
}

// decode reads the body of a Bind or Execute message.
func (f *frequent) decode(kind byte, body []byte) (pgproto3.FrontendMessage, error) {
	b := fields{rest: body}
	if kind == 'E' {
		m := &f.execute
		m.Portal = b.text(m.Portal)
		m.MaxRows = b.uint32()
		return m, b.err()
	}
	m := &f.bind
	m.DestinationPortal = b.text(m.DestinationPortal)
	m.PreparedStatement = b.text(m.PreparedStatement)
	m.ParameterFormatCodes = b.codes(m.ParameterFormatCodes)
	m.Parameters = b.values()
	m.ResultFormatCodes = b.codes(m.ResultFormatCodes)
	return m, b.err()
}

var errMalformed = errors.New("malformed message")

// fields cuts a message's body into its fields.
type fields struct {
	rest []byte
	bad  bool
}

func (f *fields) err() error {
	if f.bad {
		return errMalformed
	}
	return nil
}

// take gives the next n bytes, nil if there are fewer.
func (f *fields) take(n int) []byte {
	if n < 0 || n > len(f.rest) {
		f.bad, f.rest = true, nil
		return nil
	}
	b := f.rest[:n:n]
	f.rest = f.rest[n:]
	return b
}

func (f *fields) uint16() int {
	if b := f.take(2); b != nil {
		return int(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (f *fields) uint32() uint32 {
	if b := f.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

// text reads a zero-terminated string; last is returned if it is the same.
func (f *fields) text(last string) string {
	b := f.take(bytes.IndexByte(f.rest, 0) + 1)
	if len(b) == 0 {
		f.bad = true
		return ""
	}
	if b = b[:len(b)-1]; string(b) == last {
		return last
	}
	return string(b)
}

// codes reads format codes; last is returned if they are the same.
func (f *fields) codes(last []int16) []int16 {
	b := f.take(2 * f.uint16())
	same := len(b) == 2*len(last)
	for i := 0; same && i < len(last); i++ {
		same = int16(binary.BigEndian.Uint16(b[2*i:])) == last[i]
	}
	if same {
		return last
	}
	out := make([]int16, len(b)/2)
	for i := range out {
		out[i] = int16(binary.BigEndian.Uint16(b[2*i:]))
	}
	return out
}

// values reads parameters; nil is NULL.
func (f *fields) values() [][]byte {
	n := f.uint16()
	if n == 0 || 4*n > len(f.rest) {
		f.bad = f.bad || n > 0
		return nil
	}
	out := make([][]byte, n)
	for i := range out {
		if size := int32(f.uint32()); size != -1 {
			out[i] = f.take(int(size))
		}
	}
	return out
}
