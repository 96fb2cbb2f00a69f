package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// postponeCostly moves subqueries and calls of routines from a select list to above its sort and limit,
// so that they run only for the rows that are returned.
func postponeCostly(w *ir.Budget, n ir.Node) ir.Node {
	if !w.Spend() {
		return n
	}
	n = ir.WithInputs(n, func(in ir.Node) ir.Node { return postponeCostly(w, in) })
	l, ok := n.(*ir.Limit)
	if !ok || ir.IsFence(l) {
		return n
	}
	in, keys := l.Input, []ir.SortKey(nil)
	sort, sorted := in.(*ir.Sort)
	if sorted {
		in, keys = sort.Input, sort.Keys
	}
	p, ok := in.(*ir.Project)
	if !ok || !slices.ContainsFunc(p.Exprs, costly) {
		return n
	}
	below := &ir.Project{Input: p.Input, Exprs: slices.Clone(p.Exprs), Columns: slices.Clone(p.Columns)}
	above, keyed := ir.PassThrough(p), make(columnSet).addKeys(keys)
	for i, e := range p.Exprs {
		if costly(e) && !keyed[i] {
			above.Exprs[i] = ir.Remap(e, func(column int) int { return exposeColumn(below, column) })
			below.Exprs[i] = &ir.Const{Value: types.Null, Typ: e.Type()}
		}
	}
	if in = below; sorted {
		in = &ir.Sort{Input: below, Keys: keys, Bound: sort.Bound}
	}
	above.Input = ir.LimitOver(l, in)
	return above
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
