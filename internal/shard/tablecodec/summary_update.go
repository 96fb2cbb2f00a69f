package tablecodec

import (
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// placesSummaries reports whether the unit of a row, and the keys of all its index entries, follow from its summary.
func (t *Table) placesSummaries(cat *catalog.Catalog) bool {
	p := &t.Rel.Placement
	if t.layout == 0 || p.Strategy == catalog.Vector || !t.Placer.Spread() || t.SummariesOfKeys() == 0 {
		return false
	}
	if slices.ContainsFunc(p.KeyColumns, func(column int16) bool { return isLargeVector(t.Types[column-1]) }) {
		return false
	}
	for _, x := range t.Indexes {
		ofColumn := x.IsVector() && x.Sketcher == nil && x.Keys[0].Column != 0 // its entries have no key columns
		if x.Unbound || x.Summaries == 0 && !ofColumn {
			return false
		}
		if where := x.WhereExpr(); where != nil && t.summariesAnswer(plan.BindExpr(where, t.Rel, types.T(types.BoolOID), IndexEnv(cat, t.Rel))) == 0 {
			return false
		}
	}
	return true
}

// UpdatesSummaries reports whether an update of the table neither reads nor sets a large vector, so that it can run on
// summaries. scan is its source.
func (t *Table) UpdatesSummaries(n *plan.Update, scan *plan.Scan) bool {
	if !t.summariesPlaced || n.Triggers != nil || len(n.Watches) > 0 || n.Backfill || scan.Nearest != nil || scan.Reach != nil {
		return false
	}
	isLarge := func(attr int) bool { return attr >= 0 && isLargeVector(t.Types[attr]) }
	uses := slices.ContainsFunc(n.Set, func(a plan.Assign) bool { return isLarge(a.Attr) })
	visit := func(e plan.Expr) bool {
		switch e := e.(type) {
		case *plan.Column: // the source and the new row both begin with the table's columns
			uses = uses || e.Index >= len(scan.Attrs) || isLarge(scan.Attrs[e.Index])
		case *plan.IsNull: // a summary shows whether a vector is NULL
			_, ofColumn := e.Arg.(*plan.Column)
			return !ofColumn
		}
		return !uses
	}
	walk := func(e plan.Expr) {
		if e != nil {
			plan.Walk(e, visit)
		}
	}
	for _, a := range n.Set {
		walk(a.Expr)
	}
	for _, c := range n.Checks {
		walk(c.Expr)
	}
	for _, e := range n.Returning {
		walk(e)
	}
	walk(scan.Filter)
	return !uses
}

// IsSummary reports whether a decoded row lacks the value of a large vector.
func (t *Table) IsSummary(row types.Row) bool {
	for i := range t.Types {
		if t.Omits(row, i) {
			return true
		}
	}
	return false
}
