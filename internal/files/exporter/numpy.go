package exporter

import (
	"encoding/binary"
	"fmt"

	"github.com/heliosdb/helios/internal/files/datafile"
)

// numPyEncoder writes one vector column as a matrix of 32-bit floats, in version 1.0 of the .npy format.
type numPyEncoder struct {
	column     *column
	dimensions int // 0 until the first row, if the type declares none
	rows       int
	out, part  []byte // the current part, which begins with room for the header, and the last one
}

// numPyHeaderBytes is a multiple of 64, as the format asks.
const numPyHeaderBytes = 128

func newNumPyEncoder(c *column) *numPyEncoder {
	return &numPyEncoder{column: c, dimensions: c.dimensions, out: make([]byte, numPyHeaderBytes)}
}

func (e *numPyEncoder) extension() string { return string(datafile.NumPy) }
func (e *numPyEncoder) size() int         { return len(e.out) }

func (e *numPyEncoder) add(row [][]byte) error {
	value := row[e.column.at]
	if value == nil {
		return fmt.Errorf("column %q has a NULL, which a matrix cannot hold: leave such rows out with --query, or export to Parquet", e.column.name)
	}
	var n int
	if e.out, n = e.column.appendFloats(e.out, value); e.dimensions != 0 && n != e.dimensions {
		return fmt.Errorf("column %q has vectors of %d and of %d dimensions, which a matrix cannot hold: export to Parquet", e.column.name, e.dimensions, n)
	}
	e.dimensions, e.rows = n, e.rows+1
	return nil
}

func (e *numPyEncoder) finish() ([]byte, error) {
	const signature = "\x93NUMPY\x01\x00"
	const textBytes = numPyHeaderBytes - len(signature) - 2
	text := fmt.Sprintf("{'descr': '<f4', 'fortran_order': False, 'shape': (%d, %d), }", e.rows, e.dimensions)
	copy(e.out, fmt.Appendf(binary.LittleEndian.AppendUint16([]byte(signature), uint16(textBytes)), "%-*s\n", textBytes-1, text))
	e.rows, e.part, e.out = 0, e.out, append(e.part[:0], e.out[:numPyHeaderBytes]...)
	return e.part, nil
}
