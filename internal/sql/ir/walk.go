package ir

import "slices"

// MapArgs gives e with f applied to each direct argument; e itself when none changed.
// The plan inside a SubPlan is left alone: only its Args belong to the level of e.
func MapArgs(e Expr, f func(Expr) Expr) Expr {
	switch e := e.(type) {
	case *Call:
		if args, ok := MapList(e.Args, f); ok {
			return &Call{e.Fn, e.Op, args, e.Typ, e.Variadic}
		}
	case *And:
		if args, ok := MapList(e.Args, f); ok {
			return &And{args}
		}
	case *Or:
		if args, ok := MapList(e.Args, f); ok {
			return &Or{args}
		}
	case *Not:
		if arg := f(e.Arg); arg != e.Arg {
			return &Not{arg}
		}
	case *Once:
		if arg := f(e.Arg); arg != e.Arg {
			return &Once{e.Index, arg}
		}
	case *IsNull:
		if arg := f(e.Arg); arg != e.Arg {
			return &IsNull{arg, e.Not}
		}
	case *BoolTest:
		if arg := f(e.Arg); arg != e.Arg {
			return &BoolTest{arg, e.Test, e.Not}
		}
	case *IsDistinct:
		if l, r := f(e.Left), f(e.Right); l != e.Left || r != e.Right {
			return &IsDistinct{l, r, e.Eq, e.Not}
		}
	case *Coalesce:
		if args, ok := MapList(e.Args, f); ok {
			return &Coalesce{args, e.Typ}
		}
	case *MinMax:
		if args, ok := MapList(e.Args, f); ok {
			return &MinMax{e.Least, args, e.Typ}
		}
	case *NullIf:
		if l, r := f(e.Left), f(e.Right); l != e.Left || r != e.Right {
			return &NullIf{l, r, e.Eq}
		}
	case *AnyAll:
		if l, a := f(e.Left), f(e.Array); l != e.Left || a != e.Array {
			return &AnyAll{e.Op, e.Fn, e.All, l, a}
		}
	case *Cast:
		if arg := f(e.Arg); arg != e.Arg {
			return &Cast{arg, e.Typ, e.Explicit}
		}
	case *ArrayExpr:
		if elems, ok := MapList(e.Elems, f); ok {
			return &ArrayExpr{elems, e.Nested, e.Typ}
		}
	case *Row, *Field, *Case, *Subscript, *SubPlan:
		return mapWide(e, f)
	}
	return e
}

// mapWide is MapArgs for fields and for the expressions with arguments of several sorts.
func mapWide(e Expr, f func(Expr) Expr) Expr {
	optional := func(x Expr) Expr {
		if x == nil {
			return nil
		}
		return f(x)
	}
	switch e := e.(type) {
	case *Row:
		fields, changed := MapList(e.Fields, f)
		if present := optional(e.Present); changed || present != e.Present {
			return &Row{fields, e.Names, e.Typ, e.Named, present}
		}
	case *Field:
		if arg := f(e.Arg); arg != e.Arg {
			return &Field{arg, e.Index, e.Name, e.Typ}
		}
	case *Case:
		c := &Case{Whens: slices.Clone(e.Whens), Else: optional(e.Else), Typ: e.Typ}
		for i, w := range c.Whens {
			c.Whens[i] = When{f(w.Cond), f(w.Result)}
		}
		return c
	case *Subscript:
		c := &Subscript{Arg: f(e.Arg), Index: slices.Clone(e.Index), Typ: e.Typ}
		for i, x := range c.Index {
			c.Index[i] = SubscriptIndex{x.Slice, optional(x.Low), optional(x.High)}
		}
		return c
	case *SubPlan:
		c := *e
		c.Args, _ = MapList(e.Args, f)
		c.Left, _ = MapList(e.Left, f)
		return &c
	}
	return e
}

// MapList applies f to each element; changed tells whether any differs.
func MapList(list []Expr, f func(Expr) Expr) (out []Expr, changed bool) {
	out = list
	for i, x := range list {
		y := f(x)
		if y == x {
			continue
		}
		if !changed {
			out, changed = slices.Clone(list), true
		}
		out[i] = y
	}
	return out, changed
}

// Map rewrites an expression top down: where f gives a replacement and true, that
// stands, elsewhere Map goes on with the arguments.
func Map(e Expr, f func(Expr) (Expr, bool)) Expr {
	if e == nil {
		return nil
	}
	if r, ok := f(e); ok {
		return r
	}
	return MapArgs(e, func(x Expr) Expr { return Map(x, f) })
}

// Walk visits e and its arguments top down while f gives true. A SubPlan's Args and
// Left are visited, its plan is not.
func Walk(e Expr, f func(Expr) bool) {
	if e == nil || !f(e) {
		return
	}
	MapArgs(e, func(x Expr) Expr {
		Walk(x, f)
		return x
	})
}

// AnyExpr tells whether f holds for e or an argument of it, at any depth.
func AnyExpr(e Expr, f func(Expr) bool) bool {
	found := false
	Walk(e, func(x Expr) bool {
		found = found || f(x)
		return !found
	})
	return found
}

// ShiftColumns moves the columns of an expression by n.
func ShiftColumns(e Expr, n int) Expr {
	return Remap(e, func(i int) int { return i + n })
}

// Remap gives each column its new index.
func Remap(e Expr, index func(int) int) Expr {
	return Map(e, func(x Expr) (Expr, bool) {
		if c, ok := x.(*Column); ok {
			return &Column{index(c.Index), c.Typ, c.Name}, true
		}
		return nil, false
	})
}

// RemapAll is Remap for each expression of a list.
func RemapAll(list []Expr, index func(int) int) []Expr {
	out, _ := MapList(list, func(e Expr) Expr { return Remap(e, index) })
	return out
}

// RemapKeys is Remap for the expressions of sort keys. It returns a copy.
func RemapKeys(keys []SortKey, index func(int) int) []SortKey {
	out := slices.Clone(keys)
	for i := range out {
		out[i].Expr = Remap(out[i].Expr, index)
	}
	return out
}

// Substitute puts expressions in the place of columns.
func Substitute(e Expr, with []Expr) Expr {
	return Map(e, func(x Expr) (Expr, bool) {
		if c, ok := x.(*Column); ok {
			return with[c.Index], true
		}
		return nil, false
	})
}

// Conjuncts splits a condition at AND; nil gives none.
func Conjuncts(e Expr) []Expr {
	switch e := e.(type) {
	case nil:
		return nil
	case *And:
		var out []Expr
		for _, a := range e.Args {
			out = append(out, Conjuncts(a)...)
		}
		return out
	}
	return []Expr{e}
}

// Conjoin is the inverse of Conjuncts.
func Conjoin(list []Expr) Expr {
	switch len(list) {
	case 0:
		return nil
	case 1:
		return list[0]
	}
	return &And{list}
}

// ColumnsOf gives the set of input columns an expression reads.
func ColumnsOf(e Expr) map[int]bool {
	set := make(map[int]bool)
	Walk(e, func(x Expr) bool {
		if c, ok := x.(*Column); ok {
			set[c.Index] = true
		}
		return true
	})
	return set
}

// ReadsBetween tells whether every column that e reads lies in [low, high).
func ReadsBetween(e Expr, low, high int) bool {
	return !AnyExpr(e, func(x Expr) bool {
		c, ok := x.(*Column)
		return ok && (c.Index < low || c.Index >= high)
	})
}

// ReadsColumn reports whether an expression reads a column of its input row.
func ReadsColumn(e Expr) bool { return len(ColumnsOf(e)) > 0 }

// HasSubPlan reports whether an expression contains a subquery.
func HasSubPlan(e Expr) bool {
	return AnyExpr(e, func(x Expr) bool { _, ok := x.(*SubPlan); return ok })
}

// HasOuter reports whether an expression reads a value of the frame that it runs in.
func HasOuter(e Expr) bool {
	return AnyExpr(e, func(x Expr) bool { _, ok := x.(*Outer); return ok })
}

// SplitConds divides conditions in those for which f holds and the others.
func SplitConds(conds []Expr, f func(Expr) bool) (yes, no []Expr) {
	for _, c := range conds {
		if f(c) {
			yes = append(yes, c)
		} else {
			no = append(no, c)
		}
	}
	return yes, no
}
