package ir

import "github.com/heliosdb/helios/types"

// Breakeven decides at run time between an access path and reading the table. The planner cannot where
// the path depends on values that it does not know: the length of an array, or the bound of a range such
// as created > now() - interval '1 day'.
type Breakeven struct {
	// Otherwise is the access path to use if this one does not pay; nil reads the table.
	Otherwise *Access

	costs BreakevenCosts
}

// BreakevenCosts are the optimizer's estimates from which Access.Pays computes the cost of one run.
type BreakevenCosts struct {
	Whole  float64         // the cost of Breakeven.Otherwise
	Rows   float64         // for one value of each array, without the range
	Seek   float64         // the cost of seeking a value
	Each   float64         // the cost of a row
	Ranged RangeStatistics // of the range's column; nil if the index has no such column
}

// RangeStatistics estimates the selectivity of a bound on one column.
type RangeStatistics interface {
	// ShareBeyond returns the share of rows for which "column op v" holds, if it is known.
	ShareBeyond(v types.Value, op string) (share float64, known bool)
}

// NewBreakeven returns the Breakeven between an access path and otherwise.
func NewBreakeven(otherwise *Access, costs BreakevenCosts) *Breakeven {
	return &Breakeven{Otherwise: otherwise, costs: costs}
}

// breakevenMargin is the cost that reading the table has to save. Below it the index always wins, because
// it reads fewer rows, and so causes fewer serialization failures.
const breakevenMargin = 100

// BreakevenCost returns the cost from which an access path with a Breakeven is given up.
func BreakevenCost(b *Breakeven) float64 { return b.costs.Whole + breakevenMargin }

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
	return seeks*(b.Seek+b.Rows*max(share, 0)*b.Each) < BreakevenCost(a.Breakeven), nil
}
