package optimizer

import (
	"math"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A search adapts to its own table's filter as it runs, but its plan decides how it joins: by the keys of the joined rows
// if those are few, or else by over-fetching. No single guess suits changed > $1 or at > now() - interval '1 day'. So such a
// statement has a plan for each class of the joined table's selectivity. As with SizeClasses, only estimates depend on it.

// JoinedRange is the comparisons with bounds that vary by execution, in the filter of a table that a search joins.
type JoinedRange struct {
	Bounds []ir.Expr
	keys   []string // of Bounds
	scan   *ir.Scan
	cond   ir.Expr
}

// SortsByDistance reports whether a bound plan takes the first rows by a distance of vectors.
func SortsByDistance(root ir.Node) bool { return len(searchSorts(root, nil)) > 0 }

// JoinedRanges returns the ranges of a plan with a nearest-neighbour search, in analyzed tables that have no vectors.
func JoinedRanges(cat *catalog.Catalog, root ir.Node) (found []JoinedRange) {
	if !SearchesNearest(root) {
		return nil
	}
	seen := map[string]bool{} // each try of a Widen has its own copy of a scan
	ir.EachNode(root, func(n ir.Node) bool {
		s, ok := n.(*ir.Scan)
		if !ok || hasVectors(s.Rel) || cat.Statistics(s.Rel.OID) == nil {
			return true
		}
		r := joinedRangeOf(s)
		if len(r.Bounds) > 0 && !seen[r.keys[0]] && len(found) < joinedRangesMax {
			found, seen[r.keys[0]] = append(found, r), true
		}
		return true
	})
	return found
}

// joinedRangesMax bounds the combinations of classes of one statement.
const joinedRangesMax = 2

func joinedRangeOf(s *ir.Scan) JoinedRange {
	r := JoinedRange{scan: s}
	var conds []ir.Expr
	for _, cond := range ir.Conjuncts(s.Filter) {
		call, ok := cond.(*ir.Call)
		if !ok || len(call.Args) != 2 {
			continue
		}
		_, bound, op, ok := compared(call)
		if !ok || !isRangeOperator(op) {
			continue
		}
		if conds = append(conds, cond); variesByExecution(bound) {
			r.Bounds, r.keys = append(r.Bounds, bound), append(r.keys, ir.Key(bound))
		}
	}
	r.cond = ir.Conjoin(conds)
	return r
}

func isRangeOperator(op string) bool { return op == "<" || op == "<=" || op == ">" || op == ">=" }

// rangeClassMax is the class of all shares below 4^-rangeClassMax.
const rangeClassMax = 10

// Class returns how many times the share of rows within some values of the bounds is a quarter.
func (r JoinedRange) Class(cat *catalog.Catalog, values []types.Value) byte {
	e := newEstimator(cat)
	e.sizes = SizeClasses{}
	r.Assume(e.sizes, values)
	return byte(min(-math.Log2(e.selectivity(r.scan, r.cond))/2, rangeClassMax))
}

// Assume makes estimates take the bounds for some values.
func (r JoinedRange) Assume(classes SizeClasses, values []types.Value) {
	for i, key := range r.keys {
		classes[key] = &ir.Const{Value: values[i], Typ: r.Bounds[i].Type()}
	}
}

// assumedBound returns the value that estimates take for the bound of a range, or else the bound itself.
func (c SizeClasses) assumedBound(bound ir.Expr) ir.Expr {
	if len(c) > 0 {
		if value := c[ir.Key(bound)]; value != nil {
			return value
		}
	}
	return bound
}
