package optimizer

import (
	"math"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/binder"
	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/sql/catalog"
)

// search chooses how a normalized plan runs. It works from the root down: each operator turns the
// demand of its consumer into demands on its inputs, and returns the cheapest of the paths that it can
// build on theirs. The normalized plan is not changed.
//
// The search never removes a sort. It only arranges for order to arrive, and useOrder then proves what
// does. A wrong guess about order or location therefore costs time, but no correctness.
type search struct {
	*estimator
	root    Node             // the normalized statement
	spread  bool             // the plan is a router's: rows on the shards have to travel
	inOrder binder.InOrderer // nil: no scan delivers an order

	paths    map[pathKey]path
	plans    map[Node]path // of subqueries, by their normalized plan
	costs    map[Node]float64
	ctes     map[*CTE]*CTE
	cteRows  map[*CTEScan]float64 // wanted by the readers that stop early
	keyPages map[Expr]bool        // the OFFSETs for which keysFirst has been tried
	lookups  int                  // depth of the batched lookups that are being planned
}

// choosePaths returns the plan to run for a normalized one. A router's plan still has to be distributed.
func choosePaths(root Node, cat *catalog.Catalog, w *Budget, o searchOptions) Node {
	s := &search{estimator: newEstimator(cat), root: root, spread: o.spread, inOrder: o.inOrder}
	s.avoid, s.budget, s.sizes = o.avoid, w, o.sizes
	if o.spread {
		s.inOrder = shardOrder
	}
	s.parts = s.inOrder
	var out Node
	if o.cursor {
		out = s.cursor(root)
	} else {
		p := s.best(root, allRows)
		if _, projects := p.node.(*Project); projects && !p.remote() {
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
	node  Node
	order string
	rows  int
	bound Expr
}

func (d demand) key(n Node) pathKey {
	var order strings.Builder
	for _, k := range d.order {
		WriteKey(&order, k.Expr, true)
		order.WriteString(map[bool]string{true: "d", false: "a"}[k.Desc] + map[bool]string{true: "f", false: "l"}[k.NullsFirst])
	}
	return pathKey{n, order.String(), int(2 * math.Log2(min(max(d.rows, 1), 1e18))), d.bound}
}

// best returns the path of the lowest price for a demand.
func (s *search) best(n Node, want demand) path {
	if !s.budget.Spend() {
		return local(n, 1, 0, 0)
	}
	switch x := n.(type) {
	case *Scan:
		return s.scan(x, want)
	case *Project:
		return s.project(s.subPlans(x).(*Project), want)
	case *Limit:
		if !IsFence(x) {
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

func (s *search) operator(n Node, want demand) path {
	switch n := n.(type) {
	case *Filter:
		return s.filter(n, want)
	case *Sort:
		return s.sort(n, want)
	case *Limit:
		p := s.limit(n, want)
		if other := s.deferring(n); other != nil {
			return s.cheaper(p, s.best(other, allRows), allRows)
		}
		return p
	case *Aggregate:
		return s.aggregate(n, want)
	case *Distinct:
		return s.distinctRows(n, want)
	case *WindowAgg:
		return s.window(n, want)
	case *Join:
		if n.Lateral {
			return s.lateral(n, want)
		}
		if above := subqueriesAbove(n); above != nil {
			return s.filter(above, want)
		}
		if n.Kind != FullJoin {
			return newRegion(s, n).best(want)
		}
	case *SetOp:
		if IsUnionAll(n) {
			return s.unionAll(n, want)
		}
		if n.Op == "union" {
			return s.distinctUnion(n, want)
		}
	case *Lock:
		return s.lock(n, want)
	case *ProjectSet:
		return s.projectSet(n, want)
	case *With:
		return s.with(n, want)
	case *CTEScan:
		return s.cteScan(n, want)
	case *WorkScan:
		x := s.node(n)
		return local(&WorkScan{CTE: s.cte(n.CTE), Alias: n.Alias, Columns: n.Columns}, x.Rows, 0, x.Total)
	}
	return s.whole(n)
}

// whole is the path of an operator that reads all rows of its inputs.
func (s *search) whole(n Node) path {
	inputs := 0.0
	out := WithInputs(n, func(in Node) Node {
		p := s.best(in, allRows).arrived()
		inputs += p.total
		return p.node
	})
	switch n.(type) {
	case *Insert, *Update, *Delete, *Merge, *InitPlans: // no alternative is compared with them
		return local(out, 1, inputs, inputs)
	}
	rows := s.node(n).Rows
	return local(out, rows, inputs, inputs+rows*costRow)
}

// subPlans chooses the paths of the subqueries in a node's expressions, once for each.
func (s *search) subPlans(n Node) Node {
	return MapSubPlan(n, func(sub *SubPlan) Node {
		if _, done := s.costs[sub.Plan]; done {
			return sub.Plan
		}
		p, ok := s.plans[sub.Plan]
		if !ok {
			want := allRows
			if sub.Kind == ExistsPlan {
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
func (s *search) rowCost(list ...Expr) (cost float64) {
	for _, e := range list {
		Walk(e, func(x Expr) bool {
			switch x := x.(type) {
			case *SubPlan:
				if len(x.Args) > 0 {
					cost += costSeek + s.costs[x.Plan]
				}
			case *Call:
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

func (s *search) project(n *Project, want demand) path {
	below := want.through(func(e Expr) Expr { return belowProject(e, n) })
	if !math.IsInf(below.rows, 1) || len(below.order) > 0 {
		if slices.ContainsFunc(n.Exprs, IsVolatile) {
			below = below.unordered()
		}
	}
	p := s.best(n.Input, below)
	if p.remote() && slices.ContainsFunc(n.Exprs, NeedsRouter) {
		if below.bound != nil {
			p = s.enforce(p, below)
		}
		p = s.pull(p, below)
	}
	p.total += p.rows * s.rowCost(n.Exprs...)
	p.part = p.mapped(&Project{Input: p.node, Exprs: n.Exprs, Columns: n.Columns}, func(column int) int { return outputPosition(n, column) })
	p.node = absorbed(p.node, n.Input)
	return p
}

// belowProject returns an expression over a projection's input, or nil if it must not be copied there.
func belowProject(e Expr, p *Project) Expr {
	if Swells(e, p.Exprs) {
		return nil
	}
	if e = Substitute(e, p.Exprs); Immovable(e) {
		return nil
	}
	return e
}

// outputPosition returns where a column of the input is in the output, or -1.
func outputPosition(n *Project, column int) int {
	return slices.IndexFunc(n.Exprs, isColumn(column))
}

// onlyColumns reports whether a projection computes nothing.
func onlyColumns(n *Project) bool {
	return !slices.ContainsFunc(n.Exprs, func(e Expr) bool { _, ok := e.(*Column); return !ok })
}

// keepsLeadingColumns reports whether a projection returns the first columns of its input, in their order.
func keepsLeadingColumns(n *Project) bool {
	for i, e := range n.Exprs {
		if !isColumn(i)(e) {
			return false
		}
	}
	return true
}

// absorbed removes the projection that restores the columns of input from below an operator that computes
// a new row. One that the statement has stays: it may spare columns their way to the router.
func absorbed(n, input Node) Node {
	p, ok := n.Inputs()[0].(*Project)
	if _, written := input.(*Project); !ok || written || !onlyColumns(p) {
		return n
	}
	n = WithExprs(n, func(e Expr) Expr { return Substitute(e, p.Exprs) })
	return WithInputs(n, func(Node) Node { return p.Input })
}

// shareGuessedMin is the least share of rows assumed to pass a condition on a subquery or a window function,
// of which statistics say nothing. A first page that is too small costs less than one that is too large.
const shareGuessedMin = 0.1

func (s *search) filter(n *Filter, want demand) path {
	share := s.selectivity(n.Input, n.Cond)
	if _, ranks := n.Input.(*WindowAgg); ranks || HasSubPlan(n.Cond) {
		share = max(share, shareGuessedMin)
	}
	below := want.filtered(share)
	if IsVolatile(n.Cond) {
		below = below.unordered()
	}
	over := func(p path) path {
		if NeedsRouter(n.Cond) {
			p = s.pull(p, below)
		}
		p.total += p.rows * s.rowCost(n.Cond)
		p.node, p.rows = &Filter{Input: p.node, Cond: n.Cond}, max(1, p.rows*share)
		return p
	}
	in := s.best(n.Input, below)
	if in.sorted > 0 || len(below.order) == 0 || !below.few(in.rows) || !HasSubPlan(n.Cond) {
		return over(in)
	}
	return s.cheaper(over(in), over(s.enforce(in, below)), want) // sorting first spares subqueries
}

// inOwnOrder returns the demand on the input of an operator that returns its rows in the order of keys,
// and how many keys of the consumer's order that satisfies.
func (d demand) inOwnOrder(keys []SortKey) (own demand, agreed int) {
	own, agreed = demand{order: keys, rows: d.rows, bound: d.bound}, commonOrder(keys, d.order)
	if agreed < len(d.order) {
		if own.bound = nil; agreed == 0 {
			own.rows = allRows.rows
		}
	}
	return own, agreed
}

func (s *search) sort(n *Sort, want demand) path {
	own, agreed := want.inOwnOrder(n.Keys)
	p := s.best(n.Input, own)
	if p.site == allShards && own.bound == nil && p.sorted > 0 && own.few(p.rows) {
		p = s.pull(p, own)
	} else if p.site == allShards {
		p = inShares(p, own)
	}
	readsAll := !p.remote() && p.sorted == 0
	if p = s.withSortCost(p, own); !p.single() {
		p = p.arrived()
	}
	p.node = &Sort{Input: p.node, Keys: n.Keys, Bound: own.bound}
	if own.bound != nil {
		plain := p.node
		if !passesBound(n.Input) {
			p = s.overFetched(&Sort{Input: n.Input, Keys: n.Keys}, Widen{Key: n.Keys[0], Bound: own.bound}, p, own.rows)
		}
		if readsAll && p.node == plain && Pushable(own.bound) {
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
func rowCount(e Expr, none float64) float64 {
	c, known := e.(*Const)
	switch {
	case e == nil || known && c.Value.IsNull():
		return none
	case known:
		return max(0, float64(c.Value.AsInt()))
	}
	return unknownLimit
}

func (s *search) limit(n *Limit, want demand) path {
	if IsFence(n) {
		p := s.best(n.Input, want.where(Leakproof))
		p.node = LimitOver(n, p.node)
		return p
	}
	sized := s.sizes.assumed(n)
	count, skipped := rowCount(assumedCount(sized.Count), allRows.rows), rowCount(sized.Offset, 0)
	own := demand{rows: count + skipped}
	bounded := n.Count != nil && !Immovable(n.Count) && !Immovable(n.Offset)
	if bounded && len(n.Ties) == 0 {
		own.bound = LimitBound(n)
	}
	p := s.best(n.Input, own)
	if bounded && len(n.Ties) > 0 {
		p = s.withTies(n, p, own.rows)
	}
	if !p.single() {
		p = p.arrived()
	}
	p.node, p.startup, p.total = LimitOver(n, p.node), p.cost(skipped), p.cost(own.rows)
	if unsized(n.Input) && !math.IsInf(count, 1) {
		p.rows = own.rows
	}
	p.rows, p.sorted = max(1, min(count, p.rows-skipped)), 0
	return p
}

// lock passes on how many rows are wanted, but no bound: it may skip rows.
func (s *search) lock(n *Lock, want demand) path {
	if s.spread && Lockable(n.Input) && len(n.Targets) == 1 { // see limitedLock
		want = allRows
	}
	p := s.best(n.Input, want.unordered())
	if p.site != oneShard {
		p = p.arrived()
	}
	p.node = WithInputs(n, func(Node) Node { return p.node })
	return p
}

func (s *search) projectSet(n *ProjectSet, want demand) path {
	width := len(n.Input.Cols())
	below := want.filtered(1).where(func(e Expr) bool { return ReadsBetween(e, 0, width) })
	if slices.ContainsFunc(n.Funcs, IsVolatile) {
		below = below.unordered()
	}
	p := s.pull(s.best(n.Input, below), below)
	p.node, p.rows = &ProjectSet{Input: p.node, Funcs: n.Funcs, Columns: n.Columns}, p.rows*setRows
	p.total += p.rows * costRow
	return p
}

// lateral runs the right side for each left row, so it keeps the left side's order.
func (s *search) lateral(n *Join, want demand) path {
	right := s.best(n.Right, allRows).arrived()
	width := len(n.Left.Cols())
	each := right.rows * s.selectivity(&Join{Left: n.Left, Right: n.Right}, n.Cond)
	below := want.where(func(e Expr) bool { return ReadsBetween(e, 0, width) })
	if n.Kind == LeftJoin {
		each = max(each, 1)
	} else {
		below = below.filtered(each)
	}
	if !Repeatable(n.Right) || IsVolatile(n.Cond) || slices.ContainsFunc(n.Args, IsVolatile) {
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
