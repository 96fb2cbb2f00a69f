package pgwire

import (
	"errors"
	"io"
	"os"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/heliosdb/helios/types"
)

// Duplexer is a ResultWriter that can stream in both directions, as replication does.
type Duplexer interface {
	// CopyBoth starts the stream. It calls receive, on a goroutine of its own, with the body of each
	// CopyData message from the client; an error of receive ends the input.
	CopyBoth(receive func(data []byte) error) (*Duplex, error)
}

// Duplex is a running COPY BOTH. One goroutine at a time may call Send, Flush and Close.
type Duplex struct {
	conn *conn
	done chan struct{}
	err  error // why the input has ended; io.EOF after CopyDone
}

// CopyBoth implements Duplexer.
func (w *resultWriter) CopyBoth(receive func(data []byte) error) (*Duplex, error) {
	if err := w.startCopy('W', 0, false); err != nil {
		return nil, err
	}
	if err := w.out.flush(); err != nil {
		return nil, err
	}
	d := &Duplex{conn: w.conn, done: make(chan struct{})}
	go func() {
		defer close(d.done)
		d.err = types.Guarded(func() error { return d.read(receive) })
	}()
	return d, nil
}

func (d *Duplex) read(receive func([]byte) error) error {
	for {
		message, err := d.conn.receive()
		if err != nil {
			return asFatal(err, "08006", "unexpected EOF on standby connection")
		}
		switch m := message.(type) {
		case *pgproto3.CopyData:
			if err := receive(m.Data); err != nil {
				return err
			}
		case *pgproto3.CopyDone:
			return io.EOF
		case *pgproto3.Terminate:
			return fatalf("08006", "the client has closed the connection")
		default:
			return fatalf("08P01", "invalid standby message type %q", d.conn.in.kind)
		}
	}
}

// Done is closed when the client's input has ended.
func (d *Duplex) Done() <-chan struct{} { return d.done }

// Send buffers one CopyData message, which consists of the parts.
func (d *Duplex) Send(parts ...[]byte) error {
	d.conn.out.begin('d')
	for _, part := range parts {
		d.conn.out.bytes(part)
	}
	return d.conn.out.end()
}

// Flush writes what is buffered.
func (d *Duplex) Flush() error { return d.conn.out.flush() }

// Close stops reading. If the client has ended the stream, Close confirms that. It returns the
// error with which the input had failed before, if any.
func (d *Duplex) Close() error {
	c := d.conn
	select {
	case <-d.done:
	default:
		c.net.SetReadDeadline(time.Unix(1, 0))
		<-d.done
		c.clearDeadline()
		if errors.Is(c.in.err, os.ErrDeadlineExceeded) {
			c.in.err = nil
			return nil
		}
	}
	if d.err != io.EOF {
		return d.err
	}
	c.out.begin('c')
	return c.out.end()
}
