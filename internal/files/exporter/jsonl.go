package exporter

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"

	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/types"
)

// jsonEncoder writes an object on each line.
type jsonEncoder struct {
	columns   []*column
	keys      [][]byte // each with the punctuation before and after it
	out, part []byte   // the current part and the last one
	floats    []byte
	elements  [][]byte
}

func newJSONEncoder(columns []*column) *jsonEncoder {
	e := &jsonEncoder{columns: columns}
	before := byte('{')
	for _, c := range columns {
		e.keys, before = append(e.keys, append(types.AppendJSONString([]byte{before}, c.name), ':')), ','
	}
	return e
}

func (e *jsonEncoder) extension() string { return string(datafile.JSON) }
func (e *jsonEncoder) size() int         { return len(e.out) }

func (e *jsonEncoder) finish() ([]byte, error) {
	e.part, e.out = e.out, e.part[:0]
	return e.part, nil
}

func (e *jsonEncoder) add(row [][]byte) (err error) {
	for i, c := range e.columns {
		e.out = append(e.out, e.keys[i]...)
		switch value := row[c.at]; {
		case c.kind == kindJSON && string(value) == "null":
			return c.unfit("a JSON null beside SQL's NULL")
		case value == nil || c.shape == single:
			e.out = appendJSON(e.out, c.kind, value)
		case c.shape == array:
			if e.elements, err = c.elements(e.elements[:0], value); err != nil {
				return err
			}
			e.appendList(len(e.elements), func(dst []byte, i int) []byte { return appendJSON(dst, c.kind, e.elements[i]) })
		default:
			var n int
			e.floats, n = c.appendFloats(e.floats[:0], value)
			e.appendList(n, func(dst []byte, i int) []byte {
				return appendFloat(dst, float64(math.Float32frombits(binary.LittleEndian.Uint32(e.floats[4*i:]))), 32)
			})
		}
	}
	e.out = append(e.out, "}\n"...)
	return nil
}

func (e *jsonEncoder) appendList(n int, appendElement func(dst []byte, i int) []byte) {
	e.out = append(e.out, '[')
	for i := range n {
		if i > 0 {
			e.out = append(e.out, ',')
		}
		e.out = appendElement(e.out, i)
	}
	e.out = append(e.out, ']')
}

// appendJSON appends a value as the server has sent it. NaN and the infinities, which JSON lacks, become strings.
func appendJSON(dst []byte, k kind, value []byte) []byte {
	switch {
	case value == nil:
		return append(dst, "null"...)
	case k == kindBool:
		return strconv.AppendBool(dst, value[0] != 0)
	case k == kindInt16, k == kindInt32, k == kindInt64:
		return strconv.AppendInt(dst, integer(value), 10)
	case k == kindFloat32:
		return appendFloat(dst, float64(math.Float32frombits(binary.BigEndian.Uint32(value))), 32)
	case k == kindFloat64:
		return appendFloat(dst, math.Float64frombits(binary.BigEndian.Uint64(value)), 64)
	case k == kindUUID:
		return fmt.Appendf(dst, `"%x-%x-%x-%x-%x"`, value[:4], value[4:6], value[6:8], value[8:10], value[10:])
	case k == kindJSON, k == kindDecimal && value[len(value)-1] <= '9':
		return append(dst, value...)
	}
	return types.AppendJSONString(dst, string(value))
}

// appendFloat appends the shortest text that reads back as x at a precision of 32 or 64 bits.
func appendFloat(dst []byte, x float64, bits int) []byte {
	switch {
	case math.IsNaN(x):
		return append(dst, `"NaN"`...)
	case math.IsInf(x, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(x, -1):
		return append(dst, `"-Infinity"`...)
	}
	return strconv.AppendFloat(dst, x, 'g', -1, bits)
}
