package optimizer

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// DistributeOptions are what distribution needs to know of a statement besides its plan.
type DistributeOptions struct {
	// Normalized is set if the plan was chosen for a shard. Its paths are then chosen again, with the
	// statistics of Statistics, or with none if that is nil.
	Normalized *Normalized
	Statistics *catalog.Catalog
	// TypeNames names the users' types in fragments; nil if the plan has none.
	TypeNames *catalog.Catalog
	// Spread are the written relations whose writes need the router.
	Spread map[*catalog.Relation]bool
}

// Distribute returns the plan for a router, in which the largest parts that shards can run are
// Gathers. It does not change root. framed reports that some Gather reads values of an outer row.
func Distribute(ctx context.Context, root ir.Node, o DistributeOptions) (out ir.Node, framed bool, err error) {
	w := &ir.Budget{Ctx: ctx}
	if n := o.Normalized; n != nil && n.chosen == root {
		root = choosePaths(n.root, o.Statistics, w, n.options)
	}
	d := &distributor{catalog: o.TypeNames, root: root, spread: o.Spread, ctes: map[*ir.CTE]*ir.CTE{}, budget: w}
	out = orderer{budget: w}.use(d.whole(root))
	if err := cmp.Or(w.Err, d.err); err != nil {
		return nil, false, err
	}
	markFusion(out)
	return out, d.framed, nil
}

// site is where a part of a plan can run.
type site byte

const (
	anywhere  site = iota // reads no table
	anyShard              // reads reference tables
	oneShard              // reads sharded tables whose keys are fixed to one value
	allShards             // reads sharded tables
	router                // must run, or already runs, in the router
)

// part is a piece of plan and where it can run. Each shard runs node over its own
// rows, and the rows of all together are those of the whole.
type part struct {
	node ir.Node
	site site
	// pinned identifies the key value of oneShard, or the slot of single tables.
	pinned string
	// group and keys tell that rows are placed by a hash. For each column of the shard key, keys has the
	// output columns that are equal to it; it is nil if there is none for one.
	group uint32
	keys  [][]int
}

// single tells that one shard alone gives the whole.
func (p part) single() bool { return p.site == anyShard || p.site == oneShard }

// remote tells that shards can run the part.
func (p part) remote() bool { return p.single() || p.site == allShards }

func (p part) with(n ir.Node) part {
	p.node = n
	return p
}

// mapped gives the part under a projection: index tells where a column went, -1 for lost.
func (p part) mapped(n ir.Node, index func(int) int) part {
	p.node = n
	var keys [][]int
	for _, equal := range p.keys {
		var kept []int
		for _, column := range equal {
			if at := index(column); at >= 0 {
				kept = append(kept, at)
			}
		}
		if keys = append(keys, kept); kept == nil {
			keys = nil
			break
		}
	}
	p.keys = keys
	return p
}

type distributor struct {
	catalog *catalog.Catalog
	root    ir.Node
	spread  map[*catalog.Relation]bool
	ctes    map[*ir.CTE]*ir.CTE // the query's to those of the new plan
	ahead   bool                // the plan runs in frames that exec knows some ahead
	batched bool                // the plan is a Batched probe: conditions on its frame always go to the shards
	framed  bool                // some Gather reads its frame
	sites   map[siteKey]site
	budget  *ir.Budget
	err     error
}

// siteKey is everything that the site of a plan depends on.
type siteKey struct {
	node           ir.Node
	ahead, batched bool
}

// siteOf returns where a plan can run, as a part without a node. It remembers the answer: a
// caller that asks and then distributes the plan would otherwise double the work at each level.
func (d *distributor) siteOf(n ir.Node) part {
	key := siteKey{n, d.ahead, d.batched}
	if _, ok := d.sites[key]; !ok {
		s := d.part(n).site
		if d.sites == nil {
			d.sites = map[siteKey]site{}
		}
		d.sites[key] = s
	}
	return part{site: d.sites[key]}
}

// whole gives a plan that the router runs.
func (d *distributor) whole(n ir.Node) ir.Node { return d.pull(d.part(n)) }

// pull makes a part run on its shards, its rows come to the router.
func (d *distributor) pull(p part) ir.Node {
	if !p.remote() {
		return p.node
	}
	g := &ir.Gather{Fragment: p.node, One: p.site == anyShard}
	if p.site == oneShard {
		g.Rels = p.way()
	}
	return d.gather(g)
}

// way gives the routes of a part that one shard runs: what is not fixed to the shard is joined to
// what is.
func (p part) way() []ir.Route {
	fixed := slices.DeleteFunc(routesOf(p.node, false), func(r ir.Route) bool {
		return !ir.PinnedRoute(r) && r.Rel.Placement.Strategy != catalog.Single
	})
	return oneOf(fixed, p.pinned)
}

// routesOf gives the routes of a fragment's scans, framed as for ir.RouteWith.
func routesOf(fragment ir.Node, framed bool) []ir.Route {
	var out []ir.Route
	ir.EachNode(fragment, func(n ir.Node) bool {
		if s, ok := n.(*ir.Scan); ok && ir.IsSharded(s.Rel) {
			out = append(out, ir.RouteWith(s, framed))
		}
		return true
	})
	return out
}

// oneOf keeps, of routes that are fixed to different keys, those to one: of pinned if it is
// among them. Such are the sides of a join whose conditions contradict one another; each shard
// would give its own empty answer.
func oneOf(routes []ir.Route, pinned string) []ir.Route {
	at := slices.IndexFunc(routes, func(r ir.Route) bool { return ir.PinnedRoute(r) && ir.RouteSignature(r) == pinned })
	if at < 0 {
		at = slices.IndexFunc(routes, ir.PinnedRoute)
	}
	if at < 0 {
		return routes
	}
	one := ir.RouteSignature(routes[at])
	return slices.DeleteFunc(routes, func(r ir.Route) bool { return ir.PinnedRoute(r) && ir.RouteSignature(r) != one })
}

// gather completes a Gather: routes if it has none, columns and text.
func (d *distributor) gather(g *ir.Gather) *ir.Gather {
	if g.Columns = g.Fragment.Cols(); !d.budget.Spend() {
		return g
	}
	framed := ir.ReadsOuter(g.Fragment)
	d.framed = d.framed || framed
	if g.Rels == nil {
		g.Rels = routesOf(g.Fragment, framed)
	}
	if err := ir.PrintGather(g, d.catalog); err != nil && d.err == nil {
		d.err = err
	}
	if framed && d.ahead && g.KNN == nil && d.err == nil {
		g.Each, d.err = ir.EachOf(g, d.catalog)
	}
	return g
}

// inRouter is a node that runs in the router over pulled inputs.
func (d *distributor) inRouter(n ir.Node) part {
	return part{node: ir.WithInputs(d.subPlans(n), d.whole), site: router}
}

// over puts a node that needs pushable expressions only into the part below, or in the
// router above it.
func (d *distributor) over(p part, n ir.Node, remote bool) part {
	if remote && p.remote() {
		return p.with(ir.WithInputs(n, func(ir.Node) ir.Node { return p.node }))
	}
	return part{node: ir.WithInputs(d.subPlans(n), func(ir.Node) ir.Node { return d.pull(p) }), site: router}
}

func (d *distributor) part(n ir.Node) part {
	if !d.budget.Spend() {
		return part{node: n, site: router}
	}
	switch n := n.(type) {
	case *ir.Scan:
		return d.scan(n)
	case *ir.Filter:
		return d.filter(n)
	case *ir.Project:
		return d.project(n)
	case *ir.Sort:
		return d.sort(n)
	case *ir.Widen:
		return d.widen(n)
	case *ir.ShippedRows:
		return part{node: n, site: anyShard}
	case *ir.Pages:
		return d.pages(n)
	case *ir.Presorted:
		p := d.part(n.Input)
		if p.remote() { // each shard finds its own order
			return p
		}
		return d.over(p, n, false)
	case *ir.Limit:
		return d.limit(n)
	case *ir.Aggregate:
		return d.aggregate(n)
	case *ir.Distinct:
		return d.distinct(n)
	case *ir.Join:
		return d.join(n)
	case *ir.SetOp:
		return d.setOp(n)
	case *ir.Lock:
		p := d.part(n.Input)
		takesAll := !n.OnDemand && (p.site == oneShard || p.site == allShards && locksAllOf(n, d.root))
		return d.over(p, n, takesAll && ir.Lockable(p.node) && !n.LocksPartitions() && !ir.ReadsOuter(p.node))
	case *ir.Insert:
		return d.insert(n)
	case *ir.Update, *ir.Delete:
		return d.change(n)
	case *ir.With:
		return d.with(n)
	case *ir.CTEScan:
		return part{node: &ir.CTEScan{CTE: d.ctes[n.CTE], Alias: n.Alias, Columns: n.Columns}, site: router}
	case *ir.WorkScan:
		return part{node: &ir.WorkScan{CTE: d.ctes[n.CTE], Alias: n.Alias, Columns: n.Columns}, site: router}
	}
	return d.inRouter(n)
}

// with makes common table expressions of the new plan's own: ir.WithInputs changes them in place,
// and a shard may run the query as it is.
func (d *distributor) with(n *ir.With) part {
	c := &ir.With{Body: n.Body}
	around := d.ahead
	defer func() { d.ahead = around }()
	for _, cte := range n.CTEs {
		own := *cte
		d.ctes[cte] = &own
		c.CTEs = append(c.CTEs, &own)
		d.ahead = d.ahead && cte.Recursive == nil // its rounds read the same rows again
	}
	return d.inRouter(c)
}

func pushableKeys(keys []ir.SortKey) bool {
	return !slices.ContainsFunc(keys, func(k ir.SortKey) bool { return !ir.Pushable(k.Expr) })
}

// scan is where everything begins: the table's shards, with the part of the filter that
// they can evaluate.
func (d *distributor) scan(n *ir.Scan) part {
	if n.Rel.Local() {
		return part{node: n, site: router}
	}
	down, up := ir.SplitConds(ir.Conjuncts(n.Filter), func(e ir.Expr) bool { return ir.Pushable(e) })
	s := *n
	// Shards may be asked for rows that the statement never comes to: what may fail waits for it.
	safe, risky := ir.SplitConds(down, func(cond ir.Expr) bool { return testsEarly(n, cond) })
	if sent, rest := ir.SplitConds(up, func(e ir.Expr) bool { return d.sendable(n, e) }); d.batched {
		down, up = append(down, sent...), rest
	} else if foundBy(n, sent, risky) {
		down, up = append(sent, safe...), append(rest, risky...)
	} else if ir.ReadsOuter(n) { // fetched once, for all frames
		s.Access, s.Union, s.Reach = nil, nil, nil
	}
	s.Filter, s.Gate = ir.Conjoin(down), nil
	p := placed(&s)
	if len(up) == 0 {
		return p
	}
	return part{node: d.subPlans(&ir.Filter{Input: d.pull(p), Cond: ir.Conjoin(up)}), site: router}
}

// placed returns a scan of a stored table as a part on its shards.
func placed(s *ir.Scan) part {
	p := part{node: s, site: allShards}
	switch r := ir.RouteOf(s); {
	case s.Rel.Placement.Strategy == catalog.Reference:
		p.site = anyShard
	case s.Rel.Placement.Strategy == catalog.Single:
		p.site, p.pinned = oneShard, "single "+strconv.Itoa(int(s.Rel.Home()))
	case ir.PinnedRoute(r) && ir.HashPlaced(s.Rel):
		p.site, p.pinned = oneShard, ir.RouteSignature(r)
	}
	if ir.HashPlaced(s.Rel) {
		p.group = s.Rel.Placement.ColocationGroup()
		for _, num := range s.Rel.Placement.KeyColumns {
			p.keys = append(p.keys, []int{int(num) - 1})
		}
	}
	return p.mapped(s, func(attr int) int { return slices.Index(s.Attrs, attr) })
}

// pages runs each page on the shards. If they cannot, each would read all rows, so only Rest remains.
// The pages of a vector search limit their own scans, wherever their joins run.
func (d *distributor) pages(n *ir.Pages) part {
	if n.Tentative {
		return d.inRouter(n)
	}
	source := n.Rest
	if s, ok := source.(*ir.Sort); ok {
		source = s.Input
	}
	if !n.Approximate && !d.siteOf(source).remote() {
		return d.part(n.Rest)
	}
	out := d.inRouter(n)
	pages := out.node.(*ir.Pages)
	for i, page := range pages.Pages {
		if limit, ok := page.(*ir.Limit); ok && !n.Approximate { // use all rows of the shards, not one shard's worth
			if g, ok := limit.Input.(*ir.Gather); ok && g.KNN == nil {
				g.Page, pages.Pages[i] = n.Sizes[i], g
			}
		}
	}
	return out
}

func (d *distributor) filter(n *ir.Filter) part {
	p := d.part(n.Input)
	down, up := ir.SplitConds(ir.Conjuncts(n.Cond), p.tests)
	if len(down) > 0 {
		p = p.with(filtered(p.node, down))
	}
	if len(up) == 0 {
		return p
	}
	return part{node: d.subPlans(&ir.Filter{Input: d.pull(p), Cond: ir.Conjoin(up)}), site: router}
}

func (d *distributor) project(n *ir.Project) part {
	p := d.part(n.Input)
	if !p.takes(n.Exprs...) {
		return d.over(p, n, false)
	}
	return p.mapped(&ir.Project{Input: p.node, Exprs: n.Exprs, Columns: n.Columns}, func(column int) int { return outputPosition(n, column) })
}

// sort lets each shard sort (and cut, when only the first rows are wanted); the router
// merges.
func (d *distributor) sort(n *ir.Sort) part {
	if merged, ok := mergedSearch(n.Input); ok {
		n = &ir.Sort{Input: merged, Keys: n.Keys, Bound: n.Bound}
	}
	if asksEach(n) {
		if out := d.nearest(n, n.Input); out != nil {
			return part{node: out, site: router}
		}
		return d.merge(n, n.Input)
	}
	p := d.part(n.Input)
	if !p.remote() || p.single() || !pushableKeys(n.Keys) || !ir.Pushable(n.Bound) {
		return d.over(p, n, pushableKeys(n.Keys) && ir.Pushable(n.Bound))
	}
	for _, k := range n.Keys {
		if _, ok := k.Expr.(*ir.Column); !ok {
			return d.over(p, n, false)
		}
	}
	if out := d.nearest(n, p.node); out != nil {
		return part{node: out, site: router}
	}
	return d.merge(n, p.node)
}

// merge runs a sort of input on the shards, and merges their rows.
func (d *distributor) merge(n *ir.Sort, input ir.Node) part {
	g := &ir.Gather{Fragment: &ir.Sort{Input: input, Keys: n.Keys, Bound: n.Bound}, MergeKeys: n.Keys, Bound: n.Bound}
	if n.Bound != nil {
		g.Fragment = &ir.Limit{Input: g.Fragment, Count: n.Bound}
	}
	return part{node: d.gather(g), site: router}
}

// limit lets each shard stop after as many rows as are wanted in all.
func (d *distributor) limit(n *ir.Limit) part {
	if lock, ok := n.Input.(*ir.Lock); ok && n.Count != nil && len(n.Ties) == 0 && d.siteOf(lock).site == router {
		if lock = d.limitedLock(lock, ir.LimitBound(n)); lock != nil {
			return part{node: &ir.Limit{Input: lock, Count: n.Count, Offset: n.Offset}, site: router}
		}
	}
	p := d.part(n.Input)
	fits := ir.Pushable(n.Count, n.Offset)
	if sort, ok := belowProjects(n.Input).(*ir.Sort); ok && len(n.Ties) > 0 && len(n.Ties) < len(sort.Keys) {
		fits = false // in SQL, all keys of the ORDER BY decide what ties
	}
	if p.single() && fits && pushableKeys(n.Ties) || p.remote() && ir.IsFence(n) {
		return p.with(ir.LimitOver(n, p.node))
	}
	if p.site == allShards && fits && n.Count != nil && len(n.Ties) == 0 {
		p = p.with(&ir.Limit{Input: p.node, Count: ir.LimitBound(n)})
	}
	return d.over(p, n, false)
}

func (d *distributor) distinct(n *ir.Distinct) part {
	p := d.part(n.Input)
	if g, ok := p.node.(*ir.Gather); ok && len(n.On) > 0 && len(g.MergeKeys) > 0 && !ir.ReadsOuter(g) {
		if sort, ok := g.Fragment.(*ir.Sort); ok && ir.Pushable(n.On...) && sortedDirectly(n) { // each shard sends the first row of each of its groups
			p.node = d.gather(&ir.Gather{Fragment: &ir.Distinct{Input: sort, On: n.On}, MergeKeys: g.MergeKeys})
		}
	}
	switch {
	case !p.remote() || !ir.Pushable(n.On...):
		return d.over(p, n, false)
	case len(n.On) > 0:
		return d.over(p, n, false)
	case p.single() || len(p.keys) > 0:
		return p.with(&ir.Distinct{Input: p.node})
	}
	return d.over(p.with(&ir.Distinct{Input: p.node}), n, false)
}

// sortedDirectly reports whether DISTINCT ON stands on the sort that the binder made for it.
func sortedDirectly(n *ir.Distinct) bool {
	_, ok := n.Input.(*ir.Sort)
	return ok
}

// setOp runs whole where one shard has all rows, and UNION ALL of sharded inputs
// everywhere.
func (d *distributor) setOp(n *ir.SetOp) part {
	l, r := d.part(n.Left), d.part(n.Right)
	c := *n
	p, together := combined(n, l, r)
	if c.Left, c.Right = l.node, r.node; !together {
		c.Left, c.Right = d.pull(l), d.pull(r)
	}
	return p.with(&c)
}

// combined returns where a set operation runs, and whether that is where its inputs are.
func combined(n *ir.SetOp, l, r part) (_ part, together bool) {
	switch {
	case l.site == anyShard && r.site == anyShard:
		return part{site: anyShard}, true
	case l.site == oneShard && r.site == oneShard && l.pinned == r.pinned:
		return part{site: oneShard, pinned: l.pinned}, true
	case ir.IsUnionAll(n) && l.site == allShards && r.site == allShards:
		out := part{site: allShards}
		if l.group == r.group && slices.EqualFunc(l.keys, r.keys, slices.Equal) { // as for the partitions of a table
			out.group, out.keys = l.group, l.keys
		}
		return out, true
	}
	return part{site: router}, false
}

// limitedLock distributes a Lock of which the first rows are wanted, so that the shards return a
// bounded number of candidates. It returns nil if that does not apply.
func (d *distributor) limitedLock(n *ir.Lock, wanted ir.Expr) *ir.Lock {
	if !ir.Lockable(n.Input) || len(n.Targets) != 1 || n.LocksPartitions() || !ir.Repeatable(n.Input) || ir.ReadsOuter(n.Input) || !ir.Pushable(wanted) {
		return nil
	}
	out := *n
	sorted, _ := n.Input.(*ir.Sort)
	if sorted != nil {
		if out.Order = sorted.Keys; slices.ContainsFunc(out.Order, func(k ir.SortKey) bool { _, is := k.Expr.(*ir.Column); return !is }) {
			return nil
		}
	}
	// candidates returns nil unless the shards do all the work: only Input is visible to other passes.
	candidates := func(bound ir.Expr) ir.Node {
		in := n.Input
		if sorted != nil {
			in = &ir.Sort{Input: sorted.Input, Keys: sorted.Keys, Bound: bound}
		}
		if bound != nil {
			in = &ir.Limit{Input: in, Count: bound}
		}
		plan := d.whole(in)
		below := plan
		if limit, ok := plan.(*ir.Limit); ok {
			below = limit.Input
		}
		g, ok := below.(*ir.Gather)
		if !ok || g.KNN != nil {
			return nil
		}
		if n.Wait == "skip locked" && (n.Strength == "update" || n.Strength == "no key update") {
			g.SkipLocked = n.Targets[0].Rel.OID
		}
		return plan
	}
	plus := func(a, b ir.Expr) ir.Expr { return ir.LimitBound(&ir.Limit{Count: a, Offset: b}) }
	few := plus(plus(wanted, wanted), ir.BigintConst(spareCandidates))
	many := plus(few, ir.BigintConst(refillCandidates))
	out.Input, out.Refills = candidates(few), []ir.Refill{{After: few, Next: candidates(many)}, {After: many, Next: candidates(nil)}}
	if out.Input == nil || out.Refills[0].Next == nil || out.Refills[1].Next == nil {
		return nil
	}
	return &out
}

// A shard first returns twice the rows that are wanted and spareCandidates, then refillCandidates
// more, and at last all.
const (
	spareCandidates  = 8
	refillCandidates = 1024
)

// locksAllOf reports whether the Lock takes every row of a statement, from one hash-placed table. Each
// shard can then lock its rows as it reads them. SKIP LOCKED needs a gathered snapshot, and FOR KEY SHARE
// need not go through the shards in turn, so both stay in the router.
func locksAllOf(n *ir.Lock, root ir.Node) bool {
	return belowProjects(root) == ir.Node(n) && len(n.Targets) == 1 && ir.HashPlaced(n.Targets[0].Rel) && n.Wait != "skip locked" && n.Strength != "key share"
}
