package datafile

import (
	"archive/zip"
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// archived is an array of an .npz archive.
type archived struct {
	name           string
	file           *zip.File
	element, shape string
}

var (
	numPyList   = regexp.MustCompile(`^\((\d{1,15})L?, *\)$`)
	numPyString = regexp.MustCompile(`^[<>|]([US])(\d{1,7})$`)
)

// unzip replaces the stream of an .npz archive by that of the array with a name, or else of its only array of
// vectors. It returns the other arrays.
func (in *input) unzip(name string) (others []archived, err error) {
	if head, err := peek(in.stream, len(zipSignature)); err != nil || string(head) != zipSignature {
		return nil, err
	}
	data, err := in.random()
	if err != nil {
		return nil, err
	}
	archive, err := zip.NewReader(data, data.Size())
	if err != nil {
		return nil, errCompression(err)
	}
	var names []string
	var tables []int
	for i, file := range archive.File {
		a, err := describeArray(file)
		if err != nil {
			return nil, err
		}
		if names, others = append(names, a.name), append(others, a); numPyTable.MatchString(a.shape) || len(archive.File) == 1 {
			tables = append(tables, i)
		}
	}
	chosen := slices.Index(names, name)
	if chosen < 0 && len(tables) != 1 {
		return nil, fmt.Errorf("the archive has the arrays %q: pass --vector-column with the one to load", names)
	} else if chosen < 0 {
		chosen = tables[0]
	}
	in.stream, err = in.openMember(others[chosen].file)
	in.compressed = true
	return slices.Delete(others, chosen, chosen+1), err
}

func (in *input) openMember(file *zip.File) (*bufio.Reader, error) {
	member, err := file.Open()
	if err != nil {
		return nil, errCompression(err)
	}
	in.closers = append(in.closers, func() { _ = member.Close() }) // it was only read
	return bufio.NewReaderSize(&decompressed{from: member}, headBytes), nil
}

// describeArray leaves the element and the shape empty for a member that is no array.
func describeArray(file *zip.File) (archived, error) {
	a := archived{name: strings.TrimSuffix(file.Name, ".npy"), file: file}
	var in input
	defer in.close()
	stream, err := in.openMember(file)
	if err != nil {
		return a, err
	}
	header, err := numPyHeader(stream)
	if dtype, shape := numPyType.FindStringSubmatch(header), numPyShape.FindStringSubmatch(header); dtype != nil && shape != nil {
		a.element, a.shape = dtype[1], shape[1]
	}
	if err == errNumPyHeader {
		err = nil
	}
	return a, err
}

// scalars is an array of strings, numbers or booleans with one dimension.
type scalars struct {
	matrix // of one element in a row; its kind may also be U or S, for strings
	name   string
}

// withScalars adds a value of each of some arrays to the records of the vectors.
type withScalars struct {
	decoder
	arrays []*scalars
}

// addArrays makes a column of each array that has a value for every vector, and notes the others.
func (r *Reader) addArrays(others []archived) error {
	d := withScalars{decoder: r.decoder}
	for _, a := range others {
		s, sqlType := a.scalars()
		switch {
		case a.element == "|O":
			r.Notes = append(r.Notes, fmt.Sprintf("skipping the array %q of Python objects: save texts by a.astype(str)", a.name))
			continue
		case s == nil || s.rows != r.rows:
			r.Notes = append(r.Notes, fmt.Sprintf("skipping the array %q, which has not one string or number for each vector", a.name))
			continue
		}
		stream, err := r.input.openMember(a.file)
		if err != nil {
			return err
		}
		if _, err := numPyHeader(stream); err != nil {
			return err
		}
		s.in = stream
		d.arrays, r.Columns = append(d.arrays, s), append(r.Columns, Column{Name: a.name, Type: sqlType})
	}
	r.decoder = d
	return nil
}

// scalars returns the array's reader without its input, and its SQL type, or nil if it is no list of scalars.
func (a archived) scalars() (s *scalars, sqlType string) {
	list, text := numPyList.FindStringSubmatch(a.shape), numPyString.FindStringSubmatch(a.element)
	if list == nil || text == nil && !numPyNumber.MatchString(a.element) {
		return nil, ""
	}
	s = &scalars{matrix{kind: a.element[1], swapped: a.element[0] == '>'}, a.name}
	s.rows, _ = strconv.ParseInt(list[1], 10, 64) // the patterns bound the numbers
	if s.width, _ = strconv.Atoi(a.element[2:]); s.kind == 'U' {
		s.width *= 4
	}
	s.buffer = make([]byte, s.width)
	switch {
	case text != nil:
		return s, "text"
	case s.kind == 'b':
		return s, "boolean"
	case s.kind == 'f' && s.width < 8:
		return s, "real"
	case s.kind == 'f':
		return s, "double precision"
	case s.kind == 'u' && s.width == 8:
		return s, "numeric"
	}
	return s, "bigint"
}

func (d withScalars) next() (Record, error) {
	record, err := d.decoder.next()
	for _, s := range d.arrays {
		_, failure := io.ReadFull(s.in, s.buffer)
		if err == io.EOF && (failure == io.EOF || failure == nil) { // reading past the end has verified the checksum
			continue
		} else if failure != nil {
			return Record{}, fmt.Errorf("the array %q is truncated or corrupt: %v", s.name, failure)
		}
		record.Values = append(record.Values, s.value())
	}
	return record, err
}

// value decodes the buffer. NumPy pads strings with zeros.
func (s *scalars) value() Value {
	size := s.width
	if s.kind == 'U' {
		size = 4
	}
	for at := 0; s.swapped && at < len(s.buffer); at += size {
		slices.Reverse(s.buffer[at : at+size])
	}
	switch s.kind {
	case 'S':
		return Value{Kind: String, Text: string(bytes.TrimRight(s.buffer, "\x00"))}
	case 'U':
		var text []byte
		for code := range slices.Chunk(s.buffer, 4) {
			text = utf8.AppendRune(text, rune(binary.LittleEndian.Uint32(code)))
		}
		return Value{Kind: String, Text: string(bytes.TrimRight(text, "\x00"))}
	case 'b':
		return Value{Kind: Bool, Text: strconv.FormatBool(s.buffer[0] != 0)}
	case 'f':
		return floatValue(s.element(s.buffer), 8*max(4, s.width))
	case 'i':
		return Value{Kind: Number, Text: strconv.FormatInt(s.signed(s.buffer), 10)}
	}
	return Value{Kind: Number, Text: strconv.FormatUint(s.unsigned(s.buffer), 10)}
}
