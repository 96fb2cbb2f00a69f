package binder

import (
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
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
			p.Exprs, p.Columns = append(p.Exprs, &Column{Index: i, Typ: c.Type, Name: c.Name}), append(p.Columns, c)
			places[i] = at
		}
		return at
	}
	for i, e := range p.Exprs[:shown] {
		sorted := slices.ContainsFunc(keys, func(k SortKey) bool { return k.Expr.(*Column).Index == i })
		if sorted || !waits(e) {
			continue
		}
		late[i] = Remap(e, place)
		p.Exprs[i] = &Const{Value: types.Null, Typ: e.Type()}
	}
	return late
}

// waits tells whether an expression is computed for returned rows alone.
func waits(e Expr) bool {
	if p, ok := e.(*Param); ok {
		return p.Typ.OID == types.UnknownOID
	}
	return IsVolatile(e) && !HasSubPlan(e)
}
