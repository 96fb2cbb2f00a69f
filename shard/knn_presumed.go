package shard

import (
	"cmp"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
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
	presumed := slices.DeleteFunc(slices.Clone(hits), func(h vecindex.Hit) bool { return !h.Presumed() })
	written, err := n.newestWriteTimes(presumed)
	if err != nil || slices.Contains(written, 0) {
		return false, err
	}
	anyPrepared := false
	for range n.preparedParts {
		anyPrepared = true
	}
	if !anyPrepared {
		return true, nil
	}
	seen := n.s.view().Summaries(storage.AnyLayout).ScatteredReader()
	defer seen.Close()
	for i, h := range presumed {
		if row, ok, err := seen.Get(n.storedKey(h)); err != nil || !ok || row.Written != written[i] { // a prepared transaction has replaced it
			return false, err
		}
	}
	return true, nil
}

// newestWriteTimes returns the write time of each hit that is the newest committed version of its row, and 0 for the others.
// It reads each stub once, concurrently if reads are slow.
func (n *vectorSearch) newestWriteTimes(hits []vecindex.Hit) ([]hlc.Timestamp, error) {
	written, errs := make([]hlc.Timestamp, len(hits)), make([]error, len(hits))
	read := func(from, to int) {
		stubs, err := n.s.e.store().Lookup()
		if err != nil {
			errs[from] = err
			return
		}
		defer stubs.Close() // its reads report their errors
		stubs.Summaries(storage.AnyLayout)
		stubs.ExpectScattered()
		for i := from; i < to; i++ {
			newest, ok, err := stubs.At(n.storedKey(hits[i]), hlc.Max)
			if errs[i] = err; ok && !newest.Tombstone && uint64(newest.Time) == hits[i].Created {
				written[i] = newest.WriteTime
			}
		}
	}
	n.s.e.vectors.Cache.ReadRanges(len(hits), read)
	return written, cmp.Or(errs...)
}

func (n *vectorSearch) storedKey(h vecindex.Hit) []byte {
	return append(tablecodec.TablePrefix(n.t.Rel.StorageID()), h.Key...)
}
