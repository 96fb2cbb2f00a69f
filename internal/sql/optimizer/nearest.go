package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// distanceOps are the operators of a nearest-neighbour search.
var distanceOps = map[string]bool{"<->": true, "<#>": true, "<=>": true, "<+>": true, "<~>": true, "<%>": true, maxSimOp: true}

// maxSimOp compares arrays of vectors. It is the only distance whose arguments cannot change places.
const maxSimOp = "@#"

// nearest returns a scan that finds only the first count rows by a distance or a text rank, or nil if
// keys begin with neither.
func (e *estimator) nearest(scan *ir.Scan, keys []ir.SortKey, count ir.Expr) *ir.Scan {
	marked := *scan
	if k := e.knnBy(keys[0], scan); k != nil {
		k.K, k.Share, k.Shape = count, e.selectivity(scan, scan.Filter), shapeOfSearch(scan, k)
		if k.Index != nil && k.Filtered {
			k.Matches = e.matchesOfSearch(scan)
		}
		marked.Nearest, marked.Reach = k, nil
		marked.Access = sparseAccess(e, &marked)
	} else if marked.Access = rankText(e, scan, keys[0], count, len(keys) > 1); marked.Access == nil {
		return nil
	}
	return &marked
}

// matchesOfSearch returns KNN.Matches. It prefers a B-tree that excludes most rows to an inverted index, whose
// estimate is a guess, and whose matches a search has to look up one by one.
func (e *estimator) matchesOfSearch(scan *ir.Scan) *ir.Access {
	if len(scan.Union) > 0 || scan.Access != nil && !scan.Access.Inverted() {
		return nil
	}
	bare := *scan
	bare.Access = nil
	rows, _, _ := e.tableRows(scan.Rel)
	selective := func(a *ir.Access) bool { return !a.Inverted() && 4*e.rowsFound(scan, a) <= rows }
	if a := e.byIndexAmong(&bare, selective).(*ir.Scan).Access; a != nil || scan.Access != nil {
		return a
	}
	return e.byIndex(scan).(*ir.Scan).Access
}

// cursorPages are the sizes of the searches that feed a cursor.
var cursorPages = []int64{128, WidenedMost}

// cursor returns the plan of a cursor. One in the order of a distance reads a vector index page by page.
func (s *search) cursor(n ir.Node) ir.Node {
	switch n := n.(type) {
	case *ir.InitPlans:
		return ir.MapInitPlans(n, func(in ir.Node) ir.Node {
			if in == n.Body {
				return s.cursor(in)
			}
			return s.best(in, allRows).node
		})
	case *ir.Project:
		return ir.WithInputs(s.subPlans(n), s.cursor)
	case *ir.Sort:
		if !isScan(n.Input) && s.searched(n.Input, n.Keys[0], true) == nil || !replayable(n.Input) {
			break
		}
		out := &ir.Pages{Sizes: cursorPages, Rest: s.best(n, allRows).node, Keys: n.Keys, Approximate: true}
		for _, size := range out.Sizes {
			out.Pages = append(out.Pages, s.best(&ir.Limit{Input: n, Count: ir.BigintConst(size)}, allRows).node)
		}
		if searchesIndex(out.Pages[0]) {
			return out
		}
	}
	return s.best(n, allRows).node
}

// knnBy recognises an order of a scan's rows that begins with the nearest; nil when it is none.
func (e *estimator) knnBy(key ir.SortKey, scan *ir.Scan) *ir.KNN {
	by, ok := scoreOf(key.Expr)
	if !ok || by.falls != key.Desc {
		return nil
	}
	k := e.knnOf(by.distance, scan)
	if k == nil {
		return nil
	}
	if key.Expr != ir.Expr(by.distance) {
		k.Score = by.atZero(key.Expr)
	}
	k.UndefinedFirst = key.Desc || key.NullsFirst
	for _, c := range ir.Conjuncts(scan.Filter) {
		if s, most, ok := limitOf(c); ok && k.Within == nil && ir.Key(s.distance) == ir.Key(by.distance) {
			k.Within, k.UndefinedPass = most, s.falls
		} else if hidesNear(c, scan, k) {
			k.Filtered = true
		}
	}
	return k
}

// hidesNear tells whether a condition may leave out many rows near the query.
func hidesNear(cond ir.Expr, scan *ir.Scan, k *ir.KNN) bool {
	switch x := cond.(type) {
	case *ir.IsNull:
		return !x.Not || ir.Key(x.Arg) != ir.Key(k.Key)
	case *ir.Call:
		return x.Op != "<>" || len(x.Args) != 2 || !isUniqueColumn(scan, x.Args[0]) || ir.ReadsColumn(x.Args[1])
	}
	return true
}

// isUniqueColumn tells whether an expression is a column that no two rows have the same value of.
func isUniqueColumn(s *ir.Scan, e ir.Expr) bool {
	c, ok := ir.Unrelabel(e).(*ir.Column)
	if !ok || s.Attrs[c.Index] < 0 {
		return false
	}
	col := &s.Rel.Columns[s.Attrs[c.Index]]
	return (&tableColumn{rel: s.Rel, col: col}).isKey()
}

// knnOf recognises key op query, the key being a column or what a vector index is over.
func (e *estimator) knnOf(call *ir.Call, scan *ir.Scan) *ir.KNN {
	for i, key := range call.Args {
		query := call.Args[1-i]
		if ir.ReadsColumn(query) || ir.Immovable(query) || i > 0 && call.Op == maxSimOp {
			continue
		}
		k := &ir.KNN{Key: key, Op: call.Op, Query: query, Index: e.vectorIndex(scan, key, call.Op)}
		if c, ok := key.(*ir.Column); ok && scan.Attrs[c.Index] >= 0 {
			k.Column = scan.Rel.Columns[scan.Attrs[c.Index]].Num
		}
		if k.Column != 0 || k.Index != nil {
			return k
		}
	}
	return nil
}

// vectorIndex finds the index that has all rows that a scan wants by their distance from a
// key; one with a condition has fewer others.
func (e *estimator) vectorIndex(scan *ir.Scan, key ir.Expr, op string) (found *catalog.Index) {
	for _, x := range scan.Rel.Indexes {
		by, ok := x.Nearest()
		if x.MaxSim() {
			by, ok = maxSimOp, !x.Filling
		}
		if !ok || x.Unbuilt || by != op || found != nil && x.Where == "" {
			continue
		}
		b, ok := e.readable(scan.Rel, x)
		if !ok {
			continue
		}
		own, ok := b.keys[0], true
		if own == nil {
			own, ok = scanColumn(scan, x.Keys[0].Column)
		} else {
			own, ok = overScanRow(scan, own)
		}
		if !ok || ir.Key(ir.Unrelabel(own)) != ir.Key(ir.Unrelabel(key)) {
			continue
		}
		if _, ok := b.covers(scan); ok {
			found = x
		}
	}
	return found
}

// scanColumn gives a column of the relation as the scan's row has it.
func scanColumn(s *ir.Scan, num int16) (ir.Expr, bool) {
	at := slices.Index(s.Attrs, int(num)-1)
	if at < 0 {
		return nil, false
	}
	return &ir.Column{Index: at, Typ: s.Rel.Columns[num-1].Type, Name: s.Rel.Columns[num-1].Name}, true
}

// reach marks a scan whose filter bounds the distance from a vector that an index is over.
func (e *estimator) reach(n ir.Node) ir.Node {
	s, ok := n.(*ir.Scan)
	if !ok || s.Access != nil || len(s.Union) > 0 || s.Rel.Virtual || s.Rel.Local() || e.avoid.IndexScan {
		return n
	}
	for _, c := range ir.Conjuncts(s.Filter) {
		by, most, ok := limitOf(c)
		if !ok {
			continue
		}
		if k := e.knnOf(by.distance, s); k != nil && k.Index != nil && k.Op != maxSimOp {
			k.Within, k.UndefinedPass = most, by.falls
			marked := *s
			marked.Reach = k
			return &marked
		}
	}
	return n
}
