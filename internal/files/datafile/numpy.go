package datafile

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
)

const (
	numPySignature = "\x93NUMPY"
	zipSignature   = "PK\x03\x04"
)

// The entries of a NumPy header, which is a Python dictionary.
var (
	numPyType   = regexp.MustCompile(`['"]descr['"]: *(?:['"]([^'"]*)['"]|\[)`)
	numPyOrder  = regexp.MustCompile(`['"]fortran_order['"]: *(True|False)`)
	numPyShape  = regexp.MustCompile(`['"]shape['"]: *(\([^)]*\))`)
	numPyNumber = regexp.MustCompile(`^[<>|](?:f[248]|[iu][1248]|b1)$`)
	numPyTable  = regexp.MustCompile(`^\((\d{1,15})L?, *(?:([1-9]\d{0,3})L?, *)?(\d{1,9})L?,? *\)$`)
)

func (r *Reader) startNumPy(o Options) error {
	others, err := r.input.unzip(o.Vector)
	if err != nil {
		return err
	}
	if err := r.startArray(o); err != nil || o.Vectors == OnlyVectors {
		return err
	}
	return r.addArrays(others)
}

func (r *Reader) startArray(o Options) error {
	header, err := numPyHeader(r.input.stream)
	if err != nil {
		return err
	}
	dtype, order, shape := numPyType.FindStringSubmatch(header), numPyOrder.FindStringSubmatch(header), numPyShape.FindStringSubmatch(header)
	if dtype == nil || order == nil || shape == nil {
		return errNumPyHeader
	}
	element, table, fortran := dtype[1], numPyTable.FindStringSubmatch(shape[1]), order[1] == "True"
	switch {
	case !numPyNumber.MatchString(element):
		return fmt.Errorf("the array's type is %s: save it as floats or integers, such as by a.astype('float32')", cmp.Or(element, "structured"))
	case table == nil:
		return fmt.Errorf("the array's shape is %s: it must have two dimensions, with a vector in each row, or three for lists of vectors", shape[1])
	case fortran && table[2] != "":
		return errors.New("the array has three dimensions in Fortran order: save numpy.ascontiguousarray(a) instead")
	}
	m := &matrix{kind: element[1], width: int(element[2] - '0'), swapped: element[0] == '>'}
	m.rows, _ = strconv.ParseInt(table[1], 10, 64) // the pattern bounds the numbers
	m.vectors, _ = strconv.Atoi(table[2])
	m.dims, _ = strconv.Atoi(table[3])
	if m.vectors*m.dims*m.width > recordBytesMax {
		return fmt.Errorf("the array's shape is %s: a row may take %d MiB", shape[1], recordBytesMax>>20)
	}
	if err := r.startMatrix(m, o); err != nil || !fortran {
		return err
	}
	body, err := r.input.random()
	if err != nil {
		return err
	}
	if start := r.input.position(); !r.input.compressed {
		body = io.NewSectionReader(body, start, body.Size()-start)
	}
	if size := int64(len(m.buffer)); body.Size()%size != 0 || body.Size()/size != m.rows {
		return fmt.Errorf("the file is truncated or corrupt: its data does not have the shape %s", shape[1])
	}
	m.in = &transposed{matrix: m, columns: body}
	return nil
}

var errNumPyHeader = errors.New("the file has no valid NumPy header: it is truncated, corrupt or in another format")

func numPyHeader(in *bufio.Reader) (string, error) {
	head, err := peek(in, headBytes)
	if err != nil {
		return "", err
	} else if len(head) < 12 || string(head[:6]) != numPySignature || head[6] < 1 || head[6] > 3 {
		return "", errNumPyHeader
	}
	start, length := 10, int(binary.LittleEndian.Uint16(head[8:]))
	if head[6] > 1 {
		start, length = 12, int(binary.LittleEndian.Uint32(head[8:]))
	}
	if start+length > len(head) {
		return "", errNumPyHeader
	}
	header := string(head[start : start+length])
	_, err = in.Discard(start + length)
	return header, err
}

// transposedBytes is how much of an array in Fortran order is rearranged at a time.
const transposedBytes = 32 << 20

// transposed reads an array that is stored column by column as if it were stored row by row.
type transposed struct {
	matrix        *matrix
	columns       io.ReaderAt
	row           int64 // the first that is not in block
	block, unread []byte
}

func (t *transposed) Read(p []byte) (int, error) {
	if m := t.matrix; len(t.unread) == 0 {
		rowBytes := m.dims * m.width
		rows := int(min(m.rows-t.row, int64(transposedBytes/rowBytes)))
		if rows == 0 {
			return 0, io.EOF
		}
		t.block = slices.Grow(t.block[:0], rows*rowBytes)[:rows*rowBytes]
		column := make([]byte, rows*m.width)
		for dim := range m.dims {
			if n, err := t.columns.ReadAt(column, (int64(dim)*m.rows+t.row)*int64(m.width)); n < len(column) {
				return 0, err
			}
			for i := range rows {
				copy(t.block[i*rowBytes+dim*m.width:], column[i*m.width:][:m.width])
			}
		}
		t.row, t.unread = t.row+int64(rows), t.block
	}
	n := copy(p, t.unread)
	t.unread = t.unread[n:]
	return n, nil
}
