package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// A join of a few rows with several tables of one group would ask the group's shard once for each table. Consecutive
// lookups there become one request instead: a lateral join, whose right side does them all for one left row.

// combinedLookupsMax is the most left rows, by estimate, whose lookups are combined. For more, the round trips
// count less than the shard's run of a plan for each row.
const combinedLookupsMax = 500

// combinedLookups returns the plan for a join that ends a series of lookups in one group. ok is false if it ends none.
func (d *distributor) combinedLookups(n *ir.Join) (_ part, ok bool) {
	steps, home := d.lookupsInGroup(n)
	if len(steps) < 2 {
		return part{}, false
	}
	first := steps[0].join
	width := len(first.Left.Cols())
	read := leftColumnsRead(steps, width)
	lateral := &ir.Join{Lateral: true, First: first.First, Quota: first.Quota, Columns: n.Columns}
	frame := &ir.Values{Rows: make([][]ir.Expr, 1)}
	for i, at := range read {
		c := first.Left.Cols()[at]
		if !ir.Listable(c.Type.OID) {
			return part{}, false
		}
		lateral.Args = append(lateral.Args, &ir.Column{Index: at, Typ: c.Type, Name: c.Name})
		frame.Rows[0], frame.Columns = append(frame.Rows[0], &ir.Outer{Index: i, Typ: c.Type, Name: c.Name}), append(frame.Columns, c)
	}
	moved := func(e ir.Expr) ir.Expr {
		return ir.Remap(e, func(at int) int {
			if at < width {
				return slices.Index(read, at)
			}
			return at - width + len(read)
		})
	}
	var rows ir.Node = frame
	for _, step := range steps {
		j := step.join
		c := &ir.Join{Kind: j.Kind, Left: rows, Right: step.right, Cond: moved(j.Cond), Columns: slices.Concat(frame.Columns, j.Columns[width:])}
		for _, k := range j.Keys {
			c.Keys = append(c.Keys, ir.JoinKey{Left: moved(k.Left), Right: k.Right, Eq: k.Eq})
		}
		if rows = c; step.filter != nil {
			rows = &ir.Filter{Input: c, Cond: moved(step.filter)}
		}
	}
	found := ir.PassThrough(rows)
	found.Exprs, found.Columns = found.Exprs[len(read):], found.Columns[len(read):]
	lateral.Left = d.whole(first.Left)
	ahead, batched := d.ahead, d.batched
	d.ahead, d.batched = true, false
	lateral.Right = d.pull(home.with(found))
	d.ahead, d.batched = ahead, batched
	return part{node: lateral, site: router}, true
}

// lookupStep is one join of a series.
type lookupStep struct {
	join   *ir.Join
	right  ir.Node // as a shard runs it
	filter ir.Expr // over the join's rows, before the next step; nil for none
}

// lookupsInGroup returns the longest series of lookups that ends with n and reads one group or reference tables, and
// where it runs.
func (d *distributor) lookupsInGroup(n *ir.Join) (steps []lookupStep, home part) {
	home.site = anyShard
	var filter ir.Expr
	for ok := true; ok && isCombinableLookup(n); {
		right := d.part(n.Right)
		inGroup := right.site == oneShard && !slices.ContainsFunc(routesOf(right.node, false), func(r ir.Route) bool { return ir.HashPlaced(r.Rel) })
		if right.site != anyShard && (!inGroup || home.site == oneShard && home.pinned != right.pinned) {
			break
		}
		if right.site == oneShard {
			home = part{site: oneShard, pinned: right.pinned}
		}
		steps, filter = append(steps, lookupStep{n, right.node, filter}), nil
		left := n.Left
		if f, is := left.(*ir.Filter); is && ir.Pushable(f.Cond) {
			left, filter = f.Input, f.Cond
		}
		n, ok = left.(*ir.Join)
	}
	slices.Reverse(steps)
	return steps, home
}

func isCombinableLookup(n *ir.Join) bool {
	if !ir.JoinNotesOf(n).FewLookups || n.Merge != nil || n.Kind == ir.RightJoin || n.Kind == ir.FullJoin || ir.ReadsOuter(n.Right) {
		return false
	}
	return ir.Pushable(joinExprs(n)...) // which no value of an outer row is
}

func joinExprs(n *ir.Join) []ir.Expr {
	exprs := []ir.Expr{n.Cond}
	for _, k := range n.Keys {
		exprs = append(exprs, k.Left, k.Right)
	}
	return exprs
}

// leftColumnsRead returns those of the first so many columns of the left rows that the steps read.
func leftColumnsRead(steps []lookupStep, width int) (read []int) {
	note := func(e ir.Expr) {
		for at := range ir.ColumnsOf(e) {
			if at < width && !slices.Contains(read, at) {
				read = append(read, at)
			}
		}
	}
	for _, step := range steps {
		for _, e := range []ir.Expr{step.join.Cond, step.filter} {
			if e != nil {
				note(e)
			}
		}
		for _, k := range step.join.Keys {
			note(k.Left)
		}
	}
	slices.Sort(read)
	return read
}
