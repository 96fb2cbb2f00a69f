package optimizer

import (
	"cmp"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// overFetched returns the path that starts from the nearest rows of a table, if n is sorted by their
// distance. w says which of its rows are wanted, and rows estimates their number. It returns plain, the best
// other path, if that is cheaper and spares most of the table.
func (s *search) overFetched(n ir.Node, w ir.Widen, plain path, rows float64) path {
	tries, sizes, table := s.tries(n, w.Key, w.Bound)
	if len(tries) == 0 || hasWiden(plain.node) {
		return plain
	}
	cost, found := 0.0, 0.0
	for i, try := range tries {
		p := s.best(try, allRows).arrived()
		if sizes[i] > triedSpare { // or else all rows are expected to count
			markOverFetch(p.node, timesBound(w.Bound, int64(sizes[i])), sizes[i])
		}
		if w.Tries = append(w.Tries, p.node); found <= rows {
			cost, found = cost+p.total, p.rows
		}
	}
	_, scanned := s.scanCost(table, nil)
	if s.cat.Statistics(table.Rel.OID) != nil && !hasJoinKeys(table) && plain.arrived().cost(rows) < min(cost, scanned) {
		return plain
	}
	w.All = plain.node
	return local(new(w), min(plain.rows, max(rows, 1)), cost, cost)
}

// withTies is overFetched for the input of a limit with ties.
func (s *search) withTies(n *ir.Limit, plain path, rows float64) path {
	w := ir.Widen{Key: n.Ties[0], Bound: ir.LimitBound(n)}
	if n.Dense {
		w.Groups = n.Ties
	}
	return s.overFetched(n.Input, w, plain, rows)
}

// inOwnDistance is overFetched for an operator that returns its rows in the order of keys, and cannot pass
// the bound of its consumer on.
func (s *search) inOwnDistance(n ir.Node, keys []ir.SortKey, plain path, want demand) path {
	own, agreed := want.inOwnOrder(keys)
	if own.bound == nil || len(keys) == 0 {
		return plain
	}
	p := s.overFetched(n, ir.Widen{Key: keys[0], Bound: own.bound}, plain, own.rows)
	if p.node != plain.node {
		p.sorted = agreed
	}
	return p
}

// firstOf returns a path for the input of an operator that passes a bound on, and has no sort of its own
// below it. An order by distance gets one, so that overFetched is considered.
func (s *search) firstOf(n ir.Node, want demand) path {
	if passesBound(n) && !s.hasLateCondition(n) || !s.byDistance(n, want) {
		return s.best(n, want)
	}
	p := s.best(firstRows(n, want.order, want.bound), allRows)
	p.sorted = len(want.order)
	return p
}

// byDistance reports whether a demand is for a bounded number of rows that a search can find.
func (e *estimator) byDistance(n ir.Node, want demand) bool {
	return want.bound != nil && len(want.order) > 0 && e.searched(n, want.order[0], true) != nil
}

// searched returns the scan whose nearest rows give the first rows of a plan by a key, or nil. indexed
// requires that an index or the placement finds them, or that the scan has the keys of its join.
func (e *estimator) searched(n ir.Node, key ir.SortKey, indexed bool) (table *ir.Scan) {
	if e.avoid.IndexScan {
		return nil
	}
	found := narrowed(n, key, func(rows ir.Node, key ir.SortKey) ir.Node {
		switch rows := rows.(type) {
		case *ir.SetOp:
			table = cmp.Or(e.searched(rows.Left, key, indexed), e.searched(rows.Right, key, indexed))
		case *ir.Scan:
			k, exempt := e.knnBy(key, rows), !indexed || hasJoinKeys(rows)
			if k != nil && (exempt || k.Index != nil || placedBy(rows.Rel, k.Column) || hasSparseIndex(e, rows, k)) {
				table = rows
			}
		}
		if table == nil {
			return nil
		}
		return rows
	})
	if found == nil {
		return nil
	}
	return table
}

// tries returns copies of a plan over ever more of the nearest rows of a table, how many each takes for
// one that is wanted, and that table.
func (e *estimator) tries(n ir.Node, key ir.SortKey, bound ir.Expr) (out []ir.Node, sizes []float64, table *ir.Scan) {
	if table = e.searched(n, key, true); table == nil || !ir.Repeatable(n) {
		return nil, nil, nil
	}
	sizes = e.tried(table, n)
	for _, each := range sizes {
		out = append(out, narrowed(n, key, func(rows ir.Node, key ir.SortKey) ir.Node {
			return firstRows(rows, []ir.SortKey{key}, timesBound(bound, int64(each)))
		}))
	}
	return out, sizes, table
}

// hasWiden reports whether a plan contains a Widen. Each try copies the plan, so nested ones would
// multiply its size.
func hasWiden(n ir.Node) bool {
	found := false
	ir.EachNode(n, func(n ir.Node) bool {
		_, is := n.(*ir.Widen)
		found = found || is
		return !found
	})
	return found
}

// How many rows of a table are tried for each that is wanted.
const (
	triedSpare = 3    // times as many as the estimates say
	triedFirst = 30   // at most at first: estimates are often too high, and a small try costs little
	triedAgain = 10   // times as many at least the second time
	triedMost  = 1000 // where more are thought to be needed, all are read at once
	triedFrom  = 100  // and so are fewer rows than these
)

// tried says for each try how many rows of a scan it takes for one of a plan above it.
func (e *estimator) tried(scan *ir.Scan, above ir.Node) []float64 {
	if hasJoinKeys(scan) {
		return []float64{1, triedFirst}
	}
	rows := e.node(scan).Rows
	each := math.Round(triedSpare * max(1, rows/max(1, e.node(above).Rows)))
	if each > triedMost || rows < triedFrom && e.cat.Statistics(scan.Rel.OID) != nil {
		return nil
	}
	first := min(each, triedFirst)
	return []float64{first, max(each, triedAgain*first)}
}

// passesBound reports whether a plan is a scan or a union, below projections. These find their first rows
// from a bound alone.
func passesBound(n ir.Node) bool {
	switch belowProjects(n).(type) {
	case *ir.Scan, *ir.SetOp:
		return true
	}
	return false
}

// isScan tells whether a node is a scan, or a projection of one.
func isScan(n ir.Node) bool {
	if p, ok := n.(*ir.Project); ok {
		return isScan(p.Input)
	}
	_, ok := n.(*ir.Scan)
	return ok
}

// placedBy tells whether a table's rows lie in the cells of a column.
func placedBy(rel *catalog.Relation, column int16) bool {
	return rel.Placement.Strategy == catalog.Vector && rel.Placement.VectorColumn == column
}

// narrowed gives a plan with what cut makes of the scan or union from whose rows a key comes. Its first rows
// in the order of the key are the plan's own, as long as the scan's are. nil is where that is not so.
func narrowed(n ir.Node, key ir.SortKey, cut func(ir.Node, ir.SortKey) ir.Node) ir.Node {
	ok := true
	switch n := n.(type) {
	case *ir.Scan:
		return cut(n, key)
	case *ir.SetOp:
		if n.Op != "union" {
			return nil
		}
		return cut(n, key)
	case *ir.Join:
		return narrowedJoin(n, key, cut)
	case *ir.Filter, *ir.Sort:
	case *ir.Limit:
		ok = ir.IsFence(n) && revealsNothing(key.Expr)
	case *ir.Project:
		if ok = !ir.Swells(key.Expr, n.Exprs); ok {
			key.Expr = ir.Substitute(key.Expr, n.Exprs)
		}
	case *ir.Distinct:
		ok = len(n.On) == 0 || keepsFirst(n, key)
	case *ir.Aggregate:
		key, ok = leastOf(n, key)
	case *ir.WindowAgg:
		key, ok = rankedBy(n, key)
	default:
		ok = false
	}
	if !ok {
		return nil
	}
	in := narrowed(n.Inputs()[0], key, cut)
	if in == nil {
		return nil
	}
	return ir.WithInputs(n, func(ir.Node) ir.Node { return in })
}

// narrowedJoin narrows the side that has the key, and makes it the left one: few rows there look
// their partners up.
func narrowedJoin(j *ir.Join, key ir.SortKey, cut func(ir.Node, ir.SortKey) ir.Node) ir.Node {
	width := len(j.Left.Cols())
	switch {
	case !ir.ReadsColumn(key.Expr):
	case ir.ReadsBetween(key.Expr, 0, width):
		if left := narrowed(j.Left, key, cut); left != nil && j.Kind != ir.RightJoin && j.Kind != ir.FullJoin {
			c := *j
			c.Left = left
			return &c
		}
	case ir.ReadsBetween(key.Expr, width, len(j.Columns)) && !j.Lateral && (j.Kind == ir.InnerJoin || j.Kind == ir.RightJoin):
		return narrowed(turned(j), key, cut)
	}
	return nil
}

// keepsFirst tells whether DISTINCT ON keeps the row of each group that comes first by a key.
func keepsFirst(n *ir.Distinct, key ir.SortKey) bool {
	s, ok := n.Input.(*ir.Sort)
	if !ok {
		return false
	}
	within := slices.IndexFunc(s.Keys, func(k ir.SortKey) bool {
		return !slices.ContainsFunc(n.On, func(e ir.Expr) bool { return ir.Key(e) == ir.Key(k.Expr) })
	})
	return sameOrder(s.Keys[0], key) || within >= 0 && sameOrder(s.Keys[within], key)
}

func sameOrder(a, b ir.SortKey) bool {
	return a.Desc == b.Desc && a.NullsFirst == b.NullsFirst && ir.Key(a.Expr) == ir.Key(b.Expr)
}

// leastOf gives the order of the rows whose groups are ordered by their least value, if nothing else
// is computed of a group.
func leastOf(n *ir.Aggregate, key ir.SortKey) (_ ir.SortKey, ok bool) {
	c, ok := key.Expr.(*ir.Column)
	if !ok || key.Desc || key.NullsFirst || n.Sets != nil || len(n.Group) == 0 || len(n.Aggs) != 1 || c.Index != len(n.Group) {
		return key, false
	}
	a := n.Aggs[0]
	if a.Agg == nil || a.Agg.Name != "min" || a.Filter != nil {
		return key, false
	}
	return ir.SortKey{Expr: a.Args[0]}, true
}

// rankedBy gives the order of a window whose rows are wanted in that order, or in that of their rank. Its
// functions must look no further than the peers of their row.
func rankedBy(n *ir.WindowAgg, key ir.SortKey) (_ ir.SortKey, ok bool) {
	if ahead, bounded := n.LooksAhead(); len(n.Partition) > 0 || len(n.Order) == 0 || !bounded || ahead > 0 {
		return key, false
	}
	c, ok := key.Expr.(*ir.Column)
	width := len(n.Input.Cols())
	byRank := ok && c.Index >= width && ir.IsRank(n.Funcs[c.Index-width]) && !key.Desc && len(n.Order) == 1
	return n.Order[0], byRank || sameOrder(n.Order[0], key)
}

// WidenedMost is the greatest Bound for which the Tries of a Widen are run.
const WidenedMost = 1000

// timesBound gives so many rows for each one up to a bound, and for the one after it.
func timesBound(bound ir.Expr, each int64) ir.Expr {
	if c, ok := bound.(*ir.Const); ok && !c.Value.IsNull() {
		return ir.BigintConst((min(max(c.Value.AsInt(), 0), WidenedMost) + 1) * each)
	}
	return ir.Operation(types.Int8OID, "*", ir.Operation(types.Int8OID, "+", bound, ir.BigintConst(1)), ir.BigintConst(each))
}

// widen leaves it to the shards where they can compute what is sorted: each widens by itself.
func (d *distributor) widen(n *ir.Widen) part {
	if all, ok := n.All.(*ir.Sort); ok && all.Bound != nil && d.siteOf(all.Input).remote() {
		return d.sort(all)
	}
	return d.inRouter(n)
}
