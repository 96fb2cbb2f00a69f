package shard

import (
	"bytes"
	"sync"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// prefetchedHits holds the out-of-line rows that a search has read concurrently, until it compares them. The store's cache
// would not do: it may drop a block at once, and a second read makes it keep the block instead of those that refer to rows.
// It is safe for concurrent use.
type prefetchedHits struct {
	mu struct {
		sync.Mutex
		rows  map[rowVersion]txn.Row
		bytes int
	}
}

// rowVersion names a version by its key without the table's prefix, and its commit time.
type rowVersion struct {
	key     string
	created uint64
}

// add keeps a copy of a hit's row, if there is space.
func (p *prefetchedHits) add(h vecindex.Hit, row txn.Row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.bytes+len(row.Value) > loadedBytesMax {
		return
	}
	if p.mu.rows == nil {
		p.mu.rows = map[rowVersion]txn.Row{}
	}
	row.Value = bytes.Clone(row.Value)
	p.mu.rows[rowVersion{h.Key, h.Created}], p.mu.bytes = row, p.mu.bytes+len(row.Value)
}

// take removes and returns the row of a hit.
func (p *prefetchedHits) take(h vecindex.Hit) (row txn.Row, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	version := rowVersion{h.Key, h.Created}
	row, ok = p.mu.rows[version]
	delete(p.mu.rows, version)
	p.mu.bytes -= len(row.Value)
	return row, ok
}

// prefetch reads a hit's row for fetch. It is safe for concurrent use, and leaves errors to that.
func (n *vectorSearch) prefetch(h vecindex.Hit) {
	rows, err := n.s.e.store().Lookup()
	if err != nil {
		return
	}
	defer rows.Close()
	key := n.storedKey(h)
	if h.Created == 0 || !n.t.HasSummaries() { // the snapshot decides, so only the caches can keep it
		rows.ExpectScattered()
		_, _, _ = rows.At(key, hlc.Max)
	} else if v, ok, err := rows.Committed(key, hlc.Timestamp(h.Created)); ok && err == nil {
		n.prefetched.add(h, txn.Row{Key: key, Value: v.Value, Written: v.WriteTime})
	}
}

// prefetchHits prefetches the rows of the hits whose other columns the search has yet to read.
func (n *vectorSearch) prefetchHits(hits []vecindex.Hit) {
	if !n.view.ReadsAreSlow() {
		return
	}
	var unread []vecindex.Hit
	for _, h := range hits {
		_, accepted := n.accepted[h.Key]
		_, loaded := n.loaded.rows[h.Key]
		if cached := h.Vector != nil && (n.covered || h.Payload() != nil); !accepted && !loaded && !cached {
			unread = append(unread, h)
		}
	}
	n.view.Prefetch(unread, n.prefetch)
}
