package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// join goes down whole where the partners of a row are on its shard: tables colocated
// and joined on their keys, or reference tables beside a sharded one.
func (d *distributor) join(n *ir.Join) part {
	if n.Lateral {
		c := *n
		c.Left, c.Right = d.whole(n.Left), d.inFrames(n.Right, true)
		return part{node: d.subPlans(&c), site: router}
	}
	if p, ok := d.combinedLookups(n); ok {
		return p
	}
	l, r, exprs := d.part(n.Left), d.part(n.Right), joinExprs(n)
	c := *n
	c.Probe, c.Batched = nil, false
	if l.takes(exprs...) && r.takes(exprs...) {
		c.Left, c.Right = l.node, r.node
		if p, ok := joinedOn(n, l, r); ok {
			return p.with(&c)
		}
	}
	if n.Probe != nil && !n.Batched && r.remote() && (ir.JoinNotesOf(n).EachRow || n.Probes == allProbes && len(n.Keys) > 1) {
		return d.probeEach(n, l)
	}
	c.Left, c.Right = d.pull(l), d.pull(r)
	if g := d.partners(n, r); g != nil {
		c.Probe, c.Probes = g, max(partnersMost, n.Probes)
	} else if n.Batched && !r.remote() {
		c.Probe, c.Probes = d.inBatch(n.Probe), max(partnersMost, n.Probes)
		if n.First > 0 && n.Probes > fewProbes { // each of several large batches could read the whole table
			c.Probes = n.Probes
		}
	}
	c.Batched = c.Probe != nil
	return part{node: d.subPlans(&c), site: router}
}

// joinedOn is joinable for the inputs of a join.
func joinedOn(n *ir.Join, l, r part) (part, bool) {
	width := len(n.Left.Cols())
	return joinable(n.Kind, l, r.mapped(nil, func(i int) int { return i + width }), func(x, y int) bool {
		return slices.ContainsFunc(n.Keys, func(k ir.JoinKey) bool {
			return isColumn(x)(ir.Unrelabel(k.Left)) && isColumn(y-width)(ir.Unrelabel(k.Right))
		})
	})
}

// joinable reports whether two parts can be joined where they are, and where the result is. Their keys
// are positions in the joined row; equal reports whether the join equates a left and a right column.
func joinable(kind ir.JoinKind, l, r part, equal func(left, right int) bool) (part, bool) {
	keepsRight := kind == ir.RightJoin || kind == ir.FullJoin
	switch {
	case l.site == anyShard && r.site == anyShard:
		return l, true
	case l.site == oneShard && (r.site == anyShard || r.site == oneShard && l.pinned == r.pinned):
		if keepsRight {
			l.keys = nil
		}
		return l, true
	case l.site == anyShard && r.site == oneShard:
		r.keys = nil
		return r, true
	case l.site == allShards && r.site == anyShard:
		return l, !keepsRight
	case l.site == anyShard && r.site == allShards:
		return r, kind == ir.InnerJoin || kind == ir.RightJoin
	}
	if !onKeys(l, r, equal) {
		return part{}, false
	}
	// One side may be fixed to one shard: an inner join then is as well.
	out := part{site: allShards, group: l.group, keys: l.keys}
	switch {
	case l.site == oneShard && !keepsRight:
		out.site, out.pinned = oneShard, l.pinned
	case (kind == ir.InnerJoin || kind == ir.RightJoin) && r.site == oneShard:
		out.site, out.pinned = oneShard, r.pinned
	}
	switch kind {
	case ir.InnerJoin:
		out.keys = nil
		for i := range l.keys {
			out.keys = append(out.keys, slices.Concat(l.keys[i], r.keys[i]))
		}
	case ir.RightJoin:
		out.keys = r.keys
	case ir.FullJoin:
		out.keys = nil
	}
	return out, true
}

// onKeys tells whether a join compares the shard keys of two colocated parts.
func onKeys(l, r part, equal func(left, right int) bool) bool {
	if len(l.keys) == 0 || len(l.keys) != len(r.keys) || l.group != r.group {
		return false
	}
	for i := range l.keys {
		if !slices.ContainsFunc(l.keys[i], func(x int) bool {
			return slices.ContainsFunc(r.keys[i], func(y int) bool { return equal(x, y) })
		}) {
			return false
		}
	}
	return true
}

// aggregate goes down whole where no group spans shards, else in two steps: partial
// aggregates on the shards, merged in the router.
func (d *distributor) aggregate(n *ir.Aggregate) part {
	p := d.part(n.Input)
	if partial, final := splitGroupingSets(n, p); partial != nil {
		final.Input = d.pull(p.with(partial))
		return part{node: final, site: router}
	}
	if !p.groups(n) {
		return d.over(p, n, false)
	}
	whole := p.mapped(ir.AggregateOver(n, p.node), groupedBy{keys: n.Group}.position)
	if p.single() || len(whole.keys) > 0 {
		return whole
	}
	partial, final := splitAggregate(n, p.node)
	if partial == nil {
		return d.over(p, n, false)
	}
	final.Input = d.gather(&ir.Gather{Fragment: partial})
	return part{node: final, site: router}
}

func isColumn(index int) func(ir.Expr) bool {
	return func(e ir.Expr) bool {
		c, ok := e.(*ir.Column)
		return ok && c.Index == index
	}
}

func pushableAggregate(n *ir.Aggregate) bool {
	ok := n.Sets == nil && ir.Pushable(n.Group...)
	for _, a := range n.Aggs {
		if a.Agg != nil && a.Agg.Name == "bm25_statistics" && len(a.Args) == 2 && !ir.ReadsColumn(a.Args[1]) {
			a.Args = []ir.Expr{a.Args[0], ir.WithoutOuter(a.Args[1])} // an index answers for each frame; the alternative fetches the table
		}
		if u := ir.UserAggregateOf(a.Agg); u != nil && !ir.AggregateNotesOf(u).Portable {
			return false
		}
		ok = ok && a.Grouping == nil && !a.ByOrder && ir.Pushable(a.Args...) && ir.Pushable(a.Filter) && pushableKeys(a.OrderBy)
	}
	return ok
}

// splitAggregate gives the partial aggregate for shards and the final one over their
// rows; nil when an aggregate needs all rows together.
func splitAggregate(n *ir.Aggregate, input ir.Node) (partial, final *ir.Aggregate) {
	groups := len(n.Group)
	partial = &ir.Aggregate{Input: input, Group: n.Group, Columns: slices.Clone(n.Columns[:groups])}
	final = &ir.Aggregate{Columns: n.Columns}
	for i, g := range n.Group {
		final.Group = append(final.Group, &ir.Column{Index: i, Typ: g.Type(), Name: n.Columns[i].Name})
	}
	for _, a := range n.Aggs {
		if merged, ok := splitUserAggregate(a, partial); ok {
			final.Aggs = append(final.Aggs, merged)
			continue
		}
		if a.Distinct && !sameOverSet(a.Agg.Name) || len(a.OrderBy) > 0 || a.Grouping != nil || a.Agg.Split == nil {
			return nil, nil
		}
		merged := a
		merged.Args, merged.Filter, merged.Distinct, merged.Star = nil, nil, false, false
		merged.Agg = mergeAggregate(a)
		for _, name := range a.Agg.Split.Partials {
			call, ok := partialCall(a, name)
			if !ok {
				return nil, nil
			}
			merged.Args = append(merged.Args, &ir.Column{Index: len(partial.Columns), Typ: call.Typ, Name: name})
			partial.Columns = append(partial.Columns, ir.Col{Name: name, Type: call.Typ})
			partial.Aggs = append(partial.Aggs, call)
		}
		final.Aggs = append(final.Aggs, merged)
	}
	return partial, final
}

// splitGroupingSets is splitAggregate for GROUPING SETS: shards group by all keys, and the router combines
// these groups for each set.
func splitGroupingSets(n *ir.Aggregate, p part) (partial, final *ir.Aggregate) {
	if n.Sets == nil || len(n.Group) == 0 || len(ir.UserAggregates(n)) > 0 {
		return nil, nil
	}
	finest := *n
	finest.Sets, finest.Aggs = nil, slices.DeleteFunc(slices.Clone(n.Aggs), func(a ir.AggCall) bool { return a.Grouping != nil })
	if !p.groups(&finest) {
		return nil, nil
	}
	if partial, final = splitAggregate(&finest, p.node); partial == nil {
		return nil, nil
	}
	for i, a := range n.Aggs {
		if a.Grouping != nil {
			final.Aggs = slices.Insert(final.Aggs, i, a)
		}
	}
	final.Sets = n.Sets
	return partial, final
}

// sameOverSet tells the aggregates that duplicates do not change.
func sameOverSet(name string) bool {
	return slices.Contains([]string{"min", "max", "bool_and", "bool_or", "every", "bit_and", "bit_or"}, name)
}

// mergeAggregate is the aggregate whose input is rows of partial results.
func mergeAggregate(a ir.AggCall) *builtin.Aggregate {
	typs := ir.TypesOf(a.Args)
	split := a.Agg.Split
	return &builtin.Aggregate{Func: a.Agg.Func, New: func([]types.Type) builtin.Accumulator { return split.Merge(typs) }}
}

// partialCall is one of the aggregates that shards compute for a.
func partialCall(a ir.AggCall, name string) (ir.AggCall, bool) {
	call, err := builtin.ResolveCall(name, ir.TypeOIDs(a.Args), builtin.Notation{Star: a.Star})
	if err != nil {
		return ir.AggCall{}, false
	}
	out := a
	out.Distinct = false
	if out.Agg = builtin.AggregateOf(call.Func.OID); out.Agg == nil {
		return ir.AggCall{}, false
	}
	out.Typ = types.T(call.Ret)
	if call.Func.RetType != nil {
		out.Typ = call.Func.RetType(ir.TypesOf(a.Args))
	}
	for i, arg := range a.Args {
		if call.Args[i] != arg.Type().OID {
			return ir.AggCall{}, false
		}
	}
	return out, true
}

// change sends an UPDATE or DELETE to the shards where each can find and write its own
// rows; otherwise the router reads the rows and hands the changes out. So it does where another
// part of the statement changes the table, too: a row changes once, and no shard knows of both.
func (d *distributor) change(n ir.Node) part {
	rel, source := ir.WrittenRelation(n)
	p := d.part(source)
	scan, ok := p.node.(*ir.Scan)
	if !ok || !p.remote() || scan.Rel != rel || d.spread[rel] || !pushableChange(n) || changers(d.root, rel) > 1 {
		if u, updates := n.(*ir.Update); updates {
			if u = withoutVectors(u); u.Partial {
				return d.over(d.part(u.Source), u, false)
			}
		}
		return d.over(p, n, false)
	}
	fragment := ir.WithInputs(n, func(ir.Node) ir.Node { return scan })
	g := &ir.Gather{Fragment: fragment, Everywhere: rel.Placement.Strategy == catalog.Reference}
	return part{node: d.gather(g), site: router}
}

// changers counts the parts of a statement that change rows of a table.
func changers(root ir.Node, rel *catalog.Relation) int {
	count := 0
	ir.EachNode(root, func(n ir.Node) bool {
		changed, _ := ir.WrittenRelation(n)
		if i, inserts := n.(*ir.Insert); changed != nil && changed.OID == rel.OID && (!inserts || ir.IsUpsert(i)) {
			count++
		}
		return true
	})
	return count
}

// Upserts tells whether a statement has an ON CONFLICT DO UPDATE for a table. Then a router has
// to know which rows of it the other parts of the statement write.
func Upserts(root ir.Node, rel *catalog.Relation) bool {
	found := false
	ir.EachNode(root, func(n ir.Node) bool {
		i, ok := n.(*ir.Insert)
		found = found || ok && (i.Rel.OID == rel.OID || i.Partitions != nil && rel.Partition != nil) && ir.IsUpsert(i)
		return !found
	})
	return found
}

func pushableChange(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Update:
		ok := ir.Pushable(n.Returning...) && !ir.MovesRow(n) && !slices.ContainsFunc(n.Checks, binder.IsRouterCheck)
		for _, a := range n.Set {
			ok = ok && !a.Sent && (a.Generated || ir.Pushable(ir.AssignedValue(a.Expr)))
		}
		return ok
	case *ir.Delete:
		return ir.Pushable(n.Returning...)
	}
	return false
}

// splitUserAggregate has each shard compute a user's aggregate as it is, and returns the call that combines
// their states; ok is false if there is no way to.
func splitUserAggregate(a ir.AggCall, partial *ir.Aggregate) (merged ir.AggCall, ok bool) {
	u := ir.UserAggregateOf(a.Agg)
	if u == nil || ir.AggregateNotesOf(u).Combine == nil || a.Distinct || len(a.OrderBy) > 0 {
		return merged, false
	}
	notes := ir.AggregateNotesOf(u)
	merged = ir.AggCall{Agg: ir.AsAggregate(notes.Combine, *a.Agg.Func), Args: []ir.Expr{&ir.Column{Index: len(partial.Columns), Typ: a.Typ, Name: notes.Name[1]}}, Typ: a.Typ}
	partial.Columns, partial.Aggs = append(partial.Columns, ir.Col{Name: notes.Name[1], Type: a.Typ}), append(partial.Aggs, a)
	return merged, true
}
