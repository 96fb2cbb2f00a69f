package plan

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// UserObjects lists the enumerated and composite types of a plan's values, with the types of their
// fields, and the users' functions that it calls directly.
func (q *Query) UserObjects() (userTypes, functions []types.OID) {
	var note func(types.Type)
	note = func(t types.Type) {
		oid := t.OID &^ 1
		if !types.IsUserDefined(oid) || slices.Contains(userTypes, oid) {
			return
		}
		userTypes = append(userTypes, oid)
		if c := types.CompositeOf(oid); c != nil {
			for _, field := range c.Types {
				note(field)
			}
		}
	}
	for _, rel := range q.Relations {
		for i := range rel.Columns {
			note(rel.Columns[i].Type)
		}
	}
	visit := func(e ir.Expr) bool {
		note(e.Type())
		if call, ok := e.(*ir.Call); ok && ir.RoutineOf(call.Fn) != nil && !slices.Contains(functions, call.Fn.OID) {
			functions = append(functions, call.Fn.OID)
		}
		return true
	}
	ir.EachNode(q.Root, func(n ir.Node) bool {
		ir.EachExpr(n, func(e ir.Expr) { ir.Walk(e, visit) })
		for _, a := range ir.UserAggregates(n) {
			functions = append(functions, a.OID)
			ir.Walk(ir.UserAggregateOf(a).Step, visit)
			ir.Walk(ir.UserAggregateOf(a).Final, visit)
		}
		return true
	})
	return userTypes, functions
}

// namingCatalog returns cat if a plan's fragments need it to name types. Otherwise a cached plan
// does not keep its catalog alive.
func namingCatalog(q *Query, cat *catalog.Catalog) *catalog.Catalog {
	if cat.HasUserTypes() {
		if used, _ := q.UserObjects(); used != nil {
			return cat
		}
	}
	return nil
}
