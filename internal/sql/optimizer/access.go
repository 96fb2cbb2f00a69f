package optimizer

import (
	"math"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// scanAccess gives a scan the index by which it costs least, none where it is cheaper to
// read the whole table.
func (e *estimator) scanAccess(s *ir.Scan) ir.Node {
	found, ok := e.byIndex(s).(*ir.Scan)
	if !ok || s.Filter == nil || e.cat.Statistics(s.Rel.OID) == nil || e.avoid.SeqScan && found.Access != nil {
		return found
	}
	if e.avoid.HashJoin && found.Access != nil && undecidedAccess(found.Access) { // the lookups of a join must not depend on statistics
		return found
	}
	if found.Access == nil {
		_, whole := e.scanCost(s, nil)
		if e.avoid.SeqScan {
			whole = math.Inf(1)
		}
		return e.union(s, whole)
	}
	if ir.UniqueAccess(found.Access) && !undecidedAccess(found.Access) { // one row: see Point
		return found
	}
	least := e.node(found).Total
	if _, whole := e.scanCost(s, nil); undecidedAccess(found.Access) {
		found, least = e.withBreakeven(found, whole), min(least, whole)
	} else if whole < least {
		found, least = s, whole
	}
	if u := e.union(s, least); u != s {
		return u
	}
	return found
}

// byIndex gives a scan the best of the indexes that its filter can use: the cheapest one, or,
// of a table that nobody has analysed, the one whose columns the filter fixes best.
func (e *estimator) byIndex(s *ir.Scan) ir.Node {
	return e.byIndexAmong(s, func(*ir.Access) bool { return true })
}

// byIndexAmong is byIndex for the access paths that pass a test.
func (e *estimator) byIndexAmong(s *ir.Scan, pass func(*ir.Access) bool) ir.Node {
	if s.Filter == nil || s.Rel.Virtual || e.avoid.IndexScan {
		return s
	}
	indexes := e.indexes(s.Rel)
	nums, exprs := numberKeys(s, indexes)
	terms := ir.KeyTermsOf(s, exprs)
	known := e.cat.Statistics(s.Rel.OID) != nil
	best, score, least := (*ir.Access)(nil), 0, 0.0
	for i, x := range indexes {
		part, ok := x.covers(s)
		if !ok {
			continue
		}
		a, points := tryIndex(s.Rel, x.Index, nums[i], terms)
		if points == 0 || !pass(a) {
			continue
		}
		ir.AccessNotesOf(a).Partial = part
		if _, cost := e.scanCost(s, a); known && (best == nil || cost < least) || !known && points > score {
			best, score, least = a, points, cost
		}
	}
	if a := invertedAccess(e, s); a != nil && pass(a) {
		if _, cost := e.scanCost(s, a); best == nil || known && cost < least || !known && invertedPoints > score {
			if best != nil && e.isWorthIntersecting(s, best) {
				a.Within = best
			}
			best = a
		}
	}
	if best == nil {
		return s
	}
	c := *s
	ir.AccessNotesOf(best).Large = known && e.cat.Statistics(s.Rel.OID).Rows >= framedFrom
	c.Access, best.Few = best, known && e.rowsPerPrefix(s, best) <= fewRows
	return &c
}

// fewRows is up to how many rows fetching each one is cheaper than a seek in every slot of a shard.
const fewRows = 16

// rowsPerPrefix estimates the rows that an access path finds for one element of each array, without its range.
func (e *estimator) rowsPerPrefix(s *ir.Scan, a *ir.Access) float64 {
	rows, _, _ := e.tableRows(s.Rel)
	rows *= e.selectivity(s, ir.AccessNotesOf(a).Partial)
	for _, k := range a.Prefix {
		if rows *= e.selectivity(s, ir.KeySource(k)); k.Array != nil {
			rows /= elements(k.Array)
		}
	}
	return rows
}

// tryIndex matches conditions with an index; more points are better, 0 is no use.
// The index has keys of these numbers. One that is partial is of use by itself.
func tryIndex(rel *catalog.Relation, x *catalog.Index, nums []int16, t ir.KeyTerms) (*ir.Access, int) {
	a := &ir.Access{Index: x}
	points := 0
	if x.Where != "" {
		points = 2
	}
	for i, num := range nums {
		k, ok := t.Equal[num]
		if cond := t.Null[num]; !ok && cond != nil && x != rel.PrimaryKey {
			k, ok = ir.NullKey(cond), true
		}
		if ok {
			a.Prefix = append(a.Prefix, k)
			points += 10
			if k.Array != nil || len(k.Values) != 1 {
				points -= 2
			}
			continue
		}
		if a.Low, a.High = t.Low[num], t.High[num]; a.Low != nil || a.High != nil {
			points += 3
			if a.Low != nil && a.High != nil {
				points++
			}
		} else if a.Like = t.Like[num]; a.Like != nil {
			points += 3
		}
		if i == 0 && points == 0 {
			return nil, 0
		}
		break
	}
	if ir.UniqueAccess(a) {
		points += 1000
	}
	if x == rel.PrimaryKey {
		points++
	}
	return a, points
}
