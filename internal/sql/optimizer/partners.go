package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// partnersMost is for how many left rows a router asks shards for the partners of just these.
const partnersMost = 5000

// partners gives the part of a join's right side that a few left rows need: the frame of the
// Gather has, for each join key, the array of their values. So a small table travels to the
// router, and of a large one only what belongs to it. It is nil where the shards cannot find
// rows by the keys.
func (d *distributor) partners(n *ir.Join, right part) *ir.Gather {
	kinds := n.Kind == ir.InnerJoin || n.Kind == ir.LeftJoin || n.Kind == ir.SemiJoin || n.Kind == ir.AntiJoin
	if !kinds || !right.remote() || ir.ReadsOuter(right.node) {
		return nil
	}
	conds, _ := ir.SplitConds(anyOfKeys(n.Keys), func(e ir.Expr) bool { return ir.Pushable(e.(*ir.AnyAll).Left) }) // the join compares the rest
	if len(conds) == 0 {
		return nil
	}
	g := &ir.Gather{Fragment: distinctPartners(n, push(d.budget, right.node, conds)), One: right.site == anyShard}
	if right.site == oneShard { // whatever the left rows are
		g.Rels = right.way()
	}
	if g = d.gather(g); d.err != nil {
		return nil
	}
	return g
}

// distinctPartners has each shard send a key once, where one match decides and the rows have nothing else.
func distinctPartners(n *ir.Join, rows ir.Node) ir.Node {
	for i := range rows.Cols() {
		if !ir.JoinNotesOf(n).Repeated || !slices.ContainsFunc(n.Keys, func(k ir.JoinKey) bool { return isColumn(i)(k.Right) }) {
			return rows
		}
	}
	return &ir.Distinct{Input: rows}
}

// probeEach looks up the partners of each left row, for many rows in one request. With a key of
// several columns, partners would have the shards try every combination of their values.
func (d *distributor) probeEach(n *ir.Join, left part) part {
	probe := n.Probe
	if (n.Kind == ir.SemiJoin || n.Kind == ir.AntiJoin) && n.Cond == nil {
		probe = &ir.Limit{Input: probe, Count: ir.BigintConst(1)}
	}
	c := &ir.Join{Kind: n.Kind, Lateral: true, Left: d.pull(left), Right: d.inFrames(probe, true), Cond: n.Cond, First: n.First, Quota: n.Quota, Columns: n.Columns}
	for _, k := range n.Keys {
		c.Args = append(c.Args, k.Left)
	}
	return part{node: d.subPlans(c), site: router}
}
