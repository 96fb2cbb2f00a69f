package feed

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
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
	folds  *folding
	source history.Source
	rows   *exec.Spool                     // of the columns below
	former map[types.OID]*tablecodec.Table // with the types before the commit, and the columns after it
}

// The columns of rewriteJoin.rows.
const (
	joinedKey = iota // the table's OID, the primary key, and whether it is an event, which follows the rows
	joinedRow
	joinedKind  // one of the values below, or the Op of an event
	joinedOrder // of an event
)

// Values of joinedKind.
const (
	formerRow = iota
	convertedRow
	writtenRow
)

func (j *rewriteJoin) add(table types.OID, key, row []byte, kind int64, order []byte) error {
	if j.rows == nil {
		j.rows = exec.NewSpool(j.commit.memory)
	}
	sorted := append(append(binary.BigEndian.AppendUint32(nil, uint32(table)), key...), 0)
	if order != nil {
		sorted[len(sorted)-1] = 1
	}
	return j.rows.Add(types.Row{types.Bytes(sorted), bytesOrNull(row), types.Int(kind), bytesOrNull(order)})
}

// read keeps the row, if any, that a rewritten table has at a key after the commit, and takes the key's events from m.
func (j *rewriteJoin) read(ctx context.Context, m *merger, net Change, exists bool) error {
	oid, kind := net.Table.Rel.OID, int64(writtenRow)
	if net.Rewritten {
		kind = convertedRow
	}
	if exists {
		if err := j.add(oid, net.Key, net.New, kind, nil); err != nil {
			return err
		}
	}
	return readEvents(ctx, m, j.commit.Time, net, func(e history.Event) error {
		return j.add(oid, net.Key, e.Rest, int64(e.Op), e.Order.Append(nil))
	})
}

func (j *rewriteJoin) close() {
	if j.rows != nil {
		j.rows.Close() //nolint:errcheck // a temporary file
	}
}

// addFormer keeps the rows that a table had before the commit, with its present types and keys.
func (j *rewriteJoin) addFormer(ctx context.Context, oid types.OID) error {
	c := j.commit
	j.former[oid] = nil
	rel, existed := c.Before.ByOID(oid)
	if !existed {
		return nil
	}
	table, err := c.Table(ctx, oid)
	if err != nil {
		return err
	}
	former, err := tablecodec.CompileColumns(ctx, c.Before, rel)
	if err != nil {
		return err
	}
	columns := len(former.Types)
	former.Types, former.Missing = append(former.Types, table.Types[columns:]...), append(former.Missing, table.Missing[columns:]...)
	j.former[oid] = former
	keepsKeys := sameKey(rel, table.Rel)
	readErr := StoredRows(ctx, j.source, c.Time-1, oid, nil, math.MaxUint32, func(_ uint32, key, stored []byte) bool {
		var row types.Row
		if row, _, err = convert(former, table, stored); err != nil {
			return false
		}
		if !keepsKeys {
			key = tablecodec.AppendPrimaryKey(nil, table.Rel, row)
		}
		err = j.add(oid, key, table.Encode(row), formerRow, nil)
		return err == nil
	})
	return cmp.Or(readErr, err)
}

// finish replaces the truncation of those rewritten tables that the commit has also written by their changes.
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
	err = eachSpooled(ctx, sorted, func(spooled types.Row) error {
		key := spooled[joinedKey].AsBytes()
		key = key[:len(key)-1]
		if _, written := j.former[types.OID(binary.BigEndian.Uint32(key))]; !written {
			return nil
		}
		if !pair.accepts(key, spooled[joinedKind].AsInt()) {
			if err := j.end(&pair); err != nil {
				return err
			}
			table, err := c.Table(ctx, types.OID(binary.BigEndian.Uint32(key)))
			if err != nil {
				return err
			}
			pair = rowPair{key: bytes.Clone(key)}
			pair.chain = rowChain{folds: j.folds, net: Change{Table: table, Key: pair.key[4:]}}
		}
		return j.take(&pair, spooled)
	})
	if err != nil {
		return err
	}
	return j.end(&pair)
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

// rowPair is the rows of one key before and after the commit, as the net change of a chain; either may be nil.
type rowPair struct {
	key     []byte // with the table's OID
	chain   rowChain
	written bool
}

// accepts reports whether a spooled row or event belongs to the pair, and not to the next.
func (p *rowPair) accepts(key []byte, kind int64) bool {
	switch {
	case !bytes.Equal(key, p.key):
		return false
	case kind == formerRow:
		return p.chain.net.Old == nil
	}
	return kind > writtenRow || p.chain.net.New == nil
}

// take adds a spooled row or event to a pair.
func (j *rewriteJoin) take(p *rowPair, spooled types.Row) error {
	var row []byte
	if !spooled[joinedRow].IsNull() {
		row = bytes.Clone(spooled[joinedRow].AsBytes())
	}
	net, kind := &p.chain.net, spooled[joinedKind].AsInt()
	former := j.former[net.Table.Rel.OID]
	switch {
	case kind == formerRow:
		net.Old = row
	case kind <= writtenRow:
		net.New, p.written = row, kind == writtenRow
	case former != nil:
		if row != nil && p.chain.last.Op != 0 { // a chain has no use for the row of its first event
			if row = intermediateRow(former, net.Table, row); row == nil {
				j.folds.distrust(net.Table)
			}
		}
		return p.chain.take(history.Event{Order: history.DecodeOrder(spooled[joinedOrder].AsBytes()), Op: byte(kind), Rest: row})
	}
	return nil
}

// end spools the changes of a pair, if it is one.
func (j *rewriteJoin) end(p *rowPair) error {
	if p.key == nil {
		return nil
	}
	net := p.chain.net
	p.chain.changed = net.Old != nil || net.New != nil
	if net.Old != nil && net.New != nil && !p.written {
		p.chain.changed = !sameKey(j.former[net.Table.Rel.OID].Rel, net.Table.Rel)
	}
	return p.chain.end()
}

// sameKey reports whether equal primary keys under two definitions of a table belong to one row.
func sameKey(before, after *catalog.Relation) bool {
	was, _ := before.PrimaryKey.Columns()
	is, _ := after.PrimaryKey.Columns()
	converted := func(num int16) bool { return before.Rewrites.Columns[num] != after.Rewrites.Columns[num] }
	return slices.Equal(was, is) && !slices.ContainsFunc(is, converted)
}

// convert gives a former row the table's present types, by way of text as a subscriber would. A value that does not
// convert is NULL, and complete is then false.
func convert(from, to *tablecodec.Table, stored []byte) (row types.Row, complete bool, err error) {
	if row, err = from.Decode(stored, nil); err != nil {
		return nil, false, err
	}
	complete = true
	for i, c := range to.Rel.Columns {
		if c.Dropped || row[i].IsNull() {
			row[i] = types.Null
		} else if from.Types[i] != c.Type {
			text := types.AppendText(nil, from.Types[i], row[i], nil)
			if row[i], err = types.ParseText(c.Type, string(text), nil); err != nil {
				row[i], complete = types.Null, false
			}
		}
	}
	return row, complete, nil
}

// intermediateRow returns the row of an event under its table's present types, or nil if that is uncertain. An event
// does not say whether it precedes the rewrite, so its row must fit only one of the definitions, or mean the same in both.
func intermediateRow(former, present *tablecodec.Table, stored []byte) (row []byte) {
	err := types.Guarded(func() error { // the row may be read with the wrong types
		for _, from := range []*tablecodec.Table{former, present} {
			if !fits(stored, from.Types) {
				continue
			}
			values, complete, err := convert(from, present, stored)
			if err != nil || !complete || row != nil && !bytes.Equal(row, present.Encode(values)) {
				row = nil
				return err
			}
			row = present.Encode(values)
		}
		return nil
	})
	if err != nil {
		return nil
	}
	return row
}

// fits reports whether a stored row is exactly the encoding of values of the first of some types.
func fits(stored []byte, columns []types.Type) bool {
	row := make(types.Row, len(columns))
	n, err := types.DecodeRow(row, stored, columns, nil)
	return err == nil && n <= len(columns) && bytes.Equal(types.AppendRow(nil, columns[:n], row[:n]), stored)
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
