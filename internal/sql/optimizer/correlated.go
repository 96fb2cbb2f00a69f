package optimizer

import (
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// framedFrom is from how many rows a table is asked for each frame that is not known ahead. A smaller one is
// fetched once: testing its rows for a frame takes less time than a round trip.
const framedFrom = 2000

// inFrames distributes a plan that runs in frames. ahead reports that those to come are known.
func (d *distributor) inFrames(n Node, ahead bool) Node {
	defer func(ahead, batched bool) { d.ahead, d.batched = ahead, batched }(d.ahead, d.batched)
	d.ahead, d.batched = ahead, false
	return d.whole(n)
}

// inBatch distributes a Batched probe, whose frame has the keys of many rows.
func (d *distributor) inBatch(n Node) Node {
	defer func(ahead, batched bool) { d.ahead, d.batched = ahead, batched }(d.ahead, d.batched)
	d.ahead, d.batched = false, true
	return d.whole(n)
}

// subPlans distributes the plans inside a node's expressions.
func (d *distributor) subPlans(n Node) Node {
	ahead := false
	switch n := n.(type) {
	case *Filter, *Project: // exec knows the rows that these will compute
		ahead = true
	case *Update: // but not those of RETURNING
		ahead = !slices.ContainsFunc(n.Returning, HasSubPlan)
	}
	return MapSubPlan(n, func(s *SubPlan) Node {
		in := s.Plan
		if s.Kind == ExistsPlan && (ahead && ReadsOuter(in) || ReadOnly(in) && ReadsTable(in)) {
			in = &Limit{Input: in, Count: &Const{Value: types.Int(1), Typ: types.T(types.Int8OID)}}
		}
		return d.inFrames(in, ahead && s.Foreseeable())
	})
}

// sendable tells whether a condition of a scan on values of the frame can go down.
func (d *distributor) sendable(s *Scan, e Expr) bool {
	large := slices.ContainsFunc(append([]*Access{s.Access}, s.Union...), func(a *Access) bool { return a != nil && AccessNotesOf(a).Large })
	return (d.batched || (d.ahead || large) && testsEarly(s, e)) && HasOuter(e) && Pushable(WithoutOuter(e))
}

// testsEarly tells whether shards may test a condition of a scan for frames that the statement never comes
// to. It may compare with a computed value: the router computes that, and leaves a frame for which it fails
// until its turn. A condition on the frame alone may be meant to prevent such a failure.
func testsEarly(s *Scan, cond Expr) bool {
	if CannotFail(cond) {
		return true
	}
	var key, value Expr
	switch c := cond.(type) {
	case *Call:
		if Mirrored[c.Op] == "" || len(c.Args) != 2 {
			return false
		}
		if key, value = c.Args[0], c.Args[1]; ReadsColumn(value) {
			key, value = value, key
		}
	case *AnyAll:
		if key, value = c.Left, c.Array; Mirrored[c.Op] == "" {
			return false
		}
	default:
		return false
	}
	guards := func(e Expr) bool { return !ReadsColumn(e) }
	return !ReadsColumn(value) && Leakproof(key) && Listable(key.Type().OID) && !slices.ContainsFunc(Conjuncts(s.Filter), guards)
}

// foundBy tells whether an index finds the rows of a scan by some conditions, though not by others.
func foundBy(s *Scan, conds, without []Expr) bool {
	a := s.Access
	isOr := func(e Expr) bool { _, ok := e.(*Or); return ok }
	byOr := foundByFrame(s) && slices.ContainsFunc(conds, isOr) && !slices.ContainsFunc(without, isOr) // a Union, or a range around its arms
	if a == nil {
		return byOr
	}
	for _, k := range a.Prefix {
		switch {
		case takenFrom(k, conds):
			return true
		case takenFrom(k, without):
			return false
		}
	}
	return byOr || a.Low != nil && slices.Contains(conds, BoundSource(a.Low)) || a.High != nil && slices.Contains(conds, BoundSource(a.High))
}

// takenFrom reports whether a key condition was taken from one of conds, or collected from its arms.
func takenFrom(k KeyCond, conds []Expr) bool {
	list, collected := KeySource(k).(*Or)
	return slices.ContainsFunc(conds, func(c Expr) bool {
		or, ok := c.(*Or)
		return c == KeySource(k) || ok && collected && slices.Contains(Conjuncts(or.Args[0]), list.Args[0])
	})
}

// takes tells whether shards can evaluate expressions over a part. One that reads the frame may run
// for frames that the statement never comes to, behind a CASE for instance: then nothing may fail.
func (p part) takes(list ...Expr) bool {
	if !p.remote() || !Pushable(list...) {
		return false
	}
	return !ReadsOuter(p.node) || !slices.ContainsFunc(list, func(e Expr) bool { return e != nil && !CannotFail(e) })
}

// groups tells whether shards can compute an aggregate over a part, as takes does.
func (p part) groups(n *Aggregate) bool {
	if !p.remote() || !pushableAggregate(n) {
		return false
	}
	ok := true
	if ReadsOuter(p.node) {
		EachExpr(n, func(e Expr) { ok = ok && CannotFail(e) })
		ok = ok && !slices.ContainsFunc(n.Aggs, aggregateMayFail)
	}
	return ok
}

// aggregateMayFail tells whether an aggregate may give an error for some values.
func aggregateMayFail(a AggCall) bool {
	switch a.Agg.Name {
	case "count", "min", "max", "bool_and", "bool_or", "every":
		return false
	case "sum", "avg":
		arg := a.Args[0].Type().OID
		return arg != types.NumericOID && TypeFamily(arg) != 'i'
	}
	return true
}
