package search

import (
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
)

var (
	// unlistedMax is the number of rows not yet assigned to a list up to which a search uses the lists, however small the
	// index is. It compares such rows one by one.
	unlistedMax = threshold.Of("search.unlistedMax", 10_000, 8, 256)
	// trialPerHit is the number of rows, for each row wanted, that a search looks up through a B-tree's order
	// before it counts whether an inverted index on another condition has fewer matches.
	trialPerHit = threshold.Of("search.trialPerHit", 12, 1, 4)
	// MatchesMax bounds the matches whose keys a scan collects.
	MatchesMax = threshold.Of("search.MatchesMax", 1<<16, 8, 256)
	// setRowsMax is the LIMIT above which a MaxSim search compares all rows from the start.
	setRowsMax = threshold.Of("search.setRowsMax", 10_000, 8, 256)
)

// rowsPerLookup is how many rows a scan reads, or codes an order, in the time of reading a few rows by their keys.
const rowsPerLookup = 16

type method uint8

const (
	byScan method = iota
	byLists
	byOrder
	bySketches
)

// attempt is a method with its budget.
type attempt struct {
	method method
	order  *candidate // of byOrder. If it does not exist, the attempt only reports that it was wanted
	// matchesMin makes it give up if the scan's own access paths find fewer rows, which the scan can then read.
	matchesMin int
	// matchesMax, unless 0, makes it give up if the order's access paths find that many.
	matchesMax int
	// trialLookups, unless 0, is the number of rows after which it gives way to the next order.
	trialLookups int
	// rivalRows, unless 0, is the size of the next order's selection. It bounds the wait for an order that is behind.
	rivalRows int
	reason    reason // of byScan, if no earlier attempt gives a weightier one
}

// reason says why an attempt has given up, or why there is none. The greater ones are the weightier.
type reason uint8

const (
	noReason    reason = iota
	orderUnfit         // it is missing, behind, or would select too many rows
	fewMatches         // a scan of the matches is cheaper
	notLoaded          // a scan is no slower than loading the index
	notCovering        // the snapshot may see rows that the index lacks
	largeLimit
	manyUnlisted
	manyCandidates // the budget is spent, or the codes are unreadable. No further order is tried
	lacksMemory    // a scan streams its rows and needs less. No further method is tried
	inconsistent   // likewise
)

func (r reason) String() string {
	return [...]string{
		fewMatches:     "the filter matches few rows",
		notLoaded:      "the index is not loaded",
		notCovering:    "the index does not cover the snapshot",
		largeLimit:     "the query asks for more than a quarter of the rows",
		manyUnlisted:   "many rows are not assigned to a list yet",
		manyCandidates: "the index search reached too many candidates",
		lacksMemory:    "the candidates need too much memory",
		inconsistent:   "the index has an entry without a row",
	}[r]
}

// rulesOut reports whether a method is not worth trying after an attempt has given up for this reason.
func (r reason) rulesOut(m method) bool {
	return r > manyCandidates || r == manyCandidates && m == byOrder
}

type indexKind uint8

const (
	noIndex indexKind = iota // the search is exact, and only an order's strict bounds can serve it
	vectorIndex
	maxSimIndex
)

// facts is what choose knows of a search.
type facts struct {
	kind           indexKind
	k              int
	unusable       reason // why the vector index cannot serve, if so
	rows, unlisted int    // of the vector index
	// few is the number of matches below which the scan's own access paths are the fastest way; 0 if it has none.
	few int
	// flatRows is the greatest number of matches for which a scan of their codes is cheaper than a search of the lists.
	flatRows     int
	serializable bool
	selective    bool // the planner expects the filter to exclude most rows
	orders       candidates
}

// candidates are the orders that could select the filter's matches. Any may be nil.
type candidates struct {
	paths *candidate // by the scan's access paths, or else by those that were too costly for reading the rows
	tree  *candidate // by a B-tree that competes with the scan's inverted index
	terms *candidate // by fields that the filter compares with values
	whole *candidate // all rows, if the last scan of this shape has shown that the filter passes many
}

// choose returns the attempts for a search, the most promising first. The last is a scan.
func choose(f facts) []attempt {
	scan := attempt{method: byScan, reason: f.unusable}
	switch {
	case f.unusable != noReason:
		return []attempt{scan}
	case f.kind == maxSimIndex && f.k > setRowsMax:
		return []attempt{scan}
	case f.kind == maxSimIndex:
		return []attempt{{method: bySketches, matchesMin: f.few}, scan}
	}
	list := f.orderAttempts()
	switch {
	case f.kind == noIndex:
	case f.k != allRows && f.k > f.rows/4:
		scan.reason = largeLimit
	case f.unlisted > max(unlistedMax, f.rows/8):
		scan.reason = manyUnlisted
	default:
		list = append(list, attempt{method: byLists, matchesMin: f.few})
	}
	return append(list, scan)
}

// orderAttempts is the part of choose for orders. The planner has no statistics of an inverted index's terms, so a competing
// B-tree's order gets a short trial before the search counts which of them has fewer matches.
func (f facts) orderAttempts() []attempt {
	o, trial := f.orders, trialPerHit*f.k
	paths, terms := f.byPaths(), f.byTerms()
	tree := attempt{order: o.tree, matchesMin: trial}
	var list []attempt
	switch {
	case f.fits(o.tree) && !f.termsBeat(o.tree):
		paths.limitTo(min(max(o.tree.rows, trial), MatchesMax))
		first := tree
		first.trialLookups = trial
		list = []attempt{first, paths, tree, terms}
	case o.tree != nil && !o.tree.exists && f.selective:
		paths.limitTo(trial)
		list = []attempt{paths, terms, tree}
	case f.fits(o.paths) && !f.termsBeat(o.paths):
		list = []attempt{paths, terms}
	default:
		list = []attempt{terms, paths}
	}
	if o.whole != nil && f.k <= max(o.whole.rows, flatRowsMin)/rowsPerLookup {
		list = append(list, attempt{order: o.whole})
	}
	list = slices.DeleteFunc(list, func(a attempt) bool {
		wanted := a.order != nil && !a.order.exists && f.selective
		return !f.fits(a.order) && !wanted
	})
	for i, a := range list {
		list[i].method, list[i].matchesMin = byOrder, f.matchesMin(a)
	}
	return list
}

func (f facts) fits(c *candidate) bool { return c != nil && c.exists && c.rows <= f.flatRows }

// termsBeat reports whether the order by fields selects fewer rows than another order's ranges.
func (f facts) termsBeat(c *candidate) bool {
	return f.fits(f.orders.terms) && !c.byKeys && f.orders.terms.betterThan(c.rows, 1)
}

// byPaths returns the attempt for candidates.paths. One that looks up keys gives way to an order by fields with fewer rows.
func (f facts) byPaths() attempt {
	a, terms := attempt{order: f.orders.paths}, f.orders.terms
	if f.fits(a.order) && a.order.byKeys && f.fits(terms) {
		a.limitTo(terms.rows + 1)
	}
	return a
}

// byTerms returns the attempt for candidates.terms. Unless it beats another order, it must beat reading the matches.
func (f facts) byTerms() attempt {
	a := attempt{order: f.orders.terms}
	switch o := f.orders; {
	case a.order == nil:
	case f.fits(o.tree):
		a.rivalRows = max(o.tree.rows, 1)
	case f.fits(o.paths):
		a.rivalRows = max(o.paths.rows, 1)
	case a.order.rows > 0:
		a.matchesMin = f.k + a.order.rows/rowsPerLookup
	}
	return a
}

// matchesMin returns the final attempt.matchesMin of an order.
func (f facts) matchesMin(a attempt) int {
	switch {
	case f.few == 0:
		return 0
	case !a.order.exists && f.kind == vectorIndex:
		return max(a.matchesMin, min(f.k+1, f.few))
	case !a.order.exists || f.serializable: // a scan of few rows keeps a read set small
		return max(a.matchesMin, f.few)
	}
	return a.matchesMin
}

func (a *attempt) limitTo(matches int) {
	if a.matchesMax == 0 || matches < a.matchesMax {
		a.matchesMax = matches
	}
}
