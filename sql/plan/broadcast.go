package plan

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// Broadcast runs joins on the shards although their tables are not colocated. The router reads the small
// inputs and sends them to every shard as arrays. Each shard joins them with its rows of the large table,
// and aggregates or limits the result before it travels.
type Broadcast struct {
	Sides []Node
	// Limits bounds the rows of each side. If one has more, the estimates were wrong and Fallback runs.
	Limits   []int
	Body     Node // reads the sides as Shipped values
	Fallback Node // joins in the router
}

// Shipped is a column of a side of the enclosing Broadcast, as an array.
type Shipped struct {
	Side, Column int
	Typ          types.Type
}

// Type returns the type of the array.
func (e *Shipped) Type() types.Type { return e.Typ }

// Cols returns the columns of the result.
func (n *Broadcast) Cols() []Col { return n.Fallback.Cols() }

// Inputs returns the sides, the body and the fallback.
func (n *Broadcast) Inputs() []Node { return append(slices.Clone(n.Sides), n.Body, n.Fallback) }

func (n *Broadcast) withInputs(f func(Node) Node) Node {
	c := &Broadcast{Limits: n.Limits}
	for _, side := range n.Sides {
		c.Sides = append(c.Sides, f(side))
	}
	c.Body, c.Fallback = f(n.Body), f(n.Fallback)
	return c
}

// shippedRows are the rows of a side of a Broadcast on a shard.
type shippedRows struct {
	side    int
	rows    float64 // estimated
	source  []int   // the columns of the side that are sent
	columns []Col
}

func (n *shippedRows) Cols() []Col    { return n.columns }
func (n *shippedRows) Inputs() []Node { return nil }

// pruned keeps the needed columns, and at least one: the arrays carry the number of rows.
func (n *shippedRows) pruned(need columnSet) (Node, mapping) {
	out, m := &shippedRows{side: n.side, rows: n.rows}, make(mapping)
	for i, c := range n.columns {
		if need[i] || len(need) == 0 && i == 0 {
			m[i] = len(out.columns)
			out.source, out.columns = append(out.source, n.source[i]), append(out.columns, c)
		}
	}
	return out, m
}

const (
	broadcastFrom    = 1000    // rows that must travel for a broadcast to be considered
	broadcastRowsMax = 250_000 // of one side, by estimate
	broadcastSlack   = 4       // how many times its estimate a side may have
	// costShipped is the cost of sending a row to one shard and hashing it there.
	costShipped = costTravel/2 + costBuild
)

// broadcaster rewrites a tree of joins in the router into one on the shards.
type broadcaster struct {
	*search
	sites  *distributor
	sides  []Node
	limits []int
	cost   float64 // of collecting and sending the sides
}

// broadcast returns the cheaper of p and a Broadcast. p's root reduces the rows of joins in the router to
// at most kept rows for each shard.
func (s *search) broadcast(p path, kept float64) path {
	in := p.node.Inputs()[0]
	if !s.spread || p.total < broadcastFrom*costTravel || !joinsOnce(p.node) || !s.analyzed(in) {
		return p
	}
	b := &broadcaster{search: s, sites: &distributor{budget: s.budget, ctes: map[*CTE]*CTE{}}}
	joined := b.onShards(in)
	if joined == nil || len(b.sides) == 0 {
		return p
	}
	saved := b.travel(in) - b.cost - costAsk - min(kept*typicalShards, s.node(in).Rows)*costTravel
	if saved < b.travel(in)/5 {
		return p
	}
	body := pruneRoot(s.budget, withInputs(p.node, func(Node) Node { return joined }))
	ok := b.sites.siteOf(body.Inputs()[0]).site == allShards
	EachNode(body, func(n Node) bool {
		if rows, is := n.(*shippedRows); is {
			side := &Project{Input: b.sides[rows.side], Columns: rows.columns}
			for i, c := range rows.columns {
				side.Exprs = append(side.Exprs, &Column{rows.source[i], c.Type, c.Name})
				ok = ok && listable(c.Type.OID)
			}
			b.sides[rows.side], ok = side, ok && len(side.Exprs) > 0
		}
		return true
	})
	if !ok {
		return p
	}
	p.node = &Broadcast{Sides: b.sides, Limits: b.limits, Body: body, Fallback: p.node}
	p.total = max(p.total-saved, p.total/4)
	p.startup = p.total
	return p
}

// joinsOnce reports whether a plan has a join, and returns the same rows wherever and whenever it runs.
// Broadcasts do not nest, since each copies its plan.
func joinsOnce(n Node) bool {
	joins, ok := false, true
	EachNode(n, func(n Node) bool {
		switch n.(type) {
		case *Join:
			joins = true
		case *Broadcast, *CTEScan, *WorkScan:
			ok = false
		}
		return ok
	})
	return joins && ok && Repeatable(n) && !ReadsOuter(n)
}

// onShards returns n with all tables but its largest, and those colocated with it, as shipped rows. It
// returns nil if a side is too large or an operator needs the router.
func (b *broadcaster) onShards(n Node) Node {
	if b.sites.siteOf(n).remote() {
		return n
	}
	switch n := n.(type) {
	case *Project, *Filter:
		if in := b.onShards(n.Inputs()[0]); in != nil {
			return withInputs(n, func(Node) Node { return in })
		}
	case *Join:
		if !n.Lateral && n.Kind != FullJoin && n.First == 0 {
			return b.join(n)
		}
	}
	return nil
}

func (b *broadcaster) join(n *Join) Node {
	j := *n
	j.Probe, j.Batched = nil, false
	stays, other := &j.Left, &j.Right
	if n.Kind == RightJoin || n.Kind == InnerJoin && b.largest(n.Right) > b.largest(n.Left) {
		stays, other = other, stays
	}
	if *stays = b.onShards(*stays); *stays == nil {
		return nil
	}
	if together := j; b.sites.siteOf(&together).remote() {
		return &j
	}
	rows := b.node(*other).Rows
	if rows > broadcastRowsMax {
		return nil
	}
	shipped := &shippedRows{side: len(b.sides), rows: rows, columns: (*other).Cols()}
	for i := range shipped.columns {
		shipped.source = append(shipped.source, i)
	}
	b.cost += b.travel(*other) + rows*typicalShards*costShipped
	b.sides, b.limits = append(b.sides, *other), append(b.limits, max(broadcastFrom, int(broadcastSlack*rows)))
	*other = shipped
	return &j
}

// largest estimates the most rows that a scan of a plan returns.
func (b *broadcaster) largest(n Node) (rows float64) {
	switch n.(type) {
	case *Project, *Filter, *Join:
		for _, in := range n.Inputs() {
			rows = max(rows, b.largest(in))
		}
		return rows
	}
	return b.node(n).Rows
}

// travel estimates the cost of the rows and keys that travel if the router runs the joins of a plan.
func (b *broadcaster) travel(n Node) (cost float64) {
	if b.sites.siteOf(n).remote() {
		return costAsk + b.node(n).Rows*costTravel
	}
	if j, ok := n.(*Join); ok && len(j.Keys) > 0 && j.Kind != RightJoin && j.Kind != FullJoin {
		if left := b.node(j.Left).Rows; left <= float64(max(partnersMost, j.Probes)) {
			byKeys := *j
			byKeys.Cond = nil // the router tests it
			return b.travel(j.Left) + costAsk + (left+b.node(&byKeys).Rows)*costTravel
		}
	}
	for _, in := range n.Inputs() {
		cost += b.travel(in)
	}
	return cost
}

// deduplicated returns an aggregate whose shards send each distinct input once, if duplicates do not
// change its result and that spares most rows. Otherwise it returns n.
func (s *search) deduplicated(n *Aggregate) *Aggregate {
	distinct, indifferent := false, n.Sets == nil
	for _, a := range n.Aggs {
		distinct = distinct || a.Distinct && !sameOverSet(a.Agg.Name)
		indifferent = indifferent && (a.Distinct || sameOverSet(a.Agg.Name)) && len(a.OrderBy) == 0 && a.Filter == nil
	}
	if !distinct || !indifferent || !pushableAggregate(n) {
		return n
	}
	inputs := &Project{Input: n.Input}
	out := withExprs(n, func(e Expr) Expr {
		c := Col{Name: columnName(e), Type: e.Type()}
		inputs.Exprs, inputs.Columns = append(inputs.Exprs, e), append(inputs.Columns, c)
		indifferent = indifferent && distinguishable(c.Type) == nil
		return &Column{len(inputs.Exprs) - 1, c.Type, c.Name}
	}).(*Aggregate)
	in := s.best(n.Input, allRows)
	if !indifferent || in.site != allShards || (groupedBy{keys: n.Group, pushable: true}).staysOn(in.part) ||
		s.groups(n.Input, inputs.Exprs, in.rows)*typicalShards > in.rows/2 {
		return n
	}
	out.Input = &Distinct{Input: inputs}
	return out
}
