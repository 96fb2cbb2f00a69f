package ir

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Key writes an expression so that two expressions with equal keys are the same: what
// GROUP BY and ORDER BY look for in a select list.
func Key(e Expr) string {
	var b strings.Builder
	WriteKey(&b, e, false)
	return b.String()
}

// WriteKey writes the key of an expression. With byAddress a vector is written as its address.
func WriteKey(b *strings.Builder, e Expr, byAddress bool) {
	typ := e.Type()
	switch e := e.(type) {
	case *Const:
		writeConstKey(b, e, byAddress)
	case *Param:
		fmt.Fprintf(b, "$%d", e.N)
	case *Column:
		fmt.Fprintf(b, "v%d", e.Index)
	case *Outer:
		fmt.Fprintf(b, "o%d", e.Index)
	case *InitValue:
		fmt.Fprintf(b, "i%d", e.Index)
	case *Shipped:
		fmt.Fprintf(b, "b%d.%d", e.Side, e.Column)
	case *AggRef:
		fmt.Fprintf(b, "a%d", e.Index)
	case *WindowRef:
		fmt.Fprintf(b, "w%d", e.Index)
	case *SetRef:
		fmt.Fprintf(b, "s%d", e.Index)
	case *SubPlan:
		fmt.Fprintf(b, "p%p", e.Plan)
	case *Call:
		fmt.Fprintf(b, "f%t", e.Variadic)
		if e.Fn != nil {
			fmt.Fprintf(b, "%d%s", e.Fn.OID, e.Fn.Name)
		}
		if r := RoutineOf(e.Fn); r != nil {
			writeRoutineKey(b, r)
		}
		b.WriteString(e.Op)
	case *IsNull:
		fmt.Fprintf(b, "null%t", e.Not)
	case *BoolTest:
		fmt.Fprintf(b, "is%s%t", e.Test, e.Not)
	case *IsDistinct:
		fmt.Fprintf(b, "distinct%t", e.Not)
	case *MinMax:
		fmt.Fprintf(b, "minmax%t", e.Least)
	case *AnyAll:
		fmt.Fprintf(b, "any%d%s%t", e.Fn.OID, e.Op, e.All)
	case *Cast: // a fragment spells out implicit casts, and must still match the expressions of indexes
		fmt.Fprintf(b, "cast%t", e.Explicit && (e.Typ.Mod >= 0 || types.IsUserDefined(e.Typ.OID)))
	case *Field:
		fmt.Fprintf(b, "field%d", e.Index)
	case *Subscript:
		for _, x := range e.Index {
			fmt.Fprintf(b, "[%t%t%t]", x.Slice, x.Low == nil, x.High == nil)
		}
	case *Once:
		fmt.Fprintf(b, "once%d", e.Index)
	case *Row:
		fmt.Fprintf(b, "row%q", e.Names)
	case *Case:
		fmt.Fprintf(b, "case%d%t", len(e.Whens), e.Else == nil)
	default:
		fmt.Fprintf(b, "%T", e)
	}
	fmt.Fprintf(b, ":%d/%d", typ.OID, typ.Mod)
	b.WriteByte('(')
	MapArgs(e, func(x Expr) Expr {
		WriteKey(b, x, byAddress)
		b.WriteByte(',')
		return x
	})
	b.WriteByte(')')
}

// writeRoutineKey writes what a routine's result depends on, apart from the values of its arguments.
func writeRoutineKey(b *strings.Builder, r *catalog.Routine) {
	if r.Collation != "" {
		b.WriteString(strconv.Quote(r.Collation))
	}
	if r.Verifies != nil {
		fmt.Fprint(b, r.Returns.Declared(), *r.Verifies)
	}
	for i, t := range r.Types {
		if t.Domain != 0 && t.Domain != r.Params[i].Domain && AsksForTypes(r) {
			fmt.Fprintf(b, "d%d.%d", i, t.Domain)
		}
	}
}

func writeConstKey(b *strings.Builder, e *Const, byAddress bool) {
	b.WriteByte('c')
	switch typ := e.Type().OID; {
	case e.Value.IsNull():
		b.WriteString("null")
	case byAddress && !Listable(typ):
		fmt.Fprintf(b, "%p", e)
	default:
		b.WriteString(strconv.Quote(types.ToText(types.T(typ), e.Value)))
	}
}
