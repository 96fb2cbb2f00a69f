package pgwire

import (
	"fmt"
	"io"

	"github.com/heliosdb/helios/internal/resource/admission"
)

const (
	chunkSize  = 8 << 10  // bytes read at once; messages are carved from such chunks
	growStep   = 64 << 10 // a longer body gets memory as its bytes arrive, not as announced
	trustedMax = 1 << 20  // unless one half as long has arrived before, of at most this length
)

// reader is the pgproto3.ChunkReader of a connection. A slice from Next is never
// written again, so messages may point into it; it lives as long as its chunk is used.
type reader struct {
	src   io.Reader
	limit int   // longest body, bytes
	err   error // the first error of src or of the limit; it stays
	kind  byte  // first byte of the last header: the message's type

	ticket *admission.Ticket // is told when the client is awaited; may be nil

	longest int // body that has arrived in full, up to trustedMax

	buf  []byte
	r, w int // buf[r:w] is read but not handed out
}

// tooLong says that a message announced a body above the limit.
type tooLong struct{ size, limit int }

func (e *tooLong) Error() string {
	return fmt.Sprintf("message of %d bytes exceeds the limit of %d", e.size, e.limit)
}

const headerSize = 5

// Next gives the next n bytes. pgproto3 calls it with headerSize for each header, then
// with the length of the body.
func (r *reader) Next(n int) ([]byte, error) {
	if r.err != nil {
		return nil, r.err
	}
	if n > r.limit {
		r.err = &tooLong{n, r.limit}
		return nil, r.err
	}
	if err := r.fill(n); err != nil {
		r.err = err
		return nil, err
	}
	r.longest = max(r.longest, min(n, trustedMax))
	b := r.buf[r.r : r.r+n : r.r+n]
	if r.r += n; r.r == len(r.buf) { // a chunk that is used up goes with its messages
		r.buf, r.r, r.w = nil, 0, 0
	}
	if n == headerSize {
		r.kind = b[0]
	}
	return b, nil
}

// peek waits for the next message and gives its type; false at an error, which stays.
func (r *reader) peek() (kind byte, ok bool) {
	if r.err == nil {
		r.err = r.fill(headerSize)
	}
	if r.err != nil {
		return 0, false
	}
	return r.buf[r.r], true
}

// Read gives the bytes of a body without keeping them. An error stays.
func (r *reader) Read(p []byte) (n int, err error) {
	if r.r < r.w {
		n = copy(p, r.buf[r.r:r.w])
		r.r += n
		return n, nil
	}
	if r.err == nil {
		r.ticket.AwaitClient()
		n, r.err = r.src.Read(p)
		r.ticket.Resume()
	}
	return n, r.err
}

// follows tells whether a message of a type is next among the bytes that have come.
func (r *reader) follows(kind byte) bool { return r.r < r.w && r.buf[r.r] == kind }

// fill makes buf[r:w] hold at least n bytes.
func (r *reader) fill(n int) error {
	for r.w-r.r < n {
		if r.r+n > len(r.buf) {
			// Grow by doubling: an announced length alone claims no memory.
			have := r.w - r.r
			size := max(chunkSize, min(n, max(growStep, 2*have, 2*r.longest)))
			if size > len(r.buf)-r.r {
				chunk := make([]byte, size)
				r.w = copy(chunk, r.buf[r.r:r.w])
				r.buf, r.r = chunk, 0
			}
		}
		want := min(n, len(r.buf)-r.r) - (r.w - r.r)
		r.ticket.AwaitClient()
		m, err := io.ReadAtLeast(r.src, r.buf[r.w:], want)
		r.ticket.Resume()
		r.w += m
		if err != nil {
			return err
		}
	}
	return nil
}
