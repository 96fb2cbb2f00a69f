package datafile

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// text is a text file, converted to UTF-8.
type text struct {
	*bufio.Reader
	converted   bool // from another encoding, whose decoder replaces invalid input by U+FFFD
	named       bool // the user has named the encoding
	recordBytes int  // the longest record; 0 for recordBytesMax
}

func (r *Reader) startText(o Options) error {
	head, err := peek(r.input.stream, headBytes)
	if err != nil {
		return err
	}
	in, err := decodeText(r.input.stream, head, o.Encoding)
	if err != nil {
		return err
	}
	if r.File.Manifest != nil {
		in.recordBytes = exportedRecordBytesMax
	}
	if head, err = peek(in.Reader, headBytes); err != nil {
		return err
	}
	if bytes.Count(head, []byte{0}) > 1+len(head)/100 {
		return errors.New("line 1 is not UTF-8 text: pass --encoding, such as utf-16le, or --format if the file is not text")
	}
	start := bytes.TrimSpace(head)
	if len(start) == 0 && r.File.Manifest == nil {
		return ErrEmpty
	}
	if r.Format == "" {
		if r.Format = CSV; start[0] == '{' || start[0] == '[' && bytes.HasPrefix(bytes.TrimSpace(start[1:]), []byte("{")) {
			r.Format = JSON
		}
	}
	if r.Format == JSON {
		return r.startJSON(in, start, o)
	}
	if d := findNumberLines(head, o); d != nil {
		r.startNumberLines(d, in, o)
		return nil
	}
	if isHeaderless(head, r.File.Name, o) {
		o = r.readList(head, o)
	}
	return r.startCSV(in, head, o)
}

// decodeText converts a stream from the encoding of its byte order mark, or else from the named one. UTF-8 passes
// unchanged, so that text.fault can report invalid bytes with their line.
func decodeText(stream *bufio.Reader, head []byte, name string) (text, error) {
	from, err := encodingByName(cmp.Or(name, "utf-8"))
	if err != nil {
		return text{}, err
	}
	var fallback transform.Transformer = transform.Nop
	if from != unicode.UTF8 {
		fallback = from.NewDecoder()
	}
	return text{
		Reader:    bufio.NewReaderSize(transform.NewReader(stream, unicode.BOMOverride(fallback)), headBytes),
		converted: from != unicode.UTF8 || len(head) > 0 && head[0] >= 0xfe, // the mark of UTF-16
		named:     name != "",
	}, nil
}

func encodingByName(name string) (encoding.Encoding, error) {
	if e, err := htmlindex.Get(name); err == nil && e != encoding.Replacement {
		return e, nil
	}
	if e, _ := ianaindex.IANA.Encoding(name); e != nil { // nil also stands for an unsupported encoding
		return e, nil
	}
	return nil, fmt.Errorf("unknown encoding %q: --encoding takes names such as utf-8, utf-16le, windows-1252 and shift_jis", name)
}

// fault returns a Fault if a record has bytes that are invalid in the named encoding. If none is named, it returns
// an error: the whole file is probably in another, and setting such rows aside would lose their text.
func (t text) fault(record []byte, line int64) (*Fault, error) {
	switch {
	case utf8.Valid(record) && !(t.converted && bytes.ContainsRune(record, utf8.RuneError)):
		return nil, nil
	case t.named:
		return &Fault{Message: "the line is not valid in the encoding that --encoding names", Text: string(record)}, nil
	}
	return nil, atLine(line, errors.New("the line is not valid UTF-8: pass --encoding with the file's encoding, such as windows-1252"))
}

// line appends the next line with its end, which is LF, CR LF or CR. It returns io.EOF only if no byte is left.
func (t text) line(dst []byte) ([]byte, error) {
	for start := len(dst); len(dst) <= cmp.Or(t.recordBytes, recordBytesMax); {
		if _, err := t.Peek(1); err == io.EOF && len(dst) > start {
			return dst, nil
		} else if err != nil {
			return dst, err
		}
		window, _ := t.Peek(min(t.Buffered(), 4096)) // the bound keeps a file without LF from being searched again and again
		if i := bytes.IndexByte(window, '\n'); i >= 0 {
			window = window[:i+1]
		}
		if i := bytes.IndexByte(window, '\r'); i >= 0 {
			window = window[:i+1]
		}
		dst = append(dst, window...)
		_, _ = t.Discard(len(window)) // they are buffered
		switch dst[len(dst)-1] {
		case '\n':
			return dst, nil
		case '\r':
			if next, err := peek(t.Reader, 1); err != nil || string(next) != "\n" {
				return dst, err
			}
		}
	}
	return dst, errRecordSize
}

var errRecordSize = fmt.Errorf("the record is longer than %d MiB, or a quote in it is never closed", recordBytesMax>>20)

// atLine adds a line's number to an error other than io.EOF.
func atLine(line int64, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return fmt.Errorf("line %d: %w", line, err)
}
