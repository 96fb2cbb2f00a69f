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

	whole  float64      // the cost of that
	rows   float64      // for one value of each array, without the range
	seek   float64      // the cost of seeking a value
	each   float64      // the cost of one of them
	ranged *tableColumn // nil without statistics on the range's column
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
	b := &Breakeven{whole: whole, rows: e.rowsPerPrefix(s, &a), seek: costSeek, each: costRow}
	if e.bulky(s) {
		b.whole *= bulkShare
	}
	bare := *s
	bare.Access = nil
	if other := e.byIndexAmong(&bare, func(a *Access) bool { return !a.undecided() }).(*Scan).Access; other != nil {
		if _, cost := e.scanCost(s, other); cost < b.whole {
			b.Otherwise, b.whole = other, cost
		}
	}
	if e.parts != nil && e.parts(s.Rel, s.Rel.PrimaryKey) > 1 && !a.hasShardKey(s.Rel, math.MaxInt) {
		b.seek *= typicalShards // the statistics are of the whole table, and each shard seeks all values
	}
	if !s.coveredBy(&a) && (a.Index != s.Rel.PrimaryKey || s.Rel.Placement.Ordered && len(a.Prefix) > 0 && !a.unique()) {
		b.each += costFetch
	}
	if at := len(a.Prefix); at < len(a.Index.Keys) && a.Index.Keys[at].Column > 0 {
		if i := slices.Index(s.Attrs, int(a.Index.Keys[at].Column)-1); i >= 0 {
			b.ranged = e.column(s, i)
		}
	}
	a.Breakeven, out.Access = b, &a
	return &out
}

// Pays reports whether an access path with a Breakeven is worth using. eval returns the values of this run.
func (a *Access) Pays(eval func(Expr) (types.Value, error)) (bool, error) {
	b, seeks := a.Breakeven, 1.0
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
		if err != nil || v.IsNull() {
			return true, err
		}
		beyond, known := b.ranged.shareBeyond(v, []string{">", "<"}[i])
		if !known {
			return true, nil
		}
		share -= 1 - beyond
	}
	return seeks*(b.seek+b.rows*max(share, 0)*b.each) < b.whole+breakevenMargin, nil
}
