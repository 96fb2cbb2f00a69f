package optimizer

import (
	"iter"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// An equivalence class is a set of columns that a region's inner joins make equal. Any two of them give
// a join condition, so a = b AND b = c lets a be joined to c. A join applies one equality of each class:
// the columns within each of its sides are equal already.

// classSet is a set of a region's equivalence classes. Equalities beyond the first 64 classes stay as written.
type classSet uint64

// equated returns the columns of an equality between two leaves of inner joins.
func (r *region) equated(c *regionCond) (a, b *ir.Column, ok bool) {
	if c.eq == nil || c.owner != 0 || c.reads.size() != 2 || r.dependent(c.sideReads[0]) || r.dependent(c.sideReads[1]) || !sortsAlike(c.sides[0], c.sides[1]) {
		return nil, nil, false
	}
	return ir.Unrelabel(c.sides[0]).(*ir.Column), ir.Unrelabel(c.sides[1]).(*ir.Column), true
}

// classes returns the equivalence classes of the region's equalities.
func (r *region) classes() (out [][]*ir.Column) {
	find := func(c *ir.Column) int {
		at := slices.IndexFunc(out, func(class []*ir.Column) bool { return hasColumn(class, c) })
		if at < 0 {
			at, out = len(out), append(out, []*ir.Column{c})
		}
		return at
	}
	for i := range r.conds {
		if a, b, ok := r.equated(&r.conds[i]); ok {
			if x, y := find(a), find(b); x != y {
				out[x] = append(out[x], out[y]...)
				out = slices.Delete(out, y, y+1)
			}
		}
	}
	return out
}

func hasColumn(class []*ir.Column, c *ir.Column) bool {
	return slices.ContainsFunc(class, func(x *ir.Column) bool { return x.Index == c.Index })
}

// addImplied adds the equalities that follow from the written ones. It leaves out a class with two columns
// of one leaf, because no join would compare those.
func (r *region) addImplied() {
	written, next := len(r.conds), classSet(1)
	for _, class := range r.classes() {
		var leaves leafSet
		for _, c := range class {
			leaves |= r.readBy(c)
		}
		if len(class) > 2 && leaves.size() == len(class) && next != 0 {
			r.addClass(class, next)
			next <<= 1
		}
	}
	slices.SortStableFunc(r.conds[written:], func(a, b regionCond) int { return rankOf(b.colocates) - rankOf(a.colocates) })
}

func rankOf(first bool) int {
	if first {
		return 1
	}
	return 0
}

// addClass completes the equalities between the columns of a class, and marks them with its id.
func (r *region) addClass(class []*ir.Column, id classSet) {
	var pairs []leafSet
	var eq *ir.Call
	mark := func(c *regionCond, a, b *ir.Column) {
		c.class, c.colocates, pairs = id, r.isShardKey(a) && r.isShardKey(b), append(pairs, c.reads)
	}
	for i := range r.conds {
		if a, b, ok := r.equated(&r.conds[i]); ok && hasColumn(class, a) {
			mark(&r.conds[i], a, b)
			eq = r.conds[i].cond.(*ir.Call)
		}
	}
	if ir.EqualByKey(types.Int8OID, class[0].Typ.OID) { // their widths may differ
		eq = ir.Operation(types.Int8OID, "=", nil, nil).(*ir.Call)
	}
	for i, a := range class {
		for _, b := range class[i+1:] {
			if !slices.Contains(pairs, r.readBy(a)|r.readBy(b)) {
				r.addCond(&ir.Call{Fn: eq.Fn, Op: "=", Args: []ir.Expr{a, b}, Typ: ir.BoolType}, 0)
				mark(&r.conds[len(r.conds)-1], a, b)
			}
		}
	}
}

func (r *region) isShardKey(c *ir.Column) bool {
	return slices.ContainsFunc(r.leaves[r.leafOf(c.Index)].whole.keys, func(equal []int) bool { return slices.Contains(equal, c.Index) })
}

// roles yields the conditions that the join of two sets applies. Of a class it yields one equality, and a
// second one if only that shows the sets to be colocated.
func (r *region) roles(a, b leafSet) iter.Seq2[*regionCond, role] {
	return func(yield func(*regionCond, role) bool) {
		var applied, colocated classSet
		for i := range r.conds {
			c := &r.conds[i]
			if c.class&colocated != 0 || c.class&applied != 0 && !c.colocates {
				continue
			}
			what := r.role(c, a, b)
			if what == unused {
				continue
			}
			if c.class&applied != 0 {
				what = redundantKeyRole
			}
			if applied |= c.class; c.colocates {
				colocated |= c.class
			}
			if !yield(c, what) {
				return
			}
		}
	}
}
