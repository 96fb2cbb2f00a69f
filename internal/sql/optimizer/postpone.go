package optimizer

import (
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// postponeCostly moves subqueries and calls of routines from a select list to above its sort and limit,
// so that they run only for the rows that are returned.
func postponeCostly(w *Budget, n Node) Node {
	if !w.Spend() {
		return n
	}
	n = WithInputs(n, func(in Node) Node { return postponeCostly(w, in) })
	l, ok := n.(*Limit)
	if !ok || IsFence(l) {
		return n
	}
	in, keys := l.Input, []SortKey(nil)
	sort, sorted := in.(*Sort)
	if sorted {
		in, keys = sort.Input, sort.Keys
	}
	p, ok := in.(*Project)
	if !ok || !slices.ContainsFunc(p.Exprs, costly) {
		return n
	}
	below := &Project{Input: p.Input, Exprs: slices.Clone(p.Exprs), Columns: slices.Clone(p.Columns)}
	above, keyed := PassThrough(p), make(columnSet).addKeys(keys)
	for i, e := range p.Exprs {
		if costly(e) && !keyed[i] {
			above.Exprs[i] = Remap(e, func(column int) int { return exposeColumn(below, column) })
			below.Exprs[i] = &Const{Value: types.Null, Typ: e.Type()}
		}
	}
	if in = below; sorted {
		in = &Sort{Input: below, Keys: keys, Bound: sort.Bound}
	}
	above.Input = LimitOver(l, in)
	return above
}

func costly(e Expr) bool {
	return AnyExpr(e, func(x Expr) bool {
		switch x := x.(type) {
		case *SubPlan:
			return len(x.Args) > 0
		case *Call:
			return RoutineOf(x.Fn) != nil
		}
		return false
	}) && !IsVolatile(e)
}
