package plan

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// optimizeOptions are the inputs of the optimizer that Env does not have.
type optimizeOptions struct {
	Barriers   bool        // the plan has security barriers
	Partitions *expansion  // nil unless the plan has partitioned tables to expand
	Sizes      sizeClasses // what estimates assume for parameters in LIMIT and OFFSET
}

// optimize rewrites a bound plan and chooses its paths. It changes the plan's common table
// expressions in place. Unless env.Spread is set, it also returns what a router needs to choose again.
func optimize(root Node, env *Env, w *budget, o optimizeOptions) (Node, *normalized, error) {
	root = newRewriter(env, w, o).normalize(root)
	options := searchOptions{spread: env.Spread, inOrder: env.InOrder, avoid: env.Avoid, cursor: env.Cursor, sizes: o.Sizes}
	chosen := choosePaths(root, env.Catalog, w, options)
	if options.spread {
		return chosen, nil, w.err
	}
	options.spread, options.inOrder = true, nil
	return chosen, &normalized{root, chosen, options}, w.err
}

// inlineCTEs puts the plan of an expression that is read once in the place of its scan.
func inlineCTEs(n Node) Node {
	inline := make(map[*CTE]bool)
	EachNode(n, func(n Node) bool {
		if w, ok := n.(*With); ok {
			for _, c := range w.CTEs {
				inline[c] = inlinable(c)
			}
		}
		return true
	})
	var rewrite func(Node) Node
	rewrite = func(n Node) Node {
		switch n := n.(type) {
		case *CTEScan:
			if inline[n.CTE] {
				p := passThrough(rewrite(n.CTE.Plan))
				p.Columns = n.Columns
				return p
			}
		case *With:
			var keep []*CTE
			for _, c := range n.CTEs {
				if !inline[c] {
					keep = append(keep, c)
				}
			}
			if len(keep) == 0 {
				return rewrite(n.Body)
			}
			return mapSubPlans(withInputs(&With{keep, n.Body}, rewrite), rewrite)
		}
		return mapSubPlans(withInputs(n, rewrite), rewrite)
	}
	return rewrite(n)
}

// inlinable tells whether a common table expression may be computed where it is read:
// once, without side effects, and without values of the frame it was written in.
func inlinable(c *CTE) bool {
	if c.Recursive != nil || c.Materialized == "yes" || cteNotesOf(c).Readers > 1 && (c.Materialized != "no" || !smallPlan(c.Plan)) {
		return false
	}
	return Repeatable(c.Plan) && readOnly(c.Plan) && !ReadsOuter(c.Plan)
}

// Repeatable tells whether running a plan again gives the same rows: it calls nothing
// volatile.
func Repeatable(n Node) bool { return steady(n, false) }

// steady is Repeatable, with or without regard to the locks that the plan takes outside of its
// subqueries. It visits each node once.
func steady(n Node, locks bool) bool {
	switch n := n.(type) {
	case *Insert, *Update, *Delete:
		return false
	case *Lock:
		if !locks {
			return false
		}
	case *Gather:
		return steady(n.Fragment, locks)
	}
	ok := true
	eachExpr(n, func(e Expr) { ok = ok && !isVolatile(e) })
	return ok && !slices.ContainsFunc(n.Inputs(), func(in Node) bool { return !steady(in, locks) })
}

// Immutable tells whether equal arguments give equal results for ever. A value that || joins
// to a text is printed: what prints its type decides.
func (e *Call) Immutable() bool {
	if e.Fn.Name != "textanycat" && e.Fn.Name != "anytextcat" {
		return e.Fn.Volatility == 'i'
	}
	return !slices.ContainsFunc(e.Args, func(a Expr) bool { return !builtin.PrintsAlike(a.Type().OID) })
}

// isVolatile tells whether an expression itself calls a volatile function; plans of
// its SubPlans count as well.
func isVolatile(e Expr) bool {
	return anyExpr(e, func(x Expr) bool {
		switch x := x.(type) {
		case *Call:
			return x.Fn.Volatility == 'v'
		case *SubPlan:
			return !Repeatable(x.Plan)
		}
		return false
	})
}

// ReadsOuter tells whether a plan reads values of the frame that it runs in.
func ReadsOuter(n Node) bool {
	found := false
	eachExpr(n, func(e Expr) { found = found || hasOuter(e) })
	if g, ok := n.(*Gather); ok {
		return ReadsOuter(g.Fragment)
	}
	if j, ok := n.(*Join); ok && j.Lateral {
		return found || ReadsOuter(j.Left)
	}
	for _, in := range n.Inputs() {
		found = found || ReadsOuter(in)
	}
	return found
}

// limitBound is LIMIT plus OFFSET or, where that is beyond a bigint, the greatest one; nil
// or NULL when there is no limit.
func limitBound(l *Limit) Expr {
	if l.Count == nil || l.Offset == nil {
		return l.Count
	}
	a, aok := l.Count.(*Const)
	b, bok := l.Offset.(*Const)
	if !aok || !bok {
		return cappedSum(l.Count, l.Offset)
	}
	if a.Value.IsNull() || b.Value.IsNull() || a.Value.AsInt() < 0 || b.Value.AsInt() < 0 {
		return l.Count
	}
	return &Const{types.Int(a.Value.AsInt() + min(b.Value.AsInt(), math.MaxInt64-a.Value.AsInt())), a.Typ}
}
