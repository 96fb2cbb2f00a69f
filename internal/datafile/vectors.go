package datafile

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/types"
)

const numPySignature = "\x93NUMPY"

// matrix decodes rows of floats that all have the same length: the body of a NumPy or fvecs file.
type matrix struct {
	in       *bufio.Reader
	dims     int
	width    int  // bytes of an element
	swapped  bool // elements are big-endian
	prefixed bool // each row begins with its length, as in fvecs
	rows     int64
	row      int64
	buffer   []byte
}

func (r *Reader) startMatrix(m *matrix, o Options) error {
	if m.dims < 1 || m.dims > types.MaxVectorDims {
		return fmt.Errorf("the file is corrupt or not in the %s format, or its vectors do not fit: they have %d dimensions, and the limit is %d",
			r.Format, m.dims, types.MaxVectorDims)
	}
	size := m.dims * m.width
	if m.prefixed {
		size += 4
	}
	m.in, m.buffer = r.input.stream, make([]byte, size)
	if body := r.File.Size - r.input.position(); !r.input.compressed {
		if whole := body / int64(size); body%int64(size) != 0 || m.rows >= 0 && whole != m.rows {
			return fmt.Errorf("the file is truncated or corrupt: its data ends after %d whole vectors of %d dimensions and %d more bytes", whole, m.dims, body%int64(size))
		}
		m.rows = body / int64(size)
	}
	r.decoder, r.rows, r.Columns = m, m.rows, []Column{{Name: cmp.Or(o.Vector, "embedding"), Type: "vector"}}
	return nil
}

func (r *Reader) startFvecs(o Options) error {
	head, err := peek(r.input.stream, 4)
	if err != nil {
		return err
	} else if len(head) < 4 {
		return errors.New("the file is truncated: it has no vector")
	}
	return r.startMatrix(&matrix{dims: int(int32(binary.LittleEndian.Uint32(head))), width: 4, prefixed: true, rows: -1}, o)
}

// The entries of a NumPy header, which is a Python dictionary.
var (
	numPyType  = regexp.MustCompile(`['"]descr['"]: *(?:['"]([^'"]*)['"]|\[)`)
	numPyOrder = regexp.MustCompile(`['"]fortran_order['"]: *(True|False)`)
	numPyShape = regexp.MustCompile(`['"]shape['"]: *(\([^)]*\))`)
	numPyFloat = regexp.MustCompile(`^([<>])f([248])$`)
	numPyTable = regexp.MustCompile(`^\((\d{1,15})L?, *(\d{1,9})L?,? *\)$`)
)

func (r *Reader) startNumPy(o Options) error {
	header, err := numPyHeader(r.input.stream)
	if err != nil {
		return err
	}
	dtype, order, shape := numPyType.FindStringSubmatch(header), numPyOrder.FindStringSubmatch(header), numPyShape.FindStringSubmatch(header)
	if dtype == nil || order == nil || shape == nil {
		return errNumPyHeader
	}
	float, table := numPyFloat.FindStringSubmatch(dtype[1]), numPyTable.FindStringSubmatch(shape[1])
	switch {
	case float == nil:
		return fmt.Errorf("the array's type is %s: save it as float16, float32 or float64, such as by a.astype('float32')", cmp.Or(dtype[1], "structured"))
	case table == nil:
		return fmt.Errorf("the array's shape is %s: it must have two dimensions, with a vector in each row", shape[1])
	case order[1] == "True":
		return errors.New("the array is in Fortran order: save numpy.ascontiguousarray(a) instead")
	}
	m := &matrix{width: int(float[2][0] - '0'), swapped: float[1] == ">"}
	m.rows, _ = strconv.ParseInt(table[1], 10, 64) // the pattern bounds both numbers
	m.dims, _ = strconv.Atoi(table[2])
	return r.startMatrix(m, o)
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

func (m *matrix) next() (Record, error) {
	n, err := io.ReadFull(m.in, m.buffer)
	switch {
	case m.row == m.rows && n > 0:
		return Record{}, fmt.Errorf("the file is corrupt: data follows its %d vectors", m.rows)
	case err == io.ErrUnexpectedEOF || err == io.EOF && m.row < m.rows:
		return Record{}, fmt.Errorf("the file is truncated: it ends in vector %d", m.row+1)
	case err != nil:
		return Record{}, err
	}
	m.row++
	data := m.buffer
	if m.prefixed {
		if dims := int32(binary.LittleEndian.Uint32(data)); int(dims) != m.dims {
			return Record{}, fmt.Errorf("vector %d has %d dimensions, and those before it have %d: the file may be corrupt", m.row, dims, m.dims)
		}
		data = data[4:]
	}
	return Record{Line: m.row, Values: []Value{{Kind: Floats, Floats: m.decode(data)}}}, nil
}

func (m *matrix) decode(data []byte) []float32 {
	for at := 0; m.swapped && at < len(data); at += m.width {
		slices.Reverse(data[at : at+m.width])
	}
	v := newFloats(m.dims)[:m.dims]
	for i := range v {
		switch m.width {
		case 2:
			v[i] = types.HalfFloat(binary.LittleEndian.Uint16(data[2*i:]))
		case 4:
			v[i] = math.Float32frombits(binary.LittleEndian.Uint32(data[4*i:]))
		default:
			v[i] = float32(math.Float64frombits(binary.LittleEndian.Uint64(data[8*i:])))
		}
	}
	return v
}
