package ir

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// Searches returns the fragment's approximate searches that can be repeated without the rest of it.
func (g *Gather) Searches() []*Scan { return g.searches }

func onlySearches(n Node, found []*Scan) []*Scan {
	inputs := n.Inputs()
	switch n := n.(type) {
	case *Scan:
		if n.Approximate() {
			return append(found, n)
		}
	case *SetOp:
	case *Join:
		if n.Lateral {
			inputs = inputs[:1]
		}
		for _, in := range inputs {
			found = append(found, slices.DeleteFunc(onlySearches(in, nil), needsFragment)...)
		}
		return found
	default:
		if len(inputs) > 1 {
			return found
		}
	}
	for _, in := range inputs {
		found = onlySearches(in, found)
	}
	return found
}

// needsFragment reports whether a scan reads values that only the shard computes.
func needsFragment(s *Scan) (found bool) {
	EachExpr(s, func(e Expr) {
		found = found || AnyExpr(e, func(x Expr) bool { _, sub := x.(*SubPlan); return sub })
	})
	return found
}

// SearchSQL returns a query for the distances of the rows that an approximate search finds, with the
// scan's filter and limit. $1… are the values of args, as for Gather.SQL. ok is false if the search
// calls a user's function or something volatile, which must not run again.
func (s *Scan) SearchSQL() (text string, args []Expr, ok bool) {
	k := s.Nearest
	op, _, err := builtin.ResolveOperator(k.Op, k.Key.Type().OID, k.Query.Type().OID)
	if err != nil {
		return "", nil, false
	}
	float := types.T(types.Float8OID)
	by := &Call{Fn: op.Fn, Op: k.Op, Args: []Expr{k.Key, k.Query}, Typ: float}
	for _, e := range []Expr{by, k.K, s.Filter} {
		if e != nil && (!PushableCondition(WithoutOuter(e)) || AnyExpr(e, runsRoutine)) {
			return "", nil, false
		}
	}
	rows := &Project{s, []Expr{by}, []Col{{Name: "distance", Type: float}}}
	sorted := &Sort{Input: rows, Keys: []SortKey{{Expr: &Column{0, float, "distance"}}}}
	text, args, err = printFragment(&Limit{Input: sorted, Count: k.K}, nil)
	return text, args, err == nil
}

// runsRoutine is CallsRoutine, and also holds for a subquery with such a call anywhere in its plan.
func runsRoutine(e Expr) (found bool) {
	if sub, ok := e.(*SubPlan); ok {
		EachNode(sub.Plan, func(n Node) bool {
			EachExpr(n, func(x Expr) { found = found || AnyExpr(x, runsRoutine) })
			return !found
		})
	}
	return found || CallsRoutine(e)
}

// CallsRoutine reports whether e itself, without regard to its arguments, is a call of a user's routine.
func CallsRoutine(e Expr) bool {
	c, ok := e.(*Call)
	return ok && c.Fn != nil && c.Fn.Routine != nil
}
