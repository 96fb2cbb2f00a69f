package datafile

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// blameless is an error that does not mean that a file is damaged.
type blameless struct{ error }

func (b blameless) Unwrap() error { return b.error }

func isBlameless(err error) bool {
	_, ok := errors.AsType[blameless](err)
	return ok
}

// object reads parts of an S3 object.
type object struct {
	ctx  context.Context
	file File
}

func (o object) ReadAt(p []byte, offset int64) (n int, err error) {
	if length := min(int64(len(p)), o.file.Size-offset); length > 0 {
		data, err := o.file.store.GetListed(o.ctx, o.file.object, offset, length)
		if err != nil {
			return 0, blameless{err}
		}
		n = copy(p, data)
	}
	if n < len(p) {
		err = io.EOF
	}
	return n, err
}

// Buffer sizes. headBytes is also how much of a text file decides its layout.
const (
	headBytes    = 1 << 20
	requestBytes = 8 << 20 // of one sequential request to S3
)

// input is an open file.
type input struct {
	stream     *bufio.Reader // the decompressed bytes
	compressed bool
	raw        *io.SectionReader
	buffered   *bufio.Reader // over raw
	closers    []func()
}

func openInput(ctx context.Context, f File) (*input, error) {
	in := &input{}
	if f.store != nil {
		in.raw = io.NewSectionReader(object{ctx, f}, 0, f.Size)
		in.buffered = bufio.NewReaderSize(in.raw, int(min(requestBytes, f.Size+headBytes)))
	} else {
		file, err := os.Open(f.Location)
		if err != nil {
			return nil, errors.Unwrap(err) // the caller adds the name
		}
		in.closers = append(in.closers, func() { _ = file.Close() }) // it was only read
		in.raw = io.NewSectionReader(file, 0, f.Size)
		in.buffered = bufio.NewReaderSize(in.raw, headBytes)
	}
	if err := in.decompress(); err != nil {
		in.close()
		return nil, err
	}
	return in, nil
}

func (in *input) decompress() error {
	in.stream = in.buffered
	head, err := peek(in.buffered, 10)
	var plain io.Reader
	switch {
	case err != nil:
		return err
	case bytes.HasPrefix(head, []byte("\x1f\x8b\x08")):
		plain, err = gzip.NewReader(in.buffered)
	case bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")):
		var d *zstd.Decoder
		if d, err = zstd.NewReader(in.buffered, zstd.WithDecoderConcurrency(1)); err == nil {
			plain, in.closers = d, append(in.closers, d.Close)
		}
	case bytes.HasPrefix(head, []byte("BZh")) && bytes.HasSuffix(head, []byte("1AY&SY")):
		plain = bzip2.NewReader(in.buffered)
	default:
		return nil
	}
	if err != nil {
		return errCompression(err)
	}
	in.stream, in.compressed = bufio.NewReaderSize(&decompressed{from: plain}, headBytes), true
	return nil
}

// errCompression does not wrap its cause, so that a truncated archive cannot pass for the end of the data.
func errCompression(cause error) error {
	if isBlameless(cause) {
		return cause
	}
	return fmt.Errorf("cannot decompress the file, which may be truncated or corrupt: %v", cause)
}

// decompressed explains a decompressor's error, and repeats it: bufio reports an error only once.
type decompressed struct {
	from io.Reader
	err  error
}

func (d *decompressed) Read(p []byte) (n int, err error) {
	if d.err == nil {
		if n, d.err = d.from.Read(p); d.err != nil && d.err != io.EOF {
			d.err = errCompression(d.err)
		}
	}
	return n, d.err
}

// position returns how many bytes of the file have left its buffer.
func (in *input) position() int64 {
	offset, _ := in.raw.Seek(0, io.SeekCurrent) // cannot fail
	return offset - int64(in.buffered.Buffered())
}

// random returns the decompressed bytes for random access, through a temporary file if necessary.
func (in *input) random() (*io.SectionReader, error) {
	if !in.compressed {
		return in.raw, nil
	}
	file, err := os.CreateTemp("", "helios-import-")
	if err != nil {
		return nil, err
	}
	in.closers = append(in.closers, func() { _ = file.Close() }) // its content is not needed again
	if err := os.Remove(file.Name()); err != nil {
		return nil, err
	}
	size, err := io.Copy(file, in.stream)
	return io.NewSectionReader(file, 0, size), err
}

func (in *input) close() {
	for _, f := range in.closers {
		f()
	}
}
