package feed

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// rewriteJoin finds the changes of tables that a commit has both rewritten and written, for a reader with its own
// table definitions. A window has only the new rows of such a table, so it joins them with those before the commit.
type rewriteJoin struct {
	commit *Commit
	source history.Source
	rows   *exec.Spool // of the columns below
	former map[types.OID]*tablecodec.Table
}

// The columns of rewriteJoin.rows.
const (
	joinedKey = iota // the table's OID and the primary key
	joinedRow
	joinedKind
)

// Values of joinedKind.
const (
	formerRow = iota
	convertedRow
	writtenRow
)

func (j *rewriteJoin) add(table types.OID, key, row []byte, kind int64) error {
	if j.rows == nil {
		j.rows = exec.NewSpool(j.commit.memory)
	}
	sorted := append(binary.BigEndian.AppendUint32(nil, uint32(table)), key...)
	return j.rows.Add(types.Row{types.Bytes(sorted), types.Bytes(row), types.Int(kind)})
}

// addNew keeps a row that a rewritten table has after the commit.
func (j *rewriteJoin) addNew(ch Change) error {
	if ch.Rewritten {
		return j.add(ch.Table.Rel.OID, ch.Key, ch.New, convertedRow)
	}
	return j.add(ch.Table.Rel.OID, ch.Key, ch.New, writtenRow)
}

func (j *rewriteJoin) close() {
	if j.rows != nil {
		j.rows.Close() //nolint:errcheck // a temporary file
	}
}

// addFormer keeps the rows that a table had before the commit.
func (j *rewriteJoin) addFormer(ctx context.Context, oid types.OID) (err error) {
	c := j.commit
	j.former[oid] = nil
	rel, existed := c.Before.ByOID(oid)
	if !existed {
		return nil
	}
	if j.former[oid], err = tablecodec.CompileColumns(ctx, c.Before, rel); err != nil {
		return err
	}
	readErr := StoredRows(ctx, j.source, c.Time-1, oid, nil, math.MaxUint32, func(_ uint32, key, row []byte) bool {
		err = j.add(oid, key, row, formerRow)
		return err == nil
	})
	return cmp.Or(readErr, err)
}

// finish replaces the truncation of those rewritten tables that the commit has also written by their net changes.
func (j *rewriteJoin) finish(ctx context.Context, rewritten []types.OID) (err error) {
	c := j.commit
	j.former = map[types.OID]*tablecodec.Table{}
	for _, oid := range rewritten {
		if slices.Contains(c.Rewritten, oid) {
			continue
		}
		if !keyIdentifiesFormer(c, oid) {
			j.former[oid] = nil // the truncation stays, and all rows are inserts
			continue
		}
		c.Truncated = slices.DeleteFunc(c.Truncated, func(other types.OID) bool { return other == oid })
		if err := j.addFormer(ctx, oid); err != nil {
			return err
		}
	}
	if len(j.former) == 0 || j.rows == nil {
		return nil
	}
	sorted, err := j.rows.Sorted(ctx, joinedKey)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sorted.Close()) }()
	var pair rowPair
	for {
		batch, err := sorted.Next(ctx)
		if err == io.EOF {
			return j.emit(ctx, pair)
		}
		for i := 0; i < len(batch) && err == nil; i++ {
			if !pair.take(batch[i]) {
				err, pair = j.emit(ctx, pair), rowPair{}
				pair.take(batch[i])
			}
		}
		if err != nil {
			return err
		}
	}
}

// keyIdentifiesFormer reports whether each row that a table had before a commit has values for its present primary key.
func keyIdentifiesFormer(c *Commit, oid types.OID) bool {
	before, existed := c.Before.ByOID(oid)
	after, exists := c.Catalog.ByOID(oid)
	if !existed || !exists {
		return true
	}
	was, _ := before.PrimaryKey.Columns()
	is, _ := after.PrimaryKey.Columns()
	return !slices.ContainsFunc(is, func(num int16) bool {
		return int(num) > len(before.Columns) || !before.Columns[num-1].NotNull && !slices.Contains(was, num)
	})
}

// rowPair is the rows of one key before and after the commit; either may be nil.
type rowPair struct {
	key, old, new []byte
	written       bool
}

// take adds a spooled row, unless it belongs to the next pair.
func (p *rowPair) take(spooled types.Row) bool {
	key, kind := spooled[joinedKey].AsBytes(), spooled[joinedKind].AsInt()
	side := &p.new
	if kind == formerRow {
		side = &p.old
	}
	if p.key != nil && (!bytes.Equal(key, p.key) || *side != nil) {
		return false
	}
	p.key, *side, p.written = bytes.Clone(key), bytes.Clone(spooled[joinedRow].AsBytes()), p.written || kind == writtenRow
	return true
}

func (j *rewriteJoin) emit(ctx context.Context, p rowPair) error {
	if p.key == nil {
		return nil
	}
	oid := types.OID(binary.BigEndian.Uint32(p.key))
	former, written := j.former[oid]
	if !written {
		return nil
	}
	table, err := j.commit.Table(ctx, oid)
	if err != nil || p.old != nil && p.new != nil && !p.written && sameKey(former.Rel, table.Rel) {
		return err
	}
	ch := Change{Table: table, Key: p.key[4:], New: p.new}
	if p.old != nil {
		if ch.Old, err = j.convert(former, table, p.old); err != nil {
			return err
		}
	}
	return j.commit.add(ch)
}

// sameKey reports whether equal primary keys under two definitions of a table belong to one row.
func sameKey(before, after *catalog.Relation) bool {
	was, _ := before.PrimaryKey.Columns()
	is, _ := after.PrimaryKey.Columns()
	converted := func(num int16) bool { return before.Rewrites.Columns[num] != after.Rewrites.Columns[num] }
	return slices.Equal(was, is) && !slices.ContainsFunc(is, converted)
}

// convert gives a former row the table's present types, by way of text as a subscriber would. A value that does not
// convert is NULL.
func (j *rewriteJoin) convert(from, to *tablecodec.Table, stored []byte) ([]byte, error) {
	old, err := from.Decode(stored, nil)
	if err != nil {
		return nil, err
	}
	row := make(types.Row, len(to.Rel.Columns))
	for i, c := range to.Rel.Columns {
		switch row[i] = types.Null; {
		case c.Dropped:
		case i >= len(old):
			if i < len(to.Missing) {
				row[i] = to.Missing[i]
			}
		case old[i].IsNull(), from.Rel.Columns[i].Type == c.Type:
			row[i] = old[i]
		default:
			text := types.AppendText(nil, from.Rel.Columns[i].Type, old[i], nil)
			if v, err := types.ParseText(c.Type, string(text), nil); err == nil {
				row[i] = v
			}
		}
	}
	return to.Encode(row), nil
}

// RowsBefore counts the rows that a table had before the commit.
func (c *Commit) RowsBefore(ctx context.Context, oid types.OID) (rows int64, err error) {
	if rel, existed := c.Before.ByOID(oid); !existed || rel.Partitioned() {
		return 0, nil
	}
	err = StoredRows(ctx, c.source, c.Time-1, oid, nil, math.MaxUint32, func(uint32, []byte, []byte) bool {
		rows++
		return true
	})
	return rows, err
}
