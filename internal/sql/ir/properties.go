package ir

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// Repeatable tells whether running a plan again gives the same rows: it calls nothing
// volatile.
func Repeatable(n Node) bool { return RepeatableWith(n, false) }

// RepeatableWith is Repeatable, except that with locks set the plan may lock rows outside of its
// subqueries. It visits each node once.
func RepeatableWith(n Node, locks bool) bool {
	switch n := n.(type) {
	case *Insert, *Update, *Delete:
		return false
	case *Lock:
		if !locks {
			return false
		}
	case *Gather:
		return RepeatableWith(n.Fragment, locks)
	}
	ok := true
	EachExpr(n, func(e Expr) { ok = ok && !IsVolatile(e) })
	return ok && !slices.ContainsFunc(n.Inputs(), func(in Node) bool { return !RepeatableWith(in, locks) })
}

// Immutable tells whether equal arguments give equal results for ever. A value that || joins
// to a text is printed: what prints its type decides.
func (e *Call) Immutable() bool {
	if e.Fn.Name != "textanycat" && e.Fn.Name != "anytextcat" {
		return e.Fn.Volatility == 'i'
	}
	return !slices.ContainsFunc(e.Args, func(a Expr) bool { return !builtin.PrintsAlike(a.Type().OID) })
}

// IsVolatile tells whether an expression itself calls a volatile function; plans of
// its SubPlans count as well.
func IsVolatile(e Expr) bool {
	return AnyExpr(e, func(x Expr) bool {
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
	EachExpr(n, func(e Expr) { found = found || HasOuter(e) })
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

// ReadOnly reports whether a plan writes no rows and locks none.
func ReadOnly(root Node) bool {
	reads := true
	EachNode(root, func(n Node) bool {
		switch n.(type) {
		case *Insert, *Update, *Delete, *Lock:
			reads = false
		}
		return reads
	})
	return reads
}

// OneValue tells whether an expression has the same value throughout a run: it reads no
// row and no outer value, runs no plan and calls nothing volatile.
func OneValue(e Expr) bool {
	return !AnyExpr(e, func(x Expr) bool {
		switch x := x.(type) {
		case *Column, *Outer, *SubPlan, *Shipped:
			return true
		case *Call:
			return x.Fn.SRF || x.Fn.Volatility != 'i' && x.Fn.Volatility != 's'
		}
		return false
	})
}

// CannotFail tells whether an expression over a row and its frame can be evaluated without an error.
func CannotFail(e Expr) bool {
	if !ReadsColumn(e) {
		switch x := Unrelabel(e).(type) {
		case *Const, *Param, *InitValue:
			return true
		case *Field:
			_, known := x.Arg.(*InitValue)
			return known
		case *Outer:
			return Listable(e.Type().OID)
		}
		return false
	}
	ok := false
	switch e := e.(type) {
	case *Column, *And, *Or, *Not, *IsNull, *BoolTest, *IsDistinct, *Coalesce:
		ok = true
	case *Call:
		ok = Mirrored[e.Op] != "" && len(e.Args) == 2 && Listable(e.Args[0].Type().OID)
	case *AnyAll:
		ok = Mirrored[e.Op] != "" && Listable(e.Left.Type().OID)
	case *Cast:
		ok = Unrelabel(e) != Expr(e)
	}
	MapArgs(e, func(x Expr) Expr {
		ok = ok && CannotFail(x)
		return x
	})
	return ok
}

// WaitsForFetch reports whether a cursor computes an entry of its select list only for the rows that are fetched,
// because it may fail for others. One over vectors does not wait: they are much larger than what it makes of them.
func WaitsForFetch(e Expr) bool {
	vector := func(x Expr) bool { return types.IsVector(x.Type().OID) }
	return ReadsColumn(e) && !CannotFail(e) && !HasSubPlan(e) && !RunsStatements(e) && !AnyExpr(e, vector)
}

// Foreseeable tells whether the plan's frame can be computed before it is needed.
func (e *SubPlan) Foreseeable() bool { return !slices.ContainsFunc(e.Args, Immovable) }

// LooksAhead returns on how many rows after a row's peers its results depend; ok is false if there is no
// such bound.
func (n *WindowAgg) LooksAhead() (rows int, ok bool) {
	for _, f := range n.Funcs {
		var offset Expr = BigintConst(0)
		framed := f.Agg != nil || f.Name == "first_value" || f.Name == "last_value" || f.Name == "nth_value"
		switch {
		case slices.ContainsFunc(f.Args, Immovable) || Immovable(f.Filter):
			return 0, false
		case f.Name == "lag" || f.Name == "lead":
			if offset = BigintConst(1); len(f.Args) > 1 {
				offset = f.Args[1]
			}
		case framed && f.Frame.Mode == FrameRows && f.Frame.End.Kind == OffsetFollowing:
			offset = f.Frame.End.Offset
		case !IsRank(f) && !(framed && f.Frame.End.Kind <= CurrentRow):
			return 0, false
		}
		c, known := offset.(*Const)
		if !known || c.Value.IsNull() || c.Value.AsInt() < 0 || c.Value.AsInt() > lookAheadMax {
			return 0, false
		}
		rows = max(rows, int(c.Value.AsInt()))
	}
	return rows, true
}

// IsRank reports whether a window function numbers or ranks rows.
func IsRank(f WindowCall) bool { return f.Agg == nil && slices.Contains(ranks, f.Name) }

// ReadsPeers reports whether a function that looks ahead a bounded way depends on all peers of its row.
func ReadsPeers(f WindowCall) bool {
	return !IsRank(f) && f.Name != "lag" && f.Name != "lead" && (f.Frame.Mode != FrameRows || f.Frame.Exclude != "")
}

// Immovable tells that a condition stays where it is: it runs a plan or is volatile.
func Immovable(e Expr) bool { return HasSubPlan(e) || IsVolatile(e) }

// lookAheadMax is the largest offset that LooksAhead takes for a bound.
const lookAheadMax = 8192

// ranks are the window functions that look at no row after their own.
var ranks = []string{"row_number", "rank", "dense_rank"}

// RunsStatements reports whether an expression calls a routine that may run statements of its own,
// or pg_notify.
func RunsStatements(e Expr) bool {
	return AnyExpr(e, func(x Expr) bool {
		c, ok := x.(*Call)
		return ok && c.Fn != nil && (c.Fn.Routine != nil && !c.Fn.Routine.SelfContained() || c.Fn.Notifies())
	})
}

// NestsStatements reports whether a plan may run other statements while it runs.
func NestsStatements(root Node) (found bool) {
	EachNode(root, func(n Node) bool {
		EachExpr(n, func(e Expr) { found = found || RunsStatements(e) })
		for _, a := range UserAggregates(n) {
			found = found || !a.Routine.SelfContained()
		}
		for _, t := range TriggersOf(n) {
			found = found || t.Nests
		}
		if insert, ok := n.(*Insert); ok && len(insert.Exclusions) > 0 {
			found = true
		}
		if p := PartitionsWritten(n); p != nil {
			found = found || p.catalog.PartitionsRunCode(p.Rel)
		}
		return !found
	})
	return found
}

// IsUnionAll reports whether n is UNION ALL.
func IsUnionAll(n *SetOp) bool { return n.Op == "union" && n.All }

// MayLock reports whether an expression may take an advisory lock, by itself or in a volatile routine.
func MayLock(e Expr) bool {
	return AnyExpr(e, func(x Expr) bool {
		c, ok := x.(*Call)
		return ok && c.Fn.Volatility == 'v' && (c.Fn.Routine != nil || strings.Contains(c.Fn.Name, "_advisory_"))
	})
}

// StableCalls counts the calls in a plan of routines that read with the snapshot of the calling statement.
func StableCalls(root Node) (count int) {
	EachNode(root, func(n Node) bool {
		EachExpr(n, func(e Expr) {
			Walk(e, func(x Expr) bool {
				if c, ok := x.(*Call); ok && c.Fn != nil && c.Fn.Routine != nil && c.Fn.Volatility != 'v' && !c.Fn.Routine.SelfContained() {
					count++
				}
				return true
			})
		})
		return true
	})
	return count
}
