package types

import (
	"encoding/binary"
	"math"
)

// TempRows writes and reads rows of files that only this process reads and that it removes
// when it is done. Values tell by themselves what they are, so that rows come back exactly
// as they were, whatever columns they belong to: a byte for the kind, then the number or,
// after its length, the rest. It is for one goroutine.
type TempRows struct {
	labels []*EnumLabel
	number map[*EnumLabel]uint64
}

// Append adds a row.
func (c *TempRows) Append(dst []byte, row Row) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(row)))
	for _, v := range row {
		dst = c.append(dst, v)
	}
	return dst
}

func (c *TempRows) append(dst []byte, v Value) []byte {
	dst = append(dst, byte(v.kind))
	switch v.kind {
	case KindNull:
	case KindBool, KindInt, KindDate, KindTime, KindTimestamp:
		dst = binary.AppendVarint(dst, v.n)
	case KindFloat:
		dst = binary.LittleEndian.AppendUint64(dst, uint64(v.n))
	case KindText, KindCIText, KindBytes, KindJSONB:
		dst = binary.AppendUvarint(dst, uint64(v.n))
		dst = append(dst, v.held()...)
	case KindNumeric:
		body := appendNumericBinary(nil, v.AsNumeric())
		dst = binary.AppendUvarint(dst, uint64(len(body)))
		dst = append(dst, body...)
	case KindInterval:
		iv := v.AsInterval()
		dst = binary.AppendVarint(dst, int64(iv.Months))
		dst = binary.AppendVarint(dst, int64(iv.Days))
		dst = binary.AppendVarint(dst, iv.Micros)
	case KindVector:
		dst = binary.AppendUvarint(dst, uint64(v.n))
		for _, x := range v.AsVector() {
			dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(x))
		}
	case KindSparse:
		s := v.AsSparse()
		dst = binary.AppendUvarint(dst, uint64(s.Dims))
		dst = binary.AppendUvarint(dst, uint64(len(s.Indexes)))
		for i, at := range s.Indexes {
			dst = binary.AppendUvarint(dst, uint64(at))
			dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(s.Values[i]))
		}
	case KindArray:
		a := v.AsArray()
		dst = binary.AppendUvarint(dst, uint64(a.Elem))
		dst = binary.AppendUvarint(dst, uint64(len(a.Dims)))
		for i, n := range a.Dims {
			dst = binary.AppendUvarint(dst, uint64(n))
			dst = binary.AppendVarint(dst, int64(a.Lower[i]))
		}
		dst = c.Append(dst, a.Elems)
	case KindRecord:
		dst = c.appendRecord(dst, v)
	case KindEnum:
		dst = binary.AppendUvarint(dst, c.labelNumber(v.AsEnum()))
	}
	return dst
}

// Marks of a record in a temporary row.
const (
	tempTyped = 1
	tempNamed = 2
)

// appendRecord writes the fields after what is known of them.
func (c *TempRows) appendRecord(dst []byte, v Value) []byte {
	names, known := v.RecordNames(), byte(0)
	if v.n&recordTyped != 0 {
		known |= tempTyped
	}
	if names != nil {
		known |= tempNamed
	}
	dst = append(dst, known)
	dst = c.Append(dst, v.AsRecord())
	if known&tempTyped != 0 {
		for _, t := range v.RecordTypes() {
			dst = binary.AppendUvarint(dst, uint64(t.OID))
			dst = binary.AppendVarint(dst, int64(t.Mod))
		}
	}
	for _, name := range names {
		dst = binary.AppendUvarint(dst, uint64(len(name)))
		dst = append(dst, name...)
	}
	return dst
}

func (c *TempRows) labelNumber(l *EnumLabel) uint64 {
	n, ok := c.number[l]
	if !ok {
		if c.number == nil {
			c.number = make(map[*EnumLabel]uint64)
		}
		n = uint64(len(c.labels))
		c.number[l], c.labels = n, append(c.labels, l)
	}
	return n
}

// Read takes a row off src and gives the rest. Text and bytes of the row point into src,
// which must not change afterwards. Damage is XX001.
func (c *TempRows) Read(src []byte) (row Row, rest []byte, err error) {
	r := tempReader{storedReader{b: src}, c}
	if row = r.row(); r.fail {
		return nil, nil, Errorf("XX001", "a temporary file is damaged")
	}
	return row, r.b, nil
}

type tempReader struct {
	storedReader
	c *TempRows
}

func (r *tempReader) row() Row {
	n := r.uvarint()
	if r.fail || n > uint64(len(r.b)) { // each value takes a byte at least
		r.fail = true
		return nil
	}
	row := make(Row, n)
	for i := range row {
		row[i] = r.any()
	}
	return row
}

// any reads a value with its kind.
func (r *tempReader) any() Value {
	b := r.take(1)
	if r.fail {
		return Null
	}
	switch kind := Kind(b[0]); kind {
	case KindNull:
		return Null
	case KindBool, KindInt, KindDate, KindTime, KindTimestamp:
		return Value{kind: kind, n: r.varint()}
	case KindFloat:
		if b = r.take(8); !r.fail {
			return Value{kind: kind, n: int64(binary.LittleEndian.Uint64(b))}
		}
	case KindText, KindCIText, KindBytes, KindJSONB:
		n := r.uvarint()
		size := uint64(uint32(n))
		if kind == KindBytes {
			size += n >> spellingShift
		}
		if v := Bytes(r.take(size)); !r.fail {
			return Value{kind: kind, n: int64(n), p: v.p}
		}
	case KindNumeric:
		v, err := parseNumericBinary(r.take(r.uvarint()))
		r.fail = r.fail || err != nil
		return v
	case KindInterval:
		return IntervalValue(Interval{Months: int32(r.varint()), Days: int32(r.varint()), Micros: r.varint()})
	case KindVector:
		return r.variable(T(VectorOID), r.take(4*r.uvarint()))
	case KindSparse:
		return r.sparse()
	case KindArray:
		return r.array()
	case KindRecord:
		return r.record()
	case KindEnum:
		if n := r.uvarint(); n < uint64(len(r.c.labels)) {
			return EnumValue(r.c.labels[n])
		}
	}
	r.fail = true
	return Null
}

func (r *tempReader) sparse() Value {
	s := &Sparse{Dims: int(r.uvarint())}
	for range min(r.uvarint(), uint64(len(r.b))) {
		s.Indexes = append(s.Indexes, int32(r.uvarint()))
		if b := r.take(4); !r.fail {
			s.Values = append(s.Values, math.Float32frombits(binary.LittleEndian.Uint32(b)))
		}
	}
	return SparseValue(s)
}

func (r *tempReader) array() Value {
	a := &Array{Elem: OID(r.uvarint())}
	for range min(r.uvarint(), maxArrayDims) {
		a.Dims = append(a.Dims, int(r.uvarint()))
		a.Lower = append(a.Lower, int(r.varint()))
	}
	if a.Elems = r.row(); len(a.Elems) == 0 {
		a.Elems = nil
	}
	return ArrayValue(a)
}

func (r *tempReader) record() Value {
	b := r.take(1)
	fields := r.row()
	if r.fail {
		return Null
	}
	if b[0] == 0 {
		return Record(fields)
	}
	fieldTypes := make([]Type, len(fields))
	for i := range fieldTypes {
		fieldTypes[i] = Type{OID(r.uvarint()), int32(r.varint())}
	}
	if b[0]&tempNamed == 0 {
		return RecordOf(fields, fieldTypes)
	}
	names := make([]string, len(fields))
	for i := range names {
		names[i] = string(r.take(r.uvarint()))
	}
	return RecordNamed(fields, fieldTypes, names)
}
