package optimizer

import (
	"maps"
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// tested holds the columns of a row that conditions read. A column maps to true if one of those
// conditions is not leakproof.
type tested map[int]bool

func (t tested) add(e Expr, leaky bool) tested {
	if e == nil {
		return t
	}
	leaky = leaky || !Leakproof(e)
	for i := range ColumnsOf(e) {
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
		case *Join, *Filter, *Sort, *Distinct, *ProjectSet, *WindowAgg, *Limit, *Barrier:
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
	return !Immovable(cond) && tested{}.add(cond, false).staysLeakproof(below)
}

// pushBarrier lets the leakproof conditions cross. If the view is a filter over one table, the
// others join its scan under a guard, so that the scan can still serve a search or a write.
func pushBarrier(w *Budget, n *Barrier, conds []Expr) Node {
	safe, unsafe := SplitConds(conds, func(e Expr) bool { return crossesBarrier(e, n.Input) })
	in := push(w, n.Input, safe)
	if above, down := SplitConds(unsafe, Immovable); len(down) > 0 {
		if guarded, ok := guardInScan(in, Conjoin(down)); ok {
			in, unsafe = guarded, above
		}
	}
	return filtered(&Barrier{Input: in}, unsafe)
}

// guardInScan adds CASE WHEN filter THEN cond END to the filter of the scan that n projects. The
// guard holds wherever the conditions are reordered, or divided between router and shard.
func guardInScan(n Node, cond Expr) (_ Node, ok bool) {
	var in Node
	switch n := n.(type) {
	case *Scan:
		if n.Filter == nil {
			return pushScan(n, Conjuncts(cond)), true
		}
		guard := &Case{Whens: []When{{Cond: n.Filter, Result: cond}}, Typ: BoolType}
		return pushScan(n, []Expr{guard}), SizeOf(n.Filter, CopyMax) <= CopyMax
	case *Barrier:
		in, ok = guardInScan(n.Input, cond)
	case *Project:
		if !Swells(cond, n.Exprs) {
			if cond = Substitute(cond, n.Exprs); !Immovable(cond) {
				in, ok = guardInScan(n.Input, cond)
			}
		}
	}
	if !ok {
		return nil, false
	}
	return WithInputs(n, func(Node) Node { return in }), true
}

// lowerBarriers removes the barriers of a plan whose conditions have been pushed down; above is what
// the conditions above n read of it. A barrier becomes a fence unless it is over a single scan that
// only leakproof conditions can reach: later rewrites move join conditions and sorts.
func lowerBarriers(n Node, above tested) Node {
	switch n := n.(type) {
	case *Barrier:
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
			above.add(&Call{Fn: k.Eq, Op: "=", Args: []Expr{k.Left, ShiftColumns(k.Right, len(n.Left.Cols()))}, Typ: BoolType}, false)
		}
	}
	below := above.below(n)
	return WithInputs(n, func(in Node) Node {
		next := below[0]
		below = below[1:]
		return lowerBarriers(in, next)
	})
}

// fence returns a plan into which only leakproof conditions are pushed.
func fence(n Node) *Limit {
	return &Limit{Input: n, Offset: &Const{Value: types.Int(0), Typ: types.T(types.Int8OID)}}
}
