package exec

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// aggregator is one compiled aggregate of an Aggregate or WindowAgg.
type aggregator struct {
	call   ir.AggCall
	args   []evaluator
	typs   []types.Type
	room   types.Row // see argumentRoom
	key    []byte    // of the DISTINCT arguments at hand
	filter evaluator
	order  *sorter
	mem    *account  // of whoever has the groups
	keeps  bool      // the accumulator keeps its arguments
	sign   int       // of min and max, see best
	user   *userFold // nil for a built-in aggregate
}

// keeping are the aggregates whose state grows with each row.
var keeping = []string{"array_agg", "string_agg", "json_agg", "jsonb_agg", "json_object_agg", "jsonb_object_agg"}

// argumentRoom returns a row that can take the arguments of every call, or nil if the aggregate may keep it.
func argumentRoom(a ir.AggCall) types.Row {
	if a.Distinct || len(a.OrderBy) > 0 || a.Agg.New == nil || !slices.Contains([]string{"count", "sum", "avg", "min", "max"}, a.Agg.Name) {
		return nil
	}
	return make(types.Row, len(a.Args))
}

// aggregator compiles an aggregate whose groups lie in mem.
func (env *Env) aggregator(a ir.AggCall, mem *account) (*aggregator, error) {
	if a.Grouping != nil {
		return &aggregator{call: a}, nil
	}
	user := ir.UserAggregateOf(a.Agg)
	if a.Agg.New == nil && user == nil {
		return nil, types.Errorf("0A000", "aggregate %s is not supported", a.Agg.Name)
	}
	g := &aggregator{call: a, mem: mem, keeps: slices.Contains(keeping, a.Agg.Name), sign: bestSign(a)}
	var err error
	if user != nil {
		if g.user, err = newUserFold(env, user); err != nil {
			return nil, err
		}
	}
	if g.args, err = env.compileAll(a.Args); err != nil {
		return nil, err
	}
	for _, x := range a.Args {
		g.typs = append(g.typs, x.Type())
	}
	g.room = argumentRoom(a)
	if a.Filter != nil {
		if g.filter, err = env.compile(a.Filter); err != nil {
			return nil, err
		}
	}
	g.order, err = env.sorter(a.OrderBy)
	return g, err
}

// state is one aggregate over one group. With DISTINCT or ORDER BY the arguments wait
// for the group's end, in runs of a file when there is no room for them.
type state struct {
	acc     builtin.Accumulator
	folded  *folded // in place of acc, for a user's aggregate
	best    best    // of min and max, told to acc at the end
	rows    int     // taken so far
	held    int64   // bytes that it has counted: of what waits, or of what acc keeps
	waiting []keyed
	runs    []*tape
	seen    map[string]struct{}
	direct  types.Row // of a hypothetical-set aggregate, once there was a row
}

func (g *aggregator) start() *state {
	if g.call.Grouping != nil {
		return nil
	}
	if g.user != nil {
		return &state{folded: &folded{value: g.user.Initial, begun: !g.user.Initial.IsNull()}}
	}
	return &state{acc: g.call.Agg.New(g.typs)}
}

// add takes a row into the group.
func (g *aggregator) add(env *Env, s *state, row types.Row) error {
	if g.call.Agg.Hypothetical && s.direct == nil {
		var err error
		if s.direct, err = evalRow(env, g.args[:g.call.Direct], row); err != nil {
			return err
		}
	}
	args, err := g.arguments(env, row)
	if args == nil || err != nil {
		return err
	}
	s.rows++
	if !g.call.Distinct && g.order.empty() {
		return g.take(env, s, args)
	}
	keys, err := g.order.keys(env, row)
	if err != nil {
		return err
	}
	size := int64(0)
	if g.call.Distinct {
		compared := args
		if g.call.ByOrder {
			compared = keys
		}
		g.key = hashKey(g.key[:0], compared)
		if _, ok := s.seen[string(g.key)]; ok {
			return nil
		}
		if s.seen == nil {
			s.seen = make(map[string]struct{})
		}
		s.seen[string(g.key)] = struct{}{}
		size += int64(len(g.key)) + 32
	}
	s.waiting = append(s.waiting, keyed{keys: keys, row: args})
	size += rowSize(args) + rowSize(keys)
	s.held += size
	return g.mem.grow(size)
}

// take adds arguments to a state that needs none to wait.
func (g *aggregator) take(env *Env, s *state, args types.Row) error {
	more := int64(0)
	switch {
	case g.user != nil:
		before := types.Footprint(s.folded.value)
		if err := g.user.add(env, s.folded, args); err != nil {
			return err
		}
		more = max(types.Footprint(s.folded.value)-before, -s.held)
	case g.sign != 0:
		more = s.best.take(args[0], g.sign)
	case g.keeps:
		more = rowSize(args)
	}
	if more != 0 {
		s.held += more
		if err := g.mem.grow(more); err != nil {
			return err
		}
	}
	if g.sign != 0 || g.user != nil {
		return nil
	}
	return s.acc.Add(env.Builtin, args)
}

// drop gives back the memory of a state that is of no more use.
func (g *aggregator) drop(s *state) {
	g.mem.free(s.held)
	s.held = 0
}

// arguments evaluates the arguments for a row; nil when the row does not count.
func (g *aggregator) arguments(env *Env, row types.Row) (types.Row, error) {
	if g.filter != nil {
		if v, err := g.filter(env, row); err != nil || !v.IsTrue() {
			return nil, err
		}
	}
	args := g.room
	if args == nil {
		args = make(types.Row, len(g.args))
	}
	if err := evalInto(args, env, g.args, row); err != nil || g.call.Agg.SkipsNull && hasNull(args) {
		return nil, err
	}
	return args, nil
}

// remove takes the oldest row back; false when the state cannot and is spoiled.
func (g *aggregator) remove(env *Env, s *state, row types.Row) (bool, error) {
	args, err := g.arguments(env, row)
	if args == nil || err != nil {
		return true, err
	}
	s.rows--
	r, ok := s.acc.(builtin.Remover)
	return ok && s.rows > 0 && r.Remove(args), nil
}

// compare orders what waits for the end of a group. DISTINCT arguments without an order of
// their own come sorted, as in PostgreSQL, and equal ones are always neighbours.
func (g *aggregator) compare(a, b keyed) int {
	if c := g.order.compare(a.keys, b.keys); c != 0 || !g.call.Distinct || g.call.ByOrder {
		return c
	}
	for i := range a.row {
		if c := compareKey(a.row[i], b.row[i], false, false); c != 0 {
			return c
		}
	}
	return 0
}

// flush writes what waits into a file, in order.
func (g *aggregator) flush(s *state, file *spill) error {
	slices.SortStableFunc(s.waiting, g.compare)
	run := file.newTape()
	for _, w := range s.waiting {
		if err := run.add(waitingRow(w)); err != nil {
			return err
		}
	}
	g.mem.free(s.held)
	s.runs, s.waiting, s.seen, s.held = append(s.runs, run), nil, nil, 0
	return run.end()
}

// waitingRow is what a file keeps of an argument that waits.
func waitingRow(w keyed) types.Row { return slices.Concat(w.keys, w.row) }

// inOrder calls f for all that waits.
func (g *aggregator) inOrder(ctx context.Context, s *state, f func(keyed) error) error {
	if len(s.runs) > 0 || g.user != nil || g.call.Agg.Name != "count" {
		slices.SortStableFunc(s.waiting, g.compare)
	}
	in := keyedRows(&keyedSlice{rows: s.waiting})
	if len(s.runs) > 0 {
		width := len(g.order.exprs)
		restore := func(row types.Row) (keyed, error) { return keyed{keys: row[:width:width], row: row[width:]}, nil }
		var err error
		if in, err = (runMerger{g.compare, restore, waitingRow}).all(ctx, s.runs, in); err != nil {
			return err
		}
	}
	var last keyed
	for n := 0; ; n++ {
		k, ok, err := in.next(ctx)
		if err != nil || !ok {
			return err
		}
		if g.call.Distinct && len(s.runs) > 0 && n > 0 && g.compare(last, k) == 0 {
			continue // it was in two runs
		}
		if err := f(k); err != nil {
			return err
		}
		last = k
	}
}

// result ends the group.
func (g *aggregator) result(env *Env, s *state) (types.Value, error) {
	if g.call.Agg.Hypothetical {
		return g.place(env, s)
	}
	if len(s.waiting) > 0 || len(s.runs) > 0 {
		err := g.inOrder(env.run.ctx, s, func(k keyed) error {
			if g.user != nil {
				return g.user.add(env, s.folded, k.row)
			}
			return s.acc.Add(env.Builtin, k.row)
		})
		if err != nil {
			return types.Null, err
		}
		g.mem.free(s.held)
		s.waiting, s.seen, s.runs, s.held = nil, nil, nil, 0
	}
	if g.user != nil {
		return g.user.result(env, s.folded)
	}
	if !s.best.IsNull() {
		if err := s.acc.Add(env.Builtin, types.Row{s.best.Value}); err != nil {
			return types.Null, err
		}
	}
	return s.acc.Result(env.Builtin)
}

// place ends a group of a hypothetical-set aggregate.
func (g *aggregator) place(env *Env, s *state) (types.Value, error) {
	var last types.Row
	err := g.inOrder(env.run.ctx, s, func(k keyed) error {
		fresh := last == nil || g.order.compare(k.keys, last) != 0
		last = k.keys
		return s.acc.Add(env.Builtin, types.Row{types.Int(int64(g.order.compare(k.keys, s.direct))), types.Bool(fresh)})
	})
	if err != nil {
		return types.Null, err
	}
	return s.acc.Result(env.Builtin)
}
