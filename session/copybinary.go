package session

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"

	"github.com/heliosdb/helios/types"
)

// binaryCopy reads the pieces of the binary format.
type binaryCopy struct {
	in  *bufio.Reader
	buf [1]byte
}

func newBinaryCopy(in io.Reader) *binaryCopy { return &binaryCopy{in: bufio.NewReaderSize(in, 64<<10)} }

func (r *binaryCopy) full(b []byte) error {
	_, err := io.ReadFull(r.in, b)
	if err == io.ErrUnexpectedEOF {
		return errCopyEnds()
	}
	return err
}

// take returns the next n bytes, which must fit the reader's buffer, without copying them. They are valid until the next
// read. It returns io.EOF only if none are left.
func (r *binaryCopy) take(n int) ([]byte, error) {
	b, err := r.in.Peek(n)
	if err == io.EOF && len(b) > 0 {
		err = errCopyEnds()
	}
	if err != nil {
		return nil, err
	}
	_, err = r.in.Discard(n)
	return b, err
}

func errCopyEnds() error { return types.Errorf("22P04", "unexpected EOF in COPY data") }

func (r *binaryCopy) header() error {
	head := make([]byte, len(copySignature)+8)
	if err := r.full(head); err != nil || string(head[:len(copySignature)]) != copySignature {
		var e *types.Error
		if errors.As(err, &e) && e.Code != "22P04" {
			return err
		}
		return types.Errorf("22P04", "COPY file signature not recognized")
	}
	flags := binary.BigEndian.Uint32(head[len(copySignature):])
	switch {
	case flags&(1<<16) != 0:
		return types.Errorf("22P04", "invalid COPY file header (WITH OIDS)")
	case flags>>17 != 0:
		return types.Errorf("22P04", "unrecognized critical flags in COPY file header")
	}
	extension := int64(int32(binary.BigEndian.Uint32(head[len(copySignature)+4:])))
	if extension < 0 {
		return types.Errorf("22P04", "invalid COPY file header (missing length)")
	}
	if n, err := io.CopyN(io.Discard, r.in, extension); n < extension {
		if err == io.EOF {
			return types.Errorf("22P04", "invalid COPY file header (wrong length)")
		}
		return err
	}
	return nil
}

func (r *binaryCopy) int16() (int16, error) {
	b, err := r.take(2)
	if err != nil {
		return 0, err
	}
	return int16(binary.BigEndian.Uint16(b)), nil
}

// ended checks that nothing follows the trailer.
func (r *binaryCopy) ended() error {
	_, err := io.ReadFull(r.in, r.buf[:1])
	if err == nil {
		return types.Errorf("22P04", "received copy data after EOF marker")
	}
	return err
}

// copyFieldMax bounds a field of the binary format.
const copyFieldMax = 256 << 20

// field gives a field's bytes, which are valid until the next call.
func (r *binaryCopy) field() (raw []byte, null bool, err error) {
	length, err := r.take(4)
	if err != nil {
		return nil, false, eofIsError(err)
	}
	n := int32(binary.BigEndian.Uint32(length))
	switch {
	case n == -1:
		return nil, true, nil
	case n < 0:
		return nil, false, types.Errorf("22P04", "invalid field size")
	case n > copyFieldMax:
		return nil, false, types.Errorf("54000", "field of %d bytes is too large", n)
	}
	if int(n) <= r.in.Size() {
		raw, err = r.take(int(n))
		return raw, false, eofIsError(err)
	}
	raw, err = io.ReadAll(io.LimitReader(r.in, int64(n)))
	if err == nil && len(raw) < int(n) {
		err = errCopyEnds()
	}
	return raw, false, err
}

func eofIsError(err error) error {
	if err == io.EOF {
		return errCopyEnds()
	}
	return err
}
