package ir

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// Implied tells whether a condition holds for every row that satisfies the filter, as far as
// simple means see: a partial index has all these rows then.
func Implied(cond, filter Expr) bool {
	given := Conjuncts(filter)
	return !slices.ContainsFunc(Conjuncts(cond), func(c Expr) bool {
		return !slices.ContainsFunc(given, func(g Expr) bool { return implies(g, c) })
	})
}

// implies tells whether c is true wherever g is.
func implies(g, c Expr) bool {
	g, c = BareCondition(g), BareCondition(c)
	if Key(g) == Key(c) {
		return true
	}
	if or, ok := g.(*Or); ok {
		return !slices.ContainsFunc(or.Args, func(arm Expr) bool { return !Implied(c, arm) })
	}
	switch c := c.(type) {
	case *Or:
		return slices.ContainsFunc(c.Args, func(arm Expr) bool { return Implied(arm, g) })
	case *IsNull:
		return c.Not && !types.IsRow(c.Arg.Type().OID) && needs(g, Key(c.Arg))
	}
	x, ok := comparisonOf(c)
	if !ok {
		return false
	}
	y, ok := comparisonOf(g)
	return ok && x.key == y.key && y.within(x)
}

// BareCondition drops what a condition says more than its expression: x = true, x IS TRUE.
func BareCondition(e Expr) Expr {
	switch x := e.(type) {
	case *BoolTest:
		if x.Test == "true" && !x.Not {
			return BareCondition(x.Arg)
		}
	case *Call:
		if x.Op != "=" || len(x.Args) != 2 {
			return e
		}
		for i, a := range x.Args {
			if c, ok := a.(*Const); ok && c.Typ.OID == types.BoolOID && !c.Value.IsNull() {
				if c.Value.AsBool() {
					return BareCondition(x.Args[1-i])
				}
				return &Not{x.Args[1-i]}
			}
		}
	}
	return e
}

// needs tells whether an expression is NULL when the one of that key is: strict functions
// over it are.
func needs(e Expr, key string) bool {
	if Key(e) == key {
		return true
	}
	switch x := e.(type) {
	case *Call:
		return x.Fn.Strict && slices.ContainsFunc(x.Args, func(a Expr) bool { return needs(a, key) })
	case *Cast:
		return needs(x.Arg, key)
	case *AnyAll:
		return !x.All && x.Fn.Strict && needs(x.Left, key)
	}
	return false
}

// comparison is an expression compared with constants: with any of them, of several.
type comparison struct {
	key    string
	op     string
	values []types.Value
}

// comparisonOf reads a condition as a comparison in the order of types.Compare.
func comparisonOf(e Expr) (c comparison, ok bool) {
	var typ types.OID
	switch x := e.(type) {
	case *Call:
		if len(x.Args) != 2 {
			return c, false
		}
		l, r, op := x.Args[0], x.Args[1], x.Op
		if _, isConst := l.(*Const); isConst {
			l, r, op = r, l, Mirrored[op]
		}
		v, isConst := r.(*Const)
		if !isConst || v.Value.IsNull() || Mirrored[op] == "" {
			return c, false
		}
		c, typ = comparison{Key(Unrelabel(l)), op, []types.Value{v.Value}}, v.Typ.OID
	case *AnyAll:
		v, isConst := x.Array.(*Const)
		if !isConst || v.Value.IsNull() || x.All || x.Op != "=" {
			return c, false
		}
		for _, elem := range v.Value.AsArray().Elems {
			if !elem.IsNull() {
				c.values = append(c.values, elem)
			}
		}
		c.key, c.op, typ = Key(Unrelabel(x.Left)), "=", types.ElemOf(v.Typ.OID)
	}
	switch typ {
	case 0, types.BPCharOID, types.PGLSNOID, types.XID8OID, types.RecordOID: // which compare otherwise
		return c, false
	}
	return c, true
}

// Mirrored are the comparisons that an index knows, with the sides changed.
var Mirrored = map[string]string{"=": "=", "<>": "<>", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

// within tells whether every value that satisfies c satisfies x.
func (c comparison) within(x comparison) bool {
	return !slices.ContainsFunc(c.values, func(v types.Value) bool {
		return !slices.ContainsFunc(x.values, func(w types.Value) bool {
			return v.Kind() == w.Kind() && follows(c.op, x.op, types.Compare(v, w))
		})
	})
}

// follows tells whether a <op> v gives a <wanted> w, where v compares with w as order says.
func follows(op, wanted string, order int) bool {
	switch op {
	case "=":
		return map[string]bool{"=": order == 0, "<>": order != 0, "<": order < 0, "<=": order <= 0, ">": order > 0, ">=": order >= 0}[wanted]
	case "<>":
		return wanted == "<>" && order == 0
	case "<":
		return (wanted == "<" || wanted == "<=" || wanted == "<>") && order <= 0
	case "<=":
		return wanted == "<=" && order <= 0 || (wanted == "<" || wanted == "<>") && order < 0
	case ">":
		return (wanted == ">" || wanted == ">=" || wanted == "<>") && order >= 0
	case ">=":
		return wanted == ">=" && order >= 0 || (wanted == ">" || wanted == "<>") && order > 0
	}
	return false
}
