package pgwire

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"strings"

	"github.com/jackc/pgproto3/v2"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/types"
)

// ChargeTo implements admission.Conn.
func (c *conn) ChargeTo(s admission.Session) {
	c.charged, c.in.ticket, c.out.ticket = s, s.Ticket(), s.Ticket()
}

// release returns the memory of the messages so far.
func (c *conn) release() {
	if c.charged != nil {
		c.charged.Release()
	}
}

// refusal stands for a message that was read but not admitted.
type refusal struct {
	pgproto3.FrontendMessage
	simple bool // it was a Query
	err    error
}

// answerRefusal answers a refusal as an error of the message that it stands for.
func (c *conn) answerRefusal(m *refusal) error {
	if c.session.Fail(types.AsError(m.err)); m.simple {
		return c.conclude(m.err)
	}
	return c.failGroup(m.err)
}

// peekLarge returns the type and length of the next message, if its body needs admission and is within the limit.
func (c *conn) peekLarge() (kind byte, size int, large bool) {
	if c.charged == nil {
		return 0, 0, false
	}
	kind, ok := c.in.peek()
	if !ok {
		return 0, 0, false
	}
	size = int(int32(binary.BigEndian.Uint32(c.in.buf[c.in.r+1:]))) - 4
	return kind, size, size > admission.FreeBytes && size <= c.in.limit
}

// next is receive between statements. It waits until the memory of a large message is granted.
func (c *conn) next(ctx context.Context) (pgproto3.FrontendMessage, error) {
	kind, size, large := c.peekLarge()
	if kind == 'P' && !c.skipping { // the statement before is idle now
		c.release()
	}
	if !large {
		m, err := c.receive()
		if err == nil && size > denseFrom && !c.skipping {
			m = c.admitDense(ctx, m)
		}
		return m, err
	}
	if _, err := c.in.Next(headerSize); err != nil {
		return nil, c.receiveError()
	}
	switch {
	case !isFrontendKind(kind):
		return nil, c.receiveError()
	case kind == 'F':
		return c.skip(size, &pgproto3.FunctionCall{})
	case c.skipping || kind == 'd' || kind == 'f':
		return c.skip(size, &pgproto3.CopyDone{}) // which is ignored
	}
	if err := c.charged.Gate().Fits(admission.ByteCost * int64(size)); err != nil {
		return c.skip(size, &refusal{simple: kind == 'Q', err: err})
	}
	return c.admit(ctx, kind, size)
}

// A text of denseFrom bytes may have so many tokens that its tree needs admission, which it does above denseCost.
const denseFrom, denseCost = 2 << 10, 512 << 10

// admitDense returns a short message once the memory of its tree is granted, or its refusal.
func (c *conn) admitDense(ctx context.Context, m pgproto3.FrontendMessage) pgproto3.FrontendMessage {
	text := ""
	query, simple := m.(*pgproto3.Query)
	if parse, ok := m.(*pgproto3.Parse); ok {
		text = parse.Query
	} else if simple {
		text = query.String
	}
	if cost := admission.CostOf(text); cost > denseCost {
		if err := c.charged.Admit(ctx, cost, strings.ToValidUTF8(text[:min(len(text), shownBytes)], "")); err != nil {
			return &refusal{simple: simple, err: err}
		}
	}
	return m
}

// skip discards a body, and returns what stands for its message.
func (c *conn) skip(size int, m pgproto3.FrontendMessage) (pgproto3.FrontendMessage, error) {
	if _, err := io.CopyN(io.Discard, &c.in, int64(size)); err != nil {
		return nil, c.receiveError()
	}
	return m, nil
}

// shownBytes is how much of a waiting statement pg_stat_activity shows.
const shownBytes = 1 << 10

// admit reads a large body into a buffer, waits for its memory, and decodes it.
func (c *conn) admit(ctx context.Context, kind byte, size int) (pgproto3.FrontendMessage, error) {
	buffer := c.charged.Gate().NewBuffer(size)
	defer buffer.Close()
	var estimate admission.Cost
	var head []byte
	hasText := kind == 'Q' || kind == 'P'
	err := buffer.Fill(&c.in, func(piece []byte) {
		if hasText && head == nil {
			head = bytes.Clone(piece[:shownBytes])
		}
		if hasText {
			estimate.Add(piece)
		}
	})
	if err != nil {
		return nil, c.receiveError()
	}
	if kind == 'P' {
		_, head, _ = bytes.Cut(head, []byte{0}) // the name
	}
	head, _, _ = bytes.Cut(head, []byte{0})
	if err = buffer.Err(); err == nil {
		err = c.charged.Admit(ctx, max(estimate.Bytes(), admission.ByteCost*int64(size)), strings.ToValidUTF8(string(head), ""))
	}
	var body []byte
	if err == nil {
		body, err = buffer.Bytes()
	}
	if err != nil {
		return &refusal{simple: kind == 'Q', err: err}, nil
	}
	return decodeLarge(kind, body)
}

// decodeLarge returns a new message, because a reused one would keep the body in memory.
func decodeLarge(kind byte, body []byte) (m pgproto3.FrontendMessage, err error) {
	defer func() {
		if recover() != nil || err != nil { // as in receive
			m, err = nil, fatalf("08P01", "invalid message format")
		}
	}()
	switch kind {
	case 'B', 'E':
		return new(frequent).decode(kind, body)
	case 'Q':
		m = &pgproto3.Query{}
	case 'P':
		m = &pgproto3.Parse{}
	case 'C':
		m = &pgproto3.Close{}
	case 'D':
		m = &pgproto3.Describe{}
	default:
		return nil, errMalformed
	}
	return m, m.Decode(body)
}

// receivePiece is receive during a copy. It returns a large CopyData message as several, so that its size takes no memory.
func (c *conn) receivePiece() (pgproto3.FrontendMessage, error) {
	if c.copyLeft == 0 {
		kind, size, large := c.peekLarge()
		if !large {
			return c.receive()
		}
		if _, err := c.in.Next(headerSize); err != nil {
			return nil, c.receiveError()
		}
		switch kind {
		case 'd':
			c.copyLeft = size
		case 'f':
			return c.skip(size, &pgproto3.CopyFail{Message: "the client's message is too long to show"})
		default: // the caller ends the connection
			return &refusal{}, nil
		}
	}
	data, err := c.in.Next(min(c.copyLeft, growStep))
	if err != nil {
		return nil, c.receiveError()
	}
	c.copyLeft -= len(data)
	return &pgproto3.CopyData{Data: data}, nil
}
