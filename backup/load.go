package backup

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/tablediff"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

const (
	copyHeader = "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	// A COPY, and so a transaction, ends after copyBytes. A task loads taskChunks chunks.
	copyBytes  = 2 << 20
	taskChunks = 16
)

// tableLoader copies one table's rows from a state to the target.
type tableLoader struct {
	state   *state
	rows    *tableState
	report  *reporter
	name    string // qualified and quoted
	columns []loadColumn
	types   []types.Type // by which stored rows are decoded
	need    []bool
	missing types.Row

	mu struct {
		sync.Mutex
		want tablediff.Checksum
	}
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

func newTableLoader(ctx context.Context, conn *pgx.Conn, s *state, rel *catalog.Relation, report *reporter) (*tableLoader, error) {
	codec, err := tablecodec.CompileColumns(ctx, s.cat, rel)
	if err != nil {
		return nil, err
	}
	l := &tableLoader{
		state: s, rows: s.table(rel.OID), report: report, name: qualified(rel.Schema, rel.Name),
		need: make([]bool, len(rel.Columns)), missing: codec.Missing,
	}
	for _, t := range codec.Types {
		l.types = append(l.types, storedType(t))
	}
	for _, c := range rel.Visible() {
		column := loadColumn{Column: c}
		if e, ok := s.cat.EnumByOID(c.Type.OID &^ 1); ok {
			column.labels = map[int64]string{}
			for _, label := range e.Labels {
				column.labels[label.Order] = label.Name
			}
			if err := conn.QueryRow(ctx, "SELECT $1::text::regtype::oid", qualified(e.Schema, e.Name)).Scan((*uint32)(&column.target)); err != nil {
				return nil, err
			}
		}
		if column.composite, err = newCompositeEncoder(ctx, conn, s.cat.In(rel.Database), c.Type); err != nil {
			return nil, err
		}
		if kind, ok := referenceType(c.Type); ok {
			if column.references, err = resolveReferences(ctx, conn, s.cat.In(rel.Database), kind); err != nil {
				return nil, err
			}
		}
		l.columns, l.need[c.Num-1] = append(l.columns, column), true
	}
	return l, nil
}

// statement returns COPY for the table; direction is "FROM STDIN" or "TO STDOUT".
func (l *tableLoader) statement(direction string) string {
	return "COPY " + l.name + " " + direction + " (FORMAT binary)"
}

// appendTuple appends a stored row in COPY's binary format. row is scratch space.
func (l *tableLoader) appendTuple(dst, stored []byte, row types.Row) ([]byte, error) {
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

// tasks returns the work of loading the table. With dryRun it only computes the digest.
func (l *tableLoader) tasks(dryRun bool) (tasks []task) {
	l.mu.want = tablediff.Checksum{}
	for chunks := range slices.Chunk(l.rows.base.Chunks, taskChunks) {
		tasks = append(tasks, func(ctx context.Context, conn *pgx.Conn) error {
			return l.copyIn(ctx, conn, dryRun, func(f func([]byte) error) error { return l.state.eachBaseRow(ctx, l.rows, chunks, f) })
		})
	}
	if l.rows.prefix != nil {
		tasks = append(tasks, func(ctx context.Context, conn *pgx.Conn) error {
			return l.copyIn(ctx, conn, dryRun, func(f func([]byte) error) error { return l.state.eachChangedRow(l.rows, f) })
		})
	}
	return tasks
}

func (l *tableLoader) copyIn(ctx context.Context, conn *pgx.Conn, dryRun bool, each func(func(stored []byte) error) error) error {
	var batch tablediff.Checksum
	data, row := []byte(copyHeader), make(types.Row, len(l.types))
	flush := func() error {
		if batch.Rows > 0 && !dryRun {
			if _, err := conn.PgConn().CopyFrom(ctx, bytes.NewReader(append(data, 0xff, 0xff)), l.statement("FROM STDIN")); err != nil {
				return fmt.Errorf("load table %s: %w", l.name, err)
			}
			l.report.advance(batch.Rows, batch.Rows)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.mu.want.Merge(batch)
		data, batch = data[:len(copyHeader)], tablediff.Checksum{}
		return ctx.Err()
	}
	err := each(func(stored []byte) (err error) {
		start := len(data)
		if data, err = l.appendTuple(data, stored, row); err != nil {
			return err
		}
		if batch.Add(xxhash.Sum64(data[start:])); len(data) < copyBytes {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

// stored reads the table back from the target.
func (l *tableLoader) stored(ctx context.Context, conn *pgx.Conn) (d tablediff.Checksum, err error) {
	err = pgclient.CopyOut(ctx, conn.PgConn(), l.statement("TO STDOUT"), func(in io.Reader) (err error) {
		d, err = digestOf(bufio.NewReaderSize(in, 64<<10))
		return err
	})
	if err != nil {
		return d, fmt.Errorf("read table %s back: %w", l.name, err)
	}
	return d, nil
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

// verify compares the target's rows with those that the tasks have read.
func (l *tableLoader) verify(ctx context.Context, conn *pgx.Conn) error {
	got, err := l.stored(ctx, conn)
	if err == nil && got != l.mu.want {
		return fmt.Errorf("table %s differs from the backup after loading: it has %d rows with digest %016x, but should have %d with %016x",
			l.name, got.Rows, got.Sum, l.mu.want.Rows, l.mu.want.Sum)
	}
	l.report.advance(got.Rows, got.Rows)
	return err
}

// resume reports whether an interrupted restore has loaded the whole table. If it has loaded a part,
// resume removes that.
func (l *tableLoader) resume(ctx context.Context, conn *pgx.Conn) (complete bool, err error) {
	got, err := l.stored(ctx, conn)
	if err != nil || got.Rows == 0 {
		return false, err
	}
	for _, t := range l.tasks(true) {
		if err := t(ctx, conn); err != nil {
			return false, err
		}
	}
	if got == l.mu.want {
		return true, nil
	}
	_, err = conn.Exec(ctx, "TRUNCATE "+l.name)
	return false, err
}
