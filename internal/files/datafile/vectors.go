package datafile

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/types"
)

// matrix decodes rows of numbers that all have the same length: the body of a NumPy or fvecs file.
type matrix struct {
	in       io.Reader
	dims     int
	vectors  int  // in each row of an array with three dimensions; else 0
	kind     byte // of an element, as NumPy names it: f, i, u or b
	exact    bool // see Options.Exact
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
	size := max(1, m.vectors) * m.dims * m.width
	if m.prefixed {
		size += 4
	}
	m.in, m.exact, m.buffer = r.input.stream, o.Exact, make([]byte, size)
	if body := r.File.Size - r.input.position(); !r.input.compressed {
		if whole := body / int64(size); body%int64(size) != 0 || m.rows >= 0 && whole != m.rows {
			return fmt.Errorf("the file is truncated or corrupt: its data ends after %d whole vectors of %d dimensions and %d more bytes", whole, m.dims, body%int64(size))
		}
		m.rows = body / int64(size)
	}
	r.decoder, r.rows, r.Columns = m, m.rows, []Column{{Name: cmp.Or(o.Vector, "embedding"), Type: "vector"}}
	if m.vectors > 0 {
		r.Columns[0].Type = "vector[]"
	}
	return nil
}

func (r *Reader) startFvecs(o Options) error {
	head, err := peek(r.input.stream, 4)
	if err != nil {
		return err
	} else if len(head) < 4 {
		return errors.New("the file is truncated: it has no vector")
	}
	return r.startMatrix(&matrix{dims: int(int32(binary.LittleEndian.Uint32(head))), kind: 'f', width: 4, prefixed: true, rows: -1}, o)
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
	return Record{Line: m.row, Values: []Value{m.decode(data)}}, nil
}

// decode returns a row as Floats if that is exact or the caller wants vectors, and otherwise as JSON.
func (m *matrix) decode(data []byte) Value {
	for at := 0; m.swapped && at < len(data); at += m.width {
		slices.Reverse(data[at : at+m.width])
	}
	if m.vectors > 0 {
		text := []byte("[")
		for vector := range slices.Chunk(data, m.dims*m.width) {
			text = append(m.appendList(text, vector), ',')
		}
		return Value{Kind: Nested, Text: string(text[:len(text)-1]) + "]"}
	}
	v := newFloats(m.dims)[:m.dims]
	if m.kind == 'f' && m.width == 4 {
		for i := range v {
			v[i] = math.Float32frombits(binary.LittleEndian.Uint32(data[4*i:]))
		}
		return Value{Kind: Floats, Floats: v}
	}
	for i := range v {
		x := m.element(data[m.width*i:])
		if v[i] = float32(x); m.kind != 'f' && math.Abs(x) > 1<<24 || m.exact && m.width == 8 {
			return Value{Kind: Nested, Text: string(m.appendList(nil, data))}
		}
	}
	return Value{Kind: Floats, Floats: v}
}

func (m *matrix) appendList(dst, data []byte) []byte {
	dst = append(dst, '[')
	for raw := range slices.Chunk(data, m.width) {
		switch m.kind {
		case 'f':
			dst = floatValue(m.element(raw), 8*max(4, m.width)).AppendJSON(dst)
		case 'i':
			dst = strconv.AppendInt(dst, m.signed(raw), 10)
		default:
			dst = strconv.AppendUint(dst, m.unsigned(raw), 10)
		}
		dst = append(dst, ',')
	}
	return append(dst[:len(dst)-1], ']')
}

// element returns the little-endian number at the start of raw.
func (m *matrix) element(raw []byte) float64 {
	switch {
	case m.kind == 'i':
		return float64(m.signed(raw))
	case m.kind != 'f':
		return float64(m.unsigned(raw))
	case m.width == 2:
		return float64(halfFloat(raw))
	case m.width == 4:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(raw)))
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(raw))
}

func (m *matrix) unsigned(raw []byte) (n uint64) {
	for i, b := range raw[:m.width] {
		n |= uint64(b) << (8 * i)
	}
	return n
}

func (m *matrix) signed(raw []byte) int64 {
	spare := 64 - 8*m.width
	return int64(m.unsigned(raw)<<spare) >> spare
}
