package filterterm

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Of returns the terms that a scan's filter implies, at most one for each field. evaluate computes an expression that
// reads no column, such as a parameter. Of ignores its errors, which testing the rows will report.
func Of(scan *ir.Scan, evaluate func(ir.Expr) (types.Value, error)) []Term {
	if scan.Filter == nil {
		return nil
	}
	r := reader{scan: scan, evaluate: evaluate}
	return slices.DeleteFunc(r.implied(scan.Filter), func(t Term) bool { return t.Field.Column < 0 })
}

// conjunction is terms that all hold, at most one for each field. An empty one says nothing.
type conjunction []Term

// never returns what follows from a condition that is true for no row.
func never() conjunction { return conjunction{{Field: Field{Column: -1}}} }

func oneOf(f Field, keys []Key) conjunction { return conjunction{{f, distinct(keys)}} }

func (c conjunction) impossible() bool {
	return slices.ContainsFunc(c, func(t Term) bool { return len(t.Keys) == 0 })
}

func (c conjunction) index(f Field) int {
	return slices.IndexFunc(c, func(t Term) bool { return t.Field == f })
}

// termsMax bounds a conjunction, whose operations take quadratic time.
const termsMax = 16

// and returns what holds if both do, and may overwrite c. Of two terms of one field it keeps the shorter, and not their
// intersection, because a row may have a value of each.
func (c conjunction) and(other conjunction) conjunction {
	for _, t := range other {
		if i := c.index(t.Field); i < 0 && len(c) < termsMax {
			c = append(c, t)
		} else if i >= 0 && len(t.Keys) < len(c[i].Keys) {
			c[i] = t
		}
	}
	return c
}

// anyOf returns what holds if one of the alternatives does.
func anyOf(alternatives ...conjunction) (out conjunction) {
	if alternatives = slices.DeleteFunc(alternatives, conjunction.impossible); len(alternatives) == 0 {
		return never()
	}
	for _, t := range alternatives[0] {
		if slices.ContainsFunc(alternatives, func(c conjunction) bool { return c.index(t.Field) < 0 }) {
			continue
		}
		var keys []Key
		for _, c := range alternatives {
			keys = append(keys, c[c.index(t.Field)].Keys...)
		}
		out = append(out, Term{t.Field, distinct(keys)})
	}
	return out
}

// reader finds the terms in the expressions of one scan.
type reader struct {
	scan     *ir.Scan
	evaluate func(ir.Expr) (types.Value, error)
	members  []operand // of the enclosing subqueries; they are the columns after the scan's
}

// constant returns the value of an expression that is the same for all rows, and whose evaluation has no effect.
func (r reader) constant(e ir.Expr) (_ types.Value, ok bool) {
	if ir.ReadsColumn(e) || ir.Immovable(e) || ir.RunsStatements(e) {
		return types.Null, false
	}
	v, err := r.evaluate(unshared(e))
	return v, err == nil
}

// unshared returns an expression without the marks of ir.Once, which mean something only inside their CASE.
func unshared(e ir.Expr) ir.Expr {
	return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		if once, ok := x.(*ir.Once); ok {
			return unshared(once.Arg), true
		}
		return nil, false
	})
}

// implied returns what holds for a row if a condition is true for it.
func (r reader) implied(cond ir.Expr) (out conjunction) {
	if v, ok := r.constant(cond); ok && v.IsTrue() {
		return nil
	} else if ok {
		return never()
	}
	switch e := cond.(type) {
	case *ir.And:
		for _, arg := range e.Args {
			out = out.and(r.implied(arg))
		}
		return out
	case *ir.Or:
		arms := make([]conjunction, len(e.Args))
		for i, arg := range e.Args {
			arms[i] = r.implied(arg)
		}
		return anyOf(arms...)
	case *ir.Case:
		return r.impliedByCase(e)
	case *ir.BoolTest:
		if e.Test == "true" && !e.Not {
			return r.implied(e.Arg)
		}
	case *ir.Not:
		return r.equal(e.Arg, types.BoolOID, types.Bool(false))
	case *ir.Column, *ir.Cast:
		return r.equal(e, types.BoolOID, types.Bool(true))
	case *ir.IsDistinct:
		if e.Not && ir.RoutineOf(e.Eq) == nil {
			if out = r.compared(e.Left, e.Right); !out.impossible() { // otherwise it asks for NULL
				return out
			}
		}
	case *ir.AnyAll:
		if e.Op == "=" && !e.All && ir.RoutineOf(e.Fn) == nil {
			return r.impliedByAny(e)
		}
	case *ir.SubPlan:
		return r.impliedBySubquery(e)
	case *ir.Call:
		if ir.RoutineOf(e.Fn) == nil && len(e.Args) >= 2 {
			return r.impliedByCall(e)
		}
	}
	return nil
}

// impliedByCase covers a choice by a parameter, and the guard behind which row security tests a condition.
func (r reader) impliedByCase(e *ir.Case) conjunction {
	var arms []conjunction
	for _, when := range e.Whens {
		if v, ok := r.constant(when.Cond); !ok {
			arms = append(arms, r.implied(when.Cond).and(r.implied(when.Result)))
		} else if v.IsTrue() {
			return anyOf(append(arms, r.implied(when.Result))...)
		}
	}
	if e.Else != nil {
		arms = append(arms, r.implied(e.Else))
	}
	return anyOf(arms...)
}

func (r reader) impliedByAny(e *ir.AnyAll) conjunction {
	if list, ok := r.constant(e.Array); ok {
		return r.equal(e.Left, types.ElemOf(e.Array.Type().OID), elements(list)...)
	}
	if v, ok := r.constant(e.Left); ok {
		return r.hasElement(e.Array, e.Left.Type().OID, []types.Value{v})
	}
	return nil
}

func (r reader) impliedByCall(e *ir.Call) conjunction {
	left, right := e.Args[0], e.Args[1]
	switch e.Fn.Name {
	case "jsonb_contains":
		return r.containsJSON(left, right)
	case "jsonb_contained":
		return r.containsJSON(right, left)
	case "jsonb_exists", "jsonb_exists_any", "jsonb_exists_all":
		return r.hasKey(left, right, e.Fn.Name == "jsonb_exists_all")
	case "jsonb_path_match", "jsonb_path_match_opr", "jsonb_path_match_tz":
		return r.matchesPath(e.Args, true)
	case "jsonb_path_exists", "jsonb_path_exists_opr", "jsonb_path_exists_tz":
		return r.matchesPath(e.Args, false)
	case "arraycontains":
		return r.sharesElements(left, right, true)
	case "arraycontained":
		return r.sharesElements(right, left, true)
	case "arrayoverlap":
		return r.sharesElements(left, right, false).and(r.sharesElements(right, left, false))
	}
	if e.Op != "=" {
		return nil
	}
	if bare := ir.BareCondition(e); bare != ir.Expr(e) {
		return r.implied(bare)
	}
	return r.compared(left, right)
}

// compared returns what follows from a = b.
func (r reader) compared(a, b ir.Expr) conjunction {
	if !ir.ReadsColumn(a) {
		a, b = b, a
	}
	if v, ok := r.constant(b); ok {
		return r.equal(a, b.Type().OID, v)
	}
	return nil
}

// equal returns what follows if an expression equals one of some values of a type.
func (r reader) equal(e ir.Expr, typ types.OID, values ...types.Value) conjunction {
	if o, ok := r.operandOf(e); ok {
		return o.oneOf(typ, values)
	}
	return nil
}

// sharesElements returns what follows if an array has all elements of a list, or any of them.
func (r reader) sharesElements(array, list ir.Expr, all bool) conjunction {
	v, ok := r.constant(list)
	wanted := elements(v)
	if !ok || len(wanted) == 0 {
		return nil
	}
	if all {
		wanted = wanted[:1]
	}
	return r.hasElement(array, types.ElemOf(list.Type().OID), wanted)
}

// hasElement returns what follows if an array column has one of some values of a type.
func (r reader) hasElement(array ir.Expr, typ types.OID, values []types.Value) conjunction {
	o, ok := r.operandOf(array)
	if !ok || o.form != stored {
		return nil
	}
	o.typ = types.ElemOf(o.typ)
	return o.oneOf(typ, values)
}

// elements returns those of an array, which may be NULL, or else the value itself.
func elements(v types.Value) []types.Value {
	if v.Kind() == types.KindArray {
		return v.AsArray().Elems
	}
	return []types.Value{v}
}
