package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// insert runs an INSERT in the router, which places its rows.
func (d *distributor) insert(n *ir.Insert) part {
	p := d.inRouter(n)
	if key := upsertKey(n); key != nil && !d.spread[n.Rel] && pushableUpsert(n, key) {
		ir.SendUpsert(p.node.(*ir.Insert), n, key, d.catalog)
	}
	return p
}

// upsertKey returns the columns of the arbiter of a DO UPDATE, if it has one of plain columns.
func upsertKey(n *ir.Insert) (key []int) {
	if !ir.IsUpsert(n) || len(n.OnConflict.Arbiters) != 1 || n.OnConflict.Arbiters[0].Where != "" {
		return nil
	}
	nums, plain := n.OnConflict.Arbiters[0].Columns()
	if !plain {
		return nil
	}
	for _, num := range nums {
		key = append(key, int(num)-1)
	}
	return key
}

func pushableUpsert(n *ir.Insert, key []int) bool {
	rel, o := n.Rel, n.OnConflict
	if rel.Local() || rel.Placement.Strategy == catalog.Reference || rel.Partition != nil || rel.RowSecurity ||
		len(n.Exclusions) > 0 || n.ReadsXmax() || slices.ContainsFunc(o.Checks, binder.IsRouterCheck) || !ir.Pushable(o.Where) {
		return false
	}
	for _, a := range o.Set {
		if slices.Contains(key, a.Attr) { // ORMs assign all columns, the key too
			if c, ok := ir.AssignedValue(a.Expr).(*ir.Column); !ok || a.Generated || c.Index != len(rel.Columns)+a.Attr {
				return false
			}
		} else if a.Sent || ir.MovesColumns(rel, []int16{int16(a.Attr + 1)}) || !a.Generated && !ir.Pushable(ir.AssignedValue(a.Expr)) {
			return false
		}
	}
	return true
}
