package pgwire

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"time"

	"github.com/heliosdb/helios/types"
	"github.com/jackc/pgproto3/v2"
)

// copyReader gives the bytes of the client's CopyData messages.
type copyReader struct {
	conn *conn
	left []byte // of the last CopyData
	err  error  // io.EOF after CopyDone; any error stays
}

func (r *copyReader) Read(p []byte) (int, error) {
	for len(r.left) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.left, r.err = r.conn.receiveCopy()
	}
	n := copy(p, r.left)
	r.left = r.left[n:]
	return n, nil
}

// CopyInput is a reader of ResultWriter.CopyIn that can tell whether its client pauses.
type CopyInput interface {
	io.Reader
	// Await waits until Read would return at once, and returns false if that takes longer than patience.
	Await(patience time.Duration) bool
}

// Await implements CopyInput.
func (r *copyReader) Await(patience time.Duration) bool {
	for began := time.Now(); len(r.left) == 0 && r.err == nil; {
		if !r.conn.awaitPiece(patience - time.Since(began)) {
			return false
		}
		r.left, r.err = r.conn.receiveCopy()
	}
	return true
}

// awaitPiece buffers what receivePiece needs next, and returns false if that takes longer than patience.
func (c *conn) awaitPiece(patience time.Duration) bool {
	if c.in.err != nil || c.in.w-c.in.r >= c.pieceLength() {
		return true
	}
	c.limitReads(patience)
	defer c.clearDeadline()
	for c.in.w-c.in.r < c.pieceLength() {
		err := c.in.fill(c.pieceLength())
		if errors.Is(err, os.ErrDeadlineExceeded) && c.whyEnded() == nil {
			return false
		}
		if err != nil {
			c.in.err = err
			break
		}
	}
	return true
}

// pieceLength returns how many bytes receivePiece reads next, as far as those in the buffer tell.
func (c *conn) pieceLength() int {
	switch {
	case c.copyLeft > 0:
		return min(c.copyLeft, growStep)
	case c.in.w-c.in.r < headerSize:
		return headerSize
	}
	size := int(int32(binary.BigEndian.Uint32(c.in.buf[c.in.r+1:]))) - 4
	if size < 0 || size > c.in.limit { // the header is refused
		return headerSize
	}
	return headerSize + min(size, growStep)
}

// receiveCopy reads the next message of a copy: data, io.EOF, or what went wrong. A broken
// connection or protocol is a FATAL error, so that the Session's passing it on ends both.
func (c *conn) receiveCopy() ([]byte, error) {
	message, err := c.receivePiece()
	if err != nil {
		return nil, asFatal(err, "08006", "unexpected EOF on client connection during COPY from stdin")
	}
	switch m := message.(type) {
	case *pgproto3.CopyData:
		if c.out.charset != nil {
			return c.out.charset.decode(nil, m.Data)
		}
		return m.Data, nil
	case *pgproto3.CopyDone:
		return nil, io.EOF
	case *pgproto3.CopyFail:
		if err := c.text(&m.Message); err != nil {
			return nil, err
		}
		return nil, types.Errorf("57014", "COPY from stdin failed: %s", m.Message)
	case *pgproto3.Flush, *pgproto3.Sync:
		return nil, nil // clients may send them in the midst of a copy; PostgreSQL ignores them
	}
	return nil, fatalf("08P01", "unexpected message type 0x%02X during COPY from stdin", c.in.kind)
}

// copyWriter sends CopyData messages.
type copyWriter struct {
	result *resultWriter
	closed bool
}

func (w *copyWriter) Write(p []byte) (int, error) {
	if w.closed {
		return 0, types.Errorf("XX000", "write after the end of COPY")
	}
	o := &w.result.out
	o.begin('d')
	at := len(o.buf)
	o.bytes(p)
	if o.charset != nil {
		if err := o.value(at); err != nil {
			return 0, err
		}
	}
	if err := o.end(); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Close sends CopyDone, once.
func (w *copyWriter) Close() error {
	if w.closed {
		return nil
	}
	w.closed = true
	w.result.copyOut = nil
	w.result.out.begin('c')
	return w.result.out.end()
}
