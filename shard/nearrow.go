package shard

import (
	"sync"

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
	rows map[string]txn.Row
	buf  *[loadedBytesMax]byte // has their values; nil before the first
	used int
}

const loadedBytesMax = 512 << 10

var loadedBuffers = sync.Pool{New: func() any { return new([loadedBytesMax]byte) }}

// add keeps a copy of a row, unless it is very long. Earlier ones may be dropped for it.
func (l *loadedRows) add(key string, row txn.Row) {
	switch {
	case len(row.Value) > loadedBytesMax/4:
		return
	case l.buf == nil:
		l.rows, l.buf = map[string]txn.Row{}, loadedBuffers.Get().(*[loadedBytesMax]byte)
	case l.used+len(row.Value) > loadedBytesMax:
		clear(l.rows)
		l.used = 0
	}
	row.Value = append(l.buf[l.used:l.used], row.Value...)
	l.rows[key], l.used = row, l.used+len(row.Value)
}

func (l *loadedRows) release() {
	if l.buf != nil {
		loadedBuffers.Put(l.buf)
	}
	*l = loadedRows{}
}
