package optimizer

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// undecidedAccess reports whether the cost of an access path depends on values that are known only at run time.
// Bounds from the frame do not count: they change with each row.
func undecidedAccess(a *ir.Access) bool {
	unknown := func(b *ir.Bound) bool {
		if b == nil {
			return false
		}
		_, constant := b.Value.(*ir.Const)
		return !constant && !ir.HasOuter(b.Value)
	}
	return !a.Inverted() && (unknown(a.Low) || unknown(a.High) || slices.ContainsFunc(a.Prefix, func(k ir.KeyCond) bool { return k.Array != nil }))
}

// costNearSeek is the cost of seeking the next value of a sorted list. A list that rivals reading the table
// has several values in each block of the index, so most seeks stay in the block.
const costNearSeek = 0.4 * costSeek

// withBreakeven returns a scan whose access path is given up if it turns out to cost more than whole.
func (e *estimator) withBreakeven(s *ir.Scan, whole float64) *ir.Scan {
	a, out := *s.Access, *s
	b := ir.BreakevenCosts{Whole: whole, Rows: e.rowsPerPrefix(s, &a), Seek: costNearSeek, Each: costRow}
	if e.bulky(s) {
		b.Whole *= bulkShare
	}
	var otherwise *ir.Access
	bare := *s
	bare.Access = nil
	if other := e.byIndexAmong(&bare, func(a *ir.Access) bool { return a.Inverted() || !undecidedAccess(a) }).(*ir.Scan).Access; other != nil {
		if _, cost := e.scanCost(s, other); cost < b.Whole {
			otherwise, b.Whole = other, cost
		}
	}
	if !e.cat.OneShard() && e.parts != nil && e.parts(s.Rel, s.Rel.PrimaryKey) > 1 && !hasShardKey(&a, s.Rel, math.MaxInt) {
		b.Seek *= typicalShards // the statistics are of the whole table, and each shard seeks all values
	}
	if !ir.CoveredBy(s, &a) && (a.Index != s.Rel.PrimaryKey || s.Rel.Placement.Ordered && len(a.Prefix) > 0 && !ir.UniqueAccess(&a)) {
		b.Each += costFetch
	}
	if at := len(a.Prefix); at < len(a.Index.Keys) && a.Index.Keys[at].Column > 0 {
		if i := slices.Index(s.Attrs, int(a.Index.Keys[at].Column)-1); i >= 0 {
			b.Ranged = e.column(s, i)
		}
	}
	a.Breakeven, out.Access = ir.NewBreakeven(otherwise, b), &a
	return &out
}
