package optimizer

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// postponeCostly moves subqueries and calls of routines from a select list to above its sort and limit,
// so that they run only for the rows that are returned. In a correlated query it does so with all that is computed.
func postponeCostly(w *ir.Budget, n ir.Node) ir.Node {
	if !w.Spend() {
		return n
	}
	n = ir.WithInputs(n, func(in ir.Node) ir.Node { return postponeCostly(w, in) })
	l, ok := n.(*ir.Limit)
	if !ok || ir.IsFence(l) {
		return n
	}
	if later := postponeLocking(l.Input); later != nil && l.Count != nil {
		return ir.LimitOver(l, later)
	}
	in, keys := l.Input, []ir.SortKey(nil)
	sort, sorted := in.(*ir.Sort)
	if sorted {
		in, keys = sort.Input, sort.Keys
	}
	p, ok := in.(*ir.Project)
	if !ok {
		return n
	}
	keyed, framed := make(columnSet).addKeys(keys), ir.ReadsOuter(p)
	below, later := withoutPostponed(p, func(at int) bool { return !keyed[at] && (costly(p.Exprs[at]) || framed && holdsLimitBack(p.Exprs[at])) })
	if below == nil {
		return n
	}
	if in = below; sorted {
		in = &ir.Sort{Input: below, Keys: keys, Bound: sort.Bound}
	}
	return &ir.Project{Input: ir.LimitOver(l, in), Exprs: later, Columns: p.Columns}
}

// withoutPostponed returns a projection with NULL for the outputs that postponed selects, and with the further columns that
// these read. later computes the row of p from it. below is nil if none is selected.
func withoutPostponed(p *ir.Project, postponed func(at int) bool) (below *ir.Project, later []ir.Expr) {
	for at, e := range p.Exprs {
		if !postponed(at) {
			continue
		}
		if below == nil {
			below, later = &ir.Project{Input: p.Input, Exprs: slices.Clone(p.Exprs), Columns: slices.Clone(p.Columns)}, columnsFrom(p)
		}
		later[at] = ir.Remap(e, func(column int) int { return exposeColumn(below, column) })
		below.Exprs[at] = &ir.Const{Value: types.Null, Typ: e.Type()}
	}
	return below, later
}

// holdsLimitBack reports whether an output of a correlated query would keep its sort and limit from the shards, which
// compute nothing for a frame that could fail: see part.takes. One over a vector stays, because it is smaller than that.
func holdsLimitBack(e ir.Expr) bool {
	readsVector := ir.AnyExpr(e, func(x ir.Expr) bool { return types.IsVector(x.Type().OID) })
	return (ir.HasOuter(e) || !ir.CannotFail(e)) && !ir.Immovable(e) && !readsVector
}

// postponeLocking moves the conditions that may take advisory locks from below the sort of a limit's input to above it.
// They then lock the first rows, until the limit is reached, instead of all. It returns nil if there are none.
func postponeLocking(n ir.Node) ir.Node {
	switch n := n.(type) {
	case *ir.Lock, *ir.Project:
		if in := postponeLocking(n.Inputs()[0]); in != nil {
			return ir.WithInputs(n, func(ir.Node) ir.Node { return in })
		}
	case *ir.Sort:
		if in, conds := takeLocking(n.Input); conds != nil {
			return leadingColumns(filtered(&ir.Sort{Input: in, Keys: n.Keys}, conds), len(n.Cols()))
		}
	}
	return nil
}

// takeLocking returns a plan without its conditions that may lock, and those over its rows. These rows have the columns
// of n, and then those that only the conditions read.
func takeLocking(n ir.Node) (ir.Node, []ir.Expr) {
	switch n := n.(type) {
	case *ir.Filter:
		in, below := takeLocking(n.Input)
		locking, others := ir.SplitConds(ir.Conjuncts(n.Cond), namesLock)
		if len(below)+len(locking) > 0 {
			return filtered(in, others), append(below, locking...)
		}
	case *ir.Project:
		in, conds := takeLocking(n.Input)
		if conds == nil || slices.ContainsFunc(n.Exprs, ir.IsVolatile) || guards(conds, n.Exprs) {
			break
		}
		p := &ir.Project{Input: in, Exprs: slices.Clone(n.Exprs), Columns: slices.Clone(n.Columns)}
		return p, ir.RemapAll(conds, func(column int) int { return exposeColumn(p, column) })
	}
	return n, nil
}

// namesLock reports whether a condition calls an advisory lock function, or a volatile routine whose body names one.
func namesLock(cond ir.Expr) bool {
	return ir.AnyExpr(cond, func(x ir.Expr) bool {
		c, ok := x.(*ir.Call)
		if !ok || c.Fn.Volatility != 'v' {
			return false
		}
		if r := ir.RoutineOf(c.Fn); r != nil {
			return strings.Contains(strings.ToLower(r.Source), "_advisory_")
		}
		return isLockCall(c)
	})
}

func isLockCall(e ir.Expr) bool {
	c, ok := e.(*ir.Call)
	return ok && c.Fn.Routine == nil && strings.Contains(c.Fn.Name, "_advisory_")
}

// guards reports whether conditions may keep rows from expressions that would fail on them. A bare call of a lock
// function says nothing about a row's values.
func guards(conds, exprs []ir.Expr) bool {
	return slices.ContainsFunc(conds, func(e ir.Expr) bool { return !isLockCall(e) }) &&
		slices.ContainsFunc(exprs, func(e ir.Expr) bool { return !ir.CannotFail(e) })
}

func costly(e ir.Expr) bool {
	return ir.AnyExpr(e, func(x ir.Expr) bool {
		switch x := x.(type) {
		case *ir.SubPlan:
			return len(x.Args) > 0
		case *ir.Call:
			return ir.RoutineOf(x.Fn) != nil
		}
		return false
	}) && !ir.IsVolatile(e)
}
