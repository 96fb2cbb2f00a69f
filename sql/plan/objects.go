package plan

import (
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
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
	visit := func(e Expr) bool {
		note(e.Type())
		if call, ok := e.(*Call); ok && RoutineOf(call.Fn) != nil && !slices.Contains(functions, call.Fn.OID) {
			functions = append(functions, call.Fn.OID)
		}
		return true
	}
	EachNode(q.Root, func(n Node) bool {
		eachExpr(n, func(e Expr) { Walk(e, visit) })
		for _, a := range userAggregates(n) {
			functions = append(functions, a.OID)
			Walk(UserAggregateOf(a).Step, visit)
			Walk(UserAggregateOf(a).Final, visit)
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
