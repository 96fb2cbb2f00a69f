package exec

import (
	"context"
	"hash/maphash"
	"slices"

	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// columnAggregate is an Aggregate over columns: each batch is first divided into groups,
// then every call takes its column.
type columnAggregate struct {
	env    *Env
	n      *plan.Aggregate
	by     []vectorExpr
	calls  []*columnCall
	filter []vectorFilter // of the calls, nil for none

	keys    []types.Row // of the groups, in order of their first row
	values  types.Keeper
	byInt   map[int64]int32
	byKey   map[string]int32
	null    int32 // the group of NULL beside byInt, -1 while there is none
	key     []byte
	columns []*types.Column
	groups  []int32 // of each row of sel, -1 for one that has no room

	mem  account
	file *spill
	rest *parted // rows that have no room: they are grouped one by one when all have been read
	some []int32 // the others of a batch
}

// openColumnAggregate starts an Aggregate over columns; nil if its input gives none.
func (env *Env) openColumnAggregate(n *plan.Aggregate) (Rows, error) {
	if !vectorAggregates(n) {
		return nil, nil
	}
	h := &columnAggregate{env: env, n: n, byInt: map[int64]int32{}, byKey: map[string]int32{}, null: -1, mem: account{l: env.run.ledger}}
	for _, e := range n.Group {
		f, err := env.vectorExpr(e)
		if err != nil {
			return nil, err
		}
		h.by = append(h.by, f)
	}
	for _, a := range n.Aggs {
		c, err := env.columnCall(a, &h.mem)
		if err != nil {
			return nil, err
		}
		filter, err := env.vectorFilter(a.Filter)
		if err != nil {
			return nil, err
		}
		h.calls, h.filter = append(h.calls, c), append(h.filter, filter)
	}
	in, err := env.openVectors(n.Input)
	if in == nil || err != nil {
		return nil, err
	}
	return &deferred{inputs: []Rows{closeOnly{in}}, also: h.close, start: func(ctx context.Context) (Rows, error) {
		if len(h.by) == 0 {
			if err := h.newGroup(nil); err != nil {
				return nil, err
			}
		}
		for {
			b, sel, err := in.next(ctx)
			if isEOF(err) {
				return h.rows(), nil
			}
			if err != nil {
				return nil, err
			}
			if err := h.add(b, sel); err != nil {
				return nil, err
			}
		}
	}}, nil
}

// closeOnly lets vectors be closed among Rows.
type closeOnly struct{ vectors }

func (closeOnly) Next(context.Context) ([]types.Row, error) { return nil, eof }

func (h *columnAggregate) newGroup(keys types.Row) error {
	h.keys = appendDoubling(h.keys, keys)
	for _, c := range h.calls {
		c.groups = appendDoubling(c.groups, c.start())
	}
	return h.mem.grow(rowSize(keys) + 96 + 96*int64(len(h.calls)))
}

func (h *columnAggregate) close() error {
	h.mem.close()
	return h.file.close()
}

// add takes the rows sel of a batch.
func (h *columnAggregate) add(b *Batch, sel []int32) error {
	if h.rest == nil && len(h.by) > 0 && h.mem.full() {
		h.file = h.mem.l.newSpill()
		h.rest = h.file.parted(maphash.MakeSeed())
	}
	if err := h.divide(b, sel); err != nil {
		return err
	}
	if h.rest != nil {
		var err error
		if sel, err = h.putAside(b, sel); err != nil || len(sel) == 0 {
			return err
		}
	}
	for i, c := range h.calls {
		rows, groups := sel, h.groups
		if f := h.filter[i]; f != nil {
			var err error
			if c.sel, err = f(b, sel, c.sel[:0]); err != nil {
				return err
			}
			rows, groups = c.sel, among(&c.of, h.groups, sel, c.sel)
		}
		if err := c.add(h.env, b, rows, groups); err != nil {
			return err
		}
	}
	return nil
}

// putAside writes the rows whose groups have no room, and gives the others.
func (h *columnAggregate) putAside(b *Batch, sel []int32) ([]int32, error) {
	h.some = h.some[:0]
	groups := h.groups[:0]
	values := make(types.Row, len(h.columns))
	for k, i := range sel {
		if g := h.groups[k]; g >= 0 {
			h.some, groups = append(h.some, i), append(groups, g)
			continue
		}
		for j, c := range h.columns {
			values[j] = c.Value(int(i))
		}
		h.key = hashKey(h.key[:0], values)
		row := append(b.rows([]int32{i})[0], types.Int(0))
		if err := h.rest.add(h.key, row); err != nil {
			return nil, err
		}
	}
	h.groups = groups
	return h.some, nil
}

// among gives the groups of some of the rows; nil stays nil.
func among(room *[]int32, groups, sel, some []int32) []int32 {
	if groups == nil {
		return nil
	}
	out, at := (*room)[:0], 0
	for _, i := range some {
		for sel[at] != i {
			at++
		}
		out = append(out, groups[at])
	}
	*room = out
	return out
}

// divide finds the group of each row: groups is nil when all are of group 0.
func (h *columnAggregate) divide(b *Batch, sel []int32) error {
	h.groups = h.groups[:0]
	if len(h.by) == 0 {
		h.groups = nil
		return nil
	}
	h.columns = h.columns[:0]
	for _, f := range h.by {
		c, err := f(b, sel)
		if err != nil {
			return err
		}
		h.columns = append(h.columns, c)
	}
	if len(h.columns) == 1 && h.columns[0].InInts() {
		return h.divideInts(h.columns[0], sel)
	}
	values := make(types.Row, len(h.columns))
	for _, i := range sel {
		for j, c := range h.columns {
			values[j] = c.Value(int(i))
		}
		h.key = hashKey(h.key[:0], values)
		g, ok := h.byKey[string(h.key)]
		if !ok && h.rest != nil {
			g = -1
		} else if !ok {
			g = int32(len(h.keys))
			h.byKey[string(h.key)] = g
			if err := h.newGroup(h.values.KeepAll(values)); err != nil {
				return err
			}
		}
		h.groups = append(h.groups, g)
	}
	return nil
}

func (h *columnAggregate) divideInts(c *types.Column, sel []int32) error {
	for _, i := range sel {
		if c.HasNull && c.Nulls[i] {
			if h.null < 0 && h.rest == nil {
				h.null = int32(len(h.keys))
				if err := h.newGroup(types.Row{types.Null}); err != nil {
					return err
				}
			}
			h.groups = append(h.groups, h.null)
			continue
		}
		x := c.Ints[i]
		g, ok := h.byInt[x]
		if !ok && h.rest != nil {
			g = -1
		} else if !ok {
			g = int32(len(h.keys))
			h.byInt[x] = g
			if err := h.newGroup(types.Row{c.Value(int(i))}); err != nil {
				return err
			}
		}
		h.groups = append(h.groups, g)
	}
	return nil
}

// rows gives the groups, then those of the rows that had no room.
func (h *columnAggregate) rows() Rows {
	h.note()
	groups := h.groupRows()
	if h.rest == nil {
		return groups
	}
	all := &chain{inputs: []Rows{groups}}
	for _, t := range h.rest.tapes {
		if t.rows > 0 {
			all.inputs = append(all.inputs, h.env.regroup(h.n, t, 1))
		}
	}
	return all
}

func (h *columnAggregate) note() {
	if a := h.env.actual(h.n); a != nil && len(h.by) > 0 {
		a.Hash.Batches++
		a.Hash.Bytes = h.mem.peak
		if h.file != nil {
			a.Hash.Disk += h.file.size
		}
	}
}

func (h *columnAggregate) groupRows() Rows {
	i := 0
	return &feed{step: func(_ context.Context, emit func(types.Row)) (bool, error) {
		if i == len(h.keys) {
			return true, nil
		}
		row := make(types.Row, 0, len(h.by)+len(h.calls))
		row = append(row, h.keys[i]...)
		for _, c := range h.calls {
			v, err := c.result(h.env, i)
			if err != nil {
				return false, err
			}
			row = append(row, v)
		}
		i++
		emit(row)
		return false, nil
	}}
}

// columnCall is one aggregate call with its groups.
type columnCall struct {
	call   plan.AggCall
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
	callRows   callKind = iota // counts rows
	callInts                   // sums integers
	callFloats                 // takes floats one by one
	callBest                   // keeps the least or greatest value
	callValues                 // any other: Add for each row
)

// callGroup is the state of a call over one group: sums of integers and the best value are
// kept here and told to acc at the end, sums also before they overflow.
type callGroup struct {
	acc    builtin.Accumulator
	bulk   builtin.Bulk
	sum, n int64
	best   best
}

func (env *Env) columnCall(a plan.AggCall, mem *account) (*columnCall, error) {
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

func (c *columnCall) start() callGroup {
	g := callGroup{acc: c.call.Agg.New(c.typs)}
	g.bulk, _ = g.acc.(builtin.Bulk)
	return g
}

// add takes the rows sel, whose groups are in the same order; nil if there is one group.
func (c *columnCall) add(env *Env, b *Batch, sel, groups []int32) error {
	var col *types.Column
	if c.arg != nil {
		var err error
		if col, err = c.arg(b, sel); err != nil {
			return err
		}
	}
	if groups == nil && c.kind != callValues {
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
		return g.addInts(col.Ints, sel)
	case c.kind == callFloats:
		return g.bulk.AddFloats(col.Floats, sel)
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
		return g.addInt(col.Ints[i])
	case callFloats:
		return g.bulk.AddFloats(col.Floats, []int32{i})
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
		return g.acc.Add(env.Builtin, args)
	}
	return nil
}

func (g *callGroup) addInt(x int64) error {
	sum := g.sum + x
	if (sum > g.sum) != (x > 0) && x != 0 { // overflow
		if err := g.tell(); err != nil {
			return err
		}
		sum = x
	}
	g.sum = sum
	g.n++
	return nil
}

// addInts adds the integers at rows of a column.
func (g *callGroup) addInts(column []int64, rows []int32) error {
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
		if err := g.addInt(column[i]); err != nil {
			return err
		}
	}
	return nil
}

// tell tells the accumulator what is kept here.
func (g *callGroup) tell() error {
	sum, n := g.sum, g.n
	g.sum, g.n = 0, 0
	if n == 0 {
		return nil
	}
	return g.bulk.AddInts(sum, n)
}

// result ends a group.
func (c *columnCall) result(env *Env, i int) (types.Value, error) {
	g := &c.groups[i]
	switch c.kind {
	case callRows, callInts:
		if err := g.tell(); err != nil {
			return types.Null, err
		}
	case callBest:
		if !g.best.IsNull() {
			if err := g.acc.Add(env.Builtin, types.Row{g.best.Value}); err != nil {
				return types.Null, err
			}
		}
	}
	return g.acc.Result(env.Builtin)
}
