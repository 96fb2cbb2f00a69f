package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// formerLength returns the common type of some values as release 0.6.0 chooses it, if Env.FormerLengths asks for that:
// character(n) keeps its n beside literals that fit it.
func formerLength(env *Env, common types.Type, list []types.Type, values []ir.Expr) types.Type {
	if !env.FormerLengths || common.OID != types.BPCharOID {
		return common
	}
	typed := slices.Compact(slices.DeleteFunc(slices.Clone(list), func(t types.Type) bool { return t.OID == types.UnknownOID }))
	long := func(x ir.Expr) bool {
		c, ok := x.(*ir.Const)
		if !ok || c.Typ.OID != types.UnknownOID || c.Value.IsNull() {
			return false
		}
		_, err := types.Coerce(c.Value, typed[0], false)
		return err != nil
	}
	if len(typed) != 1 || slices.ContainsFunc(values, long) {
		return common
	}
	return typed[0]
}

// outputExprs returns the expressions that coerceOutput converts for column i.
func outputExprs(n ir.Node, i int) []ir.Expr {
	switch n := n.(type) {
	case *ir.Project:
		return []ir.Expr{n.Exprs[i]}
	case *ir.Values:
		out := make([]ir.Expr, len(n.Rows))
		for r, row := range n.Rows {
			out[r] = row[i]
		}
		return out
	case *ir.Limit:
		return outputExprs(n.Input, i)
	}
	return nil
}
