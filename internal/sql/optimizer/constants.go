package optimizer

import (
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// restriction holds the conditions that compare one column with values: by their kind, the first of each.
// Each has the column as its first operand, at the position where it was found.
type restriction [restrictionKinds]ir.Expr

const (
	equalsValue = iota
	inList
	aboveValue
	belowValue
	restrictionKinds
)

// spreadRestrictions uses the keys of a join to carry restrictions from one side to the other:
// a.id = 7 AND b.aid = a.id gives b.aid = 7, by which b is found and routed.
func spreadRestrictions(n *ir.Join, w *ir.Budget) {
	if n.Lateral {
		return
	}
	toRight := n.Kind == ir.InnerJoin || n.Kind == ir.LeftJoin || n.Kind == ir.SemiJoin || n.Kind == ir.AntiJoin
	toLeft := n.Kind == ir.InnerJoin || n.Kind == ir.RightJoin || n.Kind == ir.SemiJoin
	var newLeft, newRight []ir.Expr
	for _, k := range n.Keys {
		l, lok := ir.Unrelabel(k.Left).(*ir.Column)
		r, rok := ir.Unrelabel(k.Right).(*ir.Column)
		if !lok || !rok || !sortsAlike(l, r) {
			continue
		}
		left, right := restrictionOf(n.Left, l.Index), restrictionOf(n.Right, r.Index)
		if toRight {
			newRight = append(newRight, left.beyond(right).on(r)...)
		}
		if toLeft {
			newLeft = append(newLeft, right.beyond(left).on(l)...)
		}
	}
	if len(newLeft) > 0 {
		n.Left = push(w, n.Left, newLeft)
	}
	if len(newRight) > 0 {
		n.Right = push(w, n.Right, newRight)
	}
}

// beyond returns the conditions that say more than those of another column.
func (r restriction) beyond(other restriction) (out restriction) {
	for kind, cond := range r {
		if other[kind] == nil {
			out[kind] = cond
		}
		if kind <= inList && (cond != nil || other[kind] != nil) { // later kinds add nothing
			break
		}
	}
	if r[aboveValue] == nil || r[belowValue] == nil { // an open range often spares little, yet an index would be used for it
		out[aboveValue], out[belowValue] = nil, nil
	}
	return out
}

// on returns the conditions for a column whose values compare alike.
func (r restriction) on(column *ir.Column) (conds []ir.Expr) {
	for _, cond := range r {
		switch c := cond.(type) {
		case *ir.Call:
			conds = append(conds, &ir.Call{Fn: comparing(c.Fn, c.Op, c.Args[0], column), Op: c.Op, Args: []ir.Expr{column, c.Args[1]}, Typ: ir.BoolType})
		case *ir.AnyAll:
			conds = append(conds, &ir.AnyAll{Op: c.Op, Fn: comparing(c.Fn, c.Op, c.Left, column), Left: column, Array: c.Array})
		}
	}
	return conds
}

// comparing returns the function of an operator whose first operand is replaced.
func comparing(fn *builtin.Func, op string, old ir.Expr, column *ir.Column) *builtin.Func {
	if old.Type().OID == column.Typ.OID || !ir.EqualByKey(types.Int8OID, column.Typ.OID) {
		return fn
	}
	return ir.Operation(types.Int8OID, op, nil, nil).(*ir.Call).Fn
}

// restrictionOf returns what a plan's conditions say of an output column.
func restrictionOf(n ir.Node, column int) (r restriction) {
	switch n := n.(type) {
	case *ir.Scan:
		r.add(n.Filter, column)
	case *ir.Filter:
		r = restrictionOf(n.Input, column)
		r.add(n.Cond, column)
	case *ir.Project:
		if c, ok := n.Exprs[column].(*ir.Column); ok {
			return restrictionOf(n.Input, c.Index)
		}
	case *ir.Aggregate:
		if column < len(n.Group) && n.Sets == nil {
			if c, ok := n.Group[column].(*ir.Column); ok {
				return restrictionOf(n.Input, c.Index)
			}
		}
	case *ir.Join:
		switch width := len(n.Left.Cols()); {
		case column < width && n.Kind != ir.RightJoin && n.Kind != ir.FullJoin:
			return restrictionOf(n.Left, column)
		case column >= width && (n.Kind == ir.InnerJoin || n.Kind == ir.RightJoin):
			return restrictionOf(n.Right, column-width)
		}
	}
	return r
}

func (r *restriction) add(cond ir.Expr, column int) {
	for _, c := range ir.Conjuncts(cond) {
		kind, normal := restricts(c, column)
		if normal != nil && r[kind] == nil {
			r[kind] = normal
		}
	}
}

// restricts returns the kind of a condition on a column and the condition with that column first, or nil.
func restricts(cond ir.Expr, column int) (kind int, normal ir.Expr) {
	isValue := func(e ir.Expr) bool { return !ir.ReadsColumn(e) && !ir.Immovable(e) && !ir.HasOuter(e) }
	switch c := cond.(type) {
	case *ir.AnyAll:
		if c.Op == "=" && !c.All && isColumn(column)(ir.Unrelabel(c.Left)) && isValue(c.Array) && ir.SameFamily(c.Left.Type().OID, types.ElemOf(c.Array.Type().OID)) {
			return inList, c
		}
	case *ir.Call:
		if len(c.Args) != 2 {
			return 0, nil
		}
		if c.Op == "=" && isColumn(column)(ir.Unrelabel(c.Args[1])) && c.Args[0].Type().OID == c.Args[1].Type().OID {
			c = &ir.Call{Fn: c.Fn, Op: c.Op, Args: []ir.Expr{c.Args[1], c.Args[0]}, Typ: ir.BoolType}
		}
		kind, compares := restrictionKind[c.Op]
		if compares && isColumn(column)(ir.Unrelabel(c.Args[0])) && isValue(c.Args[1]) && (kind == equalsValue || hashable(c)) {
			return kind, c
		}
	}
	return 0, nil
}

var restrictionKind = map[string]int{"=": equalsValue, ">": aboveValue, ">=": aboveValue, "<": belowValue, "<=": belowValue}
