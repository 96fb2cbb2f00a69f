package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// rowOfStar is t.* as one value: the row of a FROM item.
func (k *block) rowOfStar(e *sql.ColumnRef) (*scopeCol, error) {
	if len(e.Parts) == 0 {
		return nil, types.Errorf("42601", "row expansion via \"*\" is not supported here").At(int(e.At) + 1)
	}
	t, err := k.scope.table(e.Parts)
	if err != nil {
		return nil, err
	}
	if t != nil {
		row := t.row()
		row.read()
		return row, nil
	}
	c, err := k.resolve(e.Parts)
	c, err = columnOrVariable(k, e.Parts, c, err)
	if err == nil && c == nil {
		err = k.noTable(e.Parts)
	}
	return c, errorAt(err, e.At)
}

// outerStar expands t.* of a table around the query.
func (k *block) outerStar(ref *sql.ColumnRef) ([]target, error) {
	c, err := k.frame.outer(ref.Parts)
	if c == nil {
		c, err = columnOrVariable(k, ref.Parts, c, err)
	}
	if err != nil {
		return nil, err
	}
	var row *ir.Row
	if c != nil {
		row, _ = c.expr.(*ir.Row)
	}
	if row == nil || len(row.Fields) != len(c.row) {
		return nil, k.noTable(ref.Parts)
	}
	cols := slices.Clone(c.row)
	for i := range cols {
		cols[i].expr = row.Fields[i]
	}
	return k.starTargets(ref, cols), nil
}

// rowQuery binds (a, b) op (SELECT …): the comparison is computed over the subquery's row,
// and is NULL when there is none.
func (k *block) rowQuery(op, schema string, row *sql.RowExpr, q *sql.Select) (ir.Expr, error) {
	s, err := k.subPlan(q) // first, as PostgreSQL infers the types of parameters
	if err != nil {
		return nil, err
	}
	left, err := k.exprs(row.Fields)
	if err == nil {
		err = rowWidth(len(s.Plan.Cols()), len(left))
	}
	if err != nil {
		return nil, err
	}
	s.Kind, s.Typ = ir.ScalarPlan, ir.BoolType
	return s, k.compareRow(op, schema, left, s)
}

func rowWidth(columns, fields int) error {
	switch {
	case columns < fields:
		return types.Errorf("42601", "subquery has too few columns")
	case columns > fields:
		return types.Errorf("42601", "subquery has too many columns")
	}
	return nil
}

// quantifiedRow binds (a, b) < ANY (SELECT …) and its like: true op ANY of the
// comparisons with each row.
func (k *block) quantifiedRow(op, schema string, all bool, left []ir.Expr, s *ir.SubPlan) (ir.Expr, error) {
	if err := k.compareRow(op, schema, left, s); err != nil {
		return nil, err
	}
	eq, err := k.operator("=", "pg_catalog", &ir.Const{Value: types.Bool(true), Typ: ir.BoolType}, &ir.Column{Index: 0, Typ: ir.BoolType, Name: "compared"})
	if err != nil {
		return nil, err
	}
	call := eq.(*ir.Call)
	s.Kind, s.Typ, s.Op = ir.AnyPlan, ir.BoolType, "="
	if all {
		s.Kind = ir.AllPlan
	}
	s.Left, s.Fns = call.Args[:1], append(s.Fns, call.Fn)
	return s, nil
}

// compareRow puts over a subquery's plan the comparison of each row with left, whose
// fields become arguments of the plan.
func (k *block) compareRow(op, schema string, left []ir.Expr, s *ir.SubPlan) error {
	outer := make([]ir.Expr, len(left))
	for i, x := range left {
		x = k.settle(x)
		outer[i] = &ir.Outer{Index: len(s.Args), Typ: x.Type(), Name: ir.ColumnName(x)}
		s.Args = append(s.Args, x)
	}
	var right []ir.Expr
	for i, c := range s.Plan.Cols() {
		right = append(right, &ir.Column{Index: i, Typ: c.Type, Name: c.Name})
	}
	x, err := k.rowCompare(op, schema, outer, right)
	if err == nil {
		s.Plan = &ir.Project{Input: s.Plan, Exprs: []ir.Expr{x}, Columns: []ir.Col{{Name: "compared", Type: ir.BoolType}}}
	}
	return err
}
