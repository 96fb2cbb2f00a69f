package shard

import (
	"errors"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/vecindex"
)

// An order may have members that the snapshot does not see, and looking a row up at a snapshot takes two reads: its stub,
// and its out-of-line value. Where reads are dear, a search therefore presumes that members are visible, reads their values
// alone, and verifies only its hits by their stubs. If one fails, it forgets what it has read and searches again.

// searchOrder runs a query on the selection of an order, as vecindex.View.SearchOrdered does.
func (n *vectorSearch) searchOrder(q vecindex.Query) (found vecindex.Found, unknown []string, err error) {
	q.Slack = n.view.OrderedSlack(n.recall)
	if q.Presume = n.t.HasSummaries() && n.view.ReadsRows(); !q.Presume {
		return n.view.SearchOrdered(q, n.ordered.selection.Selection)
	}
	found, unknown, err = n.view.SearchOrdered(q, n.ordered.selection.Selection)
	if err == nil && len(unknown) == 0 {
		if visible, err := n.verifyPresumed(found.Hits); visible || err != nil {
			return found, nil, err
		}
	}
	clear(n.accepted)
	clear(n.loaded.rows)
	if errors.Is(err, vecindex.ErrMany) {
		return found, nil, err
	}
	q.Presume = false // the filter's error, too, may be that of an invisible version
	return n.view.SearchOrdered(q, n.ordered.selection.Selection)
}

// verifyPresumed reports whether each presumed hit is the newest version of its row, and the one that the snapshot sees.
func (n *vectorSearch) verifyPresumed(hits []vecindex.Hit) (visible bool, err error) {
	var presumed []vecindex.Hit
	for _, h := range hits {
		if h.Presumed() {
			presumed = append(presumed, h)
		}
	}
	n.view.Prefetch(presumed, n.prefetchStub)
	stubs, err := n.s.e.store().Lookup()
	if err != nil {
		return false, err
	}
	defer stubs.Close() // its reads report their errors
	stubs.Summaries(storage.AnyLayout)
	seen := n.s.view().Summaries(storage.AnyLayout).ScatteredReader()
	defer seen.Close()
	for _, h := range presumed {
		key := n.storedKey(h)
		newest, ok, err := stubs.At(key, hlc.Max)
		if err != nil || !ok || newest.Tombstone || uint64(newest.Time) != h.Created {
			return false, err
		}
		if row, ok, err := seen.Get(key); err != nil || !ok || row.Written != newest.WriteTime { // a prepared transaction has replaced it
			return false, err
		}
	}
	return true, nil
}

func (n *vectorSearch) storedKey(h vecindex.Hit) []byte {
	return append(tablecodec.TablePrefix(n.t.Rel.StorageID()), h.Key...)
}

// prefetch reads a hit's row into the store's cache. It is safe for concurrent use, and leaves errors to the read that
// follows.
func (n *vectorSearch) prefetch(h vecindex.Hit) {
	rows, err := n.s.e.store().Lookup()
	if err != nil {
		return
	}
	defer rows.Close()
	if h.Created != 0 && n.t.HasSummaries() {
		_, _, _ = rows.Committed(n.storedKey(h), hlc.Timestamp(h.Created))
	} else {
		_, _, _ = rows.At(n.storedKey(h), hlc.Max)
	}
}

// prefetchStub is prefetch without an out-of-line value.
func (n *vectorSearch) prefetchStub(h vecindex.Hit) {
	rows, err := n.s.e.store().Lookup()
	if err != nil {
		return
	}
	defer rows.Close()
	rows.Summaries(storage.AnyLayout)
	_, _, _ = rows.At(n.storedKey(h), hlc.Max)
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
