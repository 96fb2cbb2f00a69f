package ir

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/types"
)

// Barrier stands above the rows of a security_barrier view, and only leakproof conditions cross it.
// It exists from binding until conditions have been pushed down. The optimizer then removes it, or
// replaces it with OFFSET 0, which holds on a shard that plans the fragment again.
type Barrier struct{ Input Node }

// Cols returns the columns of the input.
func (n *Barrier) Cols() []Col { return n.Input.Cols() }

// Inputs returns the input.
func (n *Barrier) Inputs() []Node { return []Node{n.Input} }

// IsFence reports whether a limit passes every row.
func IsFence(n *Limit) bool {
	offset, ok := n.Offset.(*Const)
	return ok && n.Count == nil && !offset.Value.IsNull() && offset.Value.AsInt() == 0
}

// Leakproof reports whether an expression reveals nothing about a row but by its value: no column
// can make it fail or reaches a user's code.
func Leakproof(e Expr) bool {
	return !Immovable(e) && !AnyExpr(e, func(x Expr) bool { return !LeakproofStep(x) && ReadsColumn(x) })
}

// LeakproofStep is Leakproof without regard to the arguments.
func LeakproofStep(e Expr) bool {
	switch e := e.(type) {
	case *Column, *And, *Or, *Not, *IsNull, *BoolTest, *Coalesce:
		return true
	case *Cast:
		return Unrelabel(e) != Expr(e)
	case *IsDistinct:
		return Listable(e.Left.Type().OID)
	case *AnyAll:
		return Mirrored[e.Op] != "" && Listable(e.Left.Type().OID)
	case *Call:
		return leakproofCall(e)
	}
	return false
}

// totalFunctions are built-in functions that succeed for all arguments, apart from comparisons.
var totalFunctions = []string{
	"lower", "upper", "starts_with", "ts_match_vq", "ts_match_qv",
	builtin.LocaleCase + "lower", builtin.LocaleCase + "upper", builtin.LocaleFolded,
	builtin.ASCIICase + "lower", builtin.ASCIICase + "upper", builtin.ASCIISubject,
	"jsonb_contains", "jsonb_exists", "jsonb_exists_any", "jsonb_exists_all", "jsonb_object_field", "jsonb_object_field_text",
}

func leakproofCall(e *Call) bool {
	if r := RoutineOf(e.Fn); r != nil {
		return r.Leakproof
	}
	switch e.Fn.Name {
	case "textlike", "texticlike": // a backslash at its end is an error only for the rows that reach it
		pattern, ok := e.Args[1].(*Const)
		return ok && !strings.HasSuffix(pattern.Value.AsText(), `\`)
	case builtin.SortKey:
		return hasValidSpec(e)
	case "arraycontains", "arraycontained", "arrayoverlap":
		return Listable(types.ElemOf(e.Args[0].Type().OID))
	}
	return Mirrored[e.Op] != "" && len(e.Args) == 2 && Listable(e.Args[0].Type().OID) || slices.Contains(totalFunctions, e.Fn.Name)
}

// hasValidSpec reports whether a call of builtin.SortKey, which a user may have written, cannot fail.
func hasValidSpec(call *Call) bool {
	spec, ok := call.Args[1].(*Const)
	if !ok || spec.Value.IsNull() {
		return false
	}
	_, err := collation.KeyerOf(spec.Value.AsText())
	return err == nil
}
