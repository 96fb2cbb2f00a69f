package optimizer

import (
	"math/bits"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// The best plan for LIMIT $1 depends on the value, but a plan for each OFFSET would rarely be used again. So a
// statement has a plan for each class of values. The class only enters estimates: the plan still computes
// its LIMIT and OFFSET, and is correct for all values.

// PageArguments returns the arguments of LIMIT and OFFSET that vary between executions, and can be computed
// before one begins.
func PageArguments(root ir.Node) (found []ir.Expr) {
	ir.EachNode(root, func(n ir.Node) bool {
		if l, ok := n.(*ir.Limit); ok && ReadsTable(l) {
			for _, e := range []ir.Expr{l.Count, l.Offset} {
				if e != nil && len(found) < switchesMax && variesByExecution(e) && !hasKey(found, e) {
					found = append(found, e)
				}
			}
		}
		return true
	})
	return found
}

// SearchesNearest reports whether a plan has a nearest-neighbour search, which sizes itself at run time.
func SearchesNearest(root ir.Node) (found bool) {
	ir.EachNode(root, func(n ir.Node) bool {
		s, ok := n.(*ir.Scan)
		found = found || ok && s.Nearest != nil
		return !found
	})
	return found
}

func hasKey(list []ir.Expr, e ir.Expr) bool {
	key := ir.Key(e)
	return slices.ContainsFunc(list, func(x ir.Expr) bool { return ir.Key(x) == key })
}

// sizeClassMax is the class of all larger numbers.
const sizeClassMax = 1 << 30

// SizeClass rounds a number of rows up to a power of two, or three quarters of one. NULL is its own class.
func SizeClass(v types.Value) types.Value {
	if v.IsNull() {
		return v
	}
	n := min(max(v.AsInt(), 0), sizeClassMax)
	if n <= 2 {
		return types.Int(n)
	}
	class := int64(1) << bits.Len64(uint64(n-1))
	if n <= class/4*3 {
		class = class / 4 * 3
	}
	return types.Int(class)
}

// SizeClasses are the classes of a statement's PageArguments, and the values that stand for the classes of its JoinedRanges,
// by the Key of the normalized expression.
type SizeClasses map[string]*ir.Const

// assumed returns a limit as estimates take it, with classes in the place of its arguments.
func (c SizeClasses) assumed(n *ir.Limit) *ir.Limit {
	if len(c) == 0 {
		return n
	}
	out := *n
	for _, e := range []*ir.Expr{&out.Count, &out.Offset} {
		if *e != nil {
			if class := c[ir.Key(*e)]; class != nil {
				*e = class
			}
		}
	}
	return &out
}
