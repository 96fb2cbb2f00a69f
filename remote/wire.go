package remote

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"github.com/heliosdb/helios/internal/net/mux"
	"github.com/heliosdb/helios/types"
)

const (
	readSize   = 16 << 10 // of the buffer for what comes
	keepSize   = 1 << 20  // buffers that grew beyond are given back after the flight
	headerSize = 5
)

// wire is the protocol on a connection that has logged in. Messages out are collected in
// one buffer and leave in one write; messages in are read where they lie.
type wire struct {
	net   net.Conn
	from  io.Reader // what net receives
	most  int       // longest message accepted
	holds bool      // the network between holds what a short flight has

	out  []byte
	in   []byte
	r, w int // in[r:w] has come and was not read

	writing chan writeEnd // of a write that goes on beside the reading, nil for none
}

// writeEnd is how a write has ended.
type writeEnd struct {
	n   int
	err error
}

func newWire(conn net.Conn, from io.Reader, most int) wire {
	w := wire{net: conn, from: from, most: most, in: make([]byte, readSize)}
	switch innermost(conn).(type) {
	case *net.TCPConn, *mux.Stream:
		w.holds = true
	}
	return w
}

// innermost looks through TLS, and what the dialler put around a connection.
func innermost(conn net.Conn) net.Conn {
	for {
		outer, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return conn
		}
		conn = outer.NetConn()
	}
}

// begin starts a message; end patches the length of the one that began at the place given.
func (w *wire) begin(kind byte) (at int) {
	w.out = append(w.out, kind, 0, 0, 0, 0)
	return len(w.out) - 4
}

func (w *wire) end(at int) { binary.BigEndian.PutUint32(w.out[at:], uint32(len(w.out)-at)) }

func (w *wire) int16(n int16)    { w.out = binary.BigEndian.AppendUint16(w.out, uint16(n)) }
func (w *wire) int32(n int32)    { w.out = binary.BigEndian.AppendUint32(w.out, uint32(n)) }
func (w *wire) cstring(s string) { w.out = append(append(w.out, s...), 0) }

// parse prepares a statement and asks how its result looks.
func (w *wire) parse(name, sql string, params []Param) {
	at := w.begin('P')
	w.cstring(name)
	w.cstring(sql)
	w.int16(int16(len(params)))
	for i := range params {
		w.int32(int32(params[i].Type))
	}
	w.end(at)
}

// describe asks for the result columns of a statement ('S') or portal ('P').
func (w *wire) describe(what byte, name string) {
	at := w.begin('D')
	w.out = append(w.out, what)
	w.cstring(name)
	w.end(at)
}

// bind gives a statement its parameters.
func (w *wire) bind(name string, params []Param, result int16) {
	at := w.begin('B')
	w.cstring("")
	w.cstring(name)
	w.int16(int16(len(params)))
	for i := range params {
		w.int16(params[i].Format)
	}
	w.int16(int16(len(params)))
	for i := range params {
		v := params[i].Value
		if v == nil {
			w.int32(-1)
			continue
		}
		w.int32(int32(len(v)))
		w.out = append(w.out, v...)
	}
	w.int16(1)
	w.int16(result)
	w.end(at)
}

// execute runs what was bound, a COPY with its rows.
func (w *wire) execute(rows []byte) {
	at := w.begin('E')
	w.cstring("")
	w.int32(0)
	w.end(at)
	if rows == nil {
		return
	}
	at = w.begin('d')
	w.out = append(w.out, rows...)
	w.end(at)
	w.end(w.begin('c'))
}

func (w *wire) sync() { w.end(w.begin('S')) }

// deallocate closes a prepared statement.
func (w *wire) deallocate(name string) {
	at := w.begin('C')
	w.out = append(w.out, 'S')
	w.cstring(name)
	w.end(at)
}

func (w *wire) query(sql string) {
	at := w.begin('Q')
	w.cstring(sql)
	w.end(at)
}

// send writes what was collected. A node that answers before it has read everything would
// wait for us as we for it: what the network between may not hold is written beside the
// reading, and an error then comes with settle.
func (w *wire) send() writeEnd {
	if w.holds && len(w.out) <= readSize {
		n, err := w.net.Write(w.out)
		return writeEnd{n, err}
	}
	ended := make(chan writeEnd, 1)
	w.writing = ended
	go func() {
		var end writeEnd
		end.err = types.Guarded(func() (err error) {
			end.n, err = w.net.Write(w.out)
			return err
		})
		ended <- end
	}()
	return writeEnd{}
}

// settle waits for the write of a flight whose answer has come, or whose connection is
// closed.
func (w *wire) settle() (end writeEnd) {
	if w.writing != nil {
		end = <-w.writing
		w.writing = nil
	}
	if w.out = w.out[:0]; cap(w.out) > keepSize {
		w.out = nil
	}
	if len(w.in) > keepSize && w.r == w.w {
		w.in, w.r, w.w = make([]byte, readSize), 0, 0
	}
	return end
}

// next gives the next message: its type and its body, which is valid until the next call.
func (w *wire) next() (kind byte, body []byte, err error) {
	if err := w.fill(headerSize); err != nil {
		return 0, nil, err
	}
	size := int(int32(binary.BigEndian.Uint32(w.in[w.r+1:]))) - 4
	if size < 0 || size > w.most {
		return 0, nil, fmt.Errorf("a message of %d bytes, at most %d are allowed", size, w.most)
	}
	if err := w.fill(headerSize + size); err != nil {
		return 0, nil, err
	}
	kind, body = w.in[w.r], w.in[w.r+headerSize:w.r+headerSize+size]
	w.r += headerSize + size
	return kind, body, nil
}

// fill makes in[r:w] hold at least n bytes.
func (w *wire) fill(n int) error {
	if w.r == w.w {
		w.r, w.w = 0, 0
	}
	if w.r+n > len(w.in) {
		in := w.in
		if n > len(in) {
			in = make([]byte, max(n, 2*len(in)))
		}
		w.w = copy(in, w.in[w.r:w.w])
		w.in, w.r = in, 0
	}
	for w.w-w.r < n {
		m, err := w.from.Read(w.in[w.w:])
		if w.w += m; err != nil && w.w-w.r < n {
			if err == io.EOF { // amid a flight: to nobody the end of anything but the connection
				err = io.ErrUnexpectedEOF
			}
			return err
		}
	}
	return nil
}

// cstring cuts a zero-terminated string off.
func cstring(b []byte) (s, rest []byte) {
	if i := bytes.IndexByte(b, 0); i >= 0 {
		return b[:i], b[i+1:]
	}
	return b, nil
}
