package optimizer

import (
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// tested holds the columns of a row that conditions read. A column maps to true if one of those
// conditions is not leakproof.
type tested map[int]bool

func (t tested) add(e ir.Expr, leaky bool) tested {
	if e == nil {
		return t
	}
	leaky = leaky || !ir.Leakproof(e)
	for i := range ir.ColumnsOf(e) {
		t[i] = t[i] || leaky
	}
	return t
}

func (t tested) leaky() bool { return slices.Contains(slices.Collect(maps.Values(t)), true) }

// below returns what the conditions read of each input, if they are pushed into n.
func (t tested) below(n ir.Node) []tested {
	out := make([]tested, len(n.Inputs()))
	for i := range out {
		out[i] = tested{}
	}
	for column, leaky := range t {
		switch n := n.(type) {
		case *ir.Project:
			out[0].add(n.Exprs[column], leaky)
		case *ir.Aggregate:
			if column < len(n.Group) {
				out[0].add(n.Group[column], leaky)
			}
		case *ir.SetOp:
			out[0][column], out[1][column] = leaky, leaky
		case *ir.Join, *ir.Filter, *ir.Sort, *ir.Distinct, *ir.ProjectSet, *ir.WindowAgg, *ir.Limit, *ir.Barrier:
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
func (t tested) staysLeakproof(n ir.Node) bool {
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
func crossesBarrier(cond ir.Expr, below ir.Node) bool {
	return !ir.Immovable(cond) && tested{}.add(cond, false).staysLeakproof(below)
}

// pushBarrier lets the leakproof conditions cross. If the view is a filter over one table, the
// others join its scan under a guard, so that the scan can still serve a search or a write.
func pushBarrier(w *ir.Budget, n *ir.Barrier, conds []ir.Expr) ir.Node {
	safe, unsafe := ir.SplitConds(conds, func(e ir.Expr) bool { return crossesBarrier(e, n.Input) })
	in := push(w, n.Input, safe)
	if above, down := ir.SplitConds(unsafe, ir.Immovable); len(down) > 0 {
		if guarded, ok := guardInScan(in, ir.Conjoin(down)); ok {
			in, unsafe = guarded, above
		}
	}
	return filtered(&ir.Barrier{Input: in}, unsafe)
}

// guardInScan adds CASE WHEN filter THEN cond END to the filter of the scan that n projects. The
// guard holds wherever the conditions are reordered, or divided between router and shard.
func guardInScan(n ir.Node, cond ir.Expr) (_ ir.Node, ok bool) {
	var in ir.Node
	switch n := n.(type) {
	case *ir.Scan:
		if n.Filter == nil {
			return pushScan(n, ir.Conjuncts(cond)), true
		}
		guard := &ir.Case{Whens: []ir.When{{Cond: n.Filter, Result: cond}}, Typ: ir.BoolType}
		return pushScan(n, []ir.Expr{guard}), ir.SizeOf(n.Filter, ir.CopyMax) <= ir.CopyMax
	case *ir.Barrier:
		in, ok = guardInScan(n.Input, cond)
	case *ir.Project:
		if !ir.Swells(cond, n.Exprs) {
			if cond = ir.Substitute(cond, n.Exprs); !ir.Immovable(cond) {
				in, ok = guardInScan(n.Input, cond)
			}
		}
	}
	if !ok {
		return nil, false
	}
	return ir.WithInputs(n, func(ir.Node) ir.Node { return in }), true
}

// lowerBarriers removes the barriers of a plan whose conditions have been pushed down; above is what
// the conditions above n read of it. A barrier becomes a fence unless it is over a single scan that
// only leakproof conditions can reach: later rewrites move join conditions and sorts.
func lowerBarriers(n ir.Node, above tested) ir.Node {
	switch n := n.(type) {
	case *ir.Barrier:
		in := lowerBarriers(n.Input, tested{})
		if _, scan := belowProjects(in).(*ir.Scan); scan && above.staysLeakproof(in) {
			return in
		}
		return fence(in)
	case *ir.Filter:
		above.add(n.Cond, false)
	case *ir.Limit: // a condition crosses it only if it stays leakproof
		above = tested{}
	case *ir.Join:
		above.add(n.Cond, false)
		for _, k := range n.Keys {
			above.add(&ir.Call{Fn: k.Eq, Op: "=", Args: []ir.Expr{k.Left, ir.ShiftColumns(k.Right, len(n.Left.Cols()))}, Typ: ir.BoolType}, false)
		}
	}
	below := above.below(n)
	return ir.WithInputs(n, func(in ir.Node) ir.Node {
		next := below[0]
		below = below[1:]
		return lowerBarriers(in, next)
	})
}

// fence returns a plan into which only leakproof conditions are pushed.
func fence(n ir.Node) *ir.Limit {
	return &ir.Limit{Input: n, Offset: &ir.Const{Value: types.Int(0), Typ: types.T(types.Int8OID)}}
}
