package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// requireImmutable refuses an expression whose values cannot be stored, with PostgreSQL's message for its place. PostgreSQL
// accepts a cast to a domain with constraints. Here the domain's later constraints would make old rows fail in every write.
// A copy of a stored text may have the casts that earlier releases accepted.
func (s storedValues) requireImmutable(e ir.Expr, message string) error {
	checksDomain := false
	ir.Walk(e, func(e ir.Expr) bool {
		call, ok := e.(*ir.Call)
		checksDomain = checksDomain || ok && call.Fn.Name == "helios.domain_value"
		return !checksDomain
	})
	switch {
	case checksDomain:
		return notYet("a cast to a domain with constraints in an index or a generated column", "Cast to the domain's base type.")
	case callsMutable(e), !s.kept && volatile(e):
		return types.Errorf("42P17", "%s", message)
	}
	return nil
}

// sessionReaders are the functions and keywords for which a shard has other values than a router's client.
var sessionReaders = []string{"current_user", "current_role", "user", "session_user", "getpgusername", "current_setting"}

// requireSessionless refuses in a cluster a generated column whose function reads the session although it is declared immutable.
func (s storedValues) requireSessionless(e ir.Expr) error {
	var reads string
	ir.Walk(e, func(e ir.Expr) bool {
		if call, ok := e.(*ir.Call); ok && ir.RoutineOf(call.Fn) != nil {
			for _, f := range s.cat().Called(ir.RoutineOf(call.Fn).Function) {
				if at := slices.IndexFunc(f.Calls, func(name string) bool { return slices.Contains(sessionReaders, name) }); at >= 0 {
					reads = f.Calls[at]
				}
			}
		}
		return reads == ""
	})
	if reads == "" || s.env.Alone || s.kept {
		return nil
	}
	return notYet("in a cluster, a generated column whose function reads "+reads, "Use a default or a trigger.")
}
