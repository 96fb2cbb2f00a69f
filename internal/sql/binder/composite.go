package binder

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A composite type has an OID, which tells its fields. The row of a table has the type record, and
// the binder follows its fields through expressions: see rowFields.

// compositeType finds a composite type, or the array type over it.
func compositeType(t sql.TypeName, cat *catalog.Catalog, searchPath []string) (typ types.Type, found bool, err error) {
	if cat == nil {
		return typ, false, nil
	}
	rel, err := cat.Resolve(searchPath, t.Name)
	switch {
	case err != nil || rel.RowType == 0, rel.Kind != catalog.KindComposite && types.LookupName(rel.Name) != nil:
		return typ, false, nil
	case !types.IsComposite(rel.RowType):
		return typ, true, types.Errorf("0A000", "the row type of %q is not supported here", rel.Name).
			WithHint("Create a new type with its fields by CREATE TYPE … AS (…).")
	case len(t.Mods) > 0:
		return typ, true, types.Errorf("42601", "type modifier is not allowed for type %q", rel.Name)
	case t.Dims > 0:
		return types.T(rel.RowType + 1), true, nil
	}
	return types.T(rel.RowType), true, nil
}

func compositeCols(c *types.Composite) []ir.Col {
	cols := make([]ir.Col, len(c.Names))
	for i, name := range c.Names {
		cols[i] = ir.Col{Name: name, Type: c.Types[i]}
	}
	return cols
}

// coerceFields casts the fields of a row constructor to those of a row type.
func coerceFields(k *block, row *ir.Row, to *types.Composite, context byte) (_ *ir.Row, err error) {
	if len(row.Fields) != len(to.Types) {
		return nil, types.Errorf("42846", "cannot cast type record to %s", to.Name).
			WithDetail("Input has %d columns instead of %d.", len(row.Fields), len(to.Types))
	}
	out := &ir.Row{Fields: slices.Clone(row.Fields), Names: to.Names, Typ: types.T(types.RecordOID), Named: row.Named, Present: row.Present}
	for i := 0; i < len(out.Fields) && err == nil; i++ {
		out.Fields[i], err = k.coerce(out.Fields[i], to.Types[i], context)
	}
	return out, err
}

// castToRow binds a cast to the row type of a table, or to an array of it. It returns nil if there
// is no such table.
func castToRow(k *block, e *sql.Cast) (ir.Expr, error) {
	if k.b.env.Catalog == nil || len(e.Type.Mods) > 0 {
		return nil, nil
	}
	if rel, err := k.b.env.Catalog.Resolve(k.b.env.SearchPath, e.Type.Name); err != nil || rel.Kind == catalog.KindIndex || rel.Kind == catalog.KindSequence {
		return nil, nil
	}
	rel, err := k.b.relation(e.Type.Name, e.Type.At)
	if err != nil {
		return nil, err
	}
	written := e.Arg
	if a, ok := written.(*sql.ArrayExpr); ok && len(a.Elems) == 0 {
		written = &sql.Literal{Kind: 's', Text: "{}", At: -1}
	}
	arg, err := k.exprAllowingSet(written)
	if err != nil {
		return nil, err
	}
	declared := rel.OID
	if e.Type.Dims > 0 {
		declared = catalog.DomainArray(declared)
	}
	domainFinder{k}.note(e, declared)
	return domainFinder{k}.asCheckedRow(arg, rel, e.Type.Dims > 0)
}

// asCheckedRow is asRow with the checks of the fields' domains.
func (f domainFinder) asCheckedRow(x ir.Expr, rel *catalog.Relation, array bool) (ir.Expr, error) {
	row, err := asRow(f.k, x, rel.Composite(), array)
	if err != nil {
		return nil, err
	}
	return f.checkedRow(row, x, rel)
}

// mayBeRow reports whether an expression is NULL or a row, which a cast can give a table's row type
// even if a built-in type has the table's name.
func mayBeRow(s *scope, e sql.Expr) bool {
	switch e := e.(type) {
	case *sql.Literal:
		return e.Kind == 'n'
	case *sql.ColumnRef:
		if e.Star {
			return true
		}
		c, _ := s.find(e.Parts)
		return c != nil && c.expr.Type().OID == types.RecordOID
	}
	_, row := e.(*sql.RowExpr)
	return row
}

// asRow converts a row or a text to the row type of a table, or to an array of it.
func asRow(k *block, x ir.Expr, to *types.Composite, array bool) (_ ir.Expr, err error) {
	if c, ok := x.(*ir.Const); ok && c.Value.IsNull() && !array {
		x = &ir.Row{Fields: slices.Repeat([]ir.Expr{ir.NullOf(types.T(types.UnknownOID))}, len(to.Types)), Present: ir.NullOf(ir.BoolType)}
	}
	if row, ok := x.(*ir.Row); ok && !array {
		if row, err = coerceFields(k, row, to, 'e'); err != nil {
			return nil, err
		}
		row.Named = true
		return row, nil
	}
	x = k.settle(x)
	from, result := x.Type().OID, types.RecordOID
	if array {
		if ir.IsStringType(from) {
			if x, err = k.explicit(x, types.T(types.ArrayOf(types.TextOID))); err != nil {
				return nil, err
			}
		}
		from, result = types.ElemOf(x.Type().OID), types.ArrayOf(result)
	}
	if !types.IsRow(from) && !ir.IsStringType(from) {
		return nil, types.Errorf("42846", "cannot cast type %s to %s", x.Type(), to.Name)
	}
	fn := builtin.RowConversion(to)
	fn.Name += "_" + strconv.Itoa(int(to.OID)) // expressions are compared by the names of their functions
	return &ir.Call{Fn: fn, Args: []ir.Expr{x}, Typ: types.T(result)}, nil
}

// elementFields returns the fields of the rows in an array, or nil if they are not known.
func elementFields(x ir.Expr) []ir.Col {
	if types.ElemOf(x.Type().OID) != types.RecordOID {
		return nil
	}
	switch x := x.(type) {
	case *ir.ArrayExpr:
		if !slices.ContainsFunc(x.Elems, func(e ir.Expr) bool { row, ok := e.(*ir.Row); return ok && !row.Named }) {
			return fieldsOfAll(x.Elems)
		}
	case *ir.Subscript:
		return elementFields(x.Arg)
	case *ir.Call:
		if r := ir.RoutineOf(x.Fn); r != nil {
			if rel, ok := r.Catalog.ByOID(r.Returns.Row); ok {
				return compositeCols(rel.Composite())
			}
		}
		return OutColumns(&ir.Call{Fn: x.Fn, Typ: types.T(types.RecordOID)})
	}
	return nil
}

// spreadsRows returns the fields of a function in FROM that yields whole rows as values, which the
// scan must spread into columns; nil for any other function.
func spreadsRows(x ir.Expr) []ir.Col {
	if !types.IsRow(x.Type().OID) {
		return nil
	}
	if call, ok := x.(*ir.Call); ok && len(call.Fn.Columns) > 0 && call.Fn.SRF {
		return nil
	}
	return rowFields(x)
}

// matchRows casts an anonymous row or an untyped literal to the composite type that it is compared with.
func matchRows(k *block, args []ir.Expr) (err error) {
	for i, x := range args {
		other := args[len(args)-1-i].Type()
		if oid := x.Type().OID; types.IsComposite(other.OID) && (oid == types.RecordOID || oid == types.UnknownOID) {
			args[i], err = k.implicit(x, other)
			return err
		}
	}
	return nil
}

// attributeCall binds name(row) as (row).name; nil if there is no such field.
func attributeCall(k collator, name sql.Name, args []ir.Expr) ir.Expr {
	if len(name) != 1 || len(args) != 1 {
		return nil
	}
	for i, c := range k.collated(rowFields(args[0]), args[0]) {
		if c.Name == name[0] {
			return k.selectField(args[0], i, c)
		}
	}
	return nil
}

// computedColumn binds table.name as name(table); nil if no user's function takes that row. A stored
// text cannot use this notation, which has no place for the function's schema.
func computedColumn(k *block, e *sql.ColumnRef) *scopeCol {
	if len(e.Parts) != 2 || k.b.env.Defines {
		return nil
	}
	x, err := routineCall(k, &sql.FuncCall{Name: e.Parts[1:], Args: []sql.Expr{&sql.ColumnRef{Parts: e.Parts[:1], Star: true, At: e.At}}, At: e.At})
	if x == nil || err != nil {
		return nil
	}
	return &scopeCol{name: e.Parts[1], expr: x}
}

// rowArguments reads the untyped literals that are passed for rows of tables.
func rowArguments(k *block, call *builtin.Call, args []ir.Expr) (err error) {
	for i, p := range ir.RoutineOf(call.Func).Passed() {
		if call.Order != nil {
			i = call.Order[i]
		}
		rel, ok := k.b.env.Catalog.ByOID(p.Row)
		if ok && err == nil && i >= 0 && i < len(args) && args[i].Type().OID == types.UnknownOID && !types.IsUserDefined(p.Type.OID) {
			args[i], err = domainFinder{k}.asCheckedRow(args[i], rel, types.IsArray(call.Args[i]))
		}
	}
	return err
}

func isStar(e sql.Expr) bool {
	ref, isRef := e.(*sql.ColumnRef)
	field, isField := e.(*sql.Field)
	return isRef && ref.Star || isField && field.Star
}

// expandStars replaces name.* and (row).* in lists of VALUES by their fields.
func expandStars(k *block, lists [][]sql.Expr) ([][]sql.Expr, error) {
	if !slices.ContainsFunc(lists, func(list []sql.Expr) bool { return slices.ContainsFunc(list, isStar) }) {
		return lists, nil
	}
	out := make([][]sql.Expr, len(lists))
	for i, list := range lists {
		for _, e := range list {
			if !isStar(e) {
				out[i] = append(out[i], e)
				continue
			}
			row, err := k.expr(e)
			if err != nil {
				return nil, err
			}
			if f, ok := e.(*sql.Field); ok {
				e = f.Arg
			}
			fields := k.fieldsOf(e, row)
			if len(fields) == 0 {
				return nil, types.Errorf("42809", "type %s is not composite", row.Type())
			}
			for j, c := range fields {
				if slices.ContainsFunc(fields[:j], func(other ir.Col) bool { return other.Name == c.Name }) {
					return nil, types.Errorf("42702", "column reference %q is ambiguous", c.Name)
				}
				out[i] = append(out[i], &sql.Field{Arg: e, Name: c.Name, At: -1})
			}
		}
	}
	return out, nil
}
