package plan

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/types"
)

// Breakeven decides at run time between an access path and reading the table. The planner cannot where
// the path depends on values that it does not know: the length of an array, or the bound of a range such
// as created > now() - interval '1 day'.
type Breakeven struct {
	// Otherwise is the access path to use if this one does not pay; nil reads the table.
	Otherwise *Access

	costs breakevenCosts
}

// breakevenCosts are the optimizer's estimates from which Access.Pays computes the cost of one run.
type breakevenCosts struct {
	Whole  float64         // the cost of Breakeven.Otherwise
	Rows   float64         // for one value of each array, without the range
	Seek   float64         // the cost of seeking a value
	Each   float64         // the cost of a row
	Ranged rangeStatistics // of the range's column; nil if the index has no such column
}

// rangeStatistics estimates the selectivity of a bound on one column.
type rangeStatistics interface {
	// ShareBeyond returns the share of rows for which "column op v" holds, if it is known.
	ShareBeyond(v types.Value, op string) (share float64, known bool)
}

// newBreakeven returns the Breakeven between an access path and otherwise.
func newBreakeven(otherwise *Access, costs breakevenCosts) *Breakeven {
	return &Breakeven{Otherwise: otherwise, costs: costs}
}

// breakevenMargin is the cost that reading the table has to save. Below it the index always wins, because
// it reads fewer rows, and so causes fewer serialization failures.
const breakevenMargin = 100

// undecided reports whether the cost of an access path depends on values that are known only at run time.
// Bounds from the frame do not count: they change with each row.
func (a *Access) undecided() bool {
	unknown := func(b *Bound) bool {
		if b == nil {
			return false
		}
		_, constant := b.Value.(*Const)
		return !constant && !hasOuter(b.Value)
	}
	return !a.Inverted() && (unknown(a.Low) || unknown(a.High) || slices.ContainsFunc(a.Prefix, func(k KeyCond) bool { return k.Array != nil }))
}

// withBreakeven returns a scan whose access path is given up if it turns out to cost more than whole.
func (e *estimator) withBreakeven(s *Scan, whole float64) *Scan {
	a, out := *s.Access, *s
	b := breakevenCosts{Whole: whole, Rows: e.rowsPerPrefix(s, &a), Seek: costSeek, Each: costRow}
	if e.bulky(s) {
		b.Whole *= bulkShare
	}
	var otherwise *Access
	bare := *s
	bare.Access = nil
	if other := e.byIndexAmong(&bare, func(a *Access) bool { return !a.undecided() }).(*Scan).Access; other != nil {
		if _, cost := e.scanCost(s, other); cost < b.Whole {
			otherwise, b.Whole = other, cost
		}
	}
	if e.parts != nil && e.parts(s.Rel, s.Rel.PrimaryKey) > 1 && !a.hasShardKey(s.Rel, math.MaxInt) {
		b.Seek *= typicalShards // the statistics are of the whole table, and each shard seeks all values
	}
	if !s.coveredBy(&a) && (a.Index != s.Rel.PrimaryKey || s.Rel.Placement.Ordered && len(a.Prefix) > 0 && !a.unique()) {
		b.Each += costFetch
	}
	if at := len(a.Prefix); at < len(a.Index.Keys) && a.Index.Keys[at].Column > 0 {
		if i := slices.Index(s.Attrs, int(a.Index.Keys[at].Column)-1); i >= 0 {
			b.Ranged = e.column(s, i)
		}
	}
	a.Breakeven, out.Access = newBreakeven(otherwise, b), &a
	return &out
}

// costLimit returns the cost from which an access path with a Breakeven is given up.
func costLimit(b *Breakeven) float64 { return b.costs.Whole + breakevenMargin }

// Pays reports whether an access path with a Breakeven is worth using. eval returns the values of this run.
func (a *Access) Pays(eval func(Expr) (types.Value, error)) (bool, error) {
	b, seeks := &a.Breakeven.costs, 1.0
	for _, k := range a.Prefix {
		if k.Array == nil {
			continue
		}
		v, err := eval(k.Array)
		if err != nil || v.IsNull() {
			return true, err
		}
		seeks *= float64(len(v.AsArray().Elems))
	}
	share := 1.0
	for i, bound := range []*Bound{a.Low, a.High} {
		if bound == nil {
			continue
		}
		v, err := eval(bound.Value)
		if err != nil || v.IsNull() || b.Ranged == nil {
			return true, err
		}
		beyond, known := b.Ranged.ShareBeyond(v, []string{">", "<"}[i])
		if !known {
			return true, nil
		}
		share -= 1 - beyond
	}
	return seeks*(b.Seek+b.Rows*max(share, 0)*b.Each) < costLimit(a.Breakeven), nil
}
