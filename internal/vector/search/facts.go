package search

import (
	"context"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

var (
	// flatRowsMin is the number of matches up to which a search may scan their codes, however large a share of the
	// index's rows they are.
	flatRowsMin = threshold.Of("search.flatRowsMin", 4096, 16, 1<<10)
	// unindexedFew is the number of rows, beyond those wanted, that an access path must find for an order to be better.
	unindexedFew = threshold.Of("search.unindexedFew", 48, 1, 8)
	// fewSets is the number of matches below which a MaxSim search compares just those rows.
	fewSets = threshold.Of("search.fewSets", 1000, 4, 64)
)

// wordsPerHit is the cost of finding one result row in the lists, expressed as the number of 64-bit words of codes
// that a scan of an order reads in the same time.
const wordsPerHit = 140_000

// gatherFacts returns what choose needs to know, and sets s.index if a vector index is loaded. It reads no row.
func gatherFacts(ctx context.Context, s *search) (f facts, err error) {
	f = facts{k: s.k, serializable: s.Source.View().Reads != nil, selective: 2*s.by.Share < 1}
	switch {
	case s.x.MaxSim():
		f.kind, f.few = maxSimIndex, fewSets
	case s.x.IsUnindexed():
		f.kind, f.few, f.flatRows = noIndex, s.k+unindexedFew, allRows
	default:
		if f.unusable, err = openIndex(ctx, s); f.unusable != noReason || err != nil {
			return f, err
		}
		f.kind, f.few, f.flatRows = vectorIndex, s.index.ComparedMost(s.k), s.flatRows()
		f.rows, f.unlisted = s.index.Rows(), s.index.Unlisted()
	}
	if len(filterPaths(s.Scan)) == 0 {
		f.few = 0
	}
	if s.watch != nil {
		f.orders, err = findOrders(ctx, s)
	}
	return f, err
}

// openIndex sets s.index, and returns the reason why it cannot serve the search, if any.
func openIndex(ctx context.Context, s *search) (reason, error) {
	if s.k == allRows && !s.Vectors.Loaded(s.x) {
		return notLoaded, nil
	}
	index, err := s.Vectors.Index(ctx, s.x)
	if err != nil || index == nil {
		return notLoaded, err
	}
	s.index = index.View()
	if name, ok := filterName(s.Scan, s.Env.Params); ok && s.k != allRows {
		s.name = name
	}
	switch {
	case s.index.Serves(uint64(s.Source.View().Snapshot.Time())):
		return noReason, nil
	case s.RestartAt != 0 && s.index.Serves(uint64(s.RestartAt)): // an idle router's snapshot may precede the index
		return notCovering, shardproto.RestartAt(s.RestartAt)
	}
	return notCovering, nil
}

// flatRows returns facts.flatRows. With a filter, a search of the lists tests rows/matches times as many candidates as without.
func (s *search) flatRows() int {
	if s.x.IsUnindexed() {
		return allRows
	}
	rows, words := float64(s.index.Rows()), float64(s.x.Shape.Dims/64+2)
	return max(flatRowsMin, int(min(rows/4, math.Sqrt(rows*float64(s.k)*wordsPerHit/words))))
}

// filterPaths returns access paths that together find all rows which pass a scan's filter, if it has any.
func filterPaths(n *ir.Scan) []*ir.Access {
	if n.Access != nil {
		return []*ir.Access{n.Access}
	}
	return n.Union
}

// matchPaths returns the scan's filterPaths. If there are none, it returns the path ir.KNN.Matches, if any, which
// finds the filter's matches but which the planner found too costly for reading their rows.
func matchPaths(n *ir.Scan, by *ir.KNN) []*ir.Access {
	paths := filterPaths(n)
	if len(paths) == 0 && by.Matches != nil {
		return []*ir.Access{by.Matches}
	}
	return paths
}

// findOrders returns the orders that serve the snapshot and suit the filter. It sets s.unordered.
func findOrders(ctx context.Context, s *search) (found candidates, err error) {
	orders := s.Vectors.Orders.Serving(ctx, s.Table, s.x, s.Source.View().Snapshot.Time())
	s.unordered = s.Vectors.Orders.Prepared(s.Table)
	if paths := s.matches.paths; len(paths) > 0 && s.by.Filtered {
		if found.paths, err = orderByPaths(ctx, s, orders, paths); err != nil {
			return found, err
		}
		if tree := s.by.Matches; tree != nil && tree != paths[0] {
			if found.tree, err = orderByPaths(ctx, s, orders, []*ir.Access{tree}); err != nil {
				return found, err
			}
		}
	}
	if found.terms = orderByTerms(s, orders); found.terms != nil { // without a rival, the selection tells the size
		found.paths.estimate()
	}
	found.tree.estimate()
	at := slices.IndexFunc(orders, func(o vecstore.Order) bool { return o.Tree == nil }) // a partial B-tree lacks rows
	s.watch.hasWhole = at >= 0
	isWhole := s.x.IsUnindexed() && len(filterPaths(s.Scan)) == 0 && s.spansTable()
	if isWhole && at >= 0 && s.Vectors.Orders.IsBroad(s.Table, s.x, s.by.Shape) {
		found.whole = &candidate{order: orders[at], exists: true}
		found.whole.ranges, _ = orders[at].Ranges(nil)
		found.whole.estimate()
	}
	return found, nil
}

// orderByPaths returns the order that access paths lead to, or nil if they exclude no row. One B-tree gives ranges in its own
// order. Other paths, or a B-tree that may get no order, give keys to look up in the order of row keys.
func orderByPaths(ctx context.Context, s *search, orders []vecstore.Order, paths []*ir.Access) (_ *candidate, err error) {
	c := &candidate{paths: paths, byKeys: len(paths) > 1 || paths[0].Inverted()}
	if !c.byKeys {
		if narrows, err := exec.Narrows(ctx, s.Env, paths[0]); !narrows || err != nil {
			return nil, err
		}
		if c.tree = s.Table.Index(paths[0].Index.OID); c.tree == nil && paths[0].Index.OID != s.Table.Rel.PrimaryKey.OID {
			return nil, nil
		}
		if !s.Vectors.Orders.Permits(s.Table, s.x, c.tree) {
			c.tree, c.byKeys = nil, true
		}
	}
	at := slices.IndexFunc(orders, func(o vecstore.Order) bool { return o.IsBy(c.tree) })
	if at < 0 {
		return c, nil
	}
	if c.order, c.exists = orders[at], true; c.byKeys {
		c.rows = min(MatchesMax, s.flatRows()/2)
		return c, nil
	}
	c.ranges, err = s.Source.Ranges(ctx, s.Env, paths[0], c.tree)
	return c, err
}

// orderByTerms returns the order by fields in which the filter's terms select the fewest rows, or nil.
func orderByTerms(s *search, orders []vecstore.Order) (best *candidate) {
	for _, order := range orders {
		if len(order.Fields) == 0 {
			continue
		}
		c := &candidate{order: order, exists: true}
		if c.ranges, c.served = order.Ranges(s.watch.terms()); len(c.served) == 0 {
			continue
		}
		if c.estimate(); best == nil || c.betterThan(best.rows, len(best.served)) {
			best = c
		}
	}
	return best
}

// spansTable reports whether the search is over all rows of the shard, and not those of some cells. A router that
// chooses cells may also need the rejected rows, of which only a scan tells it.
func (s *search) spansTable() bool {
	return s.Router.Cells[s.Table.Rel.OID] == nil && s.Router.Refusals == 0
}
