package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// grouping is a bound GROUP BY: its expressions, and the grouping sets as positions in
// them; nil sets is the one set of all.
type grouping struct {
	exprs []ir.Expr
	sets  [][]int
}

// common returns the expressions that are in every grouping set.
func (by grouping) common() (out []ir.Expr) {
	for i, x := range by.exprs {
		if !slices.ContainsFunc(by.sets, func(set []int) bool { return !slices.Contains(set, i) }) {
			out = append(out, x)
		}
	}
	return out
}

// with adds to every grouping set those of some expressions that GROUP BY does not name.
func (by grouping) with(more []ir.Expr) grouping {
	named := map[string]bool{}
	for _, x := range by.exprs {
		named[ir.Key(x)] = true
	}
	by.sets = slices.Clone(by.sets)
	for _, x := range more {
		if named[ir.Key(x)] {
			continue
		}
		for i, set := range by.sets {
			by.sets[i] = append(slices.Clip(set), len(by.exprs))
		}
		by.exprs = append(by.exprs, x)
	}
	return by
}

// PostgreSQL's limits.
const (
	maxGroupingSets = 4096
	maxCube         = 12
)

// groupBy binds GROUP BY to expressions over the FROM row.
func (k *block) groupBy(q *sql.Select, targets []target) (grouping, error) {
	g := &groupBinder{k: k, targets: targets, seen: make(map[string]int)}
	sets := [][]int{{}}
	for _, e := range q.GroupBy {
		more, err := g.item(e)
		if err != nil {
			return grouping{}, err
		}
		if len(sets)*len(more) > maxGroupingSets {
			return grouping{}, types.Errorf("54001", "too many grouping sets present (maximum %d)", maxGroupingSets)
		}
		sets = product(sets, more)
	}
	if !g.written {
		sets = nil
	}
	if q.GroupDistinct {
		sets = distinctSets(sets)
	}
	return grouping{g.exprs, sets}, nil
}

// product joins every set of a with every one of b.
func product(a, b [][]int) [][]int {
	var out [][]int
	for _, x := range a {
		for _, y := range b {
			both := slices.Concat(x, y)
			slices.Sort(both)
			out = append(out, slices.Compact(both))
		}
	}
	return out
}

func distinctSets(sets [][]int) [][]int {
	var out [][]int
	for _, s := range sets {
		if !slices.ContainsFunc(out, func(o []int) bool { return slices.Equal(o, s) }) {
			out = append(out, s)
		}
	}
	return out
}

// groupBinder collects the expressions of a GROUP BY.
type groupBinder struct {
	k       *block
	targets []target
	exprs   []ir.Expr
	seen    map[string]int
	written bool // there is a grouping set
}

// item gives the grouping sets of one item of GROUP BY.
func (g *groupBinder) item(e sql.Expr) ([][]int, error) {
	set, ok := e.(*sql.GroupingSet)
	if !ok {
		one, err := g.list(e)
		return [][]int{one}, err
	}
	g.written = true
	switch set.Kind {
	case "empty":
		return [][]int{{}}, nil
	case "sets":
		var out [][]int
		for _, e := range set.Items {
			more, err := g.item(e)
			if err != nil {
				return nil, err
			}
			out = append(out, more...)
		}
		return out, nil
	}
	var parts [][]int
	for _, e := range set.Items {
		part, err := g.list(e)
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
	}
	if set.Kind == "rollup" {
		return rollup(parts), nil
	}
	if len(parts) > maxCube {
		return nil, errorAt(types.Errorf("54011", "CUBE is limited to %d elements", maxCube), set.At)
	}
	return cube(parts), nil
}

// rollup gives all the parts, all but the last, … none.
func rollup(parts [][]int) [][]int {
	var out [][]int
	for n := len(parts); n >= 0; n-- {
		out = append(out, slices.Concat(parts[:n]...))
	}
	return out
}

// cube gives every subset of the parts.
func cube(parts [][]int) [][]int {
	var out [][]int
	for mask := 1<<len(parts) - 1; mask >= 0; mask-- {
		set := []int{}
		for i, p := range parts {
			if mask>>(len(parts)-1-i)&1 == 1 {
				set = append(set, p...)
			}
		}
		out = append(out, set)
	}
	return out
}

// list binds an expression, or those of a row in brackets.
func (g *groupBinder) list(e sql.Expr) ([]int, error) {
	row, ok := e.(*sql.RowExpr)
	if !ok || row.Explicit {
		i, err := g.expr(e)
		return []int{i}, err
	}
	out := []int{}
	for _, f := range row.Fields {
		more, err := g.list(f)
		if err != nil {
			return nil, err
		}
		out = append(out, more...)
	}
	return out, nil
}

func (g *groupBinder) expr(e sql.Expr) (int, error) {
	i, more, err := g.k.findTarget(e, g.targets, len(g.targets), clauseGroupBy)
	if err != nil {
		return 0, err
	}
	x := g.k.settle(more[i].expr)
	if i < len(g.targets) {
		g.targets[i].expr = x
	}
	if hasPlaceholder(x) {
		return 0, errorAt(types.Errorf("42803", "aggregate functions are not allowed in GROUP BY"), sql.At(e.Pos()))
	}
	if err := sortable(x.Type()); err != nil {
		return 0, errorAt(err, sql.At(e.Pos()))
	}
	key := ir.Key(x)
	at, ok := g.seen[key]
	if !ok {
		at = len(g.exprs)
		g.seen[key] = at
		g.exprs = append(g.exprs, x)
	}
	return at, nil
}

// groupingAgg is the aggregate of GROUPING(…) calls.
var groupingAgg = &builtin.Aggregate{Func: &builtin.Func{Name: "grouping"}}

// groupingCall binds GROUPING(…); which group expressions its arguments are is seen later.
func (k *block) groupingCall(e *sql.GroupingCall) (ir.Expr, error) {
	if x, err := k.outerAggregate(e); x != nil || err != nil {
		return x, err
	}
	if !k.clause.aggregates() {
		return nil, types.Errorf("42803", "grouping operations are not allowed in %s", k.clause)
	}
	if len(e.Args) > 31 {
		return nil, types.Errorf("54023", "GROUPING must have fewer than 32 arguments")
	}
	args, err := k.exprs(e.Args)
	if err != nil {
		return nil, err
	}
	return k.shareAggregate(ir.AggCall{Agg: groupingAgg, Args: args, Typ: types.T(types.Int4OID)}), nil
}

// orderedSet resolves f(direct…) WITHIN GROUP (ORDER BY …).
func (k *block) orderedSet(f *sql.FuncCall, direct []ir.Expr, a *ir.AggCall) error {
	switch {
	case f.Distinct:
		return types.Errorf("0A000", "cannot use DISTINCT with WITHIN GROUP")
	case f.Variadic:
		return types.Errorf("0A000", "cannot use VARIADIC with WITHIN GROUP")
	}
	args := slices.Clone(direct)
	for _, item := range f.OrderBy {
		x, err := k.expr(item.Expr)
		if err != nil {
			return err
		}
		args = append(args, x)
	}
	plain := *f
	plain.ArgNames = nil
	var err error
	if a.Agg, a.Args, a.Typ, err = k.resolveAggregate(&plain, args); err != nil {
		return err
	}
	a.Direct = len(direct)
	if a.Agg.Hypothetical {
		err = k.hypothetical(f, args, a)
	} else if a.Agg.Ordered && len(direct) != len(a.Agg.Args)-1 {
		err = noFunction(f.Name, args)
	}
	if err != nil {
		return err
	}
	for i, item := range f.OrderBy {
		x := k.settle(a.Args[a.Direct+i])
		a.Args[a.Direct+i] = x
		if err := sortable(x.Type()); err != nil {
			return err
		}
		key := ir.SortKey{Expr: x}
		if err := orderDirection(item, &key); err != nil {
			return err
		}
		a.OrderBy = append(a.OrderBy, key)
	}
	return nil
}

// hypothetical brings each direct argument and its sort key to one type.
func (k *block) hypothetical(f *sql.FuncCall, args []ir.Expr, a *ir.AggCall) error {
	if n := len(a.Args) - a.Direct; n != a.Direct {
		err := noFunction(f.Name, a.Args)
		return types.AsError(err).WithHint("To use the hypothetical-set aggregate %s, "+
			"the number of hypothetical direct arguments (here %d) must match the number of ordering columns (here %d).",
			a.Agg.Name, a.Direct, n)
	}
	for i := range a.Direct {
		pair, _, err := k.unify([]ir.Expr{args[i], args[a.Direct+i]}, "WITHIN GROUP")
		if err != nil {
			return err
		}
		a.Args[i], a.Args[a.Direct+i] = pair[0], pair[1]
	}
	return nil
}

// notOrderedSet is the error of WITHIN GROUP behind a function that is no aggregate.
func (k *block) notOrderedSet(f *sql.FuncCall) error {
	args, err := k.exprs(f.Args)
	for _, item := range f.OrderBy {
		if err == nil {
			var x ir.Expr
			x, err = k.expr(item.Expr)
			args = append(args, x)
		}
	}
	if err == nil {
		_, err = builtin.Resolve(joinName(f.Name), ir.TypeOIDs(args))
	}
	if err != nil {
		return err
	}
	return types.Errorf("42809", "WITHIN GROUP specified, but %s is not an aggregate function", f.Name)
}
