package shard

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/filterterm"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

// orderedSearch is the state of a vectorSearch that uses an order instead of the index's lists. An order
// (vecindex.Ordered) is a second copy of the rows' codes, their quantized vectors, sorted by the key of a B-tree, by
// row key, or by the values of fields. It lets the search scan only the codes of the rows that match its filter.
//
// If one B-tree serves the filter, the matches are key ranges in that B-tree's order. If other access paths serve
// it, or the vector index may have no further order, the search collects the matches' row keys, and looks each up
// in the order of row keys. An order by fields needs no access path: see selectByTerms.
type orderedSearch struct {
	paths     []*ir.Access
	by        *tablecodec.Index   // nil unless it is the order of a B-tree
	fields    []filterterm.Field  // nil unless it is an order by fields
	served    []filterterm.Field  // those of them by which the search selects
	selection *vecstore.Selection // nil unless an order serves the search
	matches   int                 // the approximate number of rows in selection
	onTrial   bool                // a B-tree's order is tried first; see endTrial
	wanted    bool                // the order is missing, and might have served the search
}

func (o *orderedSearch) sorting() vecstore.Sorting {
	return vecstore.Sorting{Tree: o.by, Fields: o.fields}
}

var (
	// flatRowsMin is the number of matches up to which a search may scan their codes, however large a share of the
	// index's rows they are.
	flatRowsMin = threshold.Of("shard.flatRowsMin", 4096, 16, 1<<10)
	// flatLookupsMin is the number of rows that a search of an order may look up, in addition to 16 for each row
	// wanted, before it gives up the order. That limit applies only if the matches exceed eight times the limit.
	flatLookupsMin = threshold.Of("shard.flatLookupsMin", 2000, 16, 256)
	// trialPerHit is the number of rows, for each row wanted, that a search looks up through a B-tree's order
	// before it counts whether an inverted index on another condition has fewer matches.
	trialPerHit = threshold.Of("shard.trialPerHit", 12, 1, 4)
)

// wordsPerHit is the cost of finding one result row in the lists, expressed as the number of 64-bit words of codes
// that a scan of an order reads in the same time.
const wordsPerHit = 140_000

// flatRowsMax returns the greatest number of matches for which a scan of their codes is cheaper than a search of
// the lists. With a filter, a search of the lists tests rows/matches times as many candidates as without.
func (n *vectorSearch) flatRowsMax() int {
	if n.x.IsUnindexed() {
		return allRows
	}
	rows, words := float64(n.view.Rows()), float64(n.x.Shape.Dims/64+2)
	return max(flatRowsMin, int(min(rows/4, math.Sqrt(rows*float64(n.k)*wordsPerHit/words))))
}

// selectOrdered sets n.ordered.selection if an order serves the search, and its filter has few enough matches.
func (n *vectorSearch) selectOrdered(ctx context.Context, env *exec.Env) error {
	if !n.mayUseOrders() {
		return nil
	}
	n.orders = n.s.e.vectors.Orders.Serving(ctx, n.t.Table, n.x, n.s.r.snap.Time())
	n.unordered = n.s.e.vectors.Orders.Prepared(n.t.Table)
	if err := n.selectByPaths(ctx, env); err != nil {
		return err
	}
	return n.selectByTerms(ctx)
}

// mayUseOrders reports whether the search is of a kind that orders serve, and the session permits them.
func (n *vectorSearch) mayUseOrders() bool {
	return n.k != allRows && (n.by.Filtered || n.x.IsUnindexed()) && n.s.t.o.Info.VectorOrders()
}

// selectByPaths is selectOrdered for the orders that the scan's access paths lead to.
func (n *vectorSearch) selectByPaths(ctx context.Context, env *exec.Env) error {
	paths := n.matchPaths()
	if len(paths) == 0 || !n.by.Filtered {
		return nil
	}
	if btree := n.by.Matches; btree != nil && btree != paths[0] {
		fewTerms, err := n.matchesFewer(ctx, trialPerHit*n.k)
		if !fewTerms && err == nil {
			err = n.selectBy(ctx, env, []*ir.Access{btree})
		}
		if n.ordered.onTrial = n.ordered.selection != nil; n.ordered.onTrial || n.ordered.wanted || err != nil {
			return err
		}
	}
	return n.selectBy(ctx, env, paths)
}

// selectBy resets n.ordered for the given access paths, which together must find all matches of the filter. It sets
// n.ordered.selection if a suitable order exists and the matches are at most flatRowsMax.
func (n *vectorSearch) selectBy(ctx context.Context, env *exec.Env, paths []*ir.Access) error {
	o := &n.ordered
	*o = orderedSearch{paths: paths}
	byRanges := len(o.paths) == 1 && !o.paths[0].Inverted()
	if byRanges {
		if narrows, err := exec.Narrows(ctx, env, o.paths[0]); !narrows || err != nil {
			return err
		}
		if o.by = n.t.Index(o.paths[0].Index.OID); o.by == nil && o.paths[0].Index.OID != n.t.Rel.PrimaryKey.OID {
			return nil
		}
		if !n.s.e.vectors.Orders.Permits(n.t.Table, n.x, o.by) {
			o.by, byRanges = nil, false
		}
	}
	at := slices.IndexFunc(n.orders, func(order vecstore.Order) bool { return order.IsBy(o.by) })
	if at < 0 {
		o.wanted = 2*n.by.Share < 1
		return nil
	}
	find := n.matchedKeys
	if byRanges {
		find = n.matchedRanges
	}
	ranges, ok, err := find(ctx, env)
	if !ok || err != nil {
		return err
	}
	selection, err := n.selectFrom(ctx, n.orders[at], ranges)
	if err != nil {
		return err
	}
	if selection != nil && selection.Rows <= n.flatRowsMax() {
		o.selection, o.matches = selection, selection.Rows
		if !byRanges { // Rows counts only whole chunks
			o.matches = len(ranges)
		}
	}
	return nil
}

// matchedRanges returns the key ranges of the search's only access path, without the index or table prefix, for
// selecting from the order of that path's B-tree or of the row keys.
func (n *vectorSearch) matchedRanges(ctx context.Context, env *exec.Env) (_ []vecindex.KeyRange, ok bool, err error) {
	a := n.ordered.paths[0]
	prefixes, err := exec.KeyPrefixes(ctx, env, a)
	if err != nil {
		return nil, false, err
	}
	var ranges []keyRange
	if n.ordered.by != nil {
		ranges, err = entryRanges(ctx, env, a, prefixes)
	} else {
		units := make([][]uint32, len(prefixes))
		for i, p := range prefixes {
			units[i] = n.t.unitsOf(p.Values, n.units)
		}
		ranges, err = n.t.rowRanges(ctx, env, a, prefixes, units)
	}
	const prefix = tablecodec.IndexPrefixBytes
	out := make([]vecindex.KeyRange, len(ranges))
	for i, r := range ranges {
		if out[i].Lo = r.lo[prefix:]; len(r.hi) > prefix { // otherwise it ends with the index
			out[i].Hi = r.hi[prefix:]
		}
	}
	return out, err == nil, err
}

// matchedKeys returns a range of one row key for each row that the access paths find. ok is false if the rows are
// too many, or a path cannot be used.
func (n *vectorSearch) matchedKeys(ctx context.Context, env *exec.Env) (ranges []vecindex.KeyRange, ok bool, err error) {
	most := min(matchesMax, n.flatRowsMax()/2)
	if n.name != "" && n.view.HasMatches(n.name, most) {
		return nil, false, nil
	}
	var keys []byte
	m := matchCounter{left: most, visit: func(key []byte) {
		keys = append(append(keys, key...), 0) // earlier ranges keep the memory that they have
		end := len(keys)
		ranges = append(ranges, vecindex.KeyRange{Lo: keys[end-len(key)-1 : end-1], Hi: keys[end-len(key)-1 : end]})
	}}
	if err := m.addAll(ctx, env, n.scan, n.ordered.paths); err != nil || m.left == 0 {
		n.minMatches = m.found
		return nil, false, err
	}
	return ranges, true, nil
}

// demandOrder reports to the vector index that the search lacked an order, if n.ordered.wanted is set. Enough such
// reports start the build of that order.
func (n *vectorSearch) demandOrder() {
	if n.ordered.wanted {
		n.s.e.vectors.Orders.Want(n.t.Table, n.x, n.ordered.by)
	}
}

// find runs the query on the selection of an order if there is one, and otherwise on the lists. It adds the keys
// that the index cannot answer for to uncertain.
func (n *vectorSearch) find(ctx context.Context, q vecindex.Query, uncertain map[string]bool) (vecindex.Found, error) {
	o := &n.ordered
	if o.selection == nil {
		return n.view.Search(q)
	}
	for _, key := range o.selection.Uncertain {
		uncertain[key] = true
	}
	if noted := o.selection.Noted; len(noted) > 0 {
		n.prepared = cmp.Or(n.prepared, &preparedRows{n: n})
		n.prepared.parts, n.prepared.noted = append(n.prepared.parts, vecindex.SortedKeys(noted)), n.prepared.noted+1
	}
	flat := q
	if n.matches.complete { // spares the reads of members that a bulk commit has deleted or moved
		flat.Skip = func(key string) bool { return n.matches.excludes(key) || q.Skip(key) }
	}
	flat.Loads, flat.Most = 0, 0
	if most := flatLookupsMin + 16*n.k; o.selection.Rows > 8*most { // coarse codes, or a selective second condition
		flat.Most = most
	}
	if n.x.IsUnindexed() && flat.Most > 0 { // only a scan could take over
		flat.Most = max(flat.Most, o.selection.Rows/rowsPerLookup)
	}
	if o.onTrial {
		flat.Most = trialPerHit * n.k
	}
	found, unknown, err := n.searchOrder(flat)
	if errors.Is(err, vecindex.ErrMany) && o.onTrial {
		if err := n.endTrial(ctx); err != nil {
			return found, err
		}
		return n.find(ctx, q, uncertain)
	}
	if errors.Is(err, vecindex.ErrMany) && !n.x.IsUnindexed() {
		o.selection = nil
		if few, err := n.filterIsSelective(ctx); few || err != nil || n.listsReason() != "" {
			return found, cmp.Or(err, vecindex.ErrMany)
		}
		return n.view.Search(q)
	}
	for _, key := range unknown {
		uncertain[key] = true
	}
	return found, err
}

// endTrial is called when a search of a B-tree's order has used up its lookups (see trialPerHit). It switches
// n.ordered to the matches of the scan's inverted index, if those are fewer and an order can serve them. Otherwise
// the search keeps the B-tree's order, without that limit.
func (n *vectorSearch) endTrial(ctx context.Context) error {
	n.ordered.onTrial = false
	byTree := n.ordered
	if fewer, err := n.matchesFewer(ctx, min(byTree.matches, matchesMax)); !fewer || err != nil {
		return err
	}
	err := n.selectBy(ctx, n.env, filterPaths(n.n))
	if n.demandOrder(); n.ordered.selection == nil {
		n.ordered = byTree
	}
	return err
}
