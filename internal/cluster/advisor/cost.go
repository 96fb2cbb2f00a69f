package advisor

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/internal/sql/plan"
)

// cost is the predicted work of some calls. It follows the table of costs in docs/internals/transactions.md.
type cost struct {
	calls    float64
	oneShard float64 // calls that never ask several shards at once
	trips    float64 // round trips, one after the other
	requests float64 // to shards, in all round trips
	searches float64 // requests for nearest neighbours beyond the first of a round trip
	rows     float64 // that the router reads and does not return
}

// What work counts for, in round trips. A further request adds no delay, but occupies a shard; a search occupies
// it for longer.
const (
	requestWeight = 1.0 / 3
	searchWeight  = 2.0 / 3
	rowWeight     = 1.0 / 1000
)

// An update that changes a shard key deletes its rows and inserts them elsewhere. That adds two round trips to each
// batch, and each row is written as if it were new.
var (
	costOfMoving   = cost{trips: 2, requests: 3}
	costOfMovedRow = cost{rows: 50}
)

func (c cost) total() float64 {
	return c.trips + (c.requests-c.trips)*requestWeight + c.searches*searchWeight + c.rows*rowWeight
}

func (c *cost) add(x cost, times float64) {
	c.calls, c.oneShard, c.trips = c.calls+x.calls*times, c.oneShard+x.oneShard*times, c.trips+x.trips*times
	c.requests, c.searches, c.rows = c.requests+x.requests*times, c.searches+x.searches*times, c.rows+x.rows*times
}

func (c cost) perCall(sum float64) float64 {
	if c.calls == 0 {
		return 0
	}
	return math.Round(100*sum/c.calls) / 100
}

// coster follows a router through a distributed plan.
type coster struct {
	cost
	query    *plan.Query
	cat      *catalog.Catalog
	shards   float64
	estimate func(ir.Node) optimizer.Estimate

	written float64 // the most shards that one round trip writes or locks on
	carried bool    // the last round trip can carry the commit
}

// costOfPlan returns the cost of one call. commits says that the statement is all of its transaction.
func costOfPlan(q *plan.Query, cat *catalog.Catalog, shards float64, commits bool) cost {
	c := &coster{cost: cost{calls: 1, oneShard: 1}, query: q, cat: cat, shards: shards, estimate: optimizer.Estimator(cat)}
	c.node(q.Root, 1)
	if commits && c.written > 0 && (!c.carried || q.Nests || len(q.Triggers) > 0) {
		c.trip(c.written)
	}
	c.rows = max(c.rows-c.estimate(q.Root).Rows, 0)
	return c.cost
}

func (c *coster) trip(requests float64) {
	if c.trips, c.requests, c.carried = c.trips+1, c.requests+requests, false; requests > 1.001 {
		c.oneShard = 0
	}
}

// write is a round trip that writes or locks. The first copy of a reference table is written before the others.
func (c *coster) write(rel *catalog.Relation, requests float64) {
	if rel.Placement.Strategy == catalog.Reference {
		c.trip(1)
		c.trip(c.shards - 1)
		c.written, c.oneShard = c.shards, 0
		return
	}
	c.trip(requests)
	c.written = max(c.written, requests)
}

// among returns how many different shards have so many unrelated keys.
func (c *coster) among(keys float64) float64 {
	return c.shards * (1 - math.Pow(1-1/c.shards, max(keys, 1)))
}

// node adds the cost of a plan that runs for so many outer rows, whose requests a router batches. Of alternative
// plans it takes the one that is expected to suffice.
func (c *coster) node(n ir.Node, frames float64) {
	switch n := n.(type) {
	case *ir.Gather:
		c.gather(n, frames)
		return
	case *ir.Pages:
		c.node(n.Inputs()[0], frames)
	case *ir.Widen:
		c.node(n.Inputs()[0], frames)
	case *ir.Broadcast:
		for _, in := range append(slices.Clone(n.Sides), n.Body) {
			c.node(in, frames)
		}
	case *ir.Join:
		c.join(n, frames)
	default:
		for _, in := range n.Inputs() {
			c.node(in, frames)
		}
	}
	ir.EachSubPlan(n, func(s *ir.SubPlan) {
		if in := n.Inputs(); len(in) > 0 && len(s.Args) > 0 {
			c.node(s.Plan, frames*c.estimate(in[0]).Rows)
		} else {
			c.node(s.Plan, frames)
		}
	})
	switch n := n.(type) {
	case *ir.Lock:
		c.lock(n)
	case *ir.Insert:
		c.insert(n)
	case *ir.Update, *ir.Delete:
		c.change(n)
	}
}

func (c *coster) join(n *ir.Join, frames float64) {
	c.node(n.Left, frames)
	switch left := c.estimate(n.Left).Rows; {
	case n.Lateral:
		c.node(n.Right, frames*left)
	case n.Probe != nil && (left <= float64(n.Probes) || n.First > 0):
		before := c.rows
		c.node(n.Probe, frames*left)
		c.rows = before + left // the estimate of a probe does not know its keys
	default:
		c.node(n.Right, frames)
	}
}

func (c *coster) gather(g *ir.Gather, frames float64) {
	asked := 1.0
	for _, r := range g.Rels {
		asked = max(asked, c.route(g, r, frames))
	}
	if g.KNN != nil {
		c.searches += asked - 1
	}
	rel, _ := ir.WrittenRelation(g.Fragment)
	if rel == nil {
		c.trip(asked)
		if c.rows += c.estimate(g.Fragment).Rows; !ir.ReadOnly(g.Fragment) { // it locks rows
			c.written = max(c.written, asked)
			c.carried = asked == 1 && c.trips == 1
		}
		return
	}
	c.write(rel, asked)
	c.carried = asked == 1 && !g.Everywhere && c.trips == 1
}

// lookupShards is the size of a cluster from which a read finds its shard in a global index.
const lookupShards = 3

// route returns the shards that a scan asks, and adds the round trip that finds them.
func (c *coster) route(g *ir.Gather, r ir.Route, frames float64) float64 {
	switch p := r.Rel.Placement; {
	case p.Strategy == catalog.Single:
		return 1
	case p.Strategy == catalog.Vector && g.KNN != nil:
		if k := g.KNN; k.Column == p.VectorColumn && operatorMetrics[k.Op] == p.Metric && k.ByDistance() && !k.Filtered {
			return math.Sqrt(c.shards) // an assumption: the table has no cells yet
		}
	case p.Strategy == catalog.Vector && readsByPrimaryKey(g, r.Rel),
		r.Unique != nil && len(g.Rels) == 1 && c.query.ReadOnly && c.shards >= lookupShards:
		c.trip(c.among(frames))
		return c.among(frames)
	case len(r.Keys) > 0:
		keys := 1.0
		for _, k := range r.Keys {
			if k.Array != nil && !ir.HasOuter(k.Array) {
				return c.shards
			}
			keys *= float64(max(len(k.Values), 1))
		}
		if ir.ReadsOuter(g.Fragment) {
			keys *= frames
		}
		return math.Round(1000*c.among(keys)) / 1000
	}
	return c.shards
}

func readsByPrimaryKey(g *ir.Gather, rel *catalog.Relation) (found bool) {
	ir.EachNode(g.Fragment, func(n ir.Node) bool {
		if s, ok := n.(*ir.Scan); ok && s.Rel.OID == rel.OID && s.Access != nil {
			found = found || s.Access.Index.OID == rel.PrimaryKey.OID && len(s.Access.Prefix) == len(rel.PrimaryKey.Keys)
		}
		return true
	})
	return found
}

// stored returns the table whose placement stands for that of one: itself, or its last partition.
func (c *coster) stored(rel *catalog.Relation) *catalog.Relation {
	if leaves := Leaves(c.cat, rel); len(leaves) > 0 {
		return leaves[len(leaves)-1]
	}
	return rel
}

// holders returns how many shards have so many rows of a table, and so many further keys.
func (c *coster) holders(rel *catalog.Relation, rows, keys float64) float64 {
	if rel.Placement.Strategy == catalog.Single {
		rows = 1
	}
	return c.among(rows + keys)
}

func globalIndexes(rel *catalog.Relation) (n float64) {
	for _, x := range rel.AllIndexes() {
		if x.Global != 0 {
			n++
		}
	}
	return n
}

func (c *coster) lock(n *ir.Lock) {
	if n.Wait == "skip locked" { // it needs a snapshot of all shards
		c.trip(c.shards)
	}
	if len(n.Targets) > 0 {
		rel := c.stored(n.Targets[0].Rel)
		c.write(rel, c.holders(rel, 1, 0))
	}
}

// insert adds the writes of an INSERT. If it is the whole statement, their round trip also carries the commit,
// and the checks of the foreign keys that locate their parents.
func (c *coster) insert(n *ir.Insert) {
	rel, rows := c.stored(n.Rel), c.estimate(n.Source).Rows
	keys, first := rows*globalIndexes(rel), c.trips == 0
	whole := c.query.Root == ir.Node(n) && first && rel.Placement.Strategy != catalog.Reference
	byRouter := n.OnConflict != nil && n.ShardUpsert() == nil && (n.OnConflict.DoUpdate || keys > 0)
	together := whole && n.OnConflict == nil && !n.Rel.Partitioned() && !slices.ContainsFunc(n.Watches, func(w *ir.Watch) bool {
		return w.Kind != 'f' || w.Deferrable || !locates(w.Parent, w.RefColumns)
	})
	for _, w := range n.Watches {
		if together && !optimizer.ReferenceOnOneShard(w.Child, w.Columns, w.Parent, w.RefColumns) {
			keys += rows
		}
	}
	c.write(rel, c.holders(rel, rows, keys))
	if byRouter && n.OnConflict.DoUpdate { // it locks and reads the existing rows, and then changes them
		c.write(rel, c.holders(rel, rows, 0))
	}
	if byRouter {
		c.write(rel, c.holders(rel, rows, 0))
	}
	if c.carried = whole; !together {
		c.watches(n, rows)
	}
}

// change adds the writes of an UPDATE or DELETE whose rows the router has read.
func (c *coster) change(n ir.Node) {
	target, source := ir.WrittenRelation(n)
	rel, rows := c.stored(target), c.estimate(source).Rows
	keys := rows * globalIndexes(rel)
	if u, ok := n.(*ir.Update); ok && ir.MovesRow(u) {
		keys += rows
	} else if ok && (!c.query.Spread() || u.Triggers != nil || target.Partitioned()) {
		keys = 0
	}
	c.write(rel, c.holders(rel, rows, keys))
	c.carried = c.query.Root == n && rel.Placement.Strategy != catalog.Reference && !target.Partitioned() && c.trips == 2
	c.watches(n, rows)
}

// locates reports whether the values of some columns say on which shard a row of a table is.
func locates(rel *catalog.Relation, columns []int16) bool {
	p := rel.Placement
	return !rel.Partitioned() && p.Strategy != catalog.Vector && p.Strategy != catalog.Geo &&
		!slices.ContainsFunc(p.KeyColumns, func(num int16) bool { return !slices.Contains(columns, num) })
}

// watches adds the checks and actions of foreign keys that the shards cannot do alone: a round trip for each level.
func (c *coster) watches(n ir.Node, rows float64) {
	if !c.query.Spread() {
		return
	}
	var levels []float64 // the keys that each looks for
	ask := func(rel *catalog.Relation, columns []int16, level int) {
		if level > len(levels) {
			levels = append(levels, 0)
		}
		switch leaf := c.stored(rel); {
		case !ir.IsSharded(leaf):
		case leaf.Placement.Strategy == catalog.Single:
			levels[level-1]++
		case locates(rel, columns):
			levels[level-1] += rows
		default:
			levels[level-1] = math.Inf(1)
		}
	}
	_, deletes := n.(*ir.Delete)
	for _, w := range ir.WatchesOf(n) {
		switch {
		case w.Side == ir.ChildSide:
			ask(w.Parent, w.RefColumns, 1)
		case deletes:
			eachAction(c.cat, w.ForeignKey, 1, func(k *ir.ForeignKey, level int) { ask(k.Child, k.Columns, level) })
		default:
			ask(w.Child, w.Columns, 1)
		}
	}
	for _, keys := range levels {
		c.trip(c.among(keys))
	}
}

// levelsMax bounds how far a cascade is followed.
const levelsMax = 4

// eachAction calls visit for a foreign key whose parent loses a row, and for those that its cascade reaches.
func eachAction(cat *catalog.Catalog, k *ir.ForeignKey, level int, visit func(k *ir.ForeignKey, level int)) {
	if visit(k, level); k.OnDelete != "cascade" || level == levelsMax || k.Child.OID == k.Parent.OID {
		return
	}
	for _, ref := range k.Child.Referenced {
		if next, ok := binder.NewForeignKey(cat, ref); ok {
			eachAction(cat, next, level+1, visit)
		}
	}
}
