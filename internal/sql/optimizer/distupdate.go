package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// withoutVectors returns an update for a router to run, whose rows lack the vectors that it does not use. The router sends
// back only the columns that it sets. It leaves the table's constraints to the shards, whose errors quote whole rows.
func withoutVectors(n *ir.Update) *ir.Update {
	rel := n.Rel
	var unread []int
	for attr, c := range rel.Columns {
		if isVector(c.Type) && !n.Triggers.MayUse(attr) && !slices.ContainsFunc(n.Set, func(a ir.Assign) bool { return a.Attr == attr }) {
			unread = append(unread, attr)
		}
	}
	if len(unread) == 0 || !changesInPlace(n) {
		return n
	}
	out := *n
	out.Checks = slices.DeleteFunc(slices.Clone(n.Checks), func(c ir.Check) bool { return c.Domain == nil && !binder.IsRouterCheck(c) })
	needsRow := func(c ir.Check) bool {
		return c.Domain == nil && !c.Policy || c.Expr == nil && slices.Contains(unread, c.Attr)
	}
	if slices.ContainsFunc(out.Checks, needsRow) || readsVectors(&out) {
		return n
	}
	out.Source, out.Partial = leavingUnread(n.Source, rel, unread), true
	return &out
}

func isVector(t types.Type) bool { return t.OID == types.VectorOID || t.OID == types.HalfvecOID }

// changesInPlace reports whether a router writes nothing for an update but the assigned columns of each row.
func changesInPlace(n *ir.Update) bool {
	rel := n.Rel
	return rel.Kind == catalog.KindTable && !rel.Local() && !rel.Partitioned() && rel.Partition == nil &&
		rel.Placement.Strategy == catalog.Hash && !ir.MovesRow(n) && keysStayLocal(rel, n) && len(n.Watches) == 0
}

// readsVectors reports whether an update or its source computes anything from a column of a vector type.
func readsVectors(n *ir.Update) (reads bool) {
	visit := func(e ir.Expr) {
		reads = reads || ir.AnyExpr(e, func(x ir.Expr) bool {
			c, ok := x.(*ir.Column)
			return ok && isVector(c.Typ)
		})
	}
	for _, a := range n.Set {
		visit(a.Expr)
	}
	for _, c := range n.Checks {
		visit(c.Expr)
	}
	for _, e := range n.Returning {
		visit(e)
	}
	ir.EachNode(n.Source, func(node ir.Node) bool {
		_, projects := node.(*ir.Project)
		ir.EachExpr(node, func(e ir.Expr) {
			if _, handsOn := e.(*ir.Column); !projects || !handsOn {
				visit(e)
			}
		})
		return !reads
	})
	return reads
}

// leavingUnread sets Scan.Unread in those scans of a table above which a plan has only joins, filters and projections.
func leavingUnread(n ir.Node, rel *catalog.Relation, unread []int) ir.Node {
	switch n := n.(type) {
	case *ir.Join, *ir.Filter, *ir.Project, *ir.Barrier:
		return ir.WithInputs(n, func(in ir.Node) ir.Node { return leavingUnread(in, rel, unread) })
	case *ir.Scan:
		if n.Rel.OID == rel.OID && n.Nearest == nil && n.Reach == nil {
			s := *n
			s.Unread = unread
			return &s
		}
	}
	return n
}
