package plan

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// postpone takes out of a projection what is computed for the rows that are returned alone, in
// their order: select-list entries that call volatile functions and by which nothing is sorted, as
// in make_sort_input_target of PostgreSQL's planner. So are parameters whose type follows from what
// the rows are for. The result has them by their place; they read the projection's rows, which get
// columns for that and NULL in the entries' own places.
func postpone(p *Project, shown int, keys []SortKey) map[int]Expr {
	late, places := map[int]Expr{}, map[int]int{}
	place := func(i int) int {
		at, ok := places[i]
		if !ok {
			at = len(p.Exprs)
			c := p.Input.Cols()[i]
			p.Exprs, p.Columns = append(p.Exprs, &Column{i, c.Type, c.Name}), append(p.Columns, c)
			places[i] = at
		}
		return at
	}
	for i, e := range p.Exprs[:shown] {
		sorted := slices.ContainsFunc(keys, func(k SortKey) bool { return k.Expr.(*Column).Index == i })
		if sorted || !waits(e) {
			continue
		}
		late[i] = remap(e, place)
		p.Exprs[i] = &Const{Value: types.Null, Typ: e.Type()}
	}
	return late
}

// waits tells whether an expression is computed for returned rows alone.
func waits(e Expr) bool {
	if p, ok := e.(*Param); ok {
		return p.Typ.OID == types.UnknownOID
	}
	return isVolatile(e) && !hasSubPlan(e)
}

// postponeCostly moves subqueries and calls of routines from a select list to above its sort and limit,
// so that they run only for the rows that are returned.
func postponeCostly(w *budget, n Node) Node {
	if !w.spend() {
		return n
	}
	n = withInputs(n, func(in Node) Node { return postponeCostly(w, in) })
	l, ok := n.(*Limit)
	if !ok || l.isFence() {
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
	below := &Project{p.Input, slices.Clone(p.Exprs), slices.Clone(p.Columns)}
	above, keyed := passThrough(p), make(columnSet).addKeys(keys)
	for i, e := range p.Exprs {
		if costly(e) && !keyed[i] {
			above.Exprs[i] = remap(e, below.expose)
			below.Exprs[i] = &Const{Value: types.Null, Typ: e.Type()}
		}
	}
	if in = below; sorted {
		in = &Sort{below, keys, sort.Bound}
	}
	above.Input = l.over(in)
	return above
}

func costly(e Expr) bool {
	return anyExpr(e, func(x Expr) bool {
		switch x := x.(type) {
		case *SubPlan:
			return len(x.Args) > 0
		case *Call:
			return RoutineOf(x.Fn) != nil
		}
		return false
	}) && !isVolatile(e)
}
