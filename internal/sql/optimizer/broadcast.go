package optimizer

import (
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/ir"
)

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
	sides  []ir.Node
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
	b := &broadcaster{search: s, sites: &distributor{budget: s.budget, ctes: map[*ir.CTE]*ir.CTE{}}}
	joined := b.onShards(in)
	if joined == nil || len(b.sides) == 0 {
		return p
	}
	saved := b.travel(in) - b.cost - costAsk - min(kept*typicalShards, s.node(in).Rows)*costTravel
	if saved < b.travel(in)/5 {
		return p
	}
	body := pruneRoot(s.budget, ir.WithInputs(p.node, func(ir.Node) ir.Node { return joined }))
	ok := b.sites.siteOf(body.Inputs()[0]).site == allShards
	ir.EachNode(body, func(n ir.Node) bool {
		if rows, is := n.(*ir.ShippedRows); is {
			side := &ir.Project{Input: b.sides[rows.Side], Columns: rows.Columns}
			for i, c := range rows.Columns {
				side.Exprs = append(side.Exprs, &ir.Column{Index: rows.Source[i], Typ: c.Type, Name: c.Name})
				ok = ok && ir.Listable(c.Type.OID)
			}
			b.sides[rows.Side], ok = side, ok && len(side.Exprs) > 0
		}
		return true
	})
	if !ok {
		return p
	}
	p.node = &ir.Broadcast{Sides: b.sides, Limits: b.limits, Body: body, Fallback: p.node}
	p.total = max(p.total-saved, p.total/4)
	p.startup = p.total
	return p
}

// joinsOnce reports whether a plan has a join, and returns the same rows wherever and whenever it runs.
// Broadcasts do not nest, since each copies its plan.
func joinsOnce(n ir.Node) bool {
	joins, ok := false, true
	ir.EachNode(n, func(n ir.Node) bool {
		switch n.(type) {
		case *ir.Join:
			joins = true
		case *ir.Broadcast, *ir.CTEScan, *ir.WorkScan:
			ok = false
		}
		return ok
	})
	return joins && ok && ir.Repeatable(n) && !ir.ReadsOuter(n)
}

// onShards returns n with all tables but its largest, and those colocated with it, as shipped rows. It
// returns nil if a side is too large or an operator needs the router.
func (b *broadcaster) onShards(n ir.Node) ir.Node {
	if b.sites.siteOf(n).remote() {
		return n
	}
	switch n := n.(type) {
	case *ir.Project, *ir.Filter:
		if in := b.onShards(n.Inputs()[0]); in != nil {
			return ir.WithInputs(n, func(ir.Node) ir.Node { return in })
		}
	case *ir.Join:
		if !n.Lateral && n.Kind != ir.FullJoin && n.First == 0 {
			return b.join(n)
		}
	}
	return nil
}

func (b *broadcaster) join(n *ir.Join) ir.Node {
	j := *n
	j.Probe, j.Batched = nil, false
	stays, other := &j.Left, &j.Right
	if n.Kind == ir.RightJoin || n.Kind == ir.InnerJoin && b.largest(n.Right) > b.largest(n.Left) {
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
	shipped := &ir.ShippedRows{Side: len(b.sides), Rows: rows, Columns: (*other).Cols()}
	for i := range shipped.Columns {
		shipped.Source = append(shipped.Source, i)
	}
	b.cost += b.travel(*other) + rows*typicalShards*costShipped
	b.sides, b.limits = append(b.sides, *other), append(b.limits, max(broadcastFrom, int(broadcastSlack*rows)))
	*other = shipped
	return &j
}

// largest estimates the most rows that a scan of a plan returns.
func (b *broadcaster) largest(n ir.Node) (rows float64) {
	switch n.(type) {
	case *ir.Project, *ir.Filter, *ir.Join:
		for _, in := range n.Inputs() {
			rows = max(rows, b.largest(in))
		}
		return rows
	}
	return b.node(n).Rows
}

// travel estimates the cost of the rows and keys that travel if the router runs the joins of a plan.
func (b *broadcaster) travel(n ir.Node) (cost float64) {
	if b.sites.siteOf(n).remote() {
		return costAsk + b.node(n).Rows*costTravel
	}
	if j, ok := n.(*ir.Join); ok && len(j.Keys) > 0 && j.Kind != ir.RightJoin && j.Kind != ir.FullJoin {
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
func (s *search) deduplicated(n *ir.Aggregate) *ir.Aggregate {
	distinct, indifferent := false, n.Sets == nil
	for _, a := range n.Aggs {
		distinct = distinct || a.Distinct && !sameOverSet(a.Agg.Name)
		indifferent = indifferent && (a.Distinct || sameOverSet(a.Agg.Name)) && len(a.OrderBy) == 0 && a.Filter == nil
	}
	if !distinct || !indifferent || !pushableAggregate(n) {
		return n
	}
	inputs := &ir.Project{Input: n.Input}
	out := ir.WithExprs(n, func(e ir.Expr) ir.Expr {
		c := ir.Col{Name: ir.ColumnName(e), Type: e.Type()}
		inputs.Exprs, inputs.Columns = append(inputs.Exprs, e), append(inputs.Columns, c)
		indifferent = indifferent && binder.Distinguishable(c.Type) == nil
		return &ir.Column{Index: len(inputs.Exprs) - 1, Typ: c.Type, Name: c.Name}
	}).(*ir.Aggregate)
	in := s.best(n.Input, allRows)
	if !indifferent || in.site != allShards || (groupedBy{keys: n.Group, pushable: true}).staysOn(in.part) ||
		s.groups(n.Input, inputs.Exprs, in.rows)*typicalShards > in.rows/2 {
		return n
	}
	out.Input = &ir.Distinct{Input: inputs}
	return out
}

// pruneShipped keeps the needed columns, and at least one: the arrays carry the number of rows.
func pruneShipped(n *ir.ShippedRows, need columnSet) (ir.Node, mapping) {
	out, m := &ir.ShippedRows{Side: n.Side, Rows: n.Rows}, make(mapping)
	for i, c := range n.Columns {
		if need[i] || len(need) == 0 && i == 0 {
			m[i] = len(out.Columns)
			out.Source, out.Columns = append(out.Source, n.Source[i]), append(out.Columns, c)
		}
	}
	return out, m
}
