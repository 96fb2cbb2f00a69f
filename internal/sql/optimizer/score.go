package optimizer

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// score is an expression that rises or falls with a distance and reads nothing else of a row, such
// as the similarity 1 - (v <=> q). To order or to bound it is to order or to bound the distance.
type score struct {
	distance *ir.Call
	falls    bool
	// back gives the distance at which the score has a value; nil where there is no telling.
	back func(value ir.Expr) ir.Expr
}

// scoreOf recognises a distance, and what arithmetic has made of one. A function that is called by
// its name is none, nor is a distance plus zero: so users of pgvector ask that no index be used.
func scoreOf(x ir.Expr) (s score, ok bool) {
	call, ok := x.(*ir.Call)
	switch {
	case !ok:
		return s, false
	case distanceOps[call.Op] && len(call.Args) == 2:
		return score{distance: call, back: func(v ir.Expr) ir.Expr { return v }}, true
	case call.Op == "" || slices.ContainsFunc(call.Args, func(a ir.Expr) bool { return a.Type().OID != types.Float8OID }):
		return s, false
	case len(call.Args) == 1:
		s, ok = scoreOf(call.Args[0])
		return s.then(true, func(v ir.Expr) ir.Expr { return arithmetic("-", v) }), ok && call.Op == "-"
	}
	at := slices.IndexFunc(call.Args, ir.ReadsColumn)
	if at < 0 || ir.ReadsColumn(call.Args[1-at]) || ir.Immovable(call.Args[1-at]) {
		return s, false
	}
	if s, ok = scoreOf(call.Args[at]); !ok {
		return s, false
	}
	return s.with(call, at)
}

// with gives the score of an operation, of which s is the argument at a position. What is added may
// be known when the statement runs; the sign of a factor has to be known now.
func (s score) with(call *ir.Call, at int) (_ score, ok bool) {
	other := call.Args[1-at]
	c, known := finiteConst(other)
	switch {
	case call.Op == "-" && at == 1:
		return s.then(true, func(v ir.Expr) ir.Expr { return arithmetic("-", other, v) }), true
	case known && c == 0:
		return s, false
	case call.Op == "-":
		return s.then(false, func(v ir.Expr) ir.Expr { return arithmetic("+", v, other) }), true
	case call.Op == "+":
		return s.then(false, func(v ir.Expr) ir.Expr { return arithmetic("-", v, other) }), true
	case call.Op == "*":
		return s.then(c < 0, func(v ir.Expr) ir.Expr { return arithmetic("/", v, other) }), known
	case call.Op == "/" && at == 0:
		return s.then(c < 0, func(v ir.Expr) ir.Expr { return arithmetic("*", v, other) }), known
	case call.Op == "/":
		return s.then(c > 0, nil), known && s.positive(call.Args[at])
	}
	return s, false
}

// then gives the score after one more step, which may turn its direction and which undo takes back.
func (s score) then(turns bool, undo func(ir.Expr) ir.Expr) score {
	out := score{distance: s.distance, falls: s.falls != turns}
	if s.back != nil && undo != nil {
		out.back = func(v ir.Expr) ir.Expr { return s.back(undo(v)) }
	}
	return out
}

// positive tells whether x, the score's expression, is a positive number plus a distance that is
// never negative, as in 1 / (1 + (v <-> q)).
func (s score) positive(x ir.Expr) bool {
	sum := x.(*ir.Call)
	at := slices.Index(sum.Args, ir.Expr(s.distance))
	if sum.Op != "+" || at < 0 || s.distance.Op == "<#>" {
		return false
	}
	c, known := finiteConst(sum.Args[1-at])
	return known && c > 0
}

// atZero gives x, the score's expression, at a distance of zero.
func (s score) atZero(x ir.Expr) ir.Expr {
	return ir.Map(x, func(e ir.Expr) (ir.Expr, bool) {
		return &ir.Const{Value: types.Float(0), Typ: e.Type()}, e == ir.Expr(s.distance)
	})
}

// finiteConst reads a constant of type double precision.
func finiteConst(e ir.Expr) (value float64, ok bool) {
	c, ok := e.(*ir.Const)
	if !ok || c.Value.IsNull() {
		return 0, false
	}
	value = c.Value.AsFloat()
	return value, !math.IsNaN(value) && !math.IsInf(value, 0)
}

// arithmetic applies an operator of double precision.
func arithmetic(op string, args ...ir.Expr) ir.Expr {
	return ir.Operation(types.Float8OID, op, args...)
}

// limitOf recognises a condition that passes no row whose distance is a number above most.
func limitOf(cond ir.Expr) (s score, most ir.Expr, ok bool) {
	call, ok := cond.(*ir.Call)
	if !ok || len(call.Args) != 2 || !slices.Contains([]string{"<", "<=", ">", ">="}, call.Op) {
		return s, nil, false
	}
	for i, x := range call.Args {
		value, above := call.Args[1-i], (call.Op[0] == '>') == (i == 0)
		s, ok = scoreOf(x)
		if !ok || s.back == nil || s.falls != above || ir.ReadsColumn(value) || ir.Immovable(value) {
			continue
		}
		if x == ir.Expr(s.distance) || value.Type().OID == types.Float8OID {
			return s, s.back(value), true
		}
	}
	return s, nil, false
}
