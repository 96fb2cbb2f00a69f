package ddl

import (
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
