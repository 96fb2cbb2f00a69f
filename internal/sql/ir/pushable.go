package ir

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// Pushable tells whether shards can evaluate an expression and mean the same.
func Pushable(list ...Expr) bool {
	for _, e := range list {
		if e == nil {
			continue
		}
		ok := true
		Walk(e, func(x Expr) bool {
			switch x := x.(type) {
			case *SubPlan, *Outer:
				ok = false
			case *Field:
				_, known := x.Arg.(*InitValue)
				ok = ok && (known || types.IsComposite(x.Arg.Type().OID) && Pushable(x.Arg))
				return false
			case *Row:
				ok = ok && !x.Named // on its way it would lose the names
			case *IsNull:
				if row, is := x.Arg.(*Row); is { // has no use for them
					ok = ok && Pushable(row.Fields...)
					return false
				}
			case *Call:
				ok = ok && pushableCall(x) && x.Fn.Volatility != 'v' && !x.Fn.SRF && !isExtra(x.Fn.Name) && !(x.Fn.OfSession() && ReadsColumn(x))
			case *Cast: // it is sent as one that was written
				ok = ok && !((x.refuses() || x.names()) && ReadsColumn(x))
			}
			return ok
		})
		if !ok {
			return false
		}
	}
	return true
}

// isExtra tells an engine's own function: its name is qualified.
func isExtra(name string) bool { return slices.Contains([]byte(name), '.') }

// pushableCall reports whether a fragment for shards may contain a call of a user's function:
// shards run it, or the router sends its value.
func pushableCall(c *Call) bool {
	r := RoutineOf(c.Fn)
	switch {
	case r == nil:
		return true
	case c.Typ.OID == types.RecordOID || types.ElemOf(c.Typ.OID) == types.RecordOID || c.Typ.OID == types.VoidOID:
		return false
	}
	return r.OnShards || !ReadsColumn(c)
}

// NeedsRouter reports whether shards cannot evaluate an expression, even with the values of its frame.
func NeedsRouter(e Expr) bool { return e != nil && !Pushable(WithoutOuter(e)) }

// Listable tells whether an array can have values of a type, and these always compare.
func Listable(oid types.OID) bool {
	switch oid {
	case types.RecordOID, types.VectorOID, types.HalfvecOID, types.SparsevecOID:
		return false
	}
	return types.ArrayOf(oid) != 0 && !types.IsArray(oid) && !types.IsComposite(oid) // unnest would spread its fields
}

// WithoutOuter has constants in the place of what comes from outside.
func WithoutOuter(e Expr) Expr {
	if o, ok := e.(*Outer); ok {
		return &Const{types.Null, o.Type()}
	}
	return MapArgs(e, WithoutOuter)
}
