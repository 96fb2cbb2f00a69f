package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// barrier stands above the rows of a security_barrier view, and only leakproof conditions cross it.
// It exists from binding until conditions have been pushed down. lowerBarriers then removes it, or
// replaces it with OFFSET 0, which holds on a shard that plans the fragment again.
type barrier struct{ Input Node }

func (n *barrier) Cols() []Col    { return n.Input.Cols() }
func (n *barrier) Inputs() []Node { return []Node{n.Input} }

// secured puts a barrier above a plan.
func (b *binder) secured(n Node) Node {
	b.barriers = true
	return &barrier{n}
}

// fence returns a plan into which only leakproof conditions are pushed.
func fence(n Node) *Limit {
	return &Limit{Input: n, Offset: &Const{types.Int(0), types.T(types.Int8OID)}}
}

// isFence reports whether a limit passes every row.
func (n *Limit) isFence() bool {
	offset, ok := n.Offset.(*Const)
	return ok && n.Count == nil && !offset.Value.IsNull() && offset.Value.AsInt() == 0
}

// leakproof reports whether an expression reveals nothing about a row but by its value: no column
// can make it fail or reaches a user's code.
func leakproof(e Expr) bool {
	return !fixed(e) && !anyExpr(e, func(x Expr) bool { return !leakproofStep(x) && readsColumn(x) })
}

// leakproofStep is leakproof without regard to the arguments.
func leakproofStep(e Expr) bool {
	switch e := e.(type) {
	case *Column, *And, *Or, *Not, *IsNull, *BoolTest, *Coalesce:
		return true
	case *Cast:
		return unrelabel(e) != Expr(e)
	case *IsDistinct:
		return listable(e.Left.Type().OID)
	case *AnyAll:
		return mirrored[e.Op] != "" && listable(e.Left.Type().OID)
	case *Call:
		return leakproofCall(e)
	}
	return false
}

// totalFunctions are built-in functions that succeed for all arguments, apart from comparisons.
var totalFunctions = []string{
	"lower", "upper", "starts_with", "ts_match_vq", "ts_match_qv",
	"jsonb_contains", "jsonb_exists", "jsonb_exists_any", "jsonb_exists_all", "jsonb_object_field", "jsonb_object_field_text",
}

func leakproofCall(e *Call) bool {
	if r := RoutineOf(e.Fn); r != nil {
		return r.Leakproof
	}
	switch e.Fn.Name {
	case "textlike", "texticlike": // a backslash at its end is an error only for the rows that reach it
		pattern, ok := e.Args[1].(*Const)
		return ok && !strings.HasSuffix(pattern.Value.AsText(), `\`)
	case builtin.SortKey:
		return hasValidSpec(e)
	case "arraycontains", "arraycontained", "arrayoverlap":
		return listable(types.ElemOf(e.Args[0].Type().OID))
	}
	return mirrored[e.Op] != "" && len(e.Args) == 2 && listable(e.Args[0].Type().OID) || slices.Contains(totalFunctions, e.Fn.Name)
}

// tested holds the columns of a row that conditions read. A column maps to true if one of those
// conditions is not leakproof.
type tested map[int]bool

func (t tested) add(e Expr, leaky bool) tested {
	if e == nil {
		return t
	}
	leaky = leaky || !leakproof(e)
	for i := range columnsOf(e) {
		t[i] = t[i] || leaky
	}
	return t
}

func (t tested) leaky() bool { return slices.Contains(slices.Collect(maps.Values(t)), true) }

// below returns what the conditions read of each input, if they are pushed into n.
func (t tested) below(n Node) []tested {
	out := make([]tested, len(n.Inputs()))
	for i := range out {
		out[i] = tested{}
	}
	for column, leaky := range t {
		switch n := n.(type) {
		case *Project:
			out[0].add(n.Exprs[column], leaky)
		case *Aggregate:
			if column < len(n.Group) {
				out[0].add(n.Group[column], leaky)
			}
		case *SetOp:
			out[0][column], out[1][column] = leaky, leaky
		case *Join, *Filter, *Sort, *Distinct, *ProjectSet, *WindowAgg, *Limit, *barrier:
			if width := len(n.Inputs()[0].Cols()); column < width {
				out[0][column] = leaky
			} else if len(out) > 1 {
				out[1][column-width] = leaky
			}
		}
	}
	return out
}

// staysLeakproof reports whether the conditions are leakproof however far they are pushed into n,
// where the expressions of the view take the place of its columns.
func (t tested) staysLeakproof(n Node) bool {
	if len(t) == 0 || t.leaky() {
		return len(t) == 0
	}
	for i, below := range t.below(n) {
		if !below.staysLeakproof(n.Inputs()[i]) {
			return false
		}
	}
	return true
}

// crossesBarrier reports whether a condition may be pushed into the plan below a barrier or fence.
func crossesBarrier(cond Expr, below Node) bool {
	return !fixed(cond) && tested{}.add(cond, false).staysLeakproof(below)
}

// pushBarrier lets the leakproof conditions cross. If the view is a filter over one table, the
// others join its scan under a guard, so that the scan can still serve a search or a write.
func pushBarrier(w *budget, n *barrier, conds []Expr) Node {
	safe, unsafe := split(conds, func(e Expr) bool { return crossesBarrier(e, n.Input) })
	in := push(w, n.Input, safe)
	if above, down := split(unsafe, fixed); len(down) > 0 {
		if guarded, ok := guardInScan(in, conjoin(down)); ok {
			in, unsafe = guarded, above
		}
	}
	return filtered(&barrier{in}, unsafe)
}

// guardInScan adds CASE WHEN filter THEN cond END to the filter of the scan that n projects. The
// guard holds wherever the conditions are reordered, or divided between router and shard.
func guardInScan(n Node, cond Expr) (_ Node, ok bool) {
	var in Node
	switch n := n.(type) {
	case *Scan:
		if n.Filter == nil {
			return pushScan(n, conjuncts(cond)), true
		}
		guard := &Case{Whens: []When{{n.Filter, cond}}, Typ: boolType}
		return pushScan(n, []Expr{guard}), sizeOf(n.Filter, copyMax) <= copyMax
	case *barrier:
		in, ok = guardInScan(n.Input, cond)
	case *Project:
		if !swells(cond, n.Exprs) {
			if cond = substitute(cond, n.Exprs); !fixed(cond) {
				in, ok = guardInScan(n.Input, cond)
			}
		}
	}
	if !ok {
		return nil, false
	}
	return withInputs(n, func(Node) Node { return in }), true
}

// lowerBarriers removes the barriers of a plan whose conditions have been pushed down; above is what
// the conditions above n read of it. A barrier becomes a fence unless it is over a single scan that
// only leakproof conditions can reach: later rewrites move join conditions and sorts.
func lowerBarriers(n Node, above tested) Node {
	switch n := n.(type) {
	case *barrier:
		in := lowerBarriers(n.Input, tested{})
		if _, scan := belowProjects(in).(*Scan); scan && above.staysLeakproof(in) {
			return in
		}
		return fence(in)
	case *Filter:
		above.add(n.Cond, false)
	case *Limit: // a condition crosses it only if it stays leakproof
		above = tested{}
	case *Join:
		above.add(n.Cond, false)
		for _, k := range n.Keys {
			above.add(&Call{Fn: k.Eq, Op: "=", Args: []Expr{k.Left, shift(k.Right, len(n.Left.Cols()))}, Typ: boolType}, false)
		}
	}
	below := above.below(n)
	return withInputs(n, func(in Node) Node {
		next := below[0]
		below = below[1:]
		return lowerBarriers(in, next)
	})
}
