package ir

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// OwnInfluence returns what one cast or call of a built-in function depends on, apart from its arguments.
func OwnInfluence(e Expr) builtin.Influence {
	switch e := e.(type) {
	case *Cast:
		if row, ok := e.Arg.(*Row); ok && IsStringType(e.Typ.OID) {
			var found builtin.Influence
			for _, field := range row.Fields {
				found |= OwnInfluence(&Cast{Arg: field, Typ: e.Typ})
			}
			return found
		}
		return builtin.CastInfluence(e.Arg.Type().OID, e.Typ.OID)
	case *Call:
		if e.Fn.Routine == nil {
			return e.Fn.Influence(TypeOIDs(e.Args))
		}
	}
	return 0
}

// Influences returns what an immutable expression depends on apart from its row. It is certain for casts and built-in
// functions. A user's routine is not bound yet, so what it may depend on is suspected from its signature and text.
func Influences(e Expr) (certain, suspected builtin.Influence) {
	if e == nil {
		return 0, 0
	}
	Walk(e, func(x Expr) bool {
		certain |= OwnInfluence(x)
		if call, ok := x.(*Call); ok && RoutineOf(call.Fn) != nil {
			suspected |= routineInfluence(call)
		}
		return true
	})
	return certain, suspected
}

func routineInfluence(call *Call) builtin.Influence {
	r := RoutineOf(call.Fn)
	found := builtin.InputInfluence(call.Typ.OID)
	for _, t := range TypeOIDs(call.Args) {
		found |= builtin.OutputInfluence(t)
	}
	found &= builtin.BySettings
	if slices.ContainsFunc(r.Settings, func(s catalog.Setting) bool { return strings.EqualFold(s.Name, "timezone") }) {
		found &^= builtin.ByZone
	}
	for _, f := range r.Catalog.Called(r.Function) {
		found |= builtin.SourceInfluence(f.Source, TypeOIDs(call.Args))
	}
	return found
}

// Rounding returns what makes an expression unfit as a key of a B-tree, whose very bits readers and writers compute again.
func Rounding(x *catalog.Index) builtin.Influence {
	if x.FixedRounding {
		return builtin.ByProcessor
	}
	return builtin.ByProcessor | builtin.ByRelease
}
