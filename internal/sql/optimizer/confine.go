package optimizer

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// Confinement says which rows of sharded tables a plan depends on. The keys of its routes are values of
// Placement.ConfiningColumns, which can be computed before the plan runs.
type Confinement struct {
	// Reads has the routes of the scans. Unless Unbounded is set, the plan has the same result and effects
	// over any part of the tables that includes the rows of these routes.
	Reads []ir.Route
	// Unbounded reports that some scan may need rows with any key.
	Unbounded bool
	// Writes says where new and changed rows are expected to belong. Triggers may decide otherwise.
	Writes []ir.Route
	// Scatters reports that the writes are likely to need further shards: for rows whose keys are unknown,
	// for a global index or for a foreign key.
	Scatters bool
}

// Confine derives the confinement of a plan that is not distributed.
//
// It combines two kinds of origins. Those that a node guarantees go up the plan: see prover.ofOutput. Those that its
// consumers demand go down: a row with another value in such a column, or with NULL, cannot affect the result.
// A scan is confined if its consumers or its own filter demand values of the whole shard key.
func Confine(root ir.Node) *Confinement {
	c := &confiner{prover: newProver(root), seen: map[string]bool{}}
	c.visit(root, nil, c.unframed)
	return &c.found
}

type confiner struct {
	*prover
	found Confinement
	seen  map[string]bool // the routes in found
}

func (c *confiner) visit(n ir.Node, demanded origins, f *frameOrigins) {
	if demanded != nil && (hasEffects(n) || failsOverPart(n)) {
		demanded = nil
	}
	switch n := n.(type) {
	case *ir.Scan:
		c.scan(n, demanded, f)
	case *ir.Join:
		c.join(n, demanded, f)
	case *ir.SetOp:
		c.visit(n.Left, demanded, f)
		c.visit(n.Right, demanded, f)
	case *ir.Pages: // its other inputs give the same rows
		c.visit(n.Rest, nil, f)
	case *ir.Widen:
		c.visit(n.All, nil, f)
	case *ir.Broadcast:
		c.visit(n.Fallback, demanded, f)
	case *ir.Insert, *ir.Update, *ir.Delete:
		c.write(n, f)
	case *ir.Filter, *ir.Project, *ir.ProjectSet, *ir.Sort, *ir.Presorted, *ir.Limit, *ir.Aggregate, *ir.Distinct, *ir.WindowAgg:
		input := n.Inputs()[0]
		below := demandedOfInput(n, demanded)
		if filter, ok := n.(*ir.Filter); ok && !failsOverPart(n) {
			below = below.and(c.implied(ir.Conjuncts(filter.Cond), c.ofOutput(input, f).and(below), f))
		}
		c.visit(input, below, f)
		ir.EachSubPlan(n, func(s *ir.SubPlan) { c.subPlan(s, c.ofOutput(input, f).and(below), f) })
	default:
		for _, in := range n.Inputs() {
			c.visit(in, nil, f)
		}
		ir.EachSubPlan(n, func(s *ir.SubPlan) { c.subPlan(s, nil, f) })
	}
}

// hasEffects reports whether a node does something for each row, even for one that its consumer drops.
func hasEffects(n ir.Node) (found bool) {
	if j, ok := n.(*ir.Join); ok && j.Lateral && !ir.Repeatable(j.Right) {
		return true
	}
	ir.EachExpr(n, func(e ir.Expr) { found = found || ir.IsVolatile(e) })
	return found
}

// demandedOfInput carries a demand through a node with one input, for the columns whose values the node keeps apart.
func demandedOfInput(n ir.Node, demanded origins) (below origins) {
	for at, o := range demanded {
		if from := inputColumn(n, at); from >= 0 && keepsApart(n, from) {
			below = below.with(from, o)
		}
	}
	return below
}

// inputColumn returns the column of its only input that a node passes on at a position, or -1.
func inputColumn(n ir.Node, at int) int {
	var e ir.Expr
	switch n := n.(type) {
	case *ir.Project:
		e = n.Exprs[at]
	case *ir.Aggregate:
		if at < len(n.Group) {
			e = n.Group[at]
		}
	default:
		if at < len(n.Inputs()[0].Cols()) {
			return at
		}
	}
	if column, ok := ir.Unrelabel(e).(*ir.Column); ok {
		return column.Index
	}
	return -1
}

// keepsApart reports whether input rows with one value in a column have no influence on the output rows with another.
func keepsApart(n ir.Node, column int) bool {
	has := func(list []ir.Expr) bool { return slices.ContainsFunc(list, isColumn(column)) }
	switch n := n.(type) {
	case *ir.Sort:
		return n.Bound == nil
	case *ir.Limit:
		return ir.IsFence(n)
	case *ir.Aggregate:
		return n.Sets == nil
	case *ir.Distinct:
		return len(n.On) == 0 || has(n.On)
	case *ir.WindowAgg:
		return has(n.Partition)
	}
	return true
}

// subPlan visits a subquery of an expression over a row with these origins.
func (c *confiner) subPlan(s *ir.SubPlan, row origins, f *frameOrigins) {
	c.visit(s.Plan, nil, c.frameOf(s.Args, row, f))
}

func (c *confiner) scan(n *ir.Scan, demanded origins, f *frameOrigins) {
	if n.Nearest != nil || n.Access != nil && n.Access.First != nil { // other rows compete for the first places
		demanded = nil
	}
	row := demanded.and(c.implied(ir.Conjuncts(n.Filter), demanded, f))
	tested := row
	if failsOverPart(n) {
		tested = nil
	}
	ir.EachSubPlan(n, func(s *ir.SubPlan) { c.subPlan(s, tested, f) })
	if !ir.IsSharded(n.Rel) {
		return
	}
	keys, fixed := shardKeyOf(n.Rel, row.byAttr(n.Attrs))
	if !fixed || n.Rel.Partitioned() {
		c.found.Unbounded = true
		return
	}
	c.add(&c.found.Reads, ir.Route{Rel: n.Rel, Keys: keys})
}

func (c *confiner) join(n *ir.Join, demanded origins, f *frameOrigins) {
	width := len(n.Left.Cols())
	keepsLeft := n.Kind == ir.LeftJoin || n.Kind == ir.AntiJoin || n.Kind == ir.FullJoin
	keepsRight := n.Kind == ir.RightJoin || n.Kind == ir.FullJoin
	left, right := demanded.split(width)
	if keepsLeft { // a row without its partners would appear with NULLs
		right = nil
	}
	if keepsRight {
		left = nil
	}
	conds := joinConditions(n)
	pair := c.ofPair(n, f).and(left).and(right.shifted(width))
	matching := c.implied(conds, pair, f)
	matchingLeft, matchingRight := matching.split(width)
	fails := failsOverPart(n)
	if fails {
		matching = nil
	}
	if !keepsLeft && !hasEffects(n) && !fails {
		left = left.and(matchingLeft)
	}
	if !keepsRight && (!fails || !mayBeDistorted(n.Right)) {
		right = right.and(matchingRight)
	}
	c.visit(n.Left, left, f)
	outer := c.ofOutput(n.Left, f).and(left)
	if n.Lateral {
		c.visit(n.Right, right, c.frameOf(n.Args, outer, f))
	} else {
		c.visit(n.Right, right, f)
	}
	c.subPlansOf(n.Args, outer, f)
	c.subPlansOf(conds, pair.and(matching), f)
}

func (c *confiner) subPlansOf(list []ir.Expr, row origins, f *frameOrigins) {
	ir.EachSubPlan(&ir.Project{Exprs: list}, func(s *ir.SubPlan) { c.subPlan(s, row, f) })
}

func (c *confiner) write(n ir.Node, f *frameOrigins) {
	rel, source := ir.WrittenRelation(n)
	c.visit(source, nil, f)
	written, asked := c.ofWritten(n, f), n
	switch n := n.(type) {
	case *ir.Insert:
		if n.OnConflict != nil { // its expressions read another row
			written = nil
		}
		ir.EachSubPlan(n, func(s *ir.SubPlan) { c.subPlan(s, written, f) })
		c.expect(rel, c.ofOutput(source, f))
	case *ir.Update:
		old, fresh := c.ofOutput(source, f), *n
		for _, a := range n.Set {
			c.subPlansOf([]ir.Expr{a.Expr}, old, f)
		}
		fresh.Set = nil
		ir.EachSubPlan(&fresh, func(s *ir.SubPlan) { c.subPlan(s, written, f) })
		// The columns that only a trigger may set are assigned to themselves, and are expected to stay.
		fresh.Set = slices.DeleteFunc(slices.Clone(n.Set), func(a ir.Assign) bool { return !a.Generated && isColumn(a.Attr)(a.Expr) })
		if asked = &fresh; ir.MovesRow(&fresh) {
			c.expect(rel, c.ofAssigned(n, f))
		}
	case *ir.Delete:
		c.subPlansOf(n.Returning, written, f)
	}
	c.found.Scatters = c.found.Scatters || !keysStayLocal(rel, asked) || slices.ContainsFunc(ir.WatchesOf(n), crossesShards)
}

// expect notes where rows of a table with these origins belong.
func (c *confiner) expect(rel *catalog.Relation, row origins) {
	if !ir.IsSharded(rel) || rel.Partitioned() && !ir.HashPlaced(rel) {
		return
	}
	drawn := slices.ContainsFunc(rel.Placement.KeyColumns, func(num int16) bool { return rel.Columns[num-1].Hidden })
	if keys, fixed := shardKeyOf(rel, row); fixed && !drawn {
		c.add(&c.found.Writes, ir.Route{Rel: rel, Keys: keys})
	} else {
		c.found.Scatters = true
	}
}

// crossesShards reports whether the rows on the other side of a foreign key are spread, and not beside the written row.
func crossesShards(w *ir.Watch) bool {
	other := w.Parent
	if w.Side == ir.ParentSide {
		other = w.Child
	}
	return isKeyed(other) && !ReferenceOnOneShard(w.Child, w.Columns, w.Parent, w.RefColumns)
}

// add appends a route to a list, unless that has one to the same units.
func (c *confiner) add(list *[]ir.Route, r ir.Route) {
	var id strings.Builder
	id.WriteString(strconv.FormatBool(list == &c.found.Reads))
	id.WriteString(strconv.Itoa(int(r.Rel.Home())) + "/" + strconv.Itoa(int(r.Rel.Placement.ColocationGroup())))
	if isKeyed(r.Rel) && !ir.HashPlaced(r.Rel) { // its units are its own
		id.WriteString("/" + strconv.Itoa(int(r.Rel.OID)))
	}
	for _, k := range r.Keys {
		id.WriteString("|" + keyOfValues(k))
	}
	if !c.seen[id.String()] {
		c.seen[id.String()], *list = true, append(*list, r)
	}
}
