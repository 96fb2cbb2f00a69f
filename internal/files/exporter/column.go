package exporter

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/files/datafile"
	"github.com/heliosdb/helios/types"
)

// kind is the form in which a value or an element is written.
type kind uint8

const (
	kindText kind = iota // the type's text form, which every type has
	kindBool
	kindInt16
	kindInt32
	kindInt64
	kindFloat32
	kindFloat64
	kindUUID
	kindDecimal
	kindJSON
	kindBytes // this and the rest are for Parquet only
	kindDate
	kindTime
	kindTimestamp
	kindInstant
)

var kinds = map[types.OID]kind{
	types.BoolOID: kindBool, types.Int2OID: kindInt16, types.Int4OID: kindInt32, types.Int8OID: kindInt64,
	types.Float4OID: kindFloat32, types.Float8OID: kindFloat64, types.UUIDOID: kindUUID, types.NumericOID: kindDecimal,
	types.JSONOID: kindJSON, types.JSONBOID: kindJSON, types.ByteaOID: kindBytes, types.DateOID: kindDate, types.TimeOID: kindTime,
	types.TimestampOID: kindTimestamp, types.TimestampTZOID: kindInstant,
}

// shape says how many values of its kind a column holds in a row.
type shape uint8

const (
	single shape = iota
	array
	vector
	halfVector
)

// column is a column of the result, with the way in which it is written.
type column struct {
	at               int // in the row
	name, sqlType    string
	kind             kind
	shape            shape
	precision, scale int  // of a decimal in Parquet
	dimensions       int  // that a vector's type declares, or 0
	matrix           bool // it goes to the .npy files
}

// decimalDigitsMax is the greatest precision that most readers of Parquet accept.
const decimalDigitsMax = 38

// describe returns the columns of a query, which it does not run.
func describe(ctx context.Context, c *pgclient.Conn, query string, o *Options) (columns []*column, err error) {
	d, err := c.PgConn().Prepare(ctx, "", query, nil)
	if err != nil {
		return nil, err
	} else if len(d.Fields) == 0 {
		return nil, errors.New("there are no columns to export")
	}
	var oids, mods []int64
	named := map[string]bool{}
	for _, f := range d.Fields {
		if named[f.Name] {
			return nil, fmt.Errorf("two columns are named %q: give one another name with AS", f.Name)
		}
		named[f.Name], oids, mods = true, append(oids, int64(f.DataTypeOID)), append(mods, int64(f.TypeModifier))
	}
	for _, name := range o.AsText {
		if !named[name] {
			return nil, fmt.Errorf("--as-text: there is no column %q", name)
		}
	}
	names, err := pgclient.Values[string](ctx, c, `SELECT pg_catalog.format_type(($1::int8[])[i]::oid, ($2::int8[])[i]::int4)
		FROM pg_catalog.generate_series(1, $3::int4) i ORDER BY i`, oids, mods, len(oids))
	if err != nil {
		return nil, err
	}
	for i, f := range d.Fields {
		typ, err := types.ParseTypeName(names[i])
		if info := types.Lookup(typ.OID); err != nil || info == nil || info.Category == 'P' { // an enum, a composite or a record
			typ = types.T(types.TextOID)
		}
		col := &column{at: i, name: f.Name, sqlType: typ.String()}
		if !slices.Contains(o.AsText, f.Name) {
			col.choose(typ, o.Format != datafile.JSON)
		}
		columns = append(columns, col)
	}
	if o.Format == datafile.NumPy {
		err = chooseMatrix(columns, o.Vector)
	}
	return columns, err
}

// choose gives a column the format's own type for its values, if the format has one.
func (c *column) choose(typ types.Type, parquet bool) {
	switch k := kinds[typ.OID]; {
	case types.IsVector(typ.OID):
		c.kind, c.shape, c.dimensions = kindFloat32, vector, max(0, int(typ.Mod))
		if typ.OID == types.HalfvecOID {
			c.shape = halfVector
		}
	case types.IsArray(typ.OID):
		element := types.ElemOf(typ.OID)
		if k = kinds[element]; k != kindText && k <= kindUUID || element == types.TextOID || element == types.VarcharOID {
			c.kind, c.shape = k, array
		}
	case !parquet:
		if k < kindBytes && typ.OID != types.JSONOID { // json keeps line breaks
			c.kind = k
		}
	case k == kindDecimal:
		if _, err := fmt.Sscanf(c.sqlType, "numeric(%d,%d)", &c.precision, &c.scale); err == nil && c.precision <= decimalDigitsMax && c.scale >= 0 && c.scale <= c.precision {
			c.kind = k
		}
	default:
		c.kind = k
	}
}

func chooseMatrix(columns []*column, name string) error {
	vectors := slices.DeleteFunc(slices.Clone(columns), func(c *column) bool { return c.shape < vector || name != "" && c.name != name })
	switch {
	case len(vectors) == 1:
		vectors[0].matrix = true
		return nil
	case len(vectors) > 1:
		return errors.New("there are several vector columns: choose one for the .npy files with --vector-column")
	case name != "":
		return fmt.Errorf("--vector-column: there is no vector column %q", name)
	}
	return errors.New("--format npy needs a column of type vector or halfvec")
}

// wireFormat returns the format in which the column is fetched.
func (c *column) wireFormat() int16 {
	if c.shape == single && (c.kind == kindText || c.kind == kindDecimal || c.kind == kindJSON) {
		return pgx.TextFormatCode
	}
	return pgx.BinaryFormatCode
}

// unfit returns the error for a value that the format's own type cannot hold.
func (c *column) unfit(what string) error {
	return fmt.Errorf("column %q has %s, which the format cannot hold: pass --as-text %q", c.name, what, c.name)
}

// elements appends those of an array in binary form, with nil for NULL.
func (c *column) elements(dst [][]byte, value []byte) ([][]byte, error) {
	word := func(at int) int { return int(int32(binary.BigEndian.Uint32(value[at:]))) }
	switch dimensions := word(0); {
	case dimensions == 0:
		return dst, nil
	case dimensions > 1:
		return nil, c.unfit("an array of several dimensions")
	case word(16) != 1:
		return nil, c.unfit("an array whose first subscript is not 1")
	}
	for at := 20; at < len(value); {
		size := word(at)
		if at += 4; size < 0 {
			dst = append(dst, nil)
		} else {
			dst, at = append(dst, value[at:at+size]), at+size
		}
	}
	return dst, nil
}

// appendFloats appends the elements of a vector in binary form as little-endian 32-bit floats, and returns their
// number.
func (c *column) appendFloats(dst, value []byte) ([]byte, int) {
	n, from := int(binary.BigEndian.Uint16(value)), value[4:]
	dst = slices.Grow(dst, 4*n)
	to := dst[len(dst) : len(dst)+4*n]
	if c.shape == halfVector {
		for i := range n {
			binary.LittleEndian.PutUint32(to[4*i:], math.Float32bits(types.HalfFloat(binary.BigEndian.Uint16(from[2*i:]))))
		}
	} else {
		for ; len(to) >= 16 && len(from) >= 16; to, from = to[16:], from[16:] { // four at a time
			binary.LittleEndian.PutUint64(to, bits.RotateLeft64(binary.BigEndian.Uint64(from), 32))
			binary.LittleEndian.PutUint64(to[8:16], bits.RotateLeft64(binary.BigEndian.Uint64(from[8:16]), 32))
		}
		for ; len(to) >= 4 && len(from) >= 4; to, from = to[4:], from[4:] {
			binary.LittleEndian.PutUint32(to, binary.BigEndian.Uint32(from))
		}
	}
	return dst[:len(dst)+4*n], n
}

// integer reads a big-endian integer of 2, 4 or 8 bytes.
func integer(value []byte) int64 {
	switch len(value) {
	case 2:
		return int64(int16(binary.BigEndian.Uint16(value)))
	case 4:
		return int64(int32(binary.BigEndian.Uint32(value)))
	}
	return int64(binary.BigEndian.Uint64(value))
}
