package search

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/filterterm"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

// candidate is the part of an order that has all matches of a search's filter.
type candidate struct {
	order  vecstore.Order
	exists bool
	tree   *tablecodec.Index  // nil unless it is the order of a B-tree
	paths  []*ir.Access       // that find the matches; nil for an order by fields
	served []filterterm.Field // the fields by which it selects
	ranges []vecindex.KeyRange
	byKeys bool // its ranges are the keys that the paths find
	// rows is the size of the ranges, in whole chunks, or 0 if that was not estimated. With byKeys it bounds the keys.
	rows      int
	selection *vecstore.Selection // nil until selectOrder has succeeded
}

// estimate sets c.rows. c may be nil.
func (c *candidate) estimate() {
	if c != nil && c.exists && !c.byKeys {
		c.rows = c.order.Estimate(c.ranges)
	}
}

// betterThan compares with another selection. Sizes count only whole chunks, so the number of fields decides among small ones.
func (c *candidate) betterThan(rows, fields int) bool {
	return c.rows < rows || c.rows == rows && len(c.served) > fields
}

// selectOrder sets the selection of an attempt's order, unless the search is cheaper without it. If the order is missing,
// it reports the demand, enough of which starts a build.
func selectOrder(ctx context.Context, s *search, a attempt) (ok bool, err error) {
	c := a.order
	if c.selection != nil { // after its trial
		return true, nil
	}
	if !c.exists {
		if many, err := s.matches.reaches(ctx, a.matchesMax); many && a.matchesMax > 0 || err != nil {
			return false, err
		}
		s.Vectors.Orders.Want(s.Table, s.x, c.tree)
		s.watch.demanded = true
		return false, nil
	}
	if c.byKeys {
		matches := &s.matches
		if c.paths[0] != matches.paths[0] {
			matches = &counter{s: s, paths: c.paths}
			defer matches.close()
		}
		if complete, err := matches.collect(ctx, min(c.rows, cmp.Or(a.matchesMax, c.rows))); !complete {
			return false, err
		}
		c.ranges = slices.Clone(matches.keys) // a selection rearranges them
	}
	selection, err := selectRanges(ctx, s, a)
	if selection == nil || err != nil || selection.Rows > s.flatRows() {
		return false, err
	}
	if c.selection = selection; s.x.IsUnindexed() {
		s.index = selection.Unlisted
	}
	return true, nil
}

// selectRanges returns the members of an attempt's order, or nil.
//
// A bulk commit leaves each order a backlog. A search must not pay for all its rows, nor do without the order. So it lists
// the keys of its filter's matches through other indexes, and streams only those that the commit has written. If no index
// lists them, it waits for the order where that is cheaper than a search without one.
func selectRanges(ctx context.Context, s *search, a attempt) (*vecstore.Selection, error) {
	order, ranges := a.order.order, a.order.ranges
	if selection := order.Select(ranges, s.Source.View().Snapshot.Time()); selection != nil {
		return selection, nil
	}
	members := order.Estimate(ranges)
	if members > s.flatRows() {
		return nil, nil
	}
	if members < MatchesMax {
		if err := s.matches.list(ctx, s.flatRows()); err != nil {
			return nil, err
		}
		if s.matches.listed != nil {
			return order.SelectAmong(ranges, s.matches.listed), nil
		}
	}
	return order.AwaitSelect(ctx, ranges, costWithout(s, a, members)), context.Cause(ctx)
}

// readsPerHit is the number of matches that a search of the lists reads for each row that it returns.
const readsPerHit = 3

// costWithout estimates the cost of the search without an attempt's order, of which it would select some members. The unit
// is the time in which the order codes a row, or a scan reads one.
func costWithout(s *search, a attempt, members int) int {
	rows := a.rivalRows
	if rows == 0 && s.x.IsUnindexed() {
		return a.order.order.Rows()
	}
	if rows == 0 {
		rows = s.index.Rows()
	}
	read := readsPerHit * float64(s.k) / float64(max(members, 1)) // as a share of the rows
	if s.index != nil && s.index.ReadsAreSlow() {
		read *= rowsPerLookup
	}
	return int(min(read, 1) * float64(rows))
}

// flatLookupsMin is the number of rows that a search of an order may look up, in addition to 16 for each row
// wanted, before it gives up the order. That limit applies only if the matches exceed eight times the limit.
var flatLookupsMin = threshold.Of("search.flatLookupsMin", 2000, 16, 256)

// lookupsMax returns the number of rows that an attempt may look up through its order, or 0 for any.
func lookupsMax(s *search, a attempt) int {
	most, rows := flatLookupsMin+16*s.k, a.order.selection.Rows
	switch {
	case a.trialLookups > 0:
		return a.trialLookups
	case rows <= 8*most:
		return 0
	case s.x.IsUnindexed(): // only a scan could take over
		return max(most, rows/rowsPerLookup)
	}
	return most // coarse codes, or a selective second condition
}

// searchOrder runs a query on an attempt's selection, and adds the rows that the order cannot answer for to an overlay.
//
// An order may have members that the snapshot does not see, and looking a row up at a snapshot takes two reads: its stub,
// and its out-of-line value. Where reads are dear, a search therefore presumes that members are visible, reads their values
// alone, and verifies only its hits by their stubs. If one fails, it forgets what it has read and searches again.
func searchOrder(s *search, a attempt, q vecindex.Query, o *overlay) (vecindex.Found, error) {
	if s.matches.listed != nil {
		q.Rows = amongMatches{q.Rows, &s.matches}
	}
	q.Loads, q.Most, q.Slack = 0, lookupsMax(s, a), s.index.OrderedSlack(s.recall)
	q.Presume = s.Table.HasSummaries() && s.index.ReadsRows()
	found, unknown, err := s.index.SearchOrdered(q, a.order.selection.Selection)
	if q.Presume {
		if err == nil && len(unknown) == 0 {
			if visible, err := s.reader.versions.verify(found.Hits, o.anyPrepared); visible || err != nil {
				return found, err
			}
		}
		if s.reader.forget(); errors.Is(err, vecindex.ErrMany) || errors.Is(err, errMemory) {
			return found, err
		}
		q.Presume = false // the filter's error, too, may be that of an invisible version
		found, unknown, err = s.index.SearchOrdered(q, a.order.selection.Selection)
	}
	o.addKeys(unknown)
	return found, err
}

// amongMatches skips the rows that are not listed as matches. That spares the reads of members which a bulk commit has
// deleted or moved.
type amongMatches struct {
	vecindex.Rows
	matches *counter
}

func (m amongMatches) Skip(key string) bool { return m.matches.excludes(key) || m.Rows.Skip(key) }
