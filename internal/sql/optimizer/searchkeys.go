package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// The owner of a searched row is often a column of a joined table. Over-fetching would then go through the rows of all
// owners. If the joined side keeps few keys, they are computed first, and the scan compares with their array, which an
// order of its codes can serve. The join stays for its columns. Each row that the search finds has a partner, so the
// first try of the Widen above it takes only the rows that are wanted.

const (
	// keysShareMax is the greatest share of the searched rows that the keys may select.
	keysShareMax = 0.5
	// keysPerSearch is how many keys cost as much as a search that over-fetches by a factor of one.
	keysPerSearch = 500
	// keyedRowsMin is the size of a table from which the keys spare it enough.
	keyedRowsMin = 1000
	// parameterElements is the assumed length of an array parameter. Most have one element, and the estimator assumes ten.
	// Both mistakes cost by the square of the error, so this lies between.
	parameterElements = 3
	// idleShareMin is the share of rows that a condition must pass to be left out of the keys.
	idleShareMin = 0.99
)

// searchSorts returns the sorts by a distance that run once for the statement and have a limit, with the scans that
// they search.
func searchSorts(n ir.Node, found map[*ir.Sort]*ir.Scan) map[*ir.Sort]*ir.Scan {
	inputs := n.Inputs()
	switch n := n.(type) {
	case *ir.Limit:
		if s, ok := belowProjects(n.Input).(*ir.Sort); ok && n.Count != nil && len(s.Keys) > 0 {
			if scan, key := traceToTable(s.Input, s.Keys[0].Expr); scan != nil && !scan.Rel.Virtual {
				if _, ok := scoreOf(key); ok {
					put(&found, s, scan)
				}
			}
		}
	case *ir.Join:
		if n.Lateral {
			inputs = inputs[:1]
		}
	case *ir.With:
		inputs = []ir.Node{n.Body}
		for _, c := range n.CTEs {
			if c.Recursive == nil {
				inputs = append(inputs, c.Plan)
			}
		}
	}
	for _, in := range inputs {
		found = searchSorts(in, found)
	}
	return found
}

// listJoinKeys gives each vector search the keys of the joins that restrict it to few rows.
func (r *rewriter) listJoinKeys(root ir.Node) ir.Node {
	sorts := searchSorts(root, nil)
	if len(sorts) == 0 || r.estimates.avoid.IndexScan || !ir.ReadOnly(root) {
		return root
	}
	l := &lifter{rewriter: r, plans: r.initPlans, root: root}
	var rewrite func(ir.Node) ir.Node
	rewrite = func(n ir.Node) ir.Node {
		s, ok := n.(*ir.Sort)
		if !ok || sorts[s] == nil || r.routed && joinsOnShards(s.Input) {
			return ir.WithInputs(n, rewrite)
		}
		return ir.WithInputs(s, func(in ir.Node) ir.Node { return l.withJoinKeys(rewrite(in), s.Keys[0].Expr) })
	}
	root = rewrite(root)
	r.initPlans = l.plans
	return root
}

// withJoinKeys rewrites the joins between n and the table that a distance over its row is computed from. It goes from
// the top down, so that the keys of one join can restrict the other side of the next.
func (l *lifter) withJoinKeys(n ir.Node, distance ir.Expr) ir.Node {
	switch n := n.(type) {
	case *ir.Project:
		if ir.Swells(distance, n.Exprs) {
			return n
		}
		distance = ir.Substitute(distance, n.Exprs)
	case *ir.Filter:
	case *ir.Join:
		c, width := *n, len(n.Left.Cols())
		switch {
		case n.Lateral || !l.budget.Spend():
		case ir.ReadsBetween(distance, 0, width) && n.Kind == ir.InnerJoin:
			c.Left = l.withJoinKeys(l.restrictedBy(n, distance), distance)
		case ir.ReadsBetween(distance, 0, width) && n.Kind == ir.LeftJoin:
			c.Left = l.withJoinKeys(n.Left, distance)
		case ir.ReadsBetween(distance, width, len(n.Columns)) && n.Kind == ir.InnerJoin:
			distance = ir.ShiftColumns(distance, -width)
			c.Right = l.withJoinKeys(l.restrictedBy(turned(n).Input.(*ir.Join), distance), distance)
		}
		return &c
	default:
		return n
	}
	return ir.WithInputs(n, func(in ir.Node) ir.Node { return l.withJoinKeys(in, distance) })
}

// restrictedBy returns the left side of an inner join, from which a distance is computed, with a comparison to the
// keys of the right side if those are few.
func (l *lifter) restrictedBy(j *ir.Join, distance ir.Expr) ir.Node {
	searched, _ := traceToTable(j.Left, distance)
	at := slices.IndexFunc(j.Keys, func(k ir.JoinKey) bool {
		_, column := ir.Unrelabel(k.Left).(*ir.Column)
		return column && ir.RoutineOf(k.Eq) == nil && ir.EqualByKey(k.Left.Type().OID, k.Right.Type().OID)
	})
	if searched == nil || at < 0 {
		return j.Left
	}
	k, e := j.Keys[at], newEstimator(l.estimates.cat)
	e.budget, e.sizes = l.budget, l.sizes
	column := []ir.Col{{Name: "key", Type: k.Right.Type()}}
	keys := &ir.Distinct{Input: &ir.Project{Input: e.withoutIdleConditions(j.Right), Exprs: []ir.Expr{k.Right}, Columns: column}}
	count := e.node(j.Right).Rows
	share := e.node(j).Rows / max(e.node(j.Left).Rows, 1)
	if comparesWithParameterArray(j.Right) {
		count, share = count*parameterElements/unknownElements, share*parameterElements/unknownElements
	}
	rows, _, known := e.tableRows(searched.Rel)
	pays := share <= keysShareMax && count*share <= keysPerSearch && (!known || rows >= keyedRowsMin)
	if restricted, _ := traceToTable(j.Left, k.Left); restricted != searched {
		pays = pays && count <= maxQueryRows
	} else if _, materialized := belowFilters(j.Left).(*ir.CTEScan); !materialized {
		pays = pays && count > maxFilterRows // otherwise searchForEach does without a second reading
	}
	if !pays || !l.fewKeys(keys) {
		return j.Left
	}
	in := &ir.SubPlan{Kind: ir.AnyPlan, Op: "=", Left: []ir.Expr{k.Left}, Fns: []*builtin.Func{k.Eq}, Plan: keys, Typ: ir.BoolType}
	if uniqueOn(keys.Input, []int{0}) {
		in.Plan = keys.Input
	}
	list, ok := l.inArray(in).(*ir.AnyAll)
	if !ok {
		return j.Left
	}
	list.Array.(*ir.InitValue).JoinKeys = max(count, 1)
	return push(l.budget, j.Left, []ir.Expr{list})
}

// comparesWithParameterArray reports whether a plan is a scan with a condition = ANY of an array of unknown length.
func comparesWithParameterArray(n ir.Node) bool {
	scan, ok := belowProjects(n).(*ir.Scan)
	return ok && slices.ContainsFunc(ir.Conjuncts(scan.Filter), func(c ir.Expr) bool {
		list, ok := c.(*ir.AnyAll)
		if !ok || list.All || list.Op != "=" {
			return false
		}
		array := ir.AnyKeyCond(list.Array).Array
		return array != nil && ir.AnyExpr(array, func(e ir.Expr) bool { _, is := e.(*ir.Param); return is })
	})
}

// withoutIdleConditions returns a scan without the conditions that nearly all rows pass, such as "deleted IS NULL". An
// index alone can then supply the keys. They need only include those of the join, which tests every condition. The scan
// stays as it is if such a condition may guard another one, or admit a partial index.
func (e *estimator) withoutIdleConditions(n ir.Node) ir.Node {
	scan, ok := n.(*ir.Scan)
	if !ok || slices.ContainsFunc(scan.Rel.Indexes, func(x *catalog.Index) bool { return x.Where != "" }) {
		return n
	}
	c := *scan
	c.Filter = ir.Conjoin(slices.DeleteFunc(slices.Clone(ir.Conjuncts(scan.Filter)), func(c ir.Expr) bool {
		return e.selectivity(scan, c) >= idleShareMin
	}))
	if c.Filter == nil || !ir.Leakproof(c.Filter) {
		return n
	}
	return &c
}

func belowFilters(n ir.Node) ir.Node {
	for {
		f, ok := belowProjects(n).(*ir.Filter)
		if !ok {
			return belowProjects(n)
		}
		n = f.Input
	}
}

// joinsOnShards reports whether a plan is a join of two tables that each shard can run. The shards then list their own
// keys, which saves the router a round trip.
func joinsOnShards(n ir.Node) bool {
	j, ok := belowProjects(n).(*ir.Join)
	if !ok || j.Lateral {
		return false
	}
	var sides []part
	for _, in := range j.Inputs() {
		scan, ok := in.(*ir.Scan)
		if !ok || scan.Rel.Partitioned() || scan.Rel.Local() || ir.NeedsRouter(scan.Filter) {
			return false
		}
		sides = append(sides, placed(scan))
	}
	_, ok = joinedOn(j, sides[0], sides[1])
	return ok
}

// hasJoinKeys reports whether listJoinKeys has restricted a scan.
func hasJoinKeys(scan *ir.Scan) bool {
	return slices.ContainsFunc(ir.Conjuncts(scan.Filter), func(c ir.Expr) bool {
		list, ok := c.(*ir.AnyAll)
		return ok && joinKeyCount(list.Array) > 0
	})
}

// joinKeyCount returns the estimated length of an array that listJoinKeys has made, or else 0.
func joinKeyCount(array ir.Expr) float64 {
	if v, ok := array.(*ir.InitValue); ok {
		return v.JoinKeys
	}
	return 0
}

// hasVectors reports whether a table has a column that an order can serve without an index.
func hasVectors(rel *catalog.Relation) bool {
	return slices.ContainsFunc(rel.Columns, func(c catalog.Column) bool {
		return c.Type.OID == types.VectorOID || c.Type.OID == types.HalfvecOID
	})
}
