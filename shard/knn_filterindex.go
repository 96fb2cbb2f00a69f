package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/vecindex"
)

// narrowing serves the searches of the lists that no order serves, as while one is built. It
// decides when such a search should get the rows that may pass from a B-tree or an inverted
// index, instead of reading each candidate to test it. It waits until the search has wasted part of what that
// would cost, so a filter that passes the near rows, or whose results are cached, pays nothing. Costs are
// measured in index entries.
type narrowing struct {
	paths       []*plan.Access
	minExpected int // matches to expect after an attempt that found too many
	spent       int // index entries read by attempts
	keys        int // size of the set; 0 before there is one
}

const (
	// entriesPerRead and entriesPerTest are the cost of a candidate that is read, and of one that is cached.
	entriesPerRead, entriesPerTest = 40, 2
	// testedPerHit is roughly how many passing rows a search tests for each row that it returns.
	testedPerHit = 4
)

// narrowedMax bounds the size of a set of filter keys, beyond which it would have too many false matches.
var narrowedMax = threshold.Of("shard.narrowedMax", 1<<16, 16, 1<<10)

// narrower returns the callback vecindex.Query.Narrow, which builds the set of keys that may pass the filter
// once that is worth its cost. It returns nil if no index serves the filter.
func (n *vectorSearch) narrower(ctx context.Context) func() (*vecindex.KeySet, error) {
	w := &n.narrowing
	if w.paths = n.matchPaths(); len(w.paths) == 0 || n.k == allRows {
		return nil
	}
	guessed := slices.ContainsFunc(w.paths, (*plan.Access).Inverted) // the planner has no statistics of terms
	return func() (*vecindex.KeySet, error) {
		share := n.by.Share
		if guessed {
			share = min(share, float64(len(n.accepted)+1)/float64(len(n.accepted)+n.rejected+1))
		}
		expected := max(int(share*float64(n.view.Rows())), w.minExpected)
		wasted := entriesPerRead*min(n.fetched, n.rejected) + entriesPerTest*n.rejected
		// What the search would waste in all, if rows that pass were spread evenly.
		due := float64(wasted) / float64(n.rejected) * testedPerHit * float64(n.k) * float64(n.view.Rows()) / float64(expected+1)
		if expected > narrowedMax || wasted < expected && (8*wasted < expected || due < float64(expected)) {
			return nil, nil
		}
		limit := min(max(4*expected, 8*wasted), narrowedMax) + 1
		set := new(vecindex.KeySet)
		m := matchCounter{left: limit, visit: set.Add}
		err := m.addAll(ctx, n.env, n.scan, w.paths)
		if w.spent += limit - m.left; err != nil || m.left == 0 {
			w.minExpected = 2 * limit
			return nil, err
		}
		w.keys = max(limit-m.left, 1)
		return set, nil
	}
}
