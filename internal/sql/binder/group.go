package binder

import (
	"fmt"
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

func hasPlaceholder(e Expr) bool {
	return AnyExpr(e, func(x Expr) bool {
		switch x.(type) {
		case *AggRef, *WindowRef:
			return true
		}
		return false
	})
}

// aggregate puts an Aggregate (and HAVING) over the input and rewrites the targets to
// read its output; 42803 for a column that is neither grouped nor aggregated.
func (k *block) aggregate(node Node, by grouping, having Expr, targets []target) (Node, []target, error) {
	group := by.exprs
	if by.sets == nil {
		group = k.dependent(group)
	}
	agg := &Aggregate{Input: node, Group: group, Sets: by.sets, Aggs: k.aggs}
	SetDependentKeys(agg, len(group)-len(by.exprs))
	for i, g := range group {
		c := Col{Name: ColumnName(g), Type: g.Type()}
		if col, ok := g.(*Column); ok {
			in := node.Cols()[col.Index]
			c.Table, c.Num = in.Table, in.Num
		}
		if c.Name == "" {
			c.Name = fmt.Sprintf("group%d", i+1)
		}
		agg.Columns = append(agg.Columns, c)
	}
	for i, a := range k.aggs {
		agg.Columns = append(agg.Columns, Col{Name: fmt.Sprintf("agg%d", i+1), Type: a.Typ})
	}
	g := &grouper{block: k, group: group, sets: by.sets != nil, keys: make(map[string]int)}
	for i, x := range group {
		g.keys[Key(x)] = i
	}
	if err := g.settleAggregates(agg.Aggs); err != nil {
		return nil, nil, err
	}
	var out Node = agg
	if having != nil {
		out = &Filter{Input: out, Cond: g.rewrite(having)}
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
	group []Expr
	sets  bool // grouped expressions may be NULL above
	keys  map[string]int
	err   error
}

// settleAggregates finds the arguments of GROUPING among the group expressions, and
// checks that direct arguments of ordered-set aggregates belong to the group.
func (g *grouper) settleAggregates(aggs []AggCall) error {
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
			at, ok := g.keys[Key(x)]
			if !ok {
				return types.Errorf("42803", "arguments to GROUPING must be grouping expressions of the associated query level")
			}
			aggs[i].Grouping = append(aggs[i].Grouping, at)
		}
	}
	return nil
}

func (g *grouper) rewrite(e Expr) Expr {
	return Map(e, func(x Expr) (Expr, bool) {
		switch x := x.(type) {
		case *AggRef:
			return &Column{Index: len(g.group) + x.Index, Typ: x.Typ, Name: fmt.Sprintf("agg%d", x.Index+1)}, true
		case *SetRef, *WindowRef:
			return x, true
		case *Const, *Param, *Outer:
			if !g.sets {
				return x, true
			}
		}
		if i, ok := g.keys[Key(x)]; ok {
			return &Column{Index: i, Typ: x.Type(), Name: ColumnName(g.group[i])}, true
		}
		switch x.(type) {
		case *Const, *Param, *Outer:
			return x, true
		}
		if c, ok := x.(*Column); ok {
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
			if col, ok := c.expr.(*Column); ok && col.Index == index {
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
func (k *block) dependent(group []Expr) []Expr {
	has := func(index int) bool {
		return slices.ContainsFunc(group, func(e Expr) bool {
			c, ok := e.(*Column)
			return ok && c.Index == index
		})
	}
	for _, t := range k.scope.tables {
		if len(t.key) == 0 || slices.ContainsFunc(t.key, func(i int) bool { return !has(i) }) {
			continue
		}
		for _, c := range slices.Concat(t.cols, t.later) {
			if col, ok := c.expr.(*Column); ok && !has(col.Index) {
				group = append(group, col)
			}
		}
	}
	return group
}

// projectSets runs the set-returning functions of the select list.
func (k *block) projectSets(node Node, targets []target) (Node, []target, error) {
	if len(k.sets) == 0 {
		return node, targets, nil
	}
	node, where := k.runSets(node, func(int) bool { return true })
	out := slices.Clone(targets)
	for i := range out {
		if s, ok := out[i].expr.(*SetRef); ok {
			out[i].from.Fields = collator{k}.collated(rowFields(k.sets[s.Index]), k.sets[s.Index])
		}
		out[i].expr = k.resolveSets(out[i].expr, where)
	}
	return node, out, nil
}

// runSets puts ProjectSets over a node for the set-returning functions that are wanted,
// those inside an argument of another first. where is the output column of each, -1 for
// the others.
func (k *block) runSets(node Node, wanted func(int) bool) (_ Node, where []int) {
	where = make([]int, len(k.sets))
	left := 0
	for i := range where {
		where[i] = -1
		if wanted(i) {
			left++
		}
	}
	for left > 0 {
		p := &ProjectSet{Input: node, Columns: slices.Clone(node.Cols())}
		var layer []int
		for i, f := range k.sets {
			if where[i] < 0 && wanted(i) && !AnyExpr(f, func(x Expr) bool { s, ok := x.(*SetRef); return ok && where[s.Index] < 0 }) {
				layer = append(layer, i)
				p.Funcs = append(p.Funcs, k.resolveSets(f, where))
			}
		}
		for _, i := range layer {
			where[i] = len(p.Columns)
			p.Columns = append(p.Columns, Col{Name: "set", Type: k.sets[i].Type(), Fields: rowFields(k.sets[i])})
		}
		left -= len(layer)
		node = p
	}
	return node, where
}

// resolveSets reads the values of set-returning functions that have run.
func (k *block) resolveSets(e Expr, where []int) Expr {
	return Map(e, func(x Expr) (Expr, bool) {
		if s, ok := x.(*SetRef); ok && where[s.Index] >= 0 {
			return &Column{Index: where[s.Index], Typ: s.Typ, Name: "set"}, true
		}
		return nil, false
	})
}

// groupedSets runs the set-returning functions that GROUP BY names below the Aggregate, so
// that each of their values is grouped; the others run above it.
func (k *block) groupedSets(node Node, by grouping, targets []target) (Node, grouping, []target) {
	grouped := make(map[int]bool)
	var note func(e Expr)
	note = func(e Expr) {
		Walk(e, func(x Expr) bool {
			if s, ok := x.(*SetRef); ok && !grouped[s.Index] {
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
	var rest []Expr
	next := make([]int, len(k.sets))
	for i, f := range k.sets {
		for j := range grouped { // written twice, it is the same function
			if where[i] < 0 && Key(f) == Key(k.sets[j]) {
				where[i] = where[j]
			}
		}
		if where[i] < 0 {
			next[i] = len(rest)
			rest = append(rest, f)
		}
	}
	resolve := func(e Expr) Expr {
		return Map(k.resolveSets(e, where), func(x Expr) (Expr, bool) {
			if s, ok := x.(*SetRef); ok {
				return &SetRef{Index: next[s.Index], Typ: s.Typ}, true
			}
			return nil, false
		})
	}
	by.exprs, _ = MapList(by.exprs, resolve)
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
