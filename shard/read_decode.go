package shard

import (
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// rowDecoder decodes stored rows into the rows that a scan returns. Many output rows share one allocation.
type rowDecoder struct {
	t       *table
	attrs   []int         // the table or system column of each output column
	need    []bool        // columns to decode, nil for all
	points  bool          // some decoded values point into the stored row
	stored  []byte        // a copy of the current stored row, if they do
	full    types.Row     // the current row, with all the table's columns
	written hlc.Timestamp // its write time; 0 if this transaction wrote it
	buf     types.Row     // free space for output rows
	values  types.Keeper
	rows    int // rows in the last allocation of buf
	size    int // of the current stored row
	kept    int // the sizes of the rows that are kept in that allocation
}

var (
	firstRows = threshold.Of("shard.firstRows", 8, 1, 4)
	// Rows that share an allocation keep one another's values alive, so it takes no more once they have slabBytes.
	slabBytes = threshold.Of("shard.slabBytes", 128<<10, 256, 4<<10)
)

func newRowDecoder(t *table, attrs []int, need []bool) *rowDecoder {
	m := &rowDecoder{t: t, attrs: attrs, need: need, full: make(types.Row, len(t.Types))}
	for i, typ := range t.Types {
		m.points = m.points || (need == nil || need[i]) && types.ColumnKind(typ) == types.KindRecord
	}
	return m
}

// decode makes a stored row the current one, and returns it with the needed columns decoded. The row's bytes
// may change afterwards. The result is valid until the next call.
func (m *rowDecoder) decode(row txn.Row) (types.Row, error) {
	value := row.Value
	m.written, m.size = row.Written, len(value)
	if m.points {
		m.stored = append(m.stored[:0], value...)
		value = m.stored
	}
	stored, err := types.DecodeRow(m.full, value, m.t.Types, m.need)
	if err != nil {
		return nil, err
	}
	for i := stored; i < len(m.full); i++ {
		m.full[i] = m.t.Missing[i]
	}
	return m.full, nil
}

// reserve allocates space for n output rows, unless some is left.
func (m *rowDecoder) reserve(n int) {
	if len(m.buf) < len(m.attrs) { // use up the rest first, since kept rows hold the whole allocation alive
		m.buf, m.kept = make(types.Row, n*len(m.attrs)), 0
	}
}

// project returns the scan's output columns of the current row, which is in the given unit. The next call
// overwrites them unless keep is called first.
func (m *rowDecoder) project(unit uint32) types.Row {
	if len(m.buf) < len(m.attrs) {
		m.rows = min(max(firstRows, 2*m.rows), batchRows)
		m.buf, m.kept = make(types.Row, m.rows*len(m.attrs)), 0
	}
	if len(m.attrs) == 0 {
		return types.Row{}
	}
	out := m.buf[:len(m.attrs):len(m.attrs)]
	for i, a := range m.attrs {
		switch a {
		case ir.AttrTableOID:
			out[i] = types.Int(int64(m.t.Rel.OID))
		case ir.AttrSlot:
			out[i] = types.Int(int64(unit))
		case ir.AttrWritten:
			out[i] = m.writtenIn(unit)
		default:
			out[i] = m.full[a]
		}
	}
	return out
}

// writtenIn returns the system column helios_written of the current row. It is 0 for a boundary replica,
// whose write time says nothing about its original.
func (m *rowDecoder) writtenIn(unit uint32) types.Value {
	switch {
	case cluster.IsBorder(unit):
		return types.Int(0)
	case m.written == 0:
		return types.Null
	}
	return types.Int(int64(m.written))
}

// keep retains the row that project last returned. It copies the values out of the stored row, so that large
// unneeded columns do not stay in memory uncounted.
func (m *rowDecoder) keep() {
	if m.points {
		for i, v := range m.buf[:len(m.attrs)] {
			m.buf[i] = m.values.Keep(v)
		}
	}
	m.buf = m.buf[len(m.attrs):]
	if m.kept += m.size; m.kept >= slabBytes {
		m.buf, m.rows = nil, 0
	}
}

// prefetchedMax is the most bytes of a row that a scan prefetches.
var prefetchedMax = threshold.Of("shard.prefetchedMax", 2<<10, 64, 512)

// prefetchNext has the processor fetch the row that follows a stored value in its block, taking it to be as long. The
// processor's own prefetcher cannot follow a scan that steps over long columns.
func prefetchNext(value []byte) {
	if len(value) > 0 {
		distance.Prefetch(&value[len(value)-1], min(len(value), prefetchedMax))
	}
}
