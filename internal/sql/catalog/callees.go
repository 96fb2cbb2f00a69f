package catalog

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/types"
)

// Called returns a routine and all that it may call, directly or not, as far as their bodies only compute.
func (c *Catalog) Called(f *Function) (all []*Function) {
	c.allCalled(f, func(g *Function) bool {
		all = append(all, g)
		return true
	})
	return all
}

// Forbidden returns a routine that a role's call of f may run without the privilege to execute it, or nil. It serves
// the expressions that shards compute without a role. A body's call counts for all overloads that it could reach there.
func (c *Catalog) Forbidden(role types.OID, f *Function) *Function {
	type call struct {
		role    types.OID
		routine *Function
	}
	queue := []call{{role, f}}
	for i := 0; i < len(queue); i++ {
		role, caller := queue[i].role, queue[i].routine
		if !c.May(role, caller.Access(), "X") {
			return caller
		}
		if caller.Definer {
			role = caller.Owner
		}
		for _, name := range caller.Calls {
			for _, callee := range c.FunctionsNamed(name) {
				if next := (call{role, callee}); reachesSchema(queue[0].routine, caller, callee.Schema) && !slices.Contains(queue, next) {
					queue = append(queue, next)
				}
			}
		}
	}
	return nil
}

// reachesSchema reports whether the body of caller, which runs below first, can find a routine in a schema.
func reachesSchema(first, caller *Function, schema string) bool {
	if schema == "public" || schema == first.Schema || schema == caller.Schema || len(first.Settings)+len(caller.Settings) > 0 {
		return true
	}
	source := strings.ToLower(caller.Source)
	return strings.Contains(source, strings.ToLower(schema)) || strings.Contains(source, `"`)
}
