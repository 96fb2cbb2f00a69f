package tablecodec

import (
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// SummariesForIndex is SummariesFor with the columns that the entries of an index depend on.
func (t *Table) SummariesForIndex(cat *catalog.Catalog, x *catalog.Index) storage.Layout {
	if t.layout == 0 || t.Rel.PrimaryKey == nil {
		return 0
	}
	var attrs []int
	for _, k := range t.Rel.PrimaryKey.Keys { // an entry ends with them
		attrs = append(attrs, int(k.Column)-1)
	}
	env := IndexEnv(cat, t.Rel)
	for i := range x.Keys {
		if k := &x.Keys[i]; k.Column != 0 {
			attrs = append(attrs, int(k.Column)-1)
		} else if t.summariesAnswer(binder.BindExpr(k.ParsedExpr(), t.Rel, types.Type{}, env)) == 0 {
			return 0
		}
	}
	if x.WhereExpr() != nil && t.summariesAnswer(binder.BindExpr(x.WhereExpr(), t.Rel, types.T(types.BoolOID), env)) == 0 {
		return 0
	}
	return t.SummariesWith(attrs)
}

// SummariesForRule is SummariesFor with the columns that exec.NewRule tests, given the same column and constraint.
func (t *Table) SummariesForRule(column int16, constraint string, env binder.Env) storage.Layout {
	switch {
	case t.layout == 0:
		return 0
	case constraint == "" && column == 0:
		return t.summariesAnswer(binder.BindPartitionConstraint(t.Rel, env))
	case constraint == "": // NOT NULL
		return t.SummariesWith(nil)
	case column != 0:
		return t.SummariesWith([]int{int(column) - 1})
	}
	env.Kept = true
	for i := range t.Rel.Constraints {
		if c := &t.Rel.Constraints[i]; c.Name == constraint {
			return t.summariesAnswer(binder.BindExpr(c.CheckExpr(), t.Rel, types.T(types.BoolOID), env))
		}
	}
	return 0
}

// summariesAnswer is SummariesFor with the columns of an expression over a row, which may have failed to bind.
func (t *Table) summariesAnswer(e ir.Expr, err error) storage.Layout {
	if err != nil {
		return 0
	}
	var attrs []int
	ir.Walk(e, func(e ir.Expr) bool {
		switch e := e.(type) {
		case *ir.Column:
			if e.Index < len(t.Types) {
				attrs = append(attrs, e.Index)
			}
		case *ir.IsNull: // a summary shows whether a vector is NULL
			_, ofColumn := e.Arg.(*ir.Column)
			return !ofColumn
		}
		return true
	})
	return t.SummariesWith(attrs)
}
