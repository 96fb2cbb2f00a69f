package filterterm

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A filter may test the members of a list by a subquery: EXISTS (SELECT FROM jsonb_array_elements(m -> 'k') x WHERE …).
// A field passes through arrays, so what the subquery's conditions say of one member, they say of the list's field.

// memberRows describes the rows of a subquery over the members of one list. Its expressions have the member as one more
// column of the scan, which its reader knows.
type memberRows struct {
	reader     reader
	columns    []ir.Expr
	conditions []ir.Expr // true for each row
}

// impliedBySubquery returns what follows from EXISTS, IN or = ANY over the members of a list.
func (r reader) impliedBySubquery(s *ir.SubPlan) (out conjunction) {
	isIn := s.Kind == ir.AnyPlan && s.Op == "=" && len(s.Left) == 1 && ir.RoutineOf(s.Fns[0]) == nil
	if !isIn && s.Kind != ir.ExistsPlan {
		return nil
	}
	rows, ok := r.memberRowsOf(s.Plan, s.Args)
	if !ok {
		return nil
	}
	if isIn {
		out = rows.reader.compared(s.Left[0], rows.columns[0])
	}
	for _, cond := range rows.conditions {
		out = out.and(rows.reader.implied(cond))
	}
	return out
}

// memberRowsOf describes a subquery's plan, given the expressions that it gets from the row.
func (r reader) memberRowsOf(n ir.Node, args []ir.Expr) (rows memberRows, ok bool) {
	switch n := n.(type) {
	case *ir.FuncScan:
		return r.expansion(n, args)
	case *ir.Limit:
		return r.memberRowsOf(n.Input, args)
	case *ir.Filter:
		if rows, ok = r.memberRowsOf(n.Input, args); ok {
			rows.conditions = append(rows.conditions, inScan(n.Cond, rows.columns, args))
		}
	case *ir.Project:
		if rows, ok = r.memberRowsOf(n.Input, args); ok {
			columns := make([]ir.Expr, len(n.Exprs))
			for i, e := range n.Exprs {
				columns[i] = inScan(e, rows.columns, args)
			}
			rows.columns = columns
		}
	}
	return rows, ok
}

// expansion describes the scan of a function that returns the members of a JSON list or an array column.
func (r reader) expansion(n *ir.FuncScan, args []ir.Expr) (_ memberRows, ok bool) {
	call, ok := n.Funcs[0].(*ir.Call)
	if !ok || len(n.Cols()) != 1 || len(call.Args) != 1 || ir.RoutineOf(call.Fn) != nil {
		return memberRows{}, false
	}
	member, ok := r.operandOf(inScan(call.Args[0], nil, args))
	switch name := call.Fn.Name; {
	case !ok:
	case name == "json_array_elements", name == "jsonb_array_elements":
		ok = member.form == document
	case name == "json_array_elements_text", name == "jsonb_array_elements_text":
		ok, member.form = member.form == document, scalar
	default:
		ok = name == "unnest" && member.form == stored && types.IsArray(member.typ)
		member.typ, member.form = types.ElemOf(member.typ), element
	}
	column := &ir.Column{Index: len(r.scan.Attrs) + len(r.members), Typ: n.Cols()[0].Type}
	r.members = append(slices.Clip(r.members), member)
	return memberRows{reader: r, columns: []ir.Expr{column}}, ok
}

// inScan rewrites an expression of a subquery, which reads some columns and arguments, as one over the scan's row.
func inScan(e ir.Expr, columns, args []ir.Expr) ir.Expr {
	return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		switch x := x.(type) {
		case *ir.Column:
			return columns[x.Index], true
		case *ir.Outer:
			return args[x.Index], true
		}
		return nil, false
	})
}
