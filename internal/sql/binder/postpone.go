package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// postpone takes out of a projection what is computed for the rows that are returned alone, in
// their order: select-list entries that call volatile functions and by which nothing is sorted, as
// in make_sort_input_target of PostgreSQL's planner. So are parameters whose type follows from what
// the rows are for. The result has them by their place; they read the projection's rows, which get
// columns for that and NULL in the entries' own places. sets are the set-returning calls that have yet
// to run: their entries wait too, and postpone points their arguments to the projection's rows. With fetched, the
// projection is that of a cursor, whose entries also wait if they may fail.
func postpone(p *ir.Project, shown int, keys []ir.SortKey, sets []ir.Expr, fetched bool) map[int]ir.Expr {
	late, places := map[int]ir.Expr{}, map[int]int{}
	place := func(i int) int {
		at, ok := places[i]
		if !ok {
			at = len(p.Exprs)
			c := p.Input.Cols()[i]
			p.Exprs, p.Columns = append(p.Exprs, &ir.Column{Index: i, Typ: c.Type, Name: c.Name}), append(p.Columns, c)
			places[i] = at
		}
		return at
	}
	for i, e := range p.Exprs[:shown] {
		sorted := slices.ContainsFunc(keys, func(k ir.SortKey) bool { return k.Expr.(*ir.Column).Index == i })
		if sorted || !waits(e) && !(fetched && ir.WaitsForFetch(e)) {
			continue
		}
		late[i] = ir.Remap(e, place)
		p.Exprs[i] = &ir.Const{Value: types.Null, Typ: e.Type()}
	}
	for i := range sets {
		sets[i] = ir.Remap(sets[i], place)
	}
	return late
}

// expandsAfterDistinct reports whether set-returning calls expand the rows that DISTINCT ON has picked.
// As in PostgreSQL they do if the query has an ORDER BY, and neither clause reads one.
func expandsAfterDistinct(targets []target, keys []ir.SortKey, on []ir.Expr) bool {
	return len(on) > 0 && len(keys) > 0 && !slices.ContainsFunc(sortedOn(keys, on), func(k ir.SortKey) bool {
		return isPlaceholder(targets[k.Expr.(*ir.Column).Index].expr)
	})
}

// waits tells whether an expression is computed for returned rows alone.
func waits(e ir.Expr) bool {
	if p, ok := e.(*ir.Param); ok {
		return p.Typ.OID == types.UnknownOID
	}
	return isPlaceholder(e) || ir.IsVolatile(e) && !ir.HasSubPlan(e)
}

// withSkippedRows splits a limit if postponed entries are volatile, since PostgreSQL computes them for the rows that
// OFFSET skips, too. first passes those rows on, and last, which may be nil, skips them.
func withSkippedRows(l *ir.Limit, late map[int]ir.Expr) (first, last *ir.Limit) {
	if l == nil || l.Offset == nil || ir.IsFence(l) || ir.Immovable(l.Offset) {
		return l, nil
	}
	for _, e := range late {
		if !ir.IsVolatile(e) {
			continue
		}
		if l.Count != nil {
			first = &ir.Limit{Count: ir.LimitBound(l), Ties: l.Ties}
		}
		return first, &ir.Limit{Offset: l.Offset}
	}
	return l, nil
}
