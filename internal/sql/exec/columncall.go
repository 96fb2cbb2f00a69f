package exec

import (
	"slices"

	"github.com/cockroachdb/apd/v3"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// columnCall is one aggregate call with its groups.
type columnCall struct {
	call   ir.AggCall
	typs   []types.Type
	arg    vectorExpr // nil for count(*)
	kind   callKind
	sign   int // of callBest: 1 for the greatest
	groups []callGroup
	mem    *account
	keeps  bool      // the accumulator keeps its arguments
	room   types.Row // see argumentRoom
	values types.Keeper
	sel    []int32 // that pass the call's FILTER, and their groups
	of     []int32
	some   []int32 // without NULLs
}

// callKind is how a call takes a column.
type callKind byte

const (
	callRows     callKind = iota // counts rows
	callInts                     // sums integers
	callDecimals                 // sums numerics
	callFloats                   // takes floats one by one
	callBest                     // keeps the least or greatest value
	callValues                   // any other: Add for each row
)

// callGroup is the state of a call over one group. Small sums and the best value are kept here, so
// most groups need an accumulator only for their result.
type callGroup struct {
	acc      builtin.Accumulator // nil until it is needed
	sum, n   int64
	exponent int32 // of a sum of numerics
	best     best
}

func (env *Env) columnCall(a ir.AggCall, mem *account) (*columnCall, error) {
	c := &columnCall{call: a, kind: callValues, sign: bestSign(a), mem: mem, room: argumentRoom(a), keeps: slices.Contains(keeping, a.Agg.Name)}
	for _, x := range a.Args {
		c.typs = append(c.typs, x.Type())
	}
	_, bulk := a.Agg.New(c.typs).(builtin.Bulk)
	if len(a.Args) == 0 {
		if bulk {
			c.kind = callRows
		}
		return c, nil
	}
	var err error
	if c.arg, err = env.vectorExpr(a.Args[0]); err != nil {
		return nil, err
	}
	kind := types.ColumnKind(c.typs[0])
	switch {
	case a.Agg.Name == "sum" && c.typs[0].OID == types.NumericOID:
		c.kind = callDecimals
	case !a.Agg.SkipsNull:
	case a.Agg.Name == "count" && bulk:
		c.kind = callRows
	case bulk && kind == types.KindInt && c.typs[0].OID != types.OIDOID:
		c.kind = callInts
	case bulk && kind == types.KindFloat:
		c.kind = callFloats
	case c.sign != 0:
		c.kind = callBest
	}
	return c, nil
}

func (c *columnCall) accumulator(g *callGroup) builtin.Accumulator {
	if g.acc == nil {
		g.acc = c.call.Agg.New(c.typs)
	}
	return g.acc
}

func (c *columnCall) bulk(g *callGroup) builtin.Bulk { return c.accumulator(g).(builtin.Bulk) }

// add takes the rows sel, whose groups are in the same order; nil if there is one group.
func (c *columnCall) add(env *Env, b *Batch, sel, groups []int32) error {
	var col *types.Column
	if c.arg != nil {
		var err error
		if col, err = c.arg(b, sel); err != nil {
			return err
		}
	}
	if groups == nil && c.kind != callValues && c.kind != callDecimals {
		return c.addAll(env, col, sel)
	}
	for k, i := range sel {
		if col != nil && col.HasNull && col.Nulls[i] && c.call.Agg.SkipsNull {
			continue
		}
		g := &c.groups[0]
		if groups != nil {
			g = &c.groups[groups[k]]
		}
		if err := c.addOne(env, g, col, i); err != nil {
			return err
		}
	}
	return nil
}

// addAll takes rows of one group.
func (c *columnCall) addAll(env *Env, col *types.Column, sel []int32) error {
	if col != nil && col.HasNull {
		c.some = c.some[:0]
		for _, i := range sel {
			if !col.Nulls[i] {
				c.some = append(c.some, i)
			}
		}
		sel = c.some
	}
	g := &c.groups[0]
	switch {
	case len(sel) == 0:
	case c.kind == callRows:
		g.n += int64(len(sel))
	case c.kind == callInts:
		return c.addInts(g, col.Ints, sel)
	case c.kind == callFloats:
		return c.bulk(g).AddFloats(col.Floats, sel)
	default:
		return c.addOne(env, g, col, bestOf(col, sel, c.sign))
	}
	return nil
}

// bestOf gives the row of the least value of a column, of the greatest for sign 1, among rows
// that are not NULL: of equal ones the last.
func bestOf(col *types.Column, sel []int32, sign int) int32 {
	best := sel[0]
	switch {
	case col.Kind == types.KindRecord:
		for _, i := range sel[1:] {
			if types.Compare(col.Values[best], col.Values[i])*sign <= 0 {
				best = i
			}
		}
	case col.Kind == types.KindFloat: // a NaN is above all numbers
		values := col.Floats
		x := values[best]
		for _, i := range sel[1:] {
			y := values[i]
			if sign > 0 && (y >= x || y != y) || sign < 0 && (y <= x || x != x) {
				x, best = y, i
			}
		}
	default:
		values, flip := col.Ints, int64(min(sign, 0)) // the least is the greatest of the complements
		x := values[best] ^ flip
		for _, i := range sel[1:] {
			if y := values[i] ^ flip; y >= x {
				x, best = y, i
			}
		}
	}
	return best
}

func (c *columnCall) addOne(env *Env, g *callGroup, col *types.Column, i int32) error {
	switch c.kind {
	case callRows:
		g.n++
	case callInts:
		return c.addInt(g, col.Ints[i])
	case callDecimals:
		if v := col.Value(int(i)); !v.IsNull() && !g.addDecimal(v) {
			return c.accumulator(g).Add(env.Builtin, types.Row{v})
		}
	case callFloats:
		return c.bulk(g).AddFloats(col.Floats, []int32{i})
	case callBest:
		if more := g.best.take(col.Value(int(i)), c.sign); more != 0 {
			return c.mem.grow(more)
		}
	default:
		args := c.room
		if args == nil {
			args = make(types.Row, len(c.typs))
		}
		if col != nil {
			args[0] = col.Value(int(i))
		}
		if c.keeps {
			args = c.values.KeepAll(args)
			if err := c.mem.grow(rowSize(args)); err != nil {
				return err
			}
		}
		return c.accumulator(g).Add(env.Builtin, args)
	}
	return nil
}

func (c *columnCall) addInt(g *callGroup, x int64) error {
	sum := g.sum + x
	if (sum > g.sum) != (x > 0) && x != 0 { // overflow
		if err := c.tell(g); err != nil {
			return err
		}
		sum = x
	}
	g.sum = sum
	g.n++
	return nil
}

// addDecimal adds a numeric if it has the scale of the earlier ones and the sum stays small.
func (g *callGroup) addDecimal(v types.Value) bool {
	d := v.AsNumeric()
	if d.Form != apd.Finite || !d.Coeff.IsInt64() {
		return false
	}
	x, exponent := d.Coeff.Int64(), d.Exponent
	if d.Negative {
		x = -x
	}
	sum := g.sum + x
	if g.n > 0 && exponent != g.exponent || (sum^g.sum)&(sum^x) < 0 || sum == minInt {
		return false
	}
	g.sum, g.n, g.exponent = sum, g.n+1, exponent
	return true
}

// addInts adds the integers at rows of a column.
func (c *columnCall) addInts(g *callGroup, column []int64, rows []int32) error {
	sum, over := g.sum, int64(0)
	for _, i := range rows {
		x := column[i]
		next := sum + x
		over |= (next ^ sum) & (next ^ x) // negative after an overflow
		sum = next
	}
	if over >= 0 {
		g.sum, g.n = sum, g.n+int64(len(rows))
		return nil
	}
	for _, i := range rows {
		if err := c.addInt(g, column[i]); err != nil {
			return err
		}
	}
	return nil
}

// tell tells the accumulator what is kept here.
func (c *columnCall) tell(g *callGroup) error {
	sum, n := g.sum, g.n
	g.sum, g.n = 0, 0
	if n == 0 {
		return nil
	}
	return c.bulk(g).AddInts(sum, n)
}

// result ends a group.
func (c *columnCall) result(env *Env, i int) (types.Value, error) {
	g := &c.groups[i]
	defer func() { g.acc = nil }()
	switch c.kind {
	case callRows, callInts:
		if err := c.tell(g); err != nil {
			return types.Null, err
		}
	case callDecimals:
		if g.n == 0 {
			break
		}
		sum := types.Numeric(apd.New(g.sum, g.exponent))
		if g.acc == nil {
			return sum, nil
		}
		if err := g.acc.Add(env.Builtin, types.Row{sum}); err != nil {
			return types.Null, err
		}
	case callBest:
		if !g.best.IsNull() {
			if err := c.accumulator(g).Add(env.Builtin, types.Row{g.best.Value}); err != nil {
				return types.Null, err
			}
		}
	}
	return c.accumulator(g).Result(env.Builtin)
}
