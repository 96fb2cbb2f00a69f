package shard

import (
	"sync"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

// stored returns the row of a hit, valid until the next call, and caches it in the index. If the
// hit has its vector, the row may lack it.
func (n *vectorSearch) stored(h vecindex.Hit) (row txn.Row, ok bool, err error) {
	if p := h.Payload(); p != nil && h.Vector != nil {
		return vecstore.PayloadRow(p), true, nil
	}
	if row, ok = n.loaded.rows[h.Key]; !ok {
		row, ok, err = n.fetch(h)
	}
	if ok && err == nil {
		n.view.KeepPayload(h, func() []byte { return vecstore.Payload(n.t.Table, n.x, row) })
	}
	return row, ok, err
}

// fetch reads the row of a hit from the store; its bytes are valid until the next call. If the index names
// the row's version, that needs no visibility check, which saves reading the stub of an out-of-line row.
func (n *vectorSearch) fetch(h vecindex.Hit) (row txn.Row, ok bool, err error) {
	n.fetched++
	if row, ok = n.prefetched.take(h); ok {
		return row, true, nil
	}
	key := n.storedKey(h)
	if h.Created != 0 && n.t.HasSummaries() {
		if n.versions == nil {
			if n.versions, err = n.s.e.store().Lookup(); err != nil {
				return row, false, err
			}
		}
		if v, ok, err := n.versions.Committed(key, hlc.Timestamp(h.Created)); ok || err != nil {
			return txn.Row{Key: key, Value: v.Value, Written: v.WriteTime}, ok, err
		}
	}
	return n.reader.Get(key)
}

// release closes the readers and frees the buffer with which the search read rows.
func (n *vectorSearch) release() {
	n.loaded.release()
	n.reader.Close()
	if n.versions != nil {
		n.versions.Close()
	}
}

// loadedRows caches the rows that a search has recently read for their vectors, so that it need not read them
// again for its filter or its result.
type loadedRows struct {
	rows map[string]txn.Row
	buf  *[]byte // holds the rows' values; nil before the first
	used int
}

var loadedBytesMax = threshold.Of("shard.loadedBytesMax", 512<<10, 1<<10, 16<<10)

var loadedBuffers = sync.Pool{New: func() any { return new(make([]byte, loadedBytesMax)) }}

// add caches a copy of a row, unless it is very long. A full cache is emptied first.
func (l *loadedRows) add(key string, row txn.Row) {
	switch {
	case len(row.Value) > loadedBytesMax/4:
		return
	case l.buf == nil:
		l.rows, l.buf = map[string]txn.Row{}, loadedBuffers.Get().(*[]byte)
	case l.used+len(row.Value) > loadedBytesMax:
		clear(l.rows)
		l.used = 0
	}
	row.Value = append((*l.buf)[l.used:l.used], row.Value...)
	l.rows[key], l.used = row, l.used+len(row.Value)
}

func (l *loadedRows) release() {
	if l.buf != nil {
		loadedBuffers.Put(l.buf)
	}
	*l = loadedRows{}
}
