package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// Paths of the operators that combine rows: aggregates, DISTINCT, windows and UNION.

// groupedBy describes an operator that returns one row for each group of its input.
type groupedBy struct {
	node ir.Node
	keys []ir.Expr // over the input; they are the first columns of the output
	work float64   // for each input row
	// pushable reports whether shards can compute it.
	pushable bool
}

func (s *search) aggregate(n *ir.Aggregate, want demand) path {
	if s.spread {
		n = s.deduplicated(n)
	}
	g := groupedBy{node: n, keys: n.Group, work: costOperator * float64(len(n.Group)+len(n.Aggs)), pushable: s.spread && pushableAggregate(n)}
	if len(n.Group) == 0 {
		return s.extremes(n, s.hashed(g))
	}
	if n.Sets != nil {
		return s.hashed(g)
	}
	return s.grouped(g, want)
}

func (s *search) distinctRows(n *ir.Distinct, want demand) path {
	if len(n.On) == 0 {
		return s.grouped(groupedBy{node: n, keys: columnsFrom(n.Input), work: costRow, pushable: true}, want)
	}
	rows := s.node(n.Input).Rows
	share := s.groups(n.Input, n.On, rows) / rows
	below := want.filtered(share)
	p := s.pull(s.best(n.Input, below), below)
	p.node, p.rows = &ir.Distinct{Input: p.node, On: n.On}, max(1, p.rows*share)
	if sort, ok := n.Input.(*ir.Sort); ok {
		return s.inOwnDistance(n, sort.Keys, p, want)
	}
	return p
}

// grouped returns the cheaper of hashing all rows and grouping them as they arrive in order.
func (s *search) grouped(g groupedBy, want demand) path {
	best := s.hashed(g)
	if !want.few(best.rows) || len(g.keys) == 0 {
		return best
	}
	order := want
	if len(order.order) == 0 { // any order of the groups will do
		order.order = []ir.SortKey{{Expr: &ir.Column{Index: 0, Typ: g.keys[0].Type(), Name: ""}}}
	}
	order = order.where(func(e ir.Expr) bool {
		c, ok := e.(*ir.Column)
		return ok && c.Index < len(g.keys) && !ir.Immovable(g.keys[c.Index])
	})
	if len(order.order) == 0 {
		return best
	}
	input := g.node.Inputs()[0]
	below := order.through(func(e ir.Expr) ir.Expr { return ir.Substitute(e, g.keys) })
	below.rows, below.bound = (want.rows+1)*max(1, s.node(input).Rows/best.rows), nil
	p := s.best(input, below)
	if p.sorted == 0 {
		return best
	}
	if !g.staysOn(p.part) {
		p = s.pull(p, below)
	}
	marker := ir.WithWantedOrder(&ir.Presorted{Input: p.node, First: s.firstBatch(below.rows, 1), Output: order.order[:p.sorted]}, below.order[:p.sorted])
	p.startup = p.cost(p.rows / s.groups(input, keyExprs(ir.WantedOrder(marker)), p.rows))
	p.total += p.rows * (g.work + costRow)
	p.part = p.mapped(ir.WithInputs(g.node, func(ir.Node) ir.Node { return marker }), g.position)
	p.rows, p.sorted = best.rows, min(p.sorted, len(want.order))
	return s.cheaper(best, p, want)
}

func (g groupedBy) position(column int) int { return slices.IndexFunc(g.keys, isColumn(column)) }

// staysOn reports whether each shard of a part can compute whole groups.
func (g groupedBy) staysOn(p part) bool {
	return p.remote() && g.pushable && (p.single() || len(p.mapped(nil, g.position).keys) > 0)
}

// splits reports whether shards can compute partial groups, which the router combines.
func (g groupedBy) splits() bool {
	n, ok := g.node.(*ir.Aggregate)
	if ok {
		n, _ = splitAggregate(n, n.Input)
	}
	return !ok || n != nil
}

// hashed is the path that reads all input rows before it returns a group.
func (s *search) hashed(g groupedBy) path {
	input := g.node.Inputs()[0]
	p := s.best(input, allRows)
	n, groups := ir.WithInputs(g.node, func(ir.Node) ir.Node { return p.node }), 1.0
	if a, ok := n.(*ir.Aggregate); ok {
		n = countByIndex(s.estimator, absorbed(a, input).(*ir.Aggregate), !p.remote())
	}
	if len(g.keys) > 0 {
		groups = s.groups(input, g.keys, p.rows)
	}
	p.total += p.rows*g.work + groups*costRow
	inRouter := !p.remote()
	switch {
	case g.staysOn(p.part):
	case p.remote() && g.pushable && g.splits(): // partial groups travel
		p.rows = min(p.rows, groups*typicalShards)
		fallthrough
	default:
		p = p.arrived()
	}
	p.part = p.mapped(n, g.position)
	if _, streams := n.(*ir.Distinct); !streams {
		p.startup = p.total
	}
	if p.rows, p.sorted = groups, 0; s.spread && inRouter && g.pushable && g.splits() {
		return s.broadcast(p, groups)
	}
	return p
}

// extremes returns the cheaper of an aggregate over all rows and, for min and max, one over the first
// row in the order of each argument.
func (s *search) extremes(n *ir.Aggregate, all path) path {
	if n.Sets != nil || len(n.Aggs) == 0 || slices.ContainsFunc(n.Aggs, func(a ir.AggCall) bool { return !isExtreme(a) }) || !copyable(n.Input) {
		return all
	}
	var rows ir.Node
	cost, searches := 0.0, false
	for _, a := range n.Aggs {
		arg, last, in := a.Args[0], a.Agg.Name == "max", n.Input
		key := ir.SortKey{Expr: arg, Desc: last}
		_, byDistance := scoreOf(arg)
		if !byDistance && (ir.Leakproof(arg) || !s.spread && isScan(in)) { // an index has its NULLs at one end
			in, key.NullsFirst = push(s.budget, in, []ir.Expr{&ir.IsNull{Arg: arg, Not: true}}), last
		}
		first := s.best(firstRows(in, []ir.SortKey{key}, ir.BigintConst(1)), allRows)
		if cost, searches = cost+first.total, searches || byDistance && searchesIndex(first.node); rows == nil {
			rows = first.node
		} else { // each aggregate finds its own row among them
			rows = &ir.SetOp{Op: "union", All: true, Left: rows, Right: first.node, Columns: n.Input.Cols()}
		}
	}
	if !searches && cost >= all.total {
		return all
	}
	if !searches && s.best(n.Input, allRows).remote() { // the shards do the same for their partial results
		all.startup, all.total = cost, cost
		return all
	}
	return local(ir.WithInputs(n, func(ir.Node) ir.Node { return rows }), 1, cost, cost)
}

func isExtreme(a ir.AggCall) bool {
	return a.Agg != nil && (a.Agg.Name == "min" || a.Agg.Name == "max") && a.Filter == nil && len(a.Args) == 1 && !ir.Immovable(a.Args[0])
}

// searchesIndex reports whether a plan searches a vector index.
func searchesIndex(n ir.Node) (found bool) {
	ir.EachNode(n, func(n ir.Node) bool {
		s, ok := n.(*ir.Scan)
		found = found || ok && s.Nearest != nil && ir.NearestIndex(s) != nil
		return !found
	})
	return found
}

// windowOrder returns the order in which a window reads and returns its rows.
func windowOrder(n *ir.WindowAgg) []ir.SortKey {
	var keys []ir.SortKey
	for _, e := range n.Partition {
		keys = append(keys, ir.SortKey{Expr: e})
	}
	return append(keys, n.Order...)
}

func (s *search) window(n *ir.WindowAgg, want demand) path {
	keys := windowOrder(n)
	ahead, bounded := n.LooksAhead()
	below, agreed := want.inOwnOrder(keys)
	if below.rows += float64(ahead); len(n.Partition) == 0 && !bounded {
		below.rows = allRows.rows
	}
	if !bounded || slices.ContainsFunc(n.Funcs, ir.ReadsPeers) {
		below.bound = nil
	} else if ahead > 0 && below.bound != nil {
		below.bound = ir.LimitBound(&ir.Limit{Count: below.bound, Offset: ir.BigintConst(int64(ahead))})
	}
	below = below.where(func(e ir.Expr) bool { return !ir.Immovable(e) })
	p := s.firstOf(n.Input, below)
	early := below.few(p.rows)
	switch {
	case below.bound != nil && !p.remote() && p.sorted == len(below.order): // nothing else would end its input
		p.node = firstRows(p.node, below.order, below.bound)
	case below.bound != nil:
		p = s.enforce(p, below)
	case !early && p.remote():
		p.sorted = 0
	}
	p = s.pull(p, below)
	in, usable := p.node, p.sorted
	if !early || !bounded {
		usable = min(usable, len(n.Partition))
	}
	if p = s.withSortCost(p, below); usable > 0 && below.bound == nil {
		in = ir.WithWantedOrder(&ir.Presorted{Input: in, First: s.firstBatch(below.rows+1, 1)}, keys[:usable])
	} else if below.bound == nil {
		p.startup = p.total
	}
	p.total += p.rows * (costRow + costOperator*float64(len(n.Funcs)))
	p.node, p.sorted = &ir.WindowAgg{Input: in, Partition: n.Partition, Order: n.Order, Funcs: n.Funcs, Columns: n.Columns}, agreed
	if below.bound == nil {
		return s.inOwnDistance(n, keys, p, want)
	}
	return p
}

// unionAll passes the demand to both inputs. If few rows are wanted in an order, each input delivers
// that order, and they are merged.
func (s *search) unionAll(n *ir.SetOp, want demand) path {
	l, r := s.firstOf(n.Left, want), s.firstOf(n.Right, want)
	if want.bound != nil || want.few(l.rows+r.rows) && l.sorted+r.sorted > 0 {
		l, r = s.enforce(l, want), s.enforce(r, want)
	}
	sorted := min(l.sorted, r.sorted)
	where, together := combined(n, l.part, r.part)
	if s.spread && s.byDistance(n, want) && (ir.HasOuter(want.order[0].Expr) || ir.ReadsOuter(n)) && !(onlySearches(l.node) && onlySearches(r.node)) { // see asksEach
		where, together = part{site: router}, false
	}
	if !together {
		l.sorted, r.sorted = sorted, sorted
		l, r = s.pull(l, want), s.pull(r, want)
	}
	c := *n
	c.Left, c.Right = l.node, r.node
	p := path{part: where.with(&c), rows: l.rows + r.rows, startup: l.startup, total: l.total + r.total, sorted: sorted}
	if sorted > 0 {
		p.startup += r.startup
	}
	return p
}

// distinctUnion plans UNION as DISTINCT over UNION ALL if few rows are wanted in an order. Ordered inputs let
// it stop early. For a search each input gets the bound: the first distinct rows of both are among the first
// distinct rows of each.
func (s *search) distinctUnion(n *ir.SetOp, want demand) path {
	all := *n
	all.All = true
	if s.byDistance(n, want) && ir.Repeatable(n) {
		return s.best(&ir.Distinct{Input: ir.WithInputs(&all, func(in ir.Node) ir.Node {
			if union, ok := in.(*ir.SetOp); !ok || union.All {
				in = &ir.Distinct{Input: in}
			}
			return firstRows(in, want.order, want.bound)
		})}, allRows)
	}
	if len(want.order) == 0 || !want.few(s.node(n).Rows) {
		return s.whole(n)
	}
	return s.cheaper(s.whole(n), s.best(&ir.Distinct{Input: &all}, want), want)
}
