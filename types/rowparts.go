package types

import "slices"

// openRow reads the header of a stored row. The reader has failed if that is damaged.
func openRow(src []byte) (r storedReader, count int, nulls []byte) {
	if len(src) == 0 || src[0] != rowVersion {
		return storedReader{fail: true}, 0, nil
	}
	r.b = src[1:]
	n := min(r.uvarint(), 1<<20)
	nulls = r.take((n + 7) / 8)
	return r, int(n), nulls
}

// CopyVector copies the last of some leading columns out of a stored row, into buf if it fits. It
// returns nil unless that is a plain value of type vector; DecodeRow handles all other cases.
func CopyVector(buf []float32, src []byte, columns []Type) []float32 {
	r, count, nulls := openRow(src)
	last := len(columns) - 1
	if r.fail || last >= count || nulls[last/8]>>(last%8)&1 != 0 || columns[last].OID != VectorOID || !littleEndian {
		return nil
	}
	for i, t := range columns[:last] {
		if nulls[i/8]>>(i%8)&1 == 0 {
			r.skip(t)
		}
	}
	stored := r.take(r.uvarint())
	if len(stored) == 0 || len(stored)%4 != 0 {
		return nil
	}
	buf = slices.Grow(buf[:0], len(stored)/4)[:len(stored)/4]
	copy(floatBytes(buf), stored)
	return buf
}

// AppendEmptied appends a copy of a stored row in which the values of some variable-length types are
// empty. A vector then decodes as one without dimensions. columns may end before the row does.
func AppendEmptied(dst, src []byte, columns []Type, emptied func(Type) bool) ([]byte, error) {
	r, count, nulls := openRow(src)
	for i := 0; i < min(count, len(columns)) && !r.fail; i++ {
		if nulls[i/8]>>(i%8)&1 != 0 {
			continue
		}
		before := src[:len(src)-len(r.b)]
		if r.skip(columns[i]); emptied(columns[i]) {
			dst, src = append(append(dst, before...), 0), r.b
		}
	}
	if r.fail {
		return nil, errRow
	}
	return append(dst, src...), nil
}

// EachStored calls f with the position of each value of a stored row that is not NULL, and the offsets of its bytes,
// which include its length. columns may end before the row does.
func EachStored(src []byte, columns []Type, f func(column, from, to int)) error {
	r, count, nulls := openRow(src)
	for i := 0; i < min(count, len(columns)) && !r.fail; i++ {
		if nulls[i/8]>>(i%8)&1 != 0 {
			continue
		}
		from := len(src) - len(r.b)
		if r.skip(columns[i]); !r.fail {
			f(i, from, len(src)-len(r.b))
		}
	}
	if r.fail {
		return errRow
	}
	return nil
}
