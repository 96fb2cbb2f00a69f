package exec

import (
	"context"
	"hash/maphash"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// columnAggregate is an Aggregate over columns: each batch is first divided into groups,
// then every call takes its column.
type columnAggregate struct {
	env    *Env
	n      *ir.Aggregate
	by     []vectorExpr
	calls  []*columnCall
	filter []vectorFilter // of the calls, nil for none

	keys    []types.Value // of the groups one after another, in order of their first row
	count   int32         // of the groups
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
func (env *Env) openColumnAggregate(n *ir.Aggregate) (Rows, error) {
	if !vectorAggregates(n) {
		return nil, nil
	}
	in, err := env.openVectors(n.Input)
	if _, partial := n.Input.(*ir.Gather); partial && len(n.Group) > 0 { // its groups are more compact
		in = &rowVectors{env: env, n: n.Input}
	}
	if in == nil || err != nil {
		return nil, err
	}
	h, err := env.columnAggregate(n)
	if err != nil {
		return nil, closingVectors(err, in)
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

func (env *Env) columnAggregate(n *ir.Aggregate) (*columnAggregate, error) {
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
	return h, nil
}

// closeOnly lets vectors be closed among Rows.
type closeOnly struct{ vectors }

func (closeOnly) Next(context.Context) ([]types.Row, error) { return nil, eof }

func (h *columnAggregate) newGroup(keys types.Row) error {
	h.count++
	for _, v := range keys {
		h.keys = appendDoubling(h.keys, h.values.Keep(v))
	}
	for _, c := range h.calls {
		c.groups = appendDoubling(c.groups, callGroup{})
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
			g = h.count
			h.byKey[string(h.key)] = g
			if err := h.newGroup(values); err != nil {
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
				h.null = h.count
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
			g = h.count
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
		if i == int(h.count) {
			return true, nil
		}
		row := make(types.Row, 0, len(h.by)+len(h.calls))
		row = append(row, h.keys[i*len(h.by):][:len(h.by)]...)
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
