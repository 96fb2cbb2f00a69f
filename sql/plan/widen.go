package plan

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Between a table and a sort by the distance of its rows there may be a join, a condition with a
// subquery, a choice of the nearest row of each group, or a rank by distance. How many rows of the
// table the first ones of the result take cannot be told. But what the n nearest give is right as far
// as their distance goes: so the plan runs over some, and over more where they were too few.

// Widen gives the first rows of a sort by the first of several plans that is sure to have them.
type Widen struct {
	// Tries are the sort over the nearest rows of a table, each over more of them. One is enough if
	// it has, after the rows that are wanted, one that differs from them in the first key.
	Tries []Node
	// All is the sort over all rows, with its Bound.
	All   Node
	Key   SortKey // the first, a column
	Bound Expr
}

// Cols are those of each input.
func (n *Widen) Cols() []Col { return n.All.Cols() }

// Inputs are the tries, then the plan over all rows.
func (n *Widen) Inputs() []Node { return append(slices.Clone(n.Tries), n.All) }

func (n *Widen) withInputs(f func(Node) Node) Node {
	c := &Widen{Key: n.Key, Bound: n.Bound}
	for _, try := range n.Tries {
		c.Tries = append(c.Tries, f(try))
	}
	c.All = f(n.All)
	return c
}

// overFetched returns the path of a sort by distance that starts from the nearest rows of a table, if it
// has one. It returns plain, the best other path, if that is cheaper and spares most of the table.
func (s *search) overFetched(n *Sort, plain path, want demand) path {
	w, table := s.widened(n, want.bound)
	if w == nil || hasWiden(plain.node) {
		return plain
	}
	cost, found := 0.0, 0.0
	for i, try := range w.Tries {
		p := s.best(try, allRows).arrived()
		if w.Tries[i] = p.node; found <= want.rows {
			cost, found = cost+p.total, p.rows
		}
	}
	_, scanned := s.scanCost(table, nil)
	if s.cat.Statistics(table.Rel.OID) != nil && plain.arrived().cost(want.rows) < min(cost, scanned) {
		return plain
	}
	w.All = plain.node
	return local(w, min(plain.rows, max(want.rows, 1)), cost, cost)
}

// mapLimitedSort replaces the sort below a limit by what f returns for it and the number of rows that
// the limit reads. It returns any other node unchanged.
func mapLimitedSort(n Node, f func(s *Sort, bound Expr) Node) Node {
	l, ok := n.(*Limit)
	if !ok || l.Count == nil || len(l.Ties) > 0 || fixed(l.Count) || l.Offset != nil && fixed(l.Offset) {
		return n
	}
	var below func(Node) Node
	below = func(n Node) Node {
		switch n := n.(type) {
		case *Project:
			return withInputs(n, below)
		case *Sort:
			return f(n, limitBound(l))
		}
		return n
	}
	return withInputs(l, below)
}

// widened returns the tries for the first rows of a sort, and the table that they search; nil if there are none.
func (e *estimator) widened(s *Sort, bound Expr) (*Widen, *Scan) {
	key := s.Keys[0]
	if _, column := key.Expr.(*Column); !column || e.avoid.IndexScan || isScan(s.Input) {
		return nil, nil
	}
	var table *Scan
	try := func(each float64) Node {
		return narrowed(s.Input, key, func(scan *Scan, key SortKey) Node {
			if k := e.knnBy(key, scan); k == nil || k.Index == nil && !placedBy(scan.Rel, k.Column) {
				return nil
			}
			table = scan
			return firstRows(scan, []SortKey{key}, timesBound(bound, int64(each)))
		})
	}
	if try(1) == nil || !Repeatable(s) {
		return nil, nil
	}
	w := &Widen{Key: key, Bound: bound}
	for _, each := range e.tried(table, s.Input) {
		w.Tries = append(w.Tries, &Sort{try(each), s.Keys, nil})
	}
	if len(w.Tries) == 0 {
		return nil, nil
	}
	return w, table
}

// hasWiden reports whether a plan contains a Widen. Each try copies the plan, so nested ones would
// multiply its size.
func hasWiden(n Node) bool {
	found := false
	EachNode(n, func(n Node) bool {
		_, is := n.(*Widen)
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
func (e *estimator) tried(scan *Scan, above Node) []float64 {
	rows := e.node(scan).Rows
	each := math.Round(triedSpare * max(1, rows/max(1, e.node(above).Rows)))
	if each > triedMost || rows < triedFrom && e.cat.Statistics(scan.Rel.OID) != nil {
		return nil
	}
	first := min(each, triedFirst)
	return []float64{first, max(each, triedAgain*first)}
}

// isScan tells whether a node is a scan, or a projection of one.
func isScan(n Node) bool {
	if p, ok := n.(*Project); ok {
		return isScan(p.Input)
	}
	_, ok := n.(*Scan)
	return ok
}

// placedBy tells whether a table's rows lie in the cells of a column.
func placedBy(rel *catalog.Relation, column int16) bool {
	return rel.Placement.Strategy == catalog.Vector && rel.Placement.VectorColumn == column
}

// narrowed gives a plan with what cut makes of the scan from whose rows a key comes. Its first rows
// in the order of the key are the plan's own, as long as the scan's are. nil is where that is not so.
func narrowed(n Node, key SortKey, cut func(*Scan, SortKey) Node) Node {
	ok := true
	switch n := n.(type) {
	case *Scan:
		return cut(n, key)
	case *Join:
		return narrowedJoin(n, key, cut)
	case *Filter, *Sort:
	case *Project:
		if ok = !swells(key.Expr, n.Exprs); ok {
			key.Expr = substitute(key.Expr, n.Exprs)
		}
	case *Distinct:
		ok = len(n.On) == 0 || keepsFirst(n, key)
	case *Aggregate:
		key, ok = leastOf(n, key)
	case *WindowAgg:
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
	return withInputs(n, func(Node) Node { return in })
}

// narrowedJoin narrows the side that has the key, and makes it the left one: few rows there look
// their partners up.
func narrowedJoin(j *Join, key SortKey, cut func(*Scan, SortKey) Node) Node {
	width := len(j.Left.Cols())
	switch {
	case !readsColumn(key.Expr):
	case readsBetween(key.Expr, 0, width):
		if left := narrowed(j.Left, key, cut); left != nil && j.Kind != RightJoin && j.Kind != FullJoin {
			c := *j
			c.Left = left
			return &c
		}
	case readsBetween(key.Expr, width, len(j.Columns)) && !j.Lateral && (j.Kind == InnerJoin || j.Kind == RightJoin):
		return narrowed(turned(j), key, cut)
	}
	return nil
}

// keepsFirst tells whether DISTINCT ON keeps the row of each group that comes first by a key.
func keepsFirst(n *Distinct, key SortKey) bool {
	s, ok := n.Input.(*Sort)
	if !ok {
		return false
	}
	within := slices.IndexFunc(s.Keys, func(k SortKey) bool {
		return !slices.ContainsFunc(n.On, func(e Expr) bool { return Key(e) == Key(k.Expr) })
	})
	return within >= 0 && sameOrder(s.Keys[within], key)
}

func sameOrder(a, b SortKey) bool {
	return a.Desc == b.Desc && a.NullsFirst == b.NullsFirst && Key(a.Expr) == Key(b.Expr)
}

// leastOf gives the order of the rows whose groups are ordered by their least value, if nothing else
// is computed of a group.
func leastOf(n *Aggregate, key SortKey) (_ SortKey, ok bool) {
	c, ok := key.Expr.(*Column)
	if !ok || key.Desc || key.NullsFirst || n.Sets != nil || len(n.Group) == 0 || len(n.Aggs) != 1 || c.Index != len(n.Group) {
		return key, false
	}
	a := n.Aggs[0]
	if a.Agg == nil || a.Agg.Name != "min" || a.Filter != nil {
		return key, false
	}
	return SortKey{Expr: a.Args[0]}, true
}

// ranks are the window functions that look at no row after their own.
var ranks = []string{"row_number", "rank", "dense_rank"}

// rankedBy gives the order of a window whose rows are wanted in that order, or in that of their rank.
func rankedBy(n *WindowAgg, key SortKey) (_ SortKey, ok bool) {
	other := func(f WindowCall) bool { return !f.isRank() }
	if len(n.Partition) > 0 || len(n.Order) == 0 || slices.ContainsFunc(n.Funcs, other) {
		return key, false
	}
	c, ok := key.Expr.(*Column)
	byRank := ok && c.Index >= len(n.Input.Cols()) && !key.Desc && len(n.Order) == 1
	return n.Order[0], byRank || sameOrder(n.Order[0], key)
}

// WidenedMost is the greatest Bound for which the Tries of a Widen are run.
const WidenedMost = 1000

// timesBound gives so many rows for each one up to a bound, and for the one after it.
func timesBound(bound Expr, each int64) Expr {
	if c, ok := bound.(*Const); ok && !c.Value.IsNull() {
		return bigint((min(max(c.Value.AsInt(), 0), WidenedMost) + 1) * each)
	}
	return operation(types.Int8OID, "*", operation(types.Int8OID, "+", bound, bigint(1)), bigint(each))
}

// widen leaves it to the shards where they can compute what is sorted: each widens by itself.
func (d *distributor) widen(n *Widen) part {
	if all, ok := n.All.(*Sort); ok && d.siteOf(all.Input).remote() {
		return d.sort(all)
	}
	return d.inRouter(n)
}
