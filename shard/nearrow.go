package shard

import (
	"slices"

	"github.com/heliosdb/helios/internal/vecstore"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/vecindex"
)

// stored returns the row of a hit, valid until the next call, and caches it in the index. If the
// hit has its vector, the row may lack it.
func (n *near) stored(h vecindex.Hit) (row txn.Row, ok bool, err error) {
	if p := h.Payload(); p != nil && h.Vector != nil {
		return vecstore.PayloadRow(p), true, nil
	}
	if row, ok = n.loaded.rows[h.Key]; !ok {
		row, ok, err = n.fetch(h.Key)
	}
	if ok && err == nil {
		n.view.KeepPayload(h, func() []byte { return vecstore.Payload(n.t.Table, n.x, row) })
	}
	return row, ok, err
}

// loadedRows are the rows that a search has lately read for their vectors, so that it need not
// read them again for its filter or its result.
type loadedRows struct {
	rows  map[string]txn.Row
	bytes int
}

const loadedBytesMax = 512 << 10

// add keeps a copy of a row, and returns the copy's value.
func (l *loadedRows) add(key string, row txn.Row) []byte {
	if l.bytes += len(row.Value); l.rows == nil || l.bytes > loadedBytesMax {
		*l = loadedRows{map[string]txn.Row{}, len(row.Value)}
	}
	row.Value = slices.Clone(row.Value)
	l.rows[key] = row
	return row.Value
}
