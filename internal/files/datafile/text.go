package datafile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// text is a text file, converted to UTF-8.
type text struct {
	*bufio.Reader
	converted bool // from another encoding, whose decoder replaces invalid input by U+FFFD
}

func (r *Reader) startText(o Options) error {
	head, err := peek(r.input.stream, headBytes)
	if err != nil {
		return err
	}
	from, markBytes, err := r.chooseEncoding(head, o.Encoding)
	if err != nil {
		return err
	}
	in := text{Reader: r.input.stream}
	if _, err := in.Discard(markBytes); err != nil {
		return err
	}
	if from != unicode.UTF8 {
		in = text{bufio.NewReaderSize(from.NewDecoder().Reader(in), headBytes), true}
	}
	if head, err = peek(in.Reader, headBytes); err != nil {
		return err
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
	return r.startCSV(in, head, o)
}

var byteOrderMarks = []struct {
	mark     string
	encoding encoding.Encoding
}{
	{"\xef\xbb\xbf", unicode.UTF8},
	{"\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"\xff\xfe", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	{"\xfe\xff", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
}

// chooseEncoding goes by a byte order mark, then by the user's choice, and then by the file's first bytes.
func (r *Reader) chooseEncoding(head []byte, name string) (e encoding.Encoding, markBytes int, err error) {
	for _, m := range byteOrderMarks {
		if bytes.HasPrefix(head, []byte(m.mark)) {
			return m.encoding, len(m.mark), nil
		}
	}
	switch {
	case name != "":
		e, err = encodingByName(name)
		return e, 0, err
	case len(head) >= 4 && head[0] != 0 && head[1] == 0 && head[2] != 0 && head[3] == 0:
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), 0, nil
	case len(head) >= 4 && head[0] == 0 && head[1] != 0 && head[2] == 0 && head[3] != 0:
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), 0, nil
	case bytes.Count(head, []byte{0}) > 1+len(head)/100:
		return nil, 0, errors.New("the file is not text, and has neither the signature nor the extension of another format: pass --format")
	}
	invalid := firstInvalid(head)
	if invalid < 0 {
		return unicode.UTF8, 0, nil
	}
	line := 1 + bytes.Count(head[:invalid], []byte("\n"))
	if !looksWestern(head) {
		return nil, 0, fmt.Errorf("line %d is not UTF-8: pass --encoding with the file's encoding, such as windows-1250, windows-1251 or shift_jis", line)
	}
	around, _ := charmap.Windows1252.NewDecoder().Bytes(head[max(0, invalid-12):min(len(head), invalid+12)]) // it decodes every byte
	r.Notes = append(r.Notes, fmt.Sprintf("not UTF-8, so read as windows-1252, which gives %q in line %d; pass --encoding if that is wrong", around, line))
	return charmap.Windows1252, 0, nil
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

// firstInvalid returns the offset of the first byte that is not UTF-8. It returns -1 if there is none,
// or if most of the characters beyond ASCII are valid: the file then is UTF-8 with some bad records.
func firstInvalid(head []byte) int {
	first, valid, invalid := -1, 0, 0
	for i := 0; i < len(head) && (len(head) < headBytes || utf8.FullRune(head[i:])); {
		c, size := utf8.DecodeRune(head[i:])
		if size > 1 {
			valid++
		} else if c == utf8.RuneError {
			if invalid++; first < 0 {
				first = i
			}
		}
		i += size
	}
	if valid >= invalid {
		return -1
	}
	return first
}

// looksWestern reports whether windows-1252 turns the bytes beyond ASCII into the scattered letters and
// punctuation of Western European text. Other scripts give runs of them, or rare signs within words.
func looksWestern(head []byte) bool {
	run := 0
	for _, b := range head {
		if b < utf8.RuneSelf {
			run = 0
			continue
		}
		c := charmap.Windows1252.DecodeByte(b)
		if run++; run > 3 || b < 0xc0 && !strings.ContainsRune("€„…‘’“”•–—™œŒ\u00a0¡£§©ª«®°±²´µ·º»½¿", c) {
			return false
		}
	}
	return true
}

// fault returns a Fault if a record has bytes that are invalid in the file's encoding.
func (t text) fault(record []byte) *Fault {
	if utf8.Valid(record) && !(t.converted && bytes.ContainsRune(record, utf8.RuneError)) {
		return nil
	}
	return &Fault{Message: "invalid bytes for the encoding in which the file is read: pass --encoding with the right one", Text: string(record)}
}

// line appends the next line with its end, which is LF, CR LF or CR. It returns io.EOF only if no byte is left.
func (t text) line(dst []byte) ([]byte, error) {
	for start := len(dst); len(dst) <= recordBytesMax; {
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
