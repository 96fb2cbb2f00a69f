package importer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/types"
)

func (c *column) isBits() bool { return c.typ.OID == types.BitOID || c.typ.OID == types.VarbitOID }

// takesVectors reports whether a column has one of the other types that a file of vectors can fill.
func (c *column) takesVectors() bool {
	return c.isBits() || c.typ.OID == types.SparsevecOID || types.IsVector(types.ElemOf(c.typ.OID))
}

// unpackBits spells bytes as bits, the highest first, as numpy.packbits has packed them.
func unpackBits(packed []byte) string {
	bits := make([]byte, 8*len(packed))
	for i := range bits {
		bits[i] = '0' + packed[i/8]>>(7-i%8)&1
	}
	return string(bits)
}

// readBits converts a list with an element for each bit, or for each eight. The column's length tells which.
func (f *field) readBits(list string) (string, error) {
	var elements []byte
	for element := range strings.SplitSeq(strings.NewReplacer("true", "1", "false", "0").Replace(strings.Trim(list, "[]")), ",") {
		n, err := strconv.ParseUint(wholeNumber(strings.TrimSpace(element)), 10, 8)
		if err != nil { // some writers of signed bytes subtract 128, and others wrap around
			return "", fmt.Errorf("%s is neither a bit nor an unsigned byte: save packed bits as uint8", element)
		}
		elements = append(elements, byte(n))
	}
	switch length := int(f.typ.Mod); {
	case f.typ.OID != types.BitOID || length < 0:
		return "", errors.New("a list may hold bits or packed bytes: give the column a length, as in bit(1024)")
	case len(elements) == length && slices.Max(elements) <= 1:
		for i := range elements {
			elements[i] += '0'
		}
		return string(elements), nil
	case len(elements) == (length+7)/8:
		if bits := unpackBits(elements); !strings.Contains(bits[length:], "1") {
			return bits[:length], nil
		}
	}
	return "", fmt.Errorf("the list's %d elements are neither the bits nor the packed bytes of a %s", len(elements), f.typeName)
}

// sparseObject is a sparse vector as SciPy, Spark and vector databases write it. Its indices count from 0.
type sparseObject struct {
	Indices         []int
	Values          []json.Number
	Size, Dim, Dims int
}

// readSparse converts a dense list, a sparseObject or an object from indices to values to the notation
// of sparsevec, whose indices count from 1. It returns other text as it is.
func (f *field) readSparse(text string) (string, error) {
	var o sparseObject
	var byIndex map[int]json.Number
	switch data := []byte(text); {
	case !isDocument(text):
		return text, nil
	case text[0] == '[' && json.Unmarshal(data, &o.Values) == nil:
	case json.Unmarshal(data, &byIndex) == nil:
		o.Indices = append([]int{}, slices.Sorted(maps.Keys(byIndex))...)
		for _, i := range o.Indices {
			o.Values = append(o.Values, byIndex[i])
		}
	case json.Unmarshal(data, &o) != nil || o.Values == nil || o.Indices != nil && len(o.Indices) != len(o.Values):
		return "", errors.New(`a sparse vector needs as many "indices" as "values", or a value for each index`)
	}
	if o.Indices == nil { // a dense list
		for i := range o.Values {
			o.Indices, o.Size = append(o.Indices, i), len(o.Values)
		}
	}
	dims := cmp.Or(o.Size, o.Dim, o.Dims, int(f.typ.Mod))
	if dims < 0 {
		return "", errors.New(`the sparse vector has no "size": give the column dimensions, as in sparsevec(30522)`)
	}
	elements := make([]string, len(o.Values))
	for i, value := range o.Values {
		if o.Indices[i] < 0 || o.Indices[i] >= dims {
			return "", fmt.Errorf("index %d is outside of %d dimensions, which count from 0", o.Indices[i], dims)
		}
		elements[i] = fmt.Sprintf("%d:%s", o.Indices[i]+1, value)
	}
	return fmt.Sprintf("{%s}/%d", strings.Join(elements, ","), dims), nil
}
