package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

// A bulk commit is first a prepared transaction, and then a backlog of each order. A search must not pay for all its rows,
// nor do without the order. So it lists the keys of its filter's matches through other indexes, and streams only those that
// the commit has written (see preparedRows). If no index lists them, it waits for the order where that is cheaper than a
// search without one.

// matchList has the keys of the rows that a search's access paths find, without the table's prefix.
type matchList struct {
	keys     []string // ascending
	complete bool
	limit    int // of the last attempt to list them
}

// listedKeyBytes approximates the memory of a key in a matchList or a sieve, without its bytes.
const listedKeyBytes = 32

// reserve charges memory that the search can do without to the statement, and reports whether that has it.
func (n *vectorSearch) reserve(bytes int64) bool {
	if n.env.Grow(bytes) != nil {
		n.env.Grow(-bytes) // releasing memory never fails
		return false
	}
	n.held += bytes
	return true
}

// list reads the keys unless it has them, and reports whether they are fewer than a limit and fit the statement's memory.
func (l *matchList) list(ctx context.Context, n *vectorSearch, limit int) (ok bool, err error) {
	paths := n.matchPaths()
	if limit = min(limit, matchesMax); l.complete || limit <= l.limit || len(paths) == 0 {
		return l.complete, nil
	}
	var keys []string
	var bytes int64
	m := matchCounter{left: limit, visit: func(key []byte) {
		keys, bytes = append(keys, string(key)), bytes+int64(len(key))+listedKeyBytes
	}}
	if err := m.addAll(ctx, n.env, n.scan, paths); err != nil || m.left <= 0 || !n.reserve(bytes) {
		l.limit = limit
		return false, err
	}
	slices.Sort(keys)
	l.keys, l.complete = slices.Compact(keys), true
	return true, nil
}

// excludes reports whether the list shows that a row fails the filter.
func (l *matchList) excludes(key string) bool {
	if !l.complete {
		return false
	}
	_, found := slices.BinarySearch(l.keys, key)
	return !found
}

// selectFrom returns an order's members in some ranges, or nil if the search is cheaper without that order.
func (n *vectorSearch) selectFrom(ctx context.Context, order vecstore.Order, ranges []vecindex.KeyRange) (*vecstore.Selection, error) {
	if selection := order.Select(ranges, n.s.r.snap.Time()); selection != nil {
		return selection, nil
	}
	members := order.Estimate(ranges)
	if members > n.flatRowsMax() {
		return nil, nil
	}
	if members < matchesMax {
		if listed, err := n.matches.list(ctx, n, n.flatRowsMax()); err != nil {
			return nil, err
		} else if listed {
			return order.SelectAmong(ranges, n.matches.keys), nil
		}
	}
	return order.AwaitSelect(ctx, ranges, n.costWithout(order, members)), context.Cause(ctx)
}

// readsPerHit is the number of matches that a search of the lists reads for each row that it returns.
const readsPerHit = 3

// costWithout estimates the cost of the search without an order, of which it would select some members. The unit is the
// time in which the order codes a row, or a scan reads one.
func (n *vectorSearch) costWithout(order vecstore.Order, members int) int {
	if n.x.IsUnindexed() && n.ordered.selection == nil {
		return order.Rows()
	}
	rows := n.ordered.matches
	if n.ordered.selection == nil {
		rows = n.view.Rows()
	}
	read := readsPerHit * float64(n.k) / float64(max(members, 1)) // as a share of the rows
	if n.view != nil && n.view.ReadsAreSlow() {
		read *= rowsPerLookup
	}
	return int(min(read, 1) * float64(rows))
}
