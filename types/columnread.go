package types

import (
	"encoding/binary"
	"math"
)

// ColumnReader reads columns straight out of stored rows.
type ColumnReader struct {
	columns []Type
	widths  []int
	into    []int // for each stored column the place of its Column, -1 for none
	last    int   // one behind the last column that is wanted
	points  bool  // some wanted value points into the row
	ahead   []int // bytes of the fixed columns from each on to the next of variable width

	all   []int32 // 0, 1, …
	plain []int32 // of ReadAll: rows without NULLs
	at    []int   // and where the next value of each lies
	end   []int
}

// NewColumnReader reads rows of these column types; into says which Column each goes to, -1
// for none.
func NewColumnReader(columns []Type, into []int) *ColumnReader {
	r := &ColumnReader{columns: columns, into: into}
	for i, t := range columns {
		r.widths = append(r.widths, storedWidth(t.OID))
		if into[i] >= 0 {
			r.last = i + 1
			r.points = r.points || ColumnKind(t) == KindRecord
		}
	}
	r.ahead = make([]int, len(columns)+1)
	for i := r.last - 1; i >= 0; i-- {
		if r.widths[i] > 0 {
			r.ahead[i] = r.widths[i] + r.ahead[i+1]
		}
	}
	return r
}

// Points tells whether values of a read row point into its bytes.
func (r *ColumnReader) Points() bool { return r.points }

// ReadAll decodes rows that lie one behind the other in src, each up to its end there, into the
// columns from row 0 on. It reads column by column where no value is NULL or missing. Otherwise it
// is Read for each.
func (r *ColumnReader) ReadAll(out []Column, src []byte, ends []int, missing Row) error {
	for i := len(r.all); i < len(ends); i++ {
		r.all = append(r.all, int32(i))
	}
	return r.ReadSome(out, src, ends, r.all[:len(ends)], missing)
}

// ReadSome is ReadAll for the rows with some numbers. The columns' values in other rows are undefined.
func (r *ColumnReader) ReadSome(out []Column, src []byte, ends []int, rows []int32, missing Row) error {
	for _, to := range r.into {
		if to >= 0 {
			clear(out[to].Nulls[:len(ends)])
		}
	}
	r.plain, r.at, r.end = r.plain[:0], r.at[:0], r.end[:0]
	for _, i := range rows {
		from, end := 0, ends[i]
		if i > 0 {
			from = ends[i-1]
		}
		row := src[from:end:end]
		if head := r.head(row); head > 0 {
			r.plain, r.at, r.end = append(r.plain, i), append(r.at, from+head), append(r.end, end)
		} else if err := r.Read(out, int(i), row, missing); err != nil {
			return err
		}
	}
	return r.readPlain(out, src)
}

// head gives what stands before the values of a row that has all columns that are wanted, and
// none of them or of those before is NULL; 0 for another row.
func (r *ColumnReader) head(row []byte) int {
	count := len(r.columns)
	head := 2 + (count+7)/8
	if count > 127 || len(row) < head+r.ahead[0] || row[0] != rowVersion || int(row[1]) != count {
		return 0
	}
	whole, rest := r.last/8, r.last%8
	for _, nulls := range row[2 : 2+whole] {
		if nulls != 0 {
			return 0
		}
	}
	if rest > 0 && row[2+whole]<<(8-rest) != 0 {
		return 0
	}
	return head
}

// readPlain reads the plain rows column by column. The fixed columns up to the next of
// variable width are known to lie inside of the row.
func (r *ColumnReader) readPlain(out []Column, src []byte) error {
	if len(r.plain) == 0 {
		return nil
	}
	skip := 0
	for i := range r.last {
		to, width := r.into[i], r.widths[i]
		switch {
		case width == 0:
			if err := r.readVariable(out, i, src, skip); err != nil {
				return err
			}
			skip = 0
			continue
		case to < 0:
		case out[to].Kind == KindRecord:
			for k, row := range r.plain {
				b := storedReader{b: src[r.at[k]+skip : r.end[k]]}
				if out[to].Set(int(row), b.value(r.columns[i])); b.fail {
					return errRow
				}
			}
		default:
			out[to].fixedAll(r.plain, src[skip:], r.at, width, r.columns[i].OID)
		}
		skip += width
	}
	return nil
}

// readVariable reads or steps over column i of the plain rows, which lies skip bytes further
// on, and moves on behind it.
func (r *ColumnReader) readVariable(out []Column, i int, src []byte, skip int) error {
	to, ahead := r.into[i], r.ahead[i+1]
	for k, row := range r.plain {
		b := storedReader{b: src[r.at[k]+skip : r.end[k] : r.end[k]]}
		value := b.take(b.uvarint())
		if to >= 0 {
			out[to].Set(int(row), b.variable(r.columns[i], value))
		}
		if b.fail || len(b.b) < ahead {
			return errRow
		}
		r.at[k] = r.end[k] - len(b.b)
	}
	return nil
}

// fixedAll reads numbers of some bytes for rows, each from its place in src.
func (c *Column) fixedAll(rows []int32, src []byte, at []int, width int, oid OID) {
	le := binary.LittleEndian
	switch {
	case c.Kind == KindFloat && width == 8:
		for k, i := range rows {
			c.Floats[i] = math.Float64frombits(le.Uint64(src[at[k]:]))
		}
	case c.Kind != KindFloat && width == 8:
		for k, i := range rows {
			c.Ints[i] = int64(le.Uint64(src[at[k]:]))
		}
	case c.Kind != KindFloat && width == 4 && oid != OIDOID:
		for k, i := range rows {
			c.Ints[i] = int64(int32(le.Uint32(src[at[k]:])))
		}
	default:
		for k, i := range rows {
			c.fixed(int(i), src[at[k]:], width, oid)
		}
	}
}

// Read decodes a row that AppendRow wrote into row at of the columns. missing are the values
// of columns that the row was written without. Damage is XX001.
func (r *ColumnReader) Read(out []Column, at int, src []byte, missing Row) error {
	if len(src) < 2 || src[0] != rowVersion {
		return errRow
	}
	count, size := binary.Uvarint(src[1:])
	stored := int(count)
	if size <= 0 || count > 1<<20 || len(src) < 1+size+(stored+7)/8 {
		return errRow
	}
	nulls := src[1+size:]
	b := storedReader{b: nulls[(stored+7)/8:]}
	last := min(r.last, stored)
	for i := range last {
		to := r.into[i]
		if nulls[i/8]>>(i%8)&1 != 0 {
			if to >= 0 {
				out[to].Set(at, Null)
			}
			continue
		}
		width := r.widths[i]
		switch {
		case width == 0 && to < 0:
			b.take(b.uvarint())
		case width > len(b.b):
			return errRow
		case to < 0:
			b.b = b.b[width:]
		case width == 0 || out[to].Kind == KindRecord:
			out[to].Set(at, b.value(r.columns[i]))
		default:
			out[to].fixed(at, b.b, width, r.columns[i].OID)
			b.b = b.b[width:]
		}
		if b.fail {
			return errRow
		}
	}
	for i := last; i < r.last; i++ {
		if to := r.into[i]; to >= 0 {
			out[to].Set(at, missing[i])
		}
	}
	return nil
}

// fixed reads a number of some bytes.
func (c *Column) fixed(at int, b []byte, width int, oid OID) {
	le := binary.LittleEndian
	c.Nulls[at] = false
	switch {
	case c.Kind == KindFloat && width == 8:
		c.Floats[at] = math.Float64frombits(le.Uint64(b))
	case c.Kind == KindFloat:
		c.Floats[at] = float64(math.Float32frombits(le.Uint32(b)))
	case width == 8:
		c.Ints[at] = int64(le.Uint64(b))
	case oid == OIDOID:
		c.Ints[at] = int64(le.Uint32(b))
	case width == 4:
		c.Ints[at] = int64(int32(le.Uint32(b)))
	case width == 2:
		c.Ints[at] = int64(int16(le.Uint16(b)))
	default:
		c.Ints[at] = int64(b[0])
	}
}
