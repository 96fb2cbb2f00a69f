package shard

import (
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// rowDecoder makes the rows that a scan gives out of stored ones, many in one piece of memory.
type rowDecoder struct {
	t       *table
	attrs   []int         // columns of the rows given, or system columns
	need    []bool        // columns to decode, nil for all
	points  bool          // some of them point into the stored row
	stored  []byte        // of the row at hand, if they do
	full    types.Row     // the row at hand
	written hlc.Timestamp // when it was; 0: by this transaction
	buf     types.Row     // for rows to give
	values  types.Keeper
	rows    int // for how many room was made last
}

var firstRows = threshold.Of("shard.firstRows", 8, 1, 4)

func newRowDecoder(t *table, attrs []int, need []bool) *rowDecoder {
	m := &rowDecoder{t: t, attrs: attrs, need: need, full: make(types.Row, len(t.Types))}
	for i, typ := range t.Types {
		m.points = m.points || (need == nil || need[i]) && types.ColumnKind(typ) == types.KindRecord
	}
	return m
}

// decode reads a stored row, whose bytes may change afterwards. The result is valid until the
// next call.
func (m *rowDecoder) decode(row txn.Row) (types.Row, error) {
	value := row.Value
	m.written = row.Written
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

// reserve makes room for n rows to come.
func (m *rowDecoder) reserve(n int) {
	if len(m.buf) < len(m.attrs) { // else what is left is used first: rows that pass keep all of it alive
		m.buf = make(types.Row, n*len(m.attrs))
	}
}

// project gives the row at hand as the scan gives it. The next call takes it back unless keep
// comes before.
func (m *rowDecoder) project(unit uint32) types.Row {
	if len(m.buf) < len(m.attrs) {
		m.rows = min(max(firstRows, 2*m.rows), batchRows)
		m.buf = make(types.Row, m.rows*len(m.attrs))
	}
	if len(m.attrs) == 0 {
		return types.Row{}
	}
	out := m.buf[:len(m.attrs):len(m.attrs)]
	for i, a := range m.attrs {
		switch a {
		case plan.AttrTableOID:
			out[i] = types.Int(int64(m.t.Rel.OID))
		case plan.AttrSlot:
			out[i] = types.Int(int64(unit))
		case plan.AttrWritten:
			out[i] = m.writtenIn(unit)
		default:
			out[i] = m.full[a]
		}
	}
	return out
}

// writtenIn is helios_written of the row at hand. When a copy was made says nothing of its row.
func (m *rowDecoder) writtenIn(unit uint32) types.Value {
	switch {
	case cluster.IsBorder(unit):
		return types.Int(0)
	case m.written == 0:
		return types.Null
	}
	return types.Int(int64(m.written))
}

// keep says that the row that shape gave is in use. It holds no more memory than its own values:
// large columns that nobody asked for would stay with it, and not be counted.
func (m *rowDecoder) keep() {
	if m.points {
		for i, v := range m.buf[:len(m.attrs)] {
			m.buf[i] = m.values.Keep(v)
		}
	}
	m.buf = m.buf[len(m.attrs):]
}
