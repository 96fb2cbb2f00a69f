package exec

import (
	"context"
	"hash/maphash"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// group is one group of an Aggregate: keys of one of its grouping sets.
type group struct {
	keys   types.Row
	set    int
	states []*state
}

// hashAggregate collects groups in order of their first row. When there is no room for more
// of them, rows of new groups go to a file, divided by their keys, and each part is grouped
// when these groups have been given.
type hashAggregate struct {
	env    *Env
	n      *ir.Aggregate
	by     []evaluator
	aggs   []*aggregator
	sets   [][]bool
	groups map[string]*group
	order  []*group
	key    []byte
	values types.Keeper // for the groups' keys

	mem   account
	sorts bool    // some arguments wait for the end of their group
	base  int64   // what was held when they were written last
	depth int     // how often the rows have been divided
	file  *spill  // of the runs of waiting arguments, and of rest
	rest  *parted // rows of groups that have no room: each with the number of its set behind
}

func (env *Env) openAggregate(n *ir.Aggregate) (Rows, error) {
	if rows, err := env.openColumnAggregate(n); rows != nil || err != nil {
		return rows, err
	}
	if onlyTotals(n) {
		return env.openTotals(n)
	}
	h, err := env.hashAggregate(n)
	if err != nil {
		return nil, err
	}
	in, err := env.openAggregated(n)
	if err != nil {
		return nil, err
	}
	return &deferred{inputs: []Rows{in}, also: h.close, start: func(ctx context.Context) (Rows, error) {
		if err := h.emptyGroups(n.Sets); err != nil {
			return nil, err
		}
		if err := eachBatch(ctx, in, h.add); err != nil {
			return nil, err
		}
		return h.rows(), nil
	}}, nil
}

// openAggregated opens the input of an aggregate. A scan need not return any column to count(*).
func (env *Env) openAggregated(n *ir.Aggregate) (Rows, error) {
	if _, scan := n.Input.(*ir.Scan); scan && len(n.Group) == 0 && len(n.Aggs) == 1 && countsRows(n.Aggs[0]) {
		return env.openLeading(&ir.Project{Input: n.Input})
	}
	return env.open(n.Input)
}

func (env *Env) hashAggregate(n *ir.Aggregate) (*hashAggregate, error) {
	h := &hashAggregate{
		env: env, n: n, sets: groupingSets(n), groups: make(map[string]*group), mem: account{l: env.run.ledger},
	}
	var err error
	if h.by, err = env.compileAll(n.Group); err != nil {
		return nil, err
	}
	for _, a := range n.Aggs {
		g, err := env.aggregator(a, &h.mem)
		if err != nil {
			return nil, err
		}
		h.aggs = append(h.aggs, g)
		h.sorts = h.sorts || a.Distinct || len(a.OrderBy) > 0
	}
	return h, nil
}

func (h *hashAggregate) close() error {
	h.groups, h.order = nil, nil
	h.mem.close()
	return h.file.close()
}

// groupingSets tells for each grouping set which group expressions are in it.
func groupingSets(n *ir.Aggregate) [][]bool {
	if n.Sets == nil {
		return [][]bool{slices.Repeat([]bool{true}, len(n.Group))}
	}
	out := make([][]bool, len(n.Sets))
	for i, set := range n.Sets {
		out[i] = make([]bool, len(n.Group))
		for _, at := range set {
			out[i][at] = true
		}
	}
	return out
}

// emptyGroups makes the groups that are there even for no row: of sets without keys.
func (h *hashAggregate) emptyGroups(sets [][]int) error {
	for i, set := range h.sets {
		if len(sets) > 0 && len(sets[i]) > 0 || sets == nil && len(set) > 0 {
			continue
		}
		values := make(types.Row, len(h.by))
		h.groupKey(i, values)
		if _, err := h.newGroup(string(h.key), i, values); err != nil {
			return err
		}
	}
	return nil
}

// groupKey puts the name of a group of a grouping set into key.
func (h *hashAggregate) groupKey(set int, values types.Row) {
	h.key = hashKey(h.key[:0], values)
	if len(h.sets) > 1 {
		h.key = append(h.key, byte(set), byte(set>>8))
	}
}

func (h *hashAggregate) newGroup(key string, set int, values types.Row) (*group, error) {
	g := &group{keys: values, set: set, states: make([]*state, len(h.aggs))}
	for i, a := range h.aggs {
		g.states[i] = a.start()
	}
	h.groups[key] = g
	h.order = append(h.order, g)
	return g, h.mem.grow(rowSize(values) + int64(len(key)) + 64 + 96*int64(len(h.aggs)))
}

func (h *hashAggregate) add(batch []types.Row) error {
	values := make(types.Row, len(h.by))
	for _, row := range batch {
		if err := h.keysOf(row, values); err != nil {
			return err
		}
		if len(h.sets) == 1 { // it has all keys
			if err := h.addTo(0, values, row); err != nil {
				return err
			}
			continue
		}
		for set := range h.sets {
			if err := h.addTo(set, h.masked(set, values), row); err != nil {
				return err
			}
		}
	}
	return h.relieve()
}

func (h *hashAggregate) keysOf(row, values types.Row) (err error) {
	for i, f := range h.by {
		if values[i], err = f(h.env, row); err != nil {
			return err
		}
	}
	return nil
}

// masked are the keys that a grouping set has; the others are NULL.
func (h *hashAggregate) masked(set int, values types.Row) types.Row {
	out := make(types.Row, len(values))
	for i, in := range h.sets[set] {
		if in {
			out[i] = values[i]
		}
	}
	return out
}

// addTo takes a row into its group of one grouping set.
func (h *hashAggregate) addTo(set int, values, row types.Row) error {
	h.groupKey(set, values)
	g := h.groups[string(h.key)]
	if g == nil {
		if h.rest != nil {
			return h.rest.add(h.key, append(row[:len(row):len(row)], types.Int(int64(set))))
		}
		var err error
		if g, err = h.newGroup(string(h.key), set, h.values.KeepAll(values)); err != nil {
			return err
		}
	}
	for i, a := range h.aggs {
		if g.states[i] == nil {
			continue
		}
		if err := a.add(h.env, g.states[i], row); err != nil {
			return err
		}
	}
	return nil
}

// relieve makes room when there is none: first the arguments that wait go to a file, and if
// the groups themselves are the many, no more are made.
func (h *hashAggregate) relieve() error {
	if !h.mem.full() {
		return nil
	}
	if h.file == nil {
		h.file = h.mem.l.newSpill()
	}
	if h.sorts && h.mem.held-h.base > h.mem.l.Operator/4 {
		for _, g := range h.order {
			for i, s := range g.states {
				if s == nil || len(s.waiting) == 0 {
					continue
				}
				if err := h.aggs[i].flush(s, h.file); err != nil {
					return err
				}
			}
		}
		if h.base = h.mem.held; !h.mem.full() {
			return nil
		}
	}
	if h.rest == nil && len(h.by) > 0 && h.depth < maxSplits {
		h.rest = h.file.parted(maphash.MakeSeed())
	}
	return nil
}

// rows gives the groups, then those of the rows that had no room.
func (h *hashAggregate) rows() Rows {
	i := 0
	groups := &feed{step: func(_ context.Context, emit func(types.Row)) (bool, error) {
		if i == len(h.order) {
			return true, nil
		}
		g := h.order[i]
		h.order[i] = nil
		i++
		row := make(types.Row, 0, len(h.by)+len(h.aggs))
		row = append(row, g.keys...)
		for j, a := range h.aggs {
			v, err := h.result(a, g, j)
			if err != nil {
				return false, err
			}
			row = append(row, v)
		}
		emit(row)
		return false, nil
	}}
	h.note()
	if h.rest == nil {
		return groups
	}
	groups.also = func() error { // before the parts are grouped
		h.groups, h.order = nil, nil
		h.mem.close()
		return nil
	}
	return &chain{inputs: append([]Rows{groups}, h.parts(h.rest)...)}
}

// parts groups rows that had no room, part by part.
func (h *hashAggregate) parts(rest *parted) []Rows {
	var out []Rows
	for _, t := range rest.tapes {
		if t.rows == 0 {
			continue
		}
		out = append(out, h.env.regroup(h.n, t, h.depth+1))
	}
	return out
}

// regroup groups the rows of a tape, which have the number of their grouping set behind.
func (env *Env) regroup(n *ir.Aggregate, t *tape, depth int) Rows {
	var h *hashAggregate
	return &deferred{
		start: func(ctx context.Context) (rows Rows, err error) {
			if h, err = env.hashAggregate(n); err != nil {
				return nil, err
			}
			h.depth = depth
			values := make(types.Row, len(h.by))
			err = eachBatch(ctx, t.read(), func(batch []types.Row) error {
				for _, row := range batch {
					last := len(row) - 1
					set := int(row[last].AsInt())
					row = row[:last:last]
					if err := h.keysOf(row, values); err != nil {
						return err
					}
					if err := h.addTo(set, h.masked(set, values), row); err != nil {
						return err
					}
				}
				return h.relieve()
			})
			if err != nil {
				return nil, err
			}
			return h.rows(), nil
		},
		also: func() error {
			if h == nil {
				return nil
			}
			return h.close()
		},
	}
}

// note tells EXPLAIN ANALYZE of the table.
func (h *hashAggregate) note() {
	if a := h.env.actual(h.n); a != nil && len(h.by) > 0 {
		a.Hash.Batches++
		a.Hash.Bytes = max(a.Hash.Bytes, h.mem.peak)
		if h.file != nil {
			a.Hash.Disk += h.file.size
		}
	}
}

// result is aggregate j of a group. GROUPING is a bit for each argument, the last the
// lowest: 1 when it is not in the group's set.
func (h *hashAggregate) result(a *aggregator, g *group, j int) (types.Value, error) {
	if a.call.Grouping == nil {
		return a.result(h.env, g.states[j])
	}
	bits := int64(0)
	for _, at := range a.call.Grouping {
		bits <<= 1
		if !h.sets[g.set][at] {
			bits |= 1
		}
	}
	return types.Int(bits), nil
}
