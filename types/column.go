package types

// Column holds values of one type side by side, a row's at its number in each slice. What
// fits in 64 bits lies in Ints (integers, bool, dates and times: Value's number) or Floats,
// all else in Values. Nulls counts only where HasNull.
type Column struct {
	Kind    Kind // KindInt and its like, KindFloat, or another: Values
	Ints    []int64
	Floats  []float64
	Values  []Value
	Nulls   []bool
	HasNull bool
}

// ColumnKind tells how a column of a type holds its values.
func ColumnKind(t Type) Kind {
	switch t.OID {
	case BoolOID:
		return KindBool
	case Int2OID, Int4OID, Int8OID, OIDOID:
		return KindInt
	case Float4OID, Float8OID:
		return KindFloat
	case DateOID:
		return KindDate
	case TimestampOID, TimestampTZOID:
		return KindTimestamp
	}
	return KindRecord
}

// InInts tells whether the values lie in Ints.
func (c *Column) InInts() bool { return c.Kind != KindFloat && c.Kind != KindRecord }

// Reset makes room for n values of a kind.
func (c *Column) Reset(kind Kind, n int) {
	c.Kind, c.HasNull = kind, false
	switch {
	case kind == KindFloat:
		c.Floats = grown(c.Floats, n)
	case kind == KindRecord:
		c.Values = grown(c.Values, n)
	default:
		c.Ints = grown(c.Ints, n)
	}
	c.Nulls = grown(c.Nulls, n)
}

func grown[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

// Set puts a value into row i.
func (c *Column) Set(i int, v Value) {
	null := v.IsNull()
	c.Nulls[i] = null
	switch {
	case c.Kind == KindRecord:
		c.Values[i] = v
	case null:
	case c.Kind == KindFloat:
		c.Floats[i] = v.AsFloat()
	default:
		c.Ints[i] = v.n
	}
	c.HasNull = c.HasNull || null
}

// Value gives the value of row i.
func (c *Column) Value(i int) Value {
	switch {
	case c.HasNull && c.Nulls[i]:
		return Null
	case c.Kind == KindFloat:
		return Float(c.Floats[i])
	case c.Kind == KindRecord:
		return c.Values[i]
	}
	return Value{kind: c.Kind, n: c.Ints[i]}
}

// Copy puts value i of another column of the same kind into row at.
func (c *Column) Copy(at int, from *Column, i int) {
	null := from.HasNull && from.Nulls[i]
	c.Nulls[at] = null
	c.HasNull = c.HasNull || null
	switch {
	case c.Kind == KindFloat:
		c.Floats[at] = from.Floats[i]
	case c.Kind == KindRecord:
		c.Values[at] = from.Values[i]
	default:
		c.Ints[at] = from.Ints[i]
	}
}

// Append adds the rows sel of another column behind the first n, and gives the bytes that
// they take.
func (c *Column) Append(from *Column, sel []int32, n int) (size int64) {
	hadNull := c.HasNull
	ints, floats, values, nulls := c.Ints, c.Floats, c.Values, c.Nulls
	total := n + len(sel)
	if cap(nulls) < total {
		room := max(2*cap(nulls), total)
		c.Ints, c.Floats, c.Values, c.Nulls = nil, nil, nil, nil
		c.Reset(from.Kind, room)
		copy(c.Ints, ints)
		copy(c.Floats, floats)
		copy(c.Values, values)
		copy(c.Nulls, nulls)
	}
	c.Reset(from.Kind, total)
	c.HasNull = hadNull
	for k, i := range sel {
		c.Copy(n+k, from, int(i))
	}
	if c.Kind != KindRecord {
		return int64(9 * len(sel))
	}
	for _, v := range c.Values[n:total] {
		size += 25 + int64(len(v.held()))
	}
	return size
}

// Take makes the column the rows of another one, in this order; a row may come again.
func (c *Column) Take(from *Column, rows []int32) {
	c.Reset(from.Kind, len(rows))
	switch {
	case from.HasNull || c.Kind == KindRecord:
		for at, i := range rows {
			c.Copy(at, from, int(i))
		}
	case c.Kind == KindFloat:
		for at, i := range rows {
			c.Floats[at] = from.Floats[i]
		}
	default:
		for at, i := range rows {
			c.Ints[at] = from.Ints[i]
		}
	}
}
