package optimizer

import (
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// boundIndex is an index with its expressions bound over the relation's columns in order.
type boundIndex struct {
	*catalog.Index
	keys  []ir.Expr // nil for a key that is a column
	where ir.Expr   // nil for none
}

// indexes are the indexes of a relation that scans can use.
func (e *estimator) indexes(rel *catalog.Relation) []boundIndex {
	if out, ok := e.bound[rel]; ok {
		return out
	}
	out := []boundIndex{}
	for _, x := range rel.AllIndexes() {
		if !ir.UsableIndex(x) {
			continue
		}
		if b, ok := e.readable(rel, x); ok {
			out = append(out, b)
		}
	}
	e.bound[rel] = out
	return out
}

// readable binds an index if its entries have the values that this session computes for its expressions.
func (e *estimator) readable(rel *catalog.Relation, x *catalog.Index) (boundIndex, bool) {
	b, err := e.bind(rel, x)
	differs := func(expr ir.Expr, by builtin.Influence) bool {
		certain, suspected := ir.Influences(expr)
		return (certain|suspected)&by != 0
	}
	where := e.avoid.Influenced | ir.Outdated(x)
	keys := where
	if x.Method == "btree" {
		keys |= ir.Rounding(x)
	}
	if err != nil || differs(b.where, where) {
		return b, false
	}
	return b, !slices.ContainsFunc(b.keys, func(key ir.Expr) bool { return differs(key, keys) })
}

var errNoCatalog = errors.New("the expressions of an index need a catalog")

func (e *estimator) bind(rel *catalog.Relation, x *catalog.Index) (b boundIndex, err error) {
	if _, plain := x.Columns(); e.cat == nil && (!plain || x.Where != "") {
		return b, errNoCatalog
	}
	env := binder.Env{Catalog: e.cat, SearchPath: []string{"public"}}
	b = boundIndex{Index: x, keys: make([]ir.Expr, len(x.Keys))}
	for i := range x.Keys {
		if k := &x.Keys[i]; k.Column == 0 && err == nil {
			b.keys[i], err = binder.BindExpr(k.ParsedExpr(), rel, types.Type{}, env)
		}
	}
	if x.Where != "" && err == nil {
		b.where, err = binder.BindExpr(x.WhereExpr(), rel, ir.BoolType, env)
		b.where = withoutNot(b.where) // as the conditions that it is compared with
	}
	return b, err
}

// overScanRow gives an expression over the relation's columns as one over the scan's row; ok is
// false when the scan does not read what it needs.
func overScanRow(s *ir.Scan, x ir.Expr) (out ir.Expr, ok bool) {
	ok = true
	out = ir.Remap(x, func(attr int) int {
		at := slices.Index(s.Attrs, attr)
		ok = ok && at >= 0
		return at
	})
	return out, ok
}

// covers tells whether an index has all rows that a scan wants, and gives the condition of a
// partial one over the scan's row.
func (x *boundIndex) covers(s *ir.Scan) (part ir.Expr, ok bool) {
	if x.where == nil {
		return nil, true
	}
	part, ok = overScanRow(s, x.where)
	return part, ok && ir.Implied(part, s.Filter)
}

// numberKeys numbers the keys of the indexes, expressions from -1 downwards; 0 is for one that
// the scan cannot compute.
func numberKeys(s *ir.Scan, indexes []boundIndex) (nums [][]int16, exprs []ir.IndexedExpr) {
	for _, x := range indexes {
		list := make([]int16, len(x.Keys))
		for i, k := range x.Keys {
			if list[i] = k.Column; x.keys[i] == nil {
				continue
			}
			if own, ok := overScanRow(s, x.keys[i]); ok {
				key := ir.Key(ir.Unrelabel(own))
				at := slices.IndexFunc(exprs, func(e ir.IndexedExpr) bool { return e.Key == key })
				if at < 0 {
					at = len(exprs)
					exprs = append(exprs, ir.IndexedExpr{Key: key, Num: int16(-at - 1)})
				}
				list[i] = exprs[at].Num
			}
		}
		nums = append(nums, list)
	}
	return nums, exprs
}
