package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// orderShows reports whether the branches must take turns in the order of the source's rows, which costs a request to the
// shards for each turn. Row triggers can tell that order. So can unique keys and sequences, but PostgreSQL promises an
// order to those only for a sorted source or a list.
func (m *merging) orderShows(parts []ir.Node) bool {
	observers, inserts, drawers, freesKey := 0, 0, 0, false
	for _, part := range parts {
		if DrawsNumbers(part) {
			drawers++
		}
		for _, t := range ir.TriggersOf(part) {
			if t.Nests && len(t.BeforeRow) > 0 { // it may read what other branches write
				return len(parts) > 1
			}
			if len(t.AfterRow) > 0 || slices.ContainsFunc(t.BeforeRow, m.drawsNumbers) {
				observers++
			}
		}
		switch part := part.(type) {
		case *ir.Insert:
			inserts++
		case *ir.Update:
			freesKey = freesKey || assignsUniqueKey(m.w.rel, part.Set)
		default:
			freesKey = true
		}
	}
	sorted := isSorted(m.sourceRows())
	return len(parts) > 1 && (observers > 1 || partitionsObserve(m.k.b.env.Catalog, m.w.rel) ||
		sorted && (freesKey || inserts > 1) || drawers > 1 && (sorted || isList(m.sourceRows())))
}

// drawsNumbers reports whether a trigger's function may call nextval.
func (m *merging) drawsNumbers(t ir.Trigger) bool {
	return t.Routine != nil && slices.ContainsFunc(m.k.b.env.Catalog.Called(t.Routine.Function), func(f *catalog.Function) bool {
		return slices.Contains(f.Calls, "nextval")
	})
}

// partitionsObserve reports whether a partition has a row trigger that does more than compute. Those are bound only when a row needs them.
func partitionsObserve(cat *catalog.Catalog, rel *catalog.Relation) bool {
	return rel.Partitioned() && slices.ContainsFunc(cat.Descendants(rel), func(r *catalog.Relation) bool {
		return slices.ContainsFunc(r.Triggers, func(t catalog.Trigger) bool { return triggerObserves(cat, t) })
	})
}

// sourceRows returns the rows of USING.
func (m *merging) sourceRows() ir.Node { return m.joined.Input.(*ir.Join).Left }

// isList reports whether a FROM item is VALUES or a function, whose rows come in a known order.
func isList(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Values, *ir.FuncScan:
		return true
	case *ir.Project:
		return isList(n.Input)
	}
	return false
}

func assignsUniqueKey(rel *catalog.Relation, set []ir.Assign) bool {
	return slices.ContainsFunc(rel.AllIndexes(), func(x *catalog.Index) bool {
		columns, plain := x.Columns()
		return x.Unique && (!plain || x.Where != "" || slices.ContainsFunc(columns, func(num int16) bool { return assigns(set, num) }))
	})
}

// keepSourceOrder numbers the rows of the source, and sorts the joined rows by that number.
func (m *merging) keepSourceOrder() {
	join := m.joined.Input.(*ir.Join)
	width, numbered := len(join.Left.Cols()), withRowNumbers(m.inStoredOrder(join.Left))
	number := numbered.Columns[width]
	place := withColumnAt(width)
	join = newJoin(join.Kind, numbered, side{node: join.Right}, ir.Remap(join.Cond, place))
	m.joined.Input = &ir.Sort{Input: join, Keys: []ir.SortKey{{Expr: &ir.Column{Index: width, Typ: number.Type, Name: number.Name}}}}
	for i, e := range m.joined.Exprs {
		m.joined.Exprs[i] = ir.Remap(e, place)
	}
}

// inStoredOrder sorts a source that is a table by its key, as one node stores it. Shards answer in any order.
func (m *merging) inStoredOrder(source ir.Node) ir.Node {
	scan, ok := source.(*ir.Scan)
	if !ok || !m.k.b.env.Spread || scan.Rel.Partitioned() {
		return source
	}
	var order keyOrder
	for _, attr := range ir.KeyPositions(scan.Rel) {
		if at := slices.Index(scan.Attrs, attr); at >= 0 {
			order = append(order, &ir.Column{Index: at, Typ: scan.Columns[at].Type, Name: scan.Columns[at].Name})
		}
	}
	return order.sorted(source, true)
}
