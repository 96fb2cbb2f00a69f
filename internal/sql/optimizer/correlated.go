package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// framedFrom is from how many rows a table is asked for each frame that is not known ahead. A smaller one is
// fetched once: testing its rows for a frame takes less time than a round trip.
const framedFrom = 2000

// inFrames distributes a plan that runs in frames. ahead reports that those to come are known.
func (d *distributor) inFrames(n ir.Node, ahead bool) ir.Node {
	defer func(ahead, batched bool) { d.ahead, d.batched = ahead, batched }(d.ahead, d.batched)
	d.ahead, d.batched = ahead, false
	return d.whole(n)
}

// inBatch distributes a Batched probe, whose frame has the keys of many rows.
func (d *distributor) inBatch(n ir.Node) ir.Node {
	defer func(ahead, batched bool) { d.ahead, d.batched = ahead, batched }(d.ahead, d.batched)
	d.ahead, d.batched = false, true
	return d.whole(n)
}

// subPlans distributes the plans inside a node's expressions.
func (d *distributor) subPlans(n ir.Node) ir.Node {
	ahead := false
	switch n := n.(type) {
	case *ir.Filter, *ir.Project: // exec knows the rows that these will compute
		ahead = true
	case *ir.Update: // but not those of RETURNING
		ahead = !slices.ContainsFunc(n.Returning, ir.HasSubPlan)
	}
	return ir.MapSubPlan(n, func(s *ir.SubPlan) ir.Node {
		in := s.Plan
		if s.Kind == ir.ExistsPlan && (ahead && ir.ReadsOuter(in) || ir.ReadOnly(in) && ReadsTable(in)) {
			in = &ir.Limit{Input: in, Count: &ir.Const{Value: types.Int(1), Typ: types.T(types.Int8OID)}}
		}
		return d.inFrames(in, ahead && s.Foreseeable())
	})
}

// sendable tells whether a condition of a scan on values of the frame can go down.
func (d *distributor) sendable(s *ir.Scan, e ir.Expr) bool {
	large := slices.ContainsFunc(append([]*ir.Access{s.Access}, s.Union...), func(a *ir.Access) bool { return a != nil && ir.AccessNotesOf(a).Large })
	return (d.batched || (d.ahead || large) && testsEarly(s, e)) && ir.HasOuter(e) && ir.Pushable(ir.WithoutOuter(e))
}

// testsEarly tells whether shards may test a condition of a scan for frames that the statement never comes
// to. It may compare with a computed value: the router computes that, and leaves a frame for which it fails
// until its turn. A condition on the frame alone may be meant to prevent such a failure.
func testsEarly(s *ir.Scan, cond ir.Expr) bool {
	if ir.CannotFail(cond) {
		return true
	}
	var key, value ir.Expr
	switch c := cond.(type) {
	case *ir.Call:
		if ir.Mirrored[c.Op] == "" && !isContainment(c) || len(c.Args) != 2 {
			return false
		}
		if key, value = c.Args[0], c.Args[1]; ir.ReadsColumn(value) {
			key, value = value, key
		}
	case *ir.AnyAll:
		if key, value = c.Left, c.Array; ir.Mirrored[c.Op] == "" {
			return false
		}
	default:
		return false
	}
	guards := func(e ir.Expr) bool { return !ir.ReadsColumn(e) }
	compares := ir.Listable(key.Type().OID) || isContainment(cond) && ir.Listable(types.ElemOf(key.Type().OID))
	return !ir.ReadsColumn(value) && ir.Leakproof(key) && compares && !slices.ContainsFunc(ir.Conjuncts(s.Filter), guards)
}

// foundBy tells whether an index finds the rows of a scan by some conditions, though not by others.
func foundBy(s *ir.Scan, conds, without []ir.Expr) bool {
	a := s.Access
	isOr := func(e ir.Expr) bool { _, ok := e.(*ir.Or); return ok }
	byOr := foundByFrame(s) && slices.ContainsFunc(conds, isOr) && !slices.ContainsFunc(without, isOr) // a Union, or a range around its arms
	if a == nil {
		return byOr
	}
	if slices.ContainsFunc(ir.TermLeaves(a.Terms), func(c *ir.TermCond) bool { return slices.Contains(conds, ir.TermSource(c)) }) {
		return true
	}
	for _, k := range a.Prefix {
		switch {
		case takenFrom(k, conds):
			return true
		case takenFrom(k, without):
			return false
		}
	}
	return byOr || a.Low != nil && slices.Contains(conds, ir.BoundSource(a.Low)) || a.High != nil && slices.Contains(conds, ir.BoundSource(a.High))
}

// takenFrom reports whether a key condition was taken from one of conds, or collected from its arms.
func takenFrom(k ir.KeyCond, conds []ir.Expr) bool {
	list, collected := ir.KeySource(k).(*ir.Or)
	return slices.ContainsFunc(conds, func(c ir.Expr) bool {
		or, ok := c.(*ir.Or)
		return c == ir.KeySource(k) || ok && collected && slices.Contains(ir.Conjuncts(or.Args[0]), list.Args[0])
	})
}

// takes tells whether shards can evaluate expressions over a part. One that reads the frame may run
// for frames that the statement never comes to, behind a CASE for instance: then nothing may fail.
func (p part) takes(list ...ir.Expr) bool {
	if !p.remote() || !ir.Pushable(list...) {
		return false
	}
	return !ir.ReadsOuter(p.node) || !slices.ContainsFunc(list, func(e ir.Expr) bool { return e != nil && !ir.CannotFail(e) })
}

// tests is takes for a condition.
func (p part) tests(cond ir.Expr) bool {
	return p.takes(cond) || p.remote() && !ir.ReadsOuter(p.node) && ir.PushableCondition(cond)
}

// groups tells whether shards can compute an aggregate over a part, as takes does.
func (p part) groups(n *ir.Aggregate) bool {
	if !p.remote() || !pushableAggregate(n) {
		return false
	}
	ok := true
	if ir.ReadsOuter(p.node) {
		ir.EachExpr(n, func(e ir.Expr) { ok = ok && ir.CannotFail(e) })
		ok = ok && !slices.ContainsFunc(n.Aggs, aggregateMayFail)
	}
	return ok
}

// aggregateMayFail tells whether an aggregate may give an error for some values.
func aggregateMayFail(a ir.AggCall) bool {
	switch a.Agg.Name {
	case "count", "min", "max", "bool_and", "bool_or", "every":
		return false
	case "sum", "avg":
		arg := a.Args[0].Type().OID
		return arg != types.NumericOID && ir.TypeFamily(arg) != 'i'
	}
	return true
}
