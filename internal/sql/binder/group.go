package binder

import (
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

func hasPlaceholder(e ir.Expr) bool {
	return ir.AnyExpr(e, func(x ir.Expr) bool {
		switch x.(type) {
		case *ir.AggRef, *ir.WindowRef:
			return true
		}
		return false
	})
}

// aggregate puts an Aggregate (and HAVING) over the input and rewrites the targets to
// read its output; 42803 for a column that is neither grouped nor aggregated.
func (k *block) aggregate(node ir.Node, by grouping, having ir.Expr, targets []target) (ir.Node, []target, error) {
	having, err := collator{k}.group(by, having, targets)
	if err != nil {
		return nil, nil, err
	}
	node, by, targets = k.groupedSets(node, by, targets)
	written := len(by.exprs)
	by = by.with(k.dependent(by.common()))
	group := by.exprs
	agg := &ir.Aggregate{Input: node, Group: group, Sets: by.sets, Aggs: k.aggs}
	if by.sets == nil {
		ir.SetDependentKeys(agg, len(group)-written)
	}
	for i, g := range group {
		c := ir.Col{Name: ir.ColumnName(g), Type: g.Type()}
		if col, ok := g.(*ir.Column); ok {
			in := node.Cols()[col.Index]
			c.Table, c.Num = in.Table, in.Num
		}
		if c.Name == "" {
			c.Name = fmt.Sprintf("group%d", i+1)
		}
		agg.Columns = append(agg.Columns, c)
	}
	g := &grouper{block: k, group: group, sets: by.sets != nil, keys: make(map[string]int)}
	for i, x := range group {
		g.keys[ir.Key(x)] = i
	}
	if err := g.settleAggregates(agg.Aggs, written); err != nil {
		return nil, nil, err
	}
	if err := g.splitBySets(agg); err != nil {
		return nil, nil, err
	}
	for i, a := range agg.Aggs {
		agg.Columns = append(agg.Columns, ir.Col{Name: fmt.Sprintf("agg%d", i+1), Type: a.Typ})
	}
	var out ir.Node = agg
	if having != nil {
		out = &ir.Filter{Input: out, Cond: g.rewrite(having)}
	}
	rewritten := slices.Clone(targets)
	for i := range rewritten {
		rewritten[i].expr = g.rewrite(rewritten[i].expr)
	}
	for i := range k.windows {
		k.windows[i].rewrite(g.rewrite)
	}
	for i := range k.sets {
		k.sets[i] = g.rewrite(k.sets[i])
	}
	return out, rewritten, g.err
}

// grouper rewrites expressions over the FROM row to the row of the Aggregate.
type grouper struct {
	block *block
	group []ir.Expr
	sets  bool // grouped expressions may be NULL above
	keys  map[string]int
	split map[int]ir.Expr // by the number of an aggregate: see splitBySets
	err   error
}

// settleAggregates finds the arguments of GROUPING among the first written group expressions, and
// checks that direct arguments of ordered-set aggregates belong to the group.
func (g *grouper) settleAggregates(aggs []ir.AggCall, written int) error {
	for i, a := range aggs {
		for _, x := range a.Args[:a.Direct] {
			if g.rewrite(x); g.err != nil {
				return types.AsError(g.err).WithDetail("Direct arguments of an ordered-set aggregate must use only grouped columns.")
			}
		}
		if a.Agg != groupingAgg {
			continue
		}
		aggs[i].Args, aggs[i].Grouping = nil, []int{}
		for _, x := range a.Args {
			at, ok := g.keys[ir.Key(x)]
			if !ok || at >= written {
				return types.Errorf("42803", "arguments to GROUPING must be grouping expressions of the associated query level")
			}
			aggs[i].Grouping = append(aggs[i].Grouping, at)
		}
	}
	return nil
}

// result reads the value of aggregate i.
func (g *grouper) result(i int, t types.Type) ir.Expr {
	return &ir.Column{Index: len(g.group) + i, Typ: t, Name: fmt.Sprintf("agg%d", i+1)}
}

// splitBySets makes a grouped expression NULL in the direct arguments of an ordered-set aggregate, for
// the grouping sets that lack it. The executor computes all arguments from input rows, so each combination
// of missing expressions gets a copy of the aggregate, and GROUPING chooses among the copies.
func (g *grouper) splitBySets(n *ir.Aggregate) error {
	g.split = map[int]ir.Expr{}
	add := func(a ir.AggCall) ir.Expr {
		n.Aggs = append(slices.Clip(n.Aggs), a)
		return g.result(len(n.Aggs)-1, a.Typ)
	}
	int4 := types.T(types.Int4OID)
	for i, a := range n.Aggs {
		choice, seen := &ir.Case{Else: g.result(i, a.Typ), Typ: a.Typ}, map[string]bool{}
		for _, set := range n.Sets {
			variant, missing := g.inSet(a, set)
			id := fmt.Sprint(missing)
			if len(missing) == 0 || seen[id] {
				continue
			}
			seen[id] = true
			var conds []ir.Expr
			_, used := g.inSet(a, nil)
			for _, at := range used {
				bit := &ir.Const{Value: types.Int(0), Typ: int4}
				if !slices.Contains(set, at) {
					bit.Value = types.Int(1)
				}
				cond, err := g.block.operator("=", "", add(ir.AggCall{Agg: groupingAgg, Grouping: []int{at}, Typ: int4}), bit)
				if err != nil {
					return err
				}
				conds = append(conds, cond)
			}
			choice.Whens = append(choice.Whens, ir.When{Cond: ir.Conjoin(conds), Result: add(variant)})
			g.split[i] = choice
		}
	}
	return nil
}

// inSet returns an aggregate with NULL for the grouped expressions in its direct arguments that a
// grouping set lacks, and their positions in the group.
func (g *grouper) inSet(a ir.AggCall, set []int) (_ ir.AggCall, missing []int) {
	a.Args = slices.Clone(a.Args)
	for i, arg := range a.Args[:a.Direct] {
		a.Args[i] = ir.Map(arg, func(x ir.Expr) (ir.Expr, bool) {
			at, grouped := g.keys[ir.Key(x)]
			if !grouped || slices.Contains(set, at) || !ir.ReadsColumn(x) {
				return x, grouped
			}
			missing = append(missing, at)
			return ir.NullOf(x.Type()), true
		})
	}
	return a, missing
}

func (g *grouper) rewrite(e ir.Expr) ir.Expr {
	return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		switch x := x.(type) {
		case *ir.AggRef:
			if choice := g.split[x.Index]; choice != nil {
				return choice, true
			}
			return g.result(x.Index, x.Typ), true
		case *ir.SetRef, *ir.WindowRef:
			return x, true
		case *ir.Const, *ir.Param, *ir.Outer:
			if !g.sets {
				return x, true
			}
		}
		if i, ok := g.keys[ir.Key(x)]; ok {
			return &ir.Column{Index: i, Typ: x.Type(), Name: ir.ColumnName(g.group[i])}, true
		}
		switch x.(type) {
		case *ir.Const, *ir.Param, *ir.Outer:
			return x, true
		}
		if c, ok := x.(*ir.Column); ok {
			if g.err == nil {
				g.err = types.Errorf("42803", "column %q must appear in the GROUP BY clause or be used in an aggregate function",
					g.block.qualified(c.Index))
			}
			return c, true
		}
		return nil, false
	})
}

// qualified names a FROM column as PostgreSQL's grouping error does.
func (k *block) qualified(index int) string {
	for _, t := range k.scope.tables {
		for _, c := range t.cols {
			if col, ok := c.expr.(*ir.Column); ok && col.Index == index {
				if t.name == "" {
					return c.name
				}
				return t.name + "." + c.name
			}
		}
	}
	return "?column?"
}

// dependent adds to the grouping the columns that a grouped primary key determines.
func (k *block) dependent(group []ir.Expr) []ir.Expr {
	has := func(index int) bool {
		return slices.ContainsFunc(group, func(e ir.Expr) bool {
			c, ok := e.(*ir.Column)
			return ok && c.Index == index
		})
	}
	for _, t := range k.scope.tables {
		if len(t.key) == 0 || slices.ContainsFunc(t.key, func(i int) bool { return !has(i) }) {
			continue
		}
		k.b.env.Meanings.tracing().group(t.rel)
		for _, c := range slices.Concat(t.cols, t.later) {
			if col, ok := c.expr.(*ir.Column); ok && !has(col.Index) {
				group = append(group, col)
			}
		}
	}
	return group
}

// projectSets runs the set-returning functions of the select list, unless they are late: those
// remain in k.sets for finish.
func (k *block) projectSets(node ir.Node, targets []target, late bool) (ir.Node, []target, error) {
	if len(k.sets) == 0 {
		return node, targets, nil
	}
	node, where := k.runSets(node, func(int) bool { return !late })
	out := slices.Clone(targets)
	for i := range out {
		if s, ok := out[i].expr.(*ir.SetRef); ok {
			out[i].from.Fields = collator{k}.collated(rowFields(k.sets[s.Index]), k.sets[s.Index])
		}
		out[i].expr = k.resolveSets(out[i].expr, where)
	}
	if !late {
		k.sets = nil
	}
	return node, out, nil
}

// runSets puts ProjectSets over a node for the set-returning functions that are wanted,
// those inside an argument of another first. where is the output column of each, -1 for
// the others.
func (k *block) runSets(node ir.Node, wanted func(int) bool) (_ ir.Node, where []int) {
	where = make([]int, len(k.sets))
	left := 0
	for i := range where {
		where[i] = -1
		if wanted(i) {
			left++
		}
	}
	for left > 0 {
		p := &ir.ProjectSet{Input: node, Columns: slices.Clone(node.Cols())}
		var layer []int
		for i, f := range k.sets {
			if where[i] < 0 && wanted(i) && !ir.AnyExpr(f, func(x ir.Expr) bool { s, ok := x.(*ir.SetRef); return ok && where[s.Index] < 0 }) {
				layer = append(layer, i)
				p.Funcs = append(p.Funcs, k.resolveSets(f, where))
			}
		}
		for _, i := range layer {
			where[i] = len(p.Columns)
			p.Columns = append(p.Columns, ir.Col{Name: "set", Type: k.sets[i].Type(), Fields: rowFields(k.sets[i])})
		}
		left -= len(layer)
		node = p
	}
	return node, where
}

// resolveSets reads the values of set-returning functions that have run.
func (k *block) resolveSets(e ir.Expr, where []int) ir.Expr {
	return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		if s, ok := x.(*ir.SetRef); ok && where[s.Index] >= 0 {
			return &ir.Column{Index: where[s.Index], Typ: s.Typ, Name: "set"}, true
		}
		return nil, false
	})
}

// groupedSets runs the set-returning functions that GROUP BY names below the Aggregate, so
// that each of their values is grouped; the others run above it.
func (k *block) groupedSets(node ir.Node, by grouping, targets []target) (ir.Node, grouping, []target) {
	grouped := make(map[int]bool)
	var note func(e ir.Expr)
	note = func(e ir.Expr) {
		ir.Walk(e, func(x ir.Expr) bool {
			if s, ok := x.(*ir.SetRef); ok && !grouped[s.Index] {
				grouped[s.Index] = true
				note(k.sets[s.Index])
			}
			return true
		})
	}
	for _, e := range by.exprs {
		note(e)
	}
	if len(grouped) == 0 {
		return node, by, targets
	}
	node, where := k.runSets(node, func(i int) bool { return grouped[i] })
	var rest []ir.Expr
	next := make([]int, len(k.sets))
	for i, f := range k.sets {
		for j := range grouped { // written twice, it is the same function
			if where[i] < 0 && ir.Key(f) == ir.Key(k.sets[j]) {
				where[i] = where[j]
			}
		}
		if where[i] < 0 {
			next[i] = len(rest)
			rest = append(rest, f)
		}
	}
	resolve := func(e ir.Expr) ir.Expr {
		return ir.Map(k.resolveSets(e, where), func(x ir.Expr) (ir.Expr, bool) {
			if s, ok := x.(*ir.SetRef); ok {
				return &ir.SetRef{Index: next[s.Index], Typ: s.Typ}, true
			}
			return nil, false
		})
	}
	by.exprs, _ = ir.MapList(by.exprs, resolve)
	targets = slices.Clone(targets)
	for i := range targets {
		targets[i].expr = resolve(targets[i].expr)
	}
	for i := range rest {
		rest[i] = resolve(rest[i])
	}
	for i := range k.windows {
		k.windows[i].rewrite(resolve)
	}
	k.sets = rest
	return node, by, targets
}
