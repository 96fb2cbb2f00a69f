package binder

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

func (k *block) row(e *sql.RowExpr) (ir.Expr, error) {
	r := &ir.Row{Typ: types.T(types.RecordOID)}
	for _, f := range e.Fields {
		if isStar(f) {
			var cols []target
			var err error
			if ref, ok := f.(*sql.ColumnRef); ok {
				cols, err = k.star(ref)
			} else {
				cols, err = k.fieldStar(f.(*sql.Field))
			}
			if err != nil {
				return nil, errorAt(err, sql.At(f.Pos()))
			}
			for _, c := range cols {
				r.Fields = append(r.Fields, c.expr)
				r.Names = append(r.Names, "f"+strconv.Itoa(len(r.Names)+1))
			}
			continue
		}
		x, err := k.exprAllowingSet(f)
		if err != nil {
			return nil, err
		}
		r.Fields = append(r.Fields, x)
		r.Names = append(r.Names, "f"+strconv.Itoa(len(r.Names)+1))
	}
	return r, nil
}

// isName tells a constant text that is no number.
func isName(x ir.Expr) bool {
	c, ok := x.(*ir.Const)
	return ok && c.Value.Kind() == types.KindText && strings.Trim(c.Value.AsText(), "+-0123456789 \t\r\n") != ""
}

// field binds (row).name.
func (k *block) field(e *sql.Field) (ir.Expr, error) {
	if e.Star { // as a value the row is the value itself
		return k.exprAllowingSet(e.Arg)
	}
	arg, err := k.exprAllowingSet(e.Arg)
	if err != nil {
		return nil, err
	}
	fields := k.fieldsOf(e.Arg, arg)
	if len(fields) == 0 && arg.Type().OID != types.RecordOID {
		return nil, types.Errorf("42809", "column notation .%s applied to type %s, which is not a composite type",
			e.Name, arg.Type().OID.Name())
	}
	k.b.env.Meanings.tracing().field(e, e.Arg, e.Name, arg, fields)
	i := slices.IndexFunc(fields, func(c ir.Col) bool { return c.Name == e.Name })
	if i < 0 {
		return nil, types.Errorf("42703", "could not identify column %q in record data type", e.Name)
	}
	domainFinder{k}.note(e, fields[i].Domain)
	return collator{k}.selectField(arg, i, fields[i]), nil
}

// fieldsOf are the fields of a row value as far as the expression tells.
func (k *block) fieldsOf(e sql.Expr, x ir.Expr) []ir.Col {
	return domainFinder{k}.withFieldDomains(collator{k}.fieldsOf(e, x), x)
}

func (c collator) fieldsOf(e sql.Expr, x ir.Expr) []ir.Col {
	if types.IsArray(x.Type().OID) {
		return nil
	}
	if isCallOf(x, builtin.HeldValue) {
		return c.origin(x)
	}
	if ref, ok := e.(*sql.ColumnRef); ok {
		if col, err := c.resolve(ref.Parts); err == nil && col != nil && len(col.from.Fields) > 0 {
			return col.from.Fields
		}
	}
	if s, ok := x.(*ir.SetRef); ok {
		x = c.sets[s.Index]
	}
	return c.collated(rowFields(x), x)
}

// rowFields gives the fields of a record, nil if they are not known.
func rowFields(x ir.Expr) []ir.Col {
	if c := types.CompositeOf(x.Type().OID); c != nil {
		return compositeCols(c)
	}
	if types.IsArray(x.Type().OID) {
		return nil
	}
	switch x := x.(type) {
	case *ir.Subscript:
		return elementFields(x.Arg)
	case *ir.Row:
		cols := make([]ir.Col, len(x.Fields))
		for i, f := range x.Fields {
			cols[i] = ir.Col{Name: x.Names[i], Type: f.Type()}
		}
		return cols
	case *ir.Call:
		if x.Fn.Name == "unnest" && x.Fn.Routine == nil && len(x.Fn.Columns) == 0 {
			return elementFields(x.Args[0])
		}
		return OutColumns(x)
	case *ir.Case:
		var results []ir.Expr
		for _, w := range x.Whens {
			results = append(results, w.Result)
		}
		return fieldsOfAll(append(results, x.Else))
	case *ir.Coalesce:
		return fieldsOfAll(x.Args)
	case *ir.MinMax:
		return fieldsOfAll(x.Args)
	case *ir.SubPlan:
		if x.Kind == ir.ScalarPlan {
			return x.Plan.Cols()[0].Fields
		}
	}
	return nil
}

// fieldsOfAll gives the fields of records that stand for one another, nil if they differ.
func fieldsOfAll(list []ir.Expr) []ir.Col {
	var out []ir.Col
	for _, x := range list {
		if c, ok := x.(*ir.Const); x == nil || ok && c.Value.IsNull() {
			continue
		}
		fields := rowFields(x)
		if fields == nil || out != nil && !sameFields(out, fields) {
			return nil
		}
		out = fields
	}
	return out
}
