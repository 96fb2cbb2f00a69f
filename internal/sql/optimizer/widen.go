package optimizer

import (
	"cmp"
	"math"
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// overFetched returns the path that starts from the nearest rows of a table, if n is sorted by their
// distance. w says which of its rows are wanted, and rows estimates their number. It returns plain, the best
// other path, if that is cheaper and spares most of the table.
func (s *search) overFetched(n Node, w Widen, plain path, rows float64) path {
	tries, table := s.tries(n, w.Key, w.Bound)
	if len(tries) == 0 || hasWiden(plain.node) {
		return plain
	}
	cost, found := 0.0, 0.0
	for _, try := range tries {
		p := s.best(try, allRows).arrived()
		if w.Tries = append(w.Tries, p.node); found <= rows {
			cost, found = cost+p.total, p.rows
		}
	}
	_, scanned := s.scanCost(table, nil)
	if s.cat.Statistics(table.Rel.OID) != nil && plain.arrived().cost(rows) < min(cost, scanned) {
		return plain
	}
	w.All = plain.node
	return local(new(w), min(plain.rows, max(rows, 1)), cost, cost)
}

// withTies is overFetched for the input of a limit with ties.
func (s *search) withTies(n *Limit, plain path, rows float64) path {
	w := Widen{Key: n.Ties[0], Bound: LimitBound(n)}
	if n.Dense {
		w.Groups = n.Ties
	}
	return s.overFetched(n.Input, w, plain, rows)
}

// inOwnDistance is overFetched for an operator that returns its rows in the order of keys, and cannot pass
// the bound of its consumer on.
func (s *search) inOwnDistance(n Node, keys []SortKey, plain path, want demand) path {
	own, agreed := want.inOwnOrder(keys)
	if own.bound == nil || len(keys) == 0 {
		return plain
	}
	p := s.overFetched(n, Widen{Key: keys[0], Bound: own.bound}, plain, own.rows)
	if p.node != plain.node {
		p.sorted = agreed
	}
	return p
}

// firstOf returns a path for the input of an operator that passes a bound on, and has no sort of its own
// below it. An order by distance gets one, so that overFetched is considered.
func (s *search) firstOf(n Node, want demand) path {
	if passesBound(n) || !s.byDistance(n, want) {
		return s.best(n, want)
	}
	p := s.best(firstRows(n, want.order, want.bound), allRows)
	p.sorted = len(want.order)
	return p
}

// byDistance reports whether a demand is for a bounded number of rows that a search can find.
func (e *estimator) byDistance(n Node, want demand) bool {
	return want.bound != nil && len(want.order) > 0 && e.searched(n, want.order[0], true) != nil
}

// searched returns the scan whose nearest rows give the first rows of a plan by a key, or nil. indexed
// requires that an index or the placement finds them.
func (e *estimator) searched(n Node, key SortKey, indexed bool) (table *Scan) {
	if e.avoid.IndexScan {
		return nil
	}
	found := narrowed(n, key, func(rows Node, key SortKey) Node {
		switch rows := rows.(type) {
		case *SetOp:
			table = cmp.Or(e.searched(rows.Left, key, indexed), e.searched(rows.Right, key, indexed))
		case *Scan:
			if k := e.knnBy(key, rows); k != nil && (!indexed || k.Index != nil || placedBy(rows.Rel, k.Column)) {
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

// tries returns copies of a plan over ever more of the nearest rows of a table, and that table.
func (e *estimator) tries(n Node, key SortKey, bound Expr) (out []Node, table *Scan) {
	if table = e.searched(n, key, true); table == nil || !Repeatable(n) {
		return nil, nil
	}
	for _, each := range e.tried(table, n) {
		out = append(out, narrowed(n, key, func(rows Node, key SortKey) Node {
			return firstRows(rows, []SortKey{key}, timesBound(bound, int64(each)))
		}))
	}
	return out, table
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

// passesBound reports whether a plan is a scan or a union, below projections. These find their first rows
// from a bound alone.
func passesBound(n Node) bool {
	switch belowProjects(n).(type) {
	case *Scan, *SetOp:
		return true
	}
	return false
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

// narrowed gives a plan with what cut makes of the scan or union from whose rows a key comes. Its first rows
// in the order of the key are the plan's own, as long as the scan's are. nil is where that is not so.
func narrowed(n Node, key SortKey, cut func(Node, SortKey) Node) Node {
	ok := true
	switch n := n.(type) {
	case *Scan:
		return cut(n, key)
	case *SetOp:
		if n.Op != "union" {
			return nil
		}
		return cut(n, key)
	case *Join:
		return narrowedJoin(n, key, cut)
	case *Filter, *Sort:
	case *Project:
		if ok = !Swells(key.Expr, n.Exprs); ok {
			key.Expr = Substitute(key.Expr, n.Exprs)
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
	return WithInputs(n, func(Node) Node { return in })
}

// narrowedJoin narrows the side that has the key, and makes it the left one: few rows there look
// their partners up.
func narrowedJoin(j *Join, key SortKey, cut func(Node, SortKey) Node) Node {
	width := len(j.Left.Cols())
	switch {
	case !ReadsColumn(key.Expr):
	case ReadsBetween(key.Expr, 0, width):
		if left := narrowed(j.Left, key, cut); left != nil && j.Kind != RightJoin && j.Kind != FullJoin {
			c := *j
			c.Left = left
			return &c
		}
	case ReadsBetween(key.Expr, width, len(j.Columns)) && !j.Lateral && (j.Kind == InnerJoin || j.Kind == RightJoin):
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
	return sameOrder(s.Keys[0], key) || within >= 0 && sameOrder(s.Keys[within], key)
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

// rankedBy gives the order of a window whose rows are wanted in that order, or in that of their rank. Its
// functions must look no further than the peers of their row.
func rankedBy(n *WindowAgg, key SortKey) (_ SortKey, ok bool) {
	if ahead, bounded := n.LooksAhead(); len(n.Partition) > 0 || len(n.Order) == 0 || !bounded || ahead > 0 {
		return key, false
	}
	c, ok := key.Expr.(*Column)
	width := len(n.Input.Cols())
	byRank := ok && c.Index >= width && IsRank(n.Funcs[c.Index-width]) && !key.Desc && len(n.Order) == 1
	return n.Order[0], byRank || sameOrder(n.Order[0], key)
}

// WidenedMost is the greatest Bound for which the Tries of a Widen are run.
const WidenedMost = 1000

// timesBound gives so many rows for each one up to a bound, and for the one after it.
func timesBound(bound Expr, each int64) Expr {
	if c, ok := bound.(*Const); ok && !c.Value.IsNull() {
		return BigintConst((min(max(c.Value.AsInt(), 0), WidenedMost) + 1) * each)
	}
	return Operation(types.Int8OID, "*", Operation(types.Int8OID, "+", bound, BigintConst(1)), BigintConst(each))
}

// widen leaves it to the shards where they can compute what is sorted: each widens by itself.
func (d *distributor) widen(n *Widen) part {
	if all, ok := n.All.(*Sort); ok && all.Bound != nil && d.siteOf(all.Input).remote() {
		return d.sort(all)
	}
	return d.inRouter(n)
}
