package optimizer

import (
	"math"
	"sort"
	"strings"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Shares of rows that pass conditions of which nothing is known; PostgreSQL's.
const (
	shareEqual   = 0.005
	shareLess    = 1.0 / 3
	shareBetween = 0.005
	shareLike    = 0.005
	shareOther   = 1.0 / 3

	shareContains = 0.001
)

// selectivity is the share of a node's rows for which a condition over them holds. One that reads no
// column passes all rows or none, and the plan is made for all.
func (e *estimator) selectivity(n ir.Node, cond ir.Expr) float64 {
	if _, known := cond.(*ir.Const); cond == nil || !known && !ir.ReadsColumn(cond) && !ir.IsVolatile(cond) {
		return 1
	}
	return e.shareOfOperand(n, cond)
}

func (e *estimator) shareOfOperand(n ir.Node, cond ir.Expr) float64 {
	return min(1, max(0, e.share(n, cond)))
}

func (e *estimator) share(n ir.Node, cond ir.Expr) float64 {
	if column, value, ok := ir.BooleanColumn(cond); ok {
		if t := e.column(n, column.Index); t != nil && t.stats != nil {
			return e.shareEqual(t, types.Bool(value))
		}
	}
	switch c := cond.(type) {
	case *ir.Const:
		if !c.Value.IsNull() && c.Value.IsTrue() {
			return 1
		}
		return 0
	case *ir.And:
		return e.shareAnd(n, ir.Conjuncts(c))
	case *ir.Or:
		none := 1.0
		for _, a := range c.Args {
			none *= 1 - e.shareOfOperand(n, a)
		}
		return 1 - none
	case *ir.Not:
		return 1 - e.shareOfOperand(n, c.Arg)
	case *ir.IsNull:
		nulls := e.nulls(n, c.Arg)
		if c.Not {
			return 1 - nulls
		}
		return nulls
	case *ir.AnyAll:
		return e.shareAny(n, c)
	case *ir.Call:
		if len(c.Args) == 2 && c.Op != "" {
			return e.shareCall(n, c)
		}
	case *ir.Column:
		return 0.5
	}
	return shareOther
}

// shareAnd multiplies, but for two bounds on one column, which make a range.
func (e *estimator) shareAnd(n ir.Node, list []ir.Expr) float64 {
	out := 1.0
	low, high := map[int]float64{}, map[int]float64{}
	for _, c := range list {
		s := e.selectivity(n, c)
		call, ok := c.(*ir.Call)
		if !ok || len(call.Args) != 2 {
			out *= s
			continue
		}
		i, _, op, ok := compared(call)
		switch {
		case ok && (op == ">" || op == ">="):
			low[i] = s
		case ok && (op == "<" || op == "<="):
			high[i] = s
		default:
			out *= s
		}
	}
	for i, l := range low {
		h, both := high[i]
		if !both {
			out *= l
			continue
		}
		delete(high, i)
		switch {
		case l == shareLess && h == shareLess:
			out *= shareBetween
		case l == shareLess || h == shareLess: // a guess does not tell where the range ends
			out *= l * h
		default:
			out *= max(l+h-1, 1e-6)
		}
	}
	for _, h := range high {
		out *= h
	}
	return out
}

// compared reads a comparison of a column with a value that is the same for all rows, the
// column on the left.
func compared(c *ir.Call) (column int, value ir.Expr, op string, ok bool) {
	l, r, op := c.Args[0], c.Args[1], c.Op
	if _, is := ir.Unrelabel(l).(*ir.Column); !is || ir.ReadsColumn(r) {
		l, r = r, l
		if turned := map[string]string{"<": ">", "<=": ">=", ">": "<", ">=": "<="}[op]; turned != "" {
			op = turned
		}
	}
	col, is := ir.Unrelabel(l).(*ir.Column)
	if !is || ir.ReadsColumn(r) {
		return 0, nil, op, false
	}
	return col.Index, r, op, true
}

func (e *estimator) shareCall(n ir.Node, c *ir.Call) float64 {
	i, value, op, ok := compared(c)
	if isContainment(c) && (ir.HasOuter(c) || ir.ReadsColumn(c.Args[0]) && ir.ReadsColumn(c.Args[1])) { // of a join
		return shareContains
	}
	if !ok {
		return e.shareOfColumns(n, c)
	}
	if isRangeOperator(op) {
		value = e.sizes.assumedBound(value)
	}
	t := e.column(n, i)
	var known types.Value
	if k, is := value.(*ir.Const); is {
		if known = k.Value; known.IsNull() {
			return 0
		}
	}
	if share, ok := e.shareOfGroups(n, i, known, op); ok {
		return share
	}
	switch op {
	case "=":
		return e.shareEqual(t, known)
	case "<>":
		return 1 - e.shareEqual(t, known) - e.nulls(n, c.Args[0])
	case "<", "<=", ">", ">=":
		return e.shareBeyond(t, known, op)
	case "~~", "~", "^@":
		return e.sharePrefix(t, known, op)
	case "!~~", "!~":
		return 1 - shareLike
	}
	return shareOther
}

// shareOfColumns is that of a comparison of two columns.
func (e *estimator) shareOfColumns(n ir.Node, c *ir.Call) float64 {
	if c.Op != "=" {
		return shareOther
	}
	most := 1.0
	for _, a := range c.Args {
		d := float64(unknownDistinct)
		if col, ok := ir.Unrelabel(a).(*ir.Column); ok {
			d = unknownDistinct
			if t := e.column(n, col.Index); t != nil {
				d = e.distincts(t)
			}
		}
		most = max(most, d)
	}
	return 1 / most
}

// shareEqual is the share of rows that have a value, or one that is not known yet.
func (e *estimator) shareEqual(t *tableColumn, v types.Value) float64 {
	if t == nil {
		return shareEqual
	}
	if t.stats == nil || v.IsNull() {
		nulls := 0.0
		if t.stats != nil {
			nulls = t.stats.Nulls
		}
		return (1 - nulls) / max(e.distincts(t), 1)
	}
	common, _ := t.stats.Values()
	rest, others := 1-t.stats.Nulls, e.distincts(t)
	for i, c := range common {
		if i < len(t.stats.Frequencies) {
			if canCompare(c, v) && types.Compare(c, v) == 0 {
				return t.stats.Frequencies[i]
			}
			rest -= t.stats.Frequencies[i]
			others--
		}
	}
	return max(rest, 0) / max(others, 1)
}

func canCompare(a, b types.Value) bool {
	number := func(k types.Kind) bool { return k == types.KindInt || k == types.KindFloat || k == types.KindNumeric }
	return a.Kind() == b.Kind() || number(a.Kind()) && number(b.Kind())
}

// shareBeyond is the share of rows below or above a value.
func (e *estimator) shareBeyond(t *tableColumn, v types.Value, op string) float64 {
	if share, known := t.ShareBeyond(v, op); known {
		return share
	}
	return shareLess
}

// ShareBeyond is the share by the column's statistics, if they tell it. t may be nil.
func (t *tableColumn) ShareBeyond(v types.Value, op string) (share float64, known bool) {
	if t == nil || t.stats == nil || v.IsNull() {
		return 0, false
	}
	common, bounds := t.stats.Values()
	if !(len(common) > 0 && canCompare(common[0], v) || len(bounds) > 0 && canCompare(bounds[0], v)) {
		return 0, false
	}
	below := 0.0 // of all rows, with those equal for <= and >
	rest := 1 - t.stats.Nulls
	for i, c := range common {
		if i >= len(t.stats.Frequencies) {
			break
		}
		rest -= t.stats.Frequencies[i]
		if d := types.Compare(c, v); d < 0 || d == 0 && (op == "<=" || op == ">") {
			below += t.stats.Frequencies[i]
		}
	}
	below += max(rest, 0) * position(bounds, v)
	if op == "<" || op == "<=" {
		return below, true
	}
	return 1 - t.stats.Nulls - below, true
}

// position is where a value lies among bounds that divide rows into equal parts: 0 before
// the first, 1 behind the last.
func position(bounds []types.Value, v types.Value) float64 {
	if len(bounds) < 2 {
		return 0.5
	}
	at := sort.Search(len(bounds), func(i int) bool { return types.Compare(bounds[i], v) >= 0 })
	if at == 0 {
		return 0
	}
	if at == len(bounds) {
		return 1
	}
	within := 0.5
	if a, b, x := number(bounds[at-1]), number(bounds[at]), number(v); b > a && !math.IsNaN(x) {
		within = min(1, max(0, (x-a)/(b-a)))
	}
	return (float64(at-1) + within) / float64(len(bounds)-1)
}

// number places a value on a line, NaN where there is none.
func number(v types.Value) float64 {
	switch v.Kind() {
	case types.KindInt, types.KindDate, types.KindTime, types.KindTimestamp:
		return float64(v.AsInt())
	case types.KindFloat:
		return v.AsFloat()
	case types.KindNumeric:
		if f, err := v.AsNumeric().Float64(); err == nil {
			return f
		}
	}
	return math.NaN()
}

// sharePrefix is that of LIKE and its kin: with a fixed beginning it is a range.
func (e *estimator) sharePrefix(t *tableColumn, v types.Value, op string) float64 {
	if t == nil || t.stats == nil || v.IsNull() || v.Kind() != types.KindText {
		return shareLike
	}
	prefix := v.AsText()
	if op == "~" {
		rest, anchored := strings.CutPrefix(prefix, "^")
		if prefix = rest; !anchored {
			return shareLike * 4
		}
	}
	if i := strings.IndexAny(prefix, `%_\.[(*+?|{$`); i >= 0 {
		prefix = prefix[:i]
	}
	if prefix == "" {
		return shareLike * 4
	}
	from := e.shareBeyond(t, types.Text(prefix), ">=")
	to := e.shareBeyond(t, types.Text(prefix+"\U0010FFFF"), ">=")
	return max(from-to, 1e-4)
}

// shareAny is that of IN lists and other comparisons with arrays.
func (e *estimator) shareAny(n ir.Node, c *ir.AnyAll) float64 {
	col, ok := ir.Unrelabel(c.Left).(*ir.Column)
	if !ok || c.Op != "=" || c.All {
		if c.Op == "<>" && c.All {
			return 1 - e.shareAny(n, &ir.AnyAll{Op: "=", Fn: c.Fn, Left: c.Left, Array: c.Array})
		}
		return shareOther
	}
	t, sum := e.column(n, col.Index), 0.0
	k := ir.AnyKeyCond(c.Array)
	if k.Array != nil {
		return min(1, elements(k.Array)*e.shareEqual(t, types.Null))
	}
	for _, x := range k.Values {
		v := types.Null
		if value, ok := x.(*ir.Const); ok {
			if v = value.Value; v.IsNull() {
				continue
			}
		}
		sum += e.shareEqual(t, v)
	}
	return min(1, sum)
}

// nulls is the share of rows in which an expression is NULL.
func (e *estimator) nulls(n ir.Node, x ir.Expr) float64 {
	col, ok := ir.Unrelabel(x).(*ir.Column)
	if !ok {
		return shareEqual
	}
	t := e.column(n, col.Index)
	switch {
	case t == nil:
		return shareEqual
	case t.stats != nil:
		return t.stats.Nulls
	case t.col.NotNull:
		return 0
	}
	return shareEqual
}
