package backup

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

const copyHeader = "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"

// tableFormat converts one table's stored rows to the target's binary COPY format.
type tableFormat struct {
	name    string // qualified and quoted
	columns []loadColumn
	types   []types.Type // by which stored rows are decoded
	need    []bool
	missing types.Row
}

// loadColumn is a column that the user sees.
type loadColumn struct {
	*catalog.Column
	labels map[int64]string // of an enumerated type or its array, by stored order
	target types.OID        // that type in the target

	references map[int64]int64 // of regclass and its kin: source OID → target OID
	composite  *compositeEncoder
}

// storedType decodes enumerated values as the numbers that are stored. The process-wide registry of
// types has only their newest labels, which may not be those of the restored point.
func storedType(t types.Type) types.Type {
	switch {
	case types.IsEnum(t.OID):
		return types.T(types.Int8OID)
	case types.IsEnum(t.OID - 1):
		return types.T(types.ArrayOf(types.Int8OID))
	}
	return t
}

func qualified(schema, name string) string {
	return sql.QuoteIdent(schema) + "." + sql.QuoteIdent(name)
}

func newTableFormat(ctx context.Context, conn *pgx.Conn, cat *catalog.Catalog, rel *catalog.Relation) (*tableFormat, error) {
	var names []string
	for _, c := range rel.Visible() {
		names = append(names, c.Name)
	}
	return newTableFormatOf(ctx, conn, cat, rel, names)
}

// newTableFormatOf is newTableFormat for some of the table's columns, in the order of their names.
func newTableFormatOf(
	ctx context.Context, conn *pgx.Conn, cat *catalog.Catalog, rel *catalog.Relation, names []string,
) (*tableFormat, error) {
	codec, err := tablecodec.CompileColumns(ctx, cat, rel)
	if err != nil {
		return nil, err
	}
	l := &tableFormat{name: qualified(rel.Schema, rel.Name), need: make([]bool, len(rel.Columns)), missing: codec.Missing}
	for _, t := range codec.Types {
		l.types = append(l.types, storedType(t))
	}
	for _, name := range names {
		c, _ := rel.Column(name)
		column := loadColumn{Column: c}
		if e, ok := cat.EnumByOID(c.Type.OID &^ 1); ok {
			column.labels = map[int64]string{}
			for _, label := range e.Labels {
				column.labels[label.Order] = label.Name
			}
			if err := conn.QueryRow(ctx, "SELECT $1::text::regtype::oid", qualified(e.Schema, e.Name)).Scan((*uint32)(&column.target)); err != nil {
				return nil, err
			}
		}
		if column.composite, err = newCompositeEncoder(ctx, conn, cat.In(rel.Database), c.Type); err != nil {
			return nil, err
		}
		if kind, ok := referenceType(c.Type); ok {
			if column.references, err = resolveReferences(ctx, conn, cat.In(rel.Database), kind); err != nil {
				return nil, err
			}
		}
		l.columns, l.need[c.Num-1] = append(l.columns, column), true
	}
	return l, nil
}

// appendTuple appends a stored row in COPY's binary format. row is scratch space.
func (l *tableFormat) appendTuple(dst, stored []byte, row types.Row) ([]byte, error) {
	n, err := types.DecodeRow(row, stored, l.types, l.need)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", l.name, err)
	}
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(l.columns)))
	for _, c := range l.columns {
		v := row[c.Num-1]
		if int(c.Num) > n {
			v = l.missing[c.Num-1]
		}
		if v.IsNull() {
			dst = binary.BigEndian.AppendUint32(dst, math.MaxUint32)
			continue
		}
		start := len(dst)
		dst = c.appendValue(append(dst, 0, 0, 0, 0), v)
		binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-4))
	}
	return dst, nil
}

func (c loadColumn) appendValue(dst []byte, v types.Value) []byte {
	if c.composite != nil {
		return c.composite.append(dst, c.Type, v)
	}
	if c.references != nil {
		v = renumber(v, c.references)
	}
	if c.labels == nil {
		return types.AppendBinary(dst, c.Type, v)
	}
	if types.IsEnum(c.Type.OID) {
		return append(dst, c.labels[v.AsInt()]...)
	}
	array := *v.AsArray()
	array.Elem, array.Elems = types.TextOID, slices.Clone(array.Elems)
	for i, e := range array.Elems {
		if !e.IsNull() {
			array.Elems[i] = types.Text(c.labels[e.AsInt()])
		}
	}
	start := len(dst)
	dst = types.AppendBinary(dst, types.T(types.ArrayOf(types.TextOID)), types.ArrayValue(&array))
	binary.BigEndian.PutUint32(dst[start+8:], uint32(c.target)) // the element type follows dimensions and flags
	return dst
}

// readBack returns the digest of the rows that the table has in the target, or of those that meet a
// condition on its alias t.
func (l *tableFormat) readBack(ctx context.Context, conn *pgx.Conn, condition string) (d tablediff.Checksum, err error) {
	source := l.name
	if condition != "" {
		source = "(SELECT * FROM " + l.name + " t WHERE " + condition + ")"
	}
	if d, err = readDigest(ctx, conn, source); err != nil {
		return d, fmt.Errorf("read table %s back: %w", l.name, err)
	}
	return d, nil
}

// readDigest returns the digest of a table, or of a query in brackets.
func readDigest(ctx context.Context, conn *pgx.Conn, source string) (d tablediff.Checksum, err error) {
	err = pgclient.CopyOut(ctx, conn.PgConn(), "COPY "+source+" TO STDOUT (FORMAT binary)", func(in io.Reader) (err error) {
		d, err = digestOf(bufio.NewReaderSize(in, 64<<10))
		return err
	})
	return d, err
}

// digestOf reads the output of a binary COPY.
func digestOf(in *bufio.Reader) (d tablediff.Checksum, err error) {
	var tuple []byte
	take := func(n int) []byte {
		start := len(tuple)
		if tuple = slices.Grow(tuple, n)[:start+n]; err == nil {
			_, err = io.ReadFull(in, tuple[start:])
		}
		return tuple[start:]
	}
	for take(len(copyHeader)); err == nil; d.Add(xxhash.Sum64(tuple)) {
		tuple = tuple[:0]
		columns := int16(binary.BigEndian.Uint16(take(2)))
		if columns < 0 {
			break
		}
		for range columns {
			if size := int32(binary.BigEndian.Uint32(take(4))); size > 0 && err == nil {
				take(int(size))
			}
		}
	}
	return d, err
}
