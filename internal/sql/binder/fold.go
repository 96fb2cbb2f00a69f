package binder

import (
	"math"
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// Folder is constant folding, for the binder and the optimizer.
type Folder struct {
	Functions *builtin.Context // what calls and casts are evaluated in
	Budget    *Budget
}

func (b *binder) fold(e Expr) Expr { return Folder{b.env.Builtin, b.budget}.Fold(e) }

// Fold computes what is constant: immutable calls, casts and logic over constants.
// What fails stays as it is and fails when it runs, if it ever does.
func (f Folder) Fold(e Expr) Expr {
	if e == nil || !f.Budget.Live() {
		return e
	}
	e = MapArgs(e, f.Fold)
	switch e := e.(type) {
	case *Call:
		return comparingDates(f.foldCall(e))
	case *Cast:
		return foldCast(f.Functions, e)
	case *And:
		return foldLogic(e.Args, false, func(args []Expr) Expr { return &And{Args: args} })
	case *Or:
		return foldLogic(e.Args, true, func(args []Expr) Expr { return &Or{Args: args} })
	case *Not:
		if c, ok := e.Arg.(*Const); ok {
			if c.Value.IsNull() {
				return c
			}
			return &Const{Value: types.Bool(!c.Value.AsBool()), Typ: BoolType}
		}
	case *ArrayExpr:
		return foldArray(e)
	case *IsNull:
		if c, ok := e.Arg.(*Const); ok && c.Value.Kind() != types.KindRecord {
			return &Const{Value: types.Bool(c.Value.IsNull() != e.Not), Typ: BoolType}
		}
	}
	return e
}

// foldCall computes a call of an immutable function over constants. A strict one with a
// NULL is NULL without a look at its other arguments (PostgreSQL: evaluate_function).
func (f Folder) foldCall(e *Call) Expr {
	if e.Fn.SRF || e.Fn.Eval == nil {
		return e
	}
	if e.Fn.Strict && slices.ContainsFunc(e.Args, isNullConst) {
		return &Const{Value: types.Null, Typ: e.Typ}
	}
	if e.Fn.Volatility != 'i' {
		return e
	}
	values := make([]types.Value, len(e.Args))
	for i, a := range e.Args {
		c, ok := a.(*Const)
		if !ok {
			return e
		}
		values[i] = c.Value
	}
	v, err := e.Fn.Eval(f.Functions, values)
	if err != nil || isLong(v) {
		return e
	}
	return &Const{Value: v, Typ: e.Typ}
}

// comparingDates turns the comparison of a date with a constant timestamp, such as a date plus an interval,
// into one of two dates, which indexes and statistics can answer. It returns anything else unchanged.
func comparingDates(e Expr) Expr {
	call, ok := e.(*Call)
	if !ok || len(call.Args) != 2 || Mirrored[call.Op] == "" || call.Args[0].Type().OID != types.DateOID {
		return e
	}
	c, ok := call.Args[1].(*Const)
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
	out := Operation(types.DateOID, op, call.Args[0], &Const{Value: types.Date(day), Typ: types.T(types.DateOID)}).(*Call)
	out.Typ = BoolType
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

func isNullConst(e Expr) bool {
	c, ok := e.(*Const)
	return ok && c.Value.IsNull()
}

// foldLogic simplifies AND (decided by false) and OR (decided by true).
func foldLogic(args []Expr, decides bool, make func([]Expr) Expr) Expr {
	var left []Expr
	for _, a := range args {
		c, ok := a.(*Const)
		switch {
		case !ok || c.Value.IsNull():
			left = append(left, a)
		case c.Value.AsBool() == decides:
			return c
		}
	}
	switch len(left) {
	case 0:
		return &Const{Value: types.Bool(!decides), Typ: BoolType}
	case 1:
		return left[0]
	}
	return make(left)
}

func foldArray(e *ArrayExpr) Expr {
	if e.Nested {
		return e
	}
	values := make([]types.Value, len(e.Elems))
	for i, x := range e.Elems {
		c, ok := x.(*Const)
		if !ok {
			return e
		}
		values[i] = c.Value
	}
	return &Const{Value: e.Of(values), Typ: e.Typ}
}
