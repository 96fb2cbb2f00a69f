package shard

import (
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/vecindex"
)

// orderedSearch is the part of a vectorSearch that scans the codes of its filter's matches, and visits no list.
// A filter that one B-tree serves is some ranges of the order by that B-tree. For any other that indexes serve,
// and beyond the limit of orders, it collects the matches' keys, and looks each up in the order of row keys.
type orderedSearch struct {
	paths     []*plan.Access
	by        *tablecodec.Index   // nil for the order of row keys
	selection *vecindex.Selection // nil unless an order serves the search
	matches   int                 // about how many rows that has
	uncertain []string            // keys that the order may lack
	onTrial   bool                // paths is a B-tree's, and the scan's inverted index may have fewer matches
	wanted    bool                // there is no such order, and it might serve the search
}

var (
	// flatRowsMin is the number of matches that are scanned whatever their share of the rows.
	flatRowsMin = threshold.Of("shard.flatRowsMin", 4096, 16, 1<<10)
	// flatLookupsMin is the number of rows that a scan of codes may always look up.
	flatLookupsMin = threshold.Of("shard.flatLookupsMin", 2000, 16, 256)
	// trialPerHit is how many rows for each hit a search looks up in a B-tree's order, before it counts whether an
	// inverted index on another condition has fewer matches.
	trialPerHit = threshold.Of("shard.trialPerHit", 12, 1, 4)
)

// wordsPerHit is how many words of codes a scan gets through while a search of the lists tests the candidates for
// one hit.
const wordsPerHit = 140_000

// flatRowsMax returns the most matches for which a scan of their codes is cheaper than a search of the lists. That
// tests rows/matches times as many candidates as one without a filter.
func (n *vectorSearch) flatRowsMax() int {
	rows, words := float64(n.view.Rows()), float64(n.x.Shape.Dims/64+2)
	return max(flatRowsMin, int(min(rows/4, math.Sqrt(rows*float64(n.k)*wordsPerHit/words))))
}

// selectOrdered sets n.ordered.selection if an order serves the search, and its filter has few enough matches.
func (n *vectorSearch) selectOrdered(ctx context.Context, env *exec.Env) error {
	paths := n.matchPaths()
	if len(paths) == 0 || n.k == allRows || !n.by.Filtered {
		return nil
	}
	if btree := n.by.Matches; btree != nil && btree != paths[0] {
		fewTerms, err := n.matchesFewer(ctx, trialPerHit*n.k)
		if !fewTerms && err == nil {
			err = n.selectBy(ctx, env, []*plan.Access{btree})
		}
		if n.ordered.onTrial = n.ordered.selection != nil; n.ordered.onTrial || n.ordered.wanted || err != nil {
			return err
		}
	}
	return n.selectBy(ctx, env, paths)
}

// selectBy is selectOrdered for some access paths that together find all matches.
func (n *vectorSearch) selectBy(ctx context.Context, env *exec.Env, paths []*plan.Access) error {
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
		if !n.s.e.vectors.MayOrder(n.x, o.by) {
			o.by, byRanges = nil, false
		}
	}
	order, ok := n.s.e.vectors.Order(n.t.Table, n.x, o.by, n.s.r.snap.Time())
	if !ok {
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
	if selection := order.Select(ranges); selection.Rows <= n.flatRowsMax() {
		o.selection, o.matches, o.uncertain = selection, selection.Rows, order.Uncertain
		if !byRanges { // Rows counts only whole chunks
			o.matches = len(ranges)
		}
	}
	return nil
}

// matchedRanges returns the ranges of the only access path, in its order.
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

// matchedKeys returns a range for each row that the access paths find, unless those are too many.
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

// demandOrder counts the search towards the build of an order that it lacked.
func (n *vectorSearch) demandOrder() {
	if n.ordered.wanted {
		n.s.e.vectors.WantOrder(n.t.Table, n.x, n.ordered.by)
	}
}

// find runs the query on the selection of an order if there is one, and otherwise on the lists. It adds the keys
// that the index cannot answer for to uncertain.
func (n *vectorSearch) find(ctx context.Context, q vecindex.Query, uncertain map[string]bool) (vecindex.Found, error) {
	o := &n.ordered
	if o.selection == nil {
		return n.view.Search(q)
	}
	for _, key := range o.uncertain {
		uncertain[key] = true
	}
	flat := q
	flat.Loads, flat.Most = 0, 0
	if most := flatLookupsMin + 16*n.k; o.selection.Rows > 8*most { // coarse codes, or a selective second condition
		flat.Most = most
	}
	if o.onTrial {
		flat.Most = trialPerHit * n.k
	}
	found, unknown, err := n.view.SearchOrdered(flat, o.selection)
	if errors.Is(err, vecindex.ErrMany) && o.onTrial {
		if err := n.endTrial(ctx); err != nil {
			return found, err
		}
		return n.find(ctx, q, uncertain)
	}
	if errors.Is(err, vecindex.ErrMany) {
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

// endTrial replaces a B-tree's selection by that of the scan's inverted index, if an order serves that and it has
// fewer matches.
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

// orderName returns the name of the index in whose order the search has scanned codes.
func (n *vectorSearch) orderName() string {
	if by := n.ordered.by; by != nil {
		return by.Name
	}
	return cmp.Or(n.t.Rel.PrimaryKey.Name, "row keys")
}
