package tablecodec

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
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
		if where := x.WhereExpr(); where != nil && t.summariesAnswer(binder.BindExpr(where, t.Rel, types.T(types.BoolOID), IndexEnv(cat, t.Rel))) == 0 {
			return false
		}
	}
	return true
}

// UpdatesSummaries reports whether an update of the table neither reads nor sets a large vector, so that it can run on
// summaries. scan is its source, or the only scan of the table in that.
func (t *Table) UpdatesSummaries(n *ir.Update, scan *ir.Scan) bool {
	if !t.summariesPlaced || len(n.Watches) > 0 || n.Backfill || scan.Nearest != nil || scan.Reach != nil {
		return false
	}
	isLarge := func(attr int) bool { return attr >= 0 && isLargeVector(t.Types[attr]) }
	uses := slices.ContainsFunc(n.Set, func(a ir.Assign) bool { return isLarge(a.Attr) })
	for attr := range t.Types {
		uses = uses || isLarge(attr) && n.Triggers.MayUse(attr)
	}
	visit := func(e ir.Expr) bool {
		switch e := e.(type) {
		case *ir.Column:
			uses = uses || isLargeVector(e.Typ)
			if n.Source == ir.Node(scan) { // the source and the new row both begin with the table's columns
				uses = uses || e.Index >= len(scan.Attrs) || isLarge(scan.Attrs[e.Index])
			}
		case *ir.IsNull: // a summary shows whether a vector is NULL
			_, ofColumn := e.Arg.(*ir.Column)
			return !ofColumn
		}
		return !uses
	}
	walk := func(e ir.Expr) {
		if e != nil {
			ir.Walk(e, visit)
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
	ir.EachNode(n.Source, func(node ir.Node) bool {
		_, projects := node.(*ir.Project)
		ir.EachExpr(node, func(e ir.Expr) {
			if _, handsOn := e.(*ir.Column); !projects || !handsOn {
				walk(e)
			}
		})
		return !uses
	})
	return !uses
}

// TargetScan returns the scan from which an update's source has the rows to change. It returns nil unless that is the only
// scan of the table, and only joins, filters and projections lie above it.
func TargetScan(n *ir.Update) (target *ir.Scan) {
	if scan, ok := n.Source.(*ir.Scan); ok && scan.Rel.OID == n.Rel.OID {
		return scan
	}
	scans := 0
	ir.EachNode(n.Source, func(node ir.Node) bool {
		if s, ok := node.(*ir.Scan); ok && s.Rel.OID == n.Rel.OID {
			scans++
		}
		return true
	})
	for pending := []ir.Node{n.Source}; len(pending) > 0 && scans == 1; pending = pending[1:] {
		switch node := pending[0].(type) {
		case *ir.Join, *ir.Filter, *ir.Project:
			pending = append(pending, node.Inputs()...)
		case *ir.Scan:
			if node.Rel.OID == n.Rel.OID {
				return node
			}
		}
	}
	return nil
}

// TargetProbes returns the scans by which the joins above an update's TargetScan may look up its rows instead.
func TargetProbes(n *ir.Update) (probes []*ir.Scan) {
	var visit func(node ir.Node, inProbe bool)
	visit = func(node ir.Node, inProbe bool) {
		switch node := node.(type) {
		case *ir.Join:
			visit(node.Left, inProbe)
			visit(node.Right, inProbe)
			visit(node.Probe, true)
		case *ir.Filter:
			visit(node.Input, inProbe)
		case *ir.Project:
			visit(node.Input, inProbe)
		case *ir.Scan:
			if inProbe && node.Rel.OID == n.Rel.OID {
				probes = append(probes, node)
			}
		}
	}
	visit(n.Source, false)
	return probes
}

// SummaryOfUpdate returns the summary of a new row that keeps the old one's large vectors, or nil if it does not, or if
// the table's updates cannot be written from summaries.
func (t *Table) SummaryOfUpdate(old, row types.Row) types.Row {
	if !t.summariesPlaced || !t.KeepsLargeVectors(old, row) {
		return nil
	}
	summary := slices.Clone(row)
	for i, typ := range t.Types {
		if isLargeVector(typ) && !row[i].IsNull() {
			summary[i] = types.Vector([]float32{})
		}
	}
	return summary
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
