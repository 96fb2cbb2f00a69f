package optimizer

import (
	"math"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// search chooses how a normalized plan runs. It works from the root down: each operator turns the
// demand of its consumer into demands on its inputs, and returns the cheapest of the paths that it can
// build on theirs. The normalized plan is not changed.
//
// The search never removes a sort. It only arranges for order to arrive, and useOrder then proves what
// does. A wrong guess about order or location therefore costs time, but no correctness.
type search struct {
	*estimator
	root    ir.Node          // the normalized statement
	spread  bool             // the plan is a router's: rows on the shards have to travel
	inOrder binder.InOrderer // nil: no scan delivers an order
	share   func() float64   // binder.Env.LargestShare

	paths    map[pathKey]path
	plans    map[ir.Node]path // of subqueries, by their normalized plan
	costs    map[ir.Node]float64
	ctes     map[*ir.CTE]*ir.CTE
	cteRows  map[*ir.CTEScan]float64 // wanted by the readers that stop early
	keyPages map[ir.Expr]bool        // the OFFSETs for which keysFirst has been tried
	lookups  int                     // depth of the batched lookups that are being planned
}

// choosePaths returns the plan to run for a normalized one. A router's plan still has to be distributed.
func choosePaths(root ir.Node, cat *catalog.Catalog, w *ir.Budget, o searchOptions) ir.Node {
	s := &search{estimator: newEstimator(cat), root: root, spread: o.spread, inOrder: o.inOrder, share: o.share}
	s.avoid, s.budget, s.sizes = o.avoid, w, o.sizes
	if o.spread {
		s.inOrder = shardOrder
	}
	s.parts = s.inOrder
	var out ir.Node
	if o.cursor {
		out = s.cursor(root)
	} else {
		p := s.best(root, allRows)
		if _, projects := p.node.(*ir.Project); projects && !p.remote() {
			p = s.broadcast(p, p.rows/typicalShards)
		}
		out = p.node
	}
	if o.spread {
		return out
	}
	return orderer{budget: w, drop: true}.use(out)
}

// pathKey identifies a plan and a demand. Demands for similar numbers of rows share a path.
type pathKey struct {
	node  ir.Node
	order string
	rows  int
	bound ir.Expr
}

func (d demand) key(n ir.Node) pathKey {
	var order strings.Builder
	for _, k := range d.order {
		ir.WriteKey(&order, k.Expr, true)
		order.WriteString(map[bool]string{true: "d", false: "a"}[k.Desc] + map[bool]string{true: "f", false: "l"}[k.NullsFirst])
	}
	return pathKey{n, order.String(), int(2 * math.Log2(min(max(d.rows, 1), 1e18))), d.bound}
}

// best returns the path of the lowest price for a demand.
func (s *search) best(n ir.Node, want demand) path {
	if !s.budget.Spend() {
		return local(n, 1, 0, 0)
	}
	switch x := n.(type) {
	case *ir.Scan:
		return s.scan(x, want)
	case *ir.Project:
		return s.project(s.subPlans(x).(*ir.Project), want)
	case *ir.Limit:
		if !ir.IsFence(x) {
			want = allRows
		}
	}
	key := want.key(n)
	p, ok := s.paths[key]
	if !ok {
		p = s.operator(s.subPlans(n), want)
		put(&s.paths, key, p)
	}
	return p
}

// put stores a value in a map that may not exist yet: most plans need none of the search's maps.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[key] = value
}

func (s *search) operator(n ir.Node, want demand) path {
	switch n := n.(type) {
	case *ir.Filter:
		return s.filter(n, want)
	case *ir.Sort:
		return s.sort(n, want)
	case *ir.Limit:
		p := s.limit(n, want)
		if other := s.deferring(n); other != nil {
			return s.cheaper(p, s.best(other, allRows), allRows)
		}
		return p
	case *ir.Aggregate:
		return s.aggregate(n, want)
	case *ir.Distinct:
		return s.distinctRows(n, want)
	case *ir.WindowAgg:
		return s.window(n, want)
	case *ir.Join:
		if n.Lateral {
			return s.lateral(n, want)
		}
		if above := subqueriesAbove(n); above != nil {
			return s.filter(above, want)
		}
		if n.Kind != ir.FullJoin {
			return newRegion(s, n).best(want)
		}
	case *ir.SetOp:
		if ir.IsUnionAll(n) {
			return s.unionAll(n, want)
		}
		if n.Op == "union" {
			return s.distinctUnion(n, want)
		}
	case *ir.Lock:
		return s.lock(n, want)
	case *ir.ProjectSet:
		return s.projectSet(n, want)
	case *ir.With:
		return s.with(n, want)
	case *ir.CTEScan:
		return s.cteScan(n, want)
	case *ir.WorkScan:
		x := s.node(n)
		return local(&ir.WorkScan{CTE: s.cte(n.CTE), Alias: n.Alias, Columns: n.Columns}, x.Rows, 0, x.Total)
	}
	return s.whole(n)
}

// whole is the path of an operator that reads all rows of its inputs.
func (s *search) whole(n ir.Node) path {
	inputs := 0.0
	out := ir.WithInputs(n, func(in ir.Node) ir.Node {
		p := s.best(in, allRows).arrived()
		inputs += p.total
		return p.node
	})
	switch n.(type) {
	case *ir.Insert, *ir.Update, *ir.Delete, *ir.Merge, *ir.InitPlans: // no alternative is compared with them
		return local(out, 1, inputs, inputs)
	}
	rows := s.node(n).Rows
	return local(out, rows, inputs, inputs+rows*costRow)
}

// subPlans chooses the paths of the subqueries in a node's expressions, once for each.
func (s *search) subPlans(n ir.Node) ir.Node {
	return ir.MapSubPlan(n, func(sub *ir.SubPlan) ir.Node {
		if _, done := s.costs[sub.Plan]; done {
			return sub.Plan
		}
		p, ok := s.plans[sub.Plan]
		if !ok {
			want := allRows
			if sub.Kind == ir.ExistsPlan {
				want.rows = 1
			}
			p = s.best(sub.Plan, want)
			put(&s.plans, sub.Plan, p)
			put(&s.costs, p.node, p.cost(want.rows))
		}
		return p.node
	})
}

// rowCost is the cost of evaluating expressions for one row.
func (s *search) rowCost(list ...ir.Expr) (cost float64) {
	for _, e := range list {
		ir.Walk(e, func(x ir.Expr) bool {
			switch x := x.(type) {
			case *ir.SubPlan:
				if len(x.Args) > 0 {
					cost += costSeek + s.costs[x.Plan]
				}
			case *ir.Call:
				cost += costOperator
			}
			return true
		})
	}
	return cost
}

// unordered returns the demand on the input of an operator that calls volatile functions: it must see
// the rows that it would see without the demand.
func (d demand) unordered() demand {
	if len(d.order) > 0 {
		return allRows
	}
	return demand{rows: d.rows}
}

func (s *search) project(n *ir.Project, want demand) path {
	below := want.through(func(e ir.Expr) ir.Expr { return belowProject(e, n) })
	if !math.IsInf(below.rows, 1) || len(below.order) > 0 {
		if slices.ContainsFunc(n.Exprs, ir.IsVolatile) {
			below = below.unordered()
		}
	}
	p := s.best(n.Input, below)
	if p.remote() && slices.ContainsFunc(n.Exprs, ir.NeedsRouter) {
		if below.bound != nil {
			p = s.enforce(p, below)
		}
		p = s.pull(p, below)
	}
	p.total += p.rows * s.rowCost(n.Exprs...)
	p.part = p.mapped(&ir.Project{Input: p.node, Exprs: n.Exprs, Columns: n.Columns}, func(column int) int { return outputPosition(n, column) })
	p.node = absorbed(p.node, n.Input)
	return p
}

// belowProject returns an expression over a projection's input, or nil if it must not be copied there.
func belowProject(e ir.Expr, p *ir.Project) ir.Expr {
	if ir.Swells(e, p.Exprs) {
		return nil
	}
	if e = ir.Substitute(e, p.Exprs); ir.Immovable(e) {
		return nil
	}
	return e
}

// outputPosition returns where a column of the input is in the output, or -1.
func outputPosition(n *ir.Project, column int) int {
	return slices.IndexFunc(n.Exprs, isColumn(column))
}

// onlyColumns reports whether a projection computes nothing.
func onlyColumns(n *ir.Project) bool {
	return !slices.ContainsFunc(n.Exprs, func(e ir.Expr) bool { _, ok := e.(*ir.Column); return !ok })
}

// keepsLeadingColumns reports whether a projection returns the first columns of its input, in their order.
func keepsLeadingColumns(n *ir.Project) bool {
	for i, e := range n.Exprs {
		if !isColumn(i)(e) {
			return false
		}
	}
	return true
}

// absorbed removes the projection that restores the columns of input from below an operator that computes
// a new row. One that the statement has stays: it may spare columns their way to the router.
func absorbed(n, input ir.Node) ir.Node {
	p, ok := n.Inputs()[0].(*ir.Project)
	if _, written := input.(*ir.Project); !ok || written || !onlyColumns(p) {
		return n
	}
	n = ir.WithExprs(n, func(e ir.Expr) ir.Expr { return ir.Substitute(e, p.Exprs) })
	return ir.WithInputs(n, func(ir.Node) ir.Node { return p.Input })
}

// shareGuessedMin is the least share of rows assumed to pass a condition on a subquery or a window function,
// of which statistics say nothing. A first page that is too small costs less than one that is too large.
const shareGuessedMin = 0.1

func (s *search) filter(n *ir.Filter, want demand) path {
	share := s.selectivity(n.Input, n.Cond)
	if _, ranks := n.Input.(*ir.WindowAgg); ranks || ir.HasSubPlan(n.Cond) {
		share = max(share, shareGuessedMin)
	}
	if p, ok := s.searchThrough(n, want, share); ok {
		return p
	}
	below := want.filtered(share)
	if ir.IsVolatile(n.Cond) {
		below = below.unordered()
	}
	over := func(p path) path {
		if !ir.PushableCondition(ir.WithoutOuter(n.Cond)) {
			p = s.pull(p, below)
		}
		p.total += p.rows * s.rowCost(n.Cond)
		p.node, p.rows = &ir.Filter{Input: p.node, Cond: n.Cond}, max(1, p.rows*share)
		return p
	}
	in := s.best(n.Input, below)
	if in.sorted > 0 || len(below.order) == 0 || !below.few(in.rows) || !ir.HasSubPlan(n.Cond) {
		return over(in)
	}
	return s.cheaper(over(in), over(s.enforce(in, below)), want) // sorting first spares subqueries
}

// inOwnOrder returns the demand on the input of an operator that returns its rows in the order of keys,
// and how many keys of the consumer's order that satisfies.
func (d demand) inOwnOrder(keys []ir.SortKey) (own demand, agreed int) {
	own, agreed = demand{order: keys, rows: d.rows, bound: d.bound}, commonOrder(keys, d.order)
	if agreed < len(d.order) {
		if own.bound = nil; agreed == 0 {
			own.rows = allRows.rows
		}
	}
	return own, agreed
}

func (s *search) sort(n *ir.Sort, want demand) path {
	own, agreed := want.inOwnOrder(n.Keys)
	if tested := s.testedInOrder(n, own); tested != nil {
		cost := costAsk + costSearch + triedSpare*own.rows*costFound
		p := local(tested, max(own.rows, 1), cost, cost)
		p.sorted = agreed
		return p
	}
	p := s.best(n.Input, own)
	if p.site == allShards && own.bound == nil && p.sorted > 0 && own.few(p.rows) {
		p = s.pull(p, own)
	} else if p.site == allShards {
		p = inShares(p, own, s.share)
	}
	readsAll, filtersItself := !p.remote() && p.sorted == 0, testsRowSubqueries(p.node)
	if p = s.withSortCost(p, own); !p.single() {
		p = p.arrived()
	}
	p.node = &ir.Sort{Input: p.node, Keys: n.Keys, Bound: own.bound}
	if own.bound != nil {
		plain := p.node
		if !passesBound(n.Input) && !filtersItself {
			p = s.overFetched(&ir.Sort{Input: n.Input, Keys: n.Keys}, ir.Widen{Key: n.Keys[0], Bound: own.bound}, p, own.rows)
		}
		if readsAll && p.node == plain && ir.Pushable(own.bound) {
			p = s.broadcast(p, own.rows)
		}
		p = s.searchForEach(n, p, own)
	} else if readsAll && math.IsInf(own.rows, 1) {
		p = s.broadcast(p, p.rows/typicalShards)
	}
	p.sorted = agreed
	return p
}

// unknownLimit is the number of rows assumed for a LIMIT or OFFSET that has no size class.
const unknownLimit = 100

// rowCount estimates an argument of LIMIT or OFFSET; none is the value of NULL and nil.
func rowCount(e ir.Expr, none float64) float64 {
	c, known := e.(*ir.Const)
	switch {
	case e == nil || known && c.Value.IsNull():
		return none
	case known:
		return max(0, float64(c.Value.AsInt()))
	}
	return unknownLimit
}

func (s *search) limit(n *ir.Limit, want demand) path {
	if ir.IsFence(n) {
		p := s.best(n.Input, want.where(ir.Leakproof))
		p.node = ir.LimitOver(n, p.node)
		return p
	}
	sized := s.sizes.assumed(n)
	count, skipped := rowCount(assumedCount(sized.Count), allRows.rows), rowCount(sized.Offset, 0)
	own := demand{rows: count + skipped}
	bounded := n.Count != nil && !ir.Immovable(n.Count) && !ir.Immovable(n.Offset)
	if bounded && len(n.Ties) == 0 {
		own.bound = ir.LimitBound(n)
	}
	p := s.best(n.Input, own)
	if bounded && len(n.Ties) > 0 {
		p = s.withTies(n, p, own.rows)
	}
	if !p.single() {
		p = p.arrived()
	}
	p.node, p.startup, p.total = ir.LimitOver(n, p.node), p.cost(skipped), p.cost(own.rows)
	if unsized(n.Input) && !math.IsInf(count, 1) {
		p.rows = own.rows
	}
	p.rows, p.sorted = max(1, min(count, p.rows-skipped)), 0
	return p
}

// lock passes on how many rows are wanted, but no bound: it may skip rows.
func (s *search) lock(n *ir.Lock, want demand) path {
	if s.spread && ir.Lockable(n.Input) && len(n.Targets) == 1 && !filtersInRouter(n.Input) { // see limitedLock
		want = allRows
	}
	p := s.best(n.Input, want.unordered())
	if p.site != oneShard {
		p = p.arrived()
	}
	p.node = ir.WithInputs(n, func(ir.Node) ir.Node { return p.node })
	return p
}

// filtersInRouter reports whether a lockable plan has a condition that shards cannot test.
func filtersInRouter(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Scan:
		return ir.NeedsRouter(n.Filter)
	case *ir.Filter:
		if ir.NeedsRouter(n.Cond) {
			return true
		}
	}
	return filtersInRouter(n.Inputs()[0])
}

func (s *search) projectSet(n *ir.ProjectSet, want demand) path {
	width := len(n.Input.Cols())
	below := want.filtered(1).where(func(e ir.Expr) bool { return ir.ReadsBetween(e, 0, width) })
	if slices.ContainsFunc(n.Funcs, ir.IsVolatile) {
		below = below.unordered()
	}
	p := s.pull(s.best(n.Input, below), below)
	p.node, p.rows = &ir.ProjectSet{Input: p.node, Funcs: n.Funcs, Columns: n.Columns}, p.rows*setRows
	p.total += p.rows * costRow
	return p
}

// lateral runs the right side for each left row, so it keeps the left side's order.
func (s *search) lateral(n *ir.Join, want demand) path {
	right := s.best(n.Right, allRows).arrived()
	width := len(n.Left.Cols())
	each := right.rows * s.selectivity(&ir.Join{Left: n.Left, Right: n.Right}, n.Cond)
	below := want.where(func(e ir.Expr) bool { return ir.ReadsBetween(e, 0, width) })
	if n.Kind == ir.LeftJoin {
		each = max(each, 1)
	} else {
		below = below.filtered(each)
	}
	if !ir.Repeatable(n.Right) || ir.IsVolatile(n.Cond) || slices.ContainsFunc(n.Args, ir.IsVolatile) {
		below = below.unordered()
	}
	over := func(p path) path {
		p = s.pull(p, below)
		j := *n
		if j.Left, j.Right = p.node, right.node; below.few(p.rows) {
			j.First = s.firstBatch(below.rows, right.rows)
		}
		p.total += p.rows * (costSeek + right.total)
		p.node, p.rows = &j, max(1, p.rows*each)
		return p
	}
	left := s.best(n.Left, below)
	if below.bound == nil && !below.few(left.rows) {
		return over(left)
	}
	return s.cheaper(over(s.enforce(left, below)), over(left), want)
}

// firstBatch is the size of the first batch of a join that is expected to read so many left rows. A
// router's is larger, because each batch is a round trip, unless each left row brings many rows with it.
func (s *search) firstBatch(rows, fanout float64) int {
	const rowsPerTrip = 128
	least := 1.0
	if s.spread {
		least = min(max(math.Floor(rowsPerTrip/max(fanout, 1)), 1), firstPageMin)
	}
	return int(math.Ceil(min(max(rows, least), pageMax)))
}
