package binder

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Folder is constant folding, for the binder and the optimizer.
type Folder struct {
	Functions *builtin.Context // what calls and casts are evaluated in
	Budget    *ir.Budget
}

func (b *binder) fold(e ir.Expr) ir.Expr { return Folder{b.env.Builtin, b.budget}.Fold(e) }

// Fold computes what is constant: immutable calls, casts and logic over constants.
// What fails stays as it is and fails when it runs, if it ever does.
func (f Folder) Fold(e ir.Expr) ir.Expr {
	if e == nil || !f.Budget.Live() {
		return e
	}
	e = ir.MapArgs(e, f.Fold)
	switch e := e.(type) {
	case *ir.Call:
		return comparingDates(f.foldCall(e))
	case *ir.Cast:
		return foldCast(f.Functions, e)
	case *ir.And:
		return foldLogic(e.Args, false, func(args []ir.Expr) ir.Expr { return &ir.And{Args: args} })
	case *ir.Or:
		return foldLogic(e.Args, true, func(args []ir.Expr) ir.Expr { return &ir.Or{Args: args} })
	case *ir.Not:
		if c, ok := e.Arg.(*ir.Const); ok {
			if c.Value.IsNull() {
				return c
			}
			return &ir.Const{Value: types.Bool(!c.Value.AsBool()), Typ: ir.BoolType}
		}
	case *ir.ArrayExpr:
		return foldArray(e)
	case *ir.IsNull:
		if c, ok := e.Arg.(*ir.Const); ok && c.Value.Kind() != types.KindRecord {
			return &ir.Const{Value: types.Bool(c.Value.IsNull() != e.Not), Typ: ir.BoolType}
		}
	}
	return e
}

// foldCall computes a call of an immutable function over constants. A strict one with a
// NULL is NULL without a look at its other arguments (PostgreSQL: evaluate_function).
func (f Folder) foldCall(e *ir.Call) ir.Expr {
	if e.Fn.SRF || e.Fn.Eval == nil {
		return e
	}
	if e.Fn.Strict && slices.ContainsFunc(e.Args, isNullConst) {
		return &ir.Const{Value: types.Null, Typ: e.Typ}
	}
	if e.Fn.Volatility != 'i' {
		return e
	}
	values := make([]types.Value, len(e.Args))
	for i, a := range e.Args {
		c, ok := a.(*ir.Const)
		if !ok {
			return e
		}
		values[i] = c.Value
	}
	v, err := e.Fn.Eval(f.Functions, values)
	if err != nil || isLong(v) {
		return e
	}
	return &ir.Const{Value: v, Typ: e.Typ}
}

// comparingDates turns the comparison of a date with a constant timestamp, such as a date plus an interval,
// into one of two dates, which indexes and statistics can answer. It returns anything else unchanged.
func comparingDates(e ir.Expr) ir.Expr {
	call, ok := e.(*ir.Call)
	if !ok || len(call.Args) != 2 || ir.Mirrored[call.Op] == "" || call.Args[0].Type().OID != types.DateOID {
		return e
	}
	c, ok := call.Args[1].(*ir.Const)
	if !ok || c.Typ.OID != types.TimestampOID || c.Value.IsNull() || c.Value.AsInt() == math.MinInt64 || c.Value.AsInt() == math.MaxInt64 {
		return e
	}
	const microsPerDay = 86_400_000_000
	day, rest, op := c.Value.AsInt()/microsPerDay, c.Value.AsInt()%microsPerDay, call.Op
	if rest < 0 {
		day--
	}
	if rest != 0 {
		if op = map[string]string{"<": "<=", "<=": "<=", ">": ">", ">=": ">"}[op]; op == "" {
			return e
		}
	}
	out := ir.Operation(types.DateOID, op, call.Args[0], &ir.Const{Value: types.Date(day), Typ: types.T(types.DateOID)}).(*ir.Call)
	out.Typ = ir.BoolType
	return out
}

// foldedMax is how many bytes a computed value may have that a plan keeps; a longer one is
// computed, and counted, when the plan runs.
const foldedMax = 64 << 10

func isLong(v types.Value) bool {
	switch v.Kind() {
	case types.KindText, types.KindCIText, types.KindJSONB:
		return len(v.AsText()) > foldedMax
	case types.KindBytes:
		return len(v.AsBytes()) > foldedMax
	}
	return false
}

func isNullConst(e ir.Expr) bool {
	c, ok := e.(*ir.Const)
	return ok && c.Value.IsNull()
}

// foldLogic simplifies AND (decided by false) and OR (decided by true).
func foldLogic(args []ir.Expr, decides bool, make func([]ir.Expr) ir.Expr) ir.Expr {
	var left []ir.Expr
	for _, a := range args {
		c, ok := a.(*ir.Const)
		switch {
		case !ok || c.Value.IsNull():
			left = append(left, a)
		case c.Value.AsBool() == decides:
			return c
		}
	}
	switch len(left) {
	case 0:
		return &ir.Const{Value: types.Bool(!decides), Typ: ir.BoolType}
	case 1:
		return left[0]
	}
	return make(left)
}

func foldArray(e *ir.ArrayExpr) ir.Expr {
	if e.Nested {
		return e
	}
	values := make([]types.Value, len(e.Elems))
	for i, x := range e.Elems {
		c, ok := x.(*ir.Const)
		if !ok {
			return e
		}
		values[i] = c.Value
	}
	return &ir.Const{Value: e.Of(values), Typ: e.Typ}
}
