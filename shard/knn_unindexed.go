package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/types"
)

// A search of a column without a vector index is exact. An order serves it all the same, because strict bounds on the
// distances of its codes rule out most rows and never a right one. Rows with other dimensions than the query's are
// read and returned if they pass the filter, so the sort fails for them as it does after a scan.

// rowsPerLookup is how many rows a scan reads, or codes an order, in the time of reading a few rows by their keys.
const rowsPerLookup = 16

// unindexedFew is the number of rows, beyond those wanted, that an access path must find for an order to be better.
var unindexedFew = threshold.Of("shard.unindexedFew", 48, 1, 8)

// unindexed returns the stand-in for a vector index of the searched column, or nil if no order can serve the search.
func (n *vectorSearch) unindexed(query types.Value) *tablecodec.Index {
	if n.by.Column == 0 || query.Kind() != types.KindVector {
		return nil
	}
	return n.t.Unindexed(n.by.Column, n.by.Op, len(query.AsVector()))
}

// chooseUnindexed sets n.ordered and n.view if an order is to serve the search. Otherwise a scan is to answer.
func (n *vectorSearch) chooseUnindexed(ctx context.Context) (ok bool, err error) {
	if err := n.selectOrdered(ctx, n.env); err != nil || !n.mayUseOrders() {
		return false, err
	}
	if len(filterPaths(n.n)) > 0 && (n.ordered.selection == nil || n.s.m.reads != nil) {
		if few, err := n.matchesFewer(ctx, n.k+unindexedFew); few || err != nil { // that also keeps a serializable read set small
			n.ordered.selection = nil
			return false, err
		}
		n.demandOrder()
	} else if n.ordered.selection == nil {
		if err := n.selectWhole(ctx); err != nil {
			return false, err
		}
	}
	if n.ordered.selection == nil {
		return false, nil
	}
	n.view = n.ordered.selection.Unlisted
	return true, nil
}

// hasAllRows reports whether an order has a member for each row, which that of a partial B-tree has not.
func hasAllRows(o vecstore.Order) bool { return o.Tree == nil }

// spansTable reports whether the search is over all rows of the shard, and not those of some cells. A router that
// chooses cells may also need the rejected rows, of which only a scan tells it.
func (n *vectorSearch) spansTable() bool {
	return n.s.m.Cells[n.t.Rel.OID] == nil && n.s.m.Refusals == 0
}

// selectWhole selects all members of an order, if the last scan of this shape has shown that the filter passes many
// rows. Under another filter the search would read most rows, one by one.
func (n *vectorSearch) selectWhole(ctx context.Context) error {
	at := slices.IndexFunc(n.orders, hasAllRows)
	if at < 0 || !n.spansTable() || !n.s.e.vectors.Orders.IsBroad(n.t.Table, n.x, n.by.Shape) {
		return nil
	}
	order := n.orders[at]
	ranges, _ := order.Ranges(nil)
	if n.k > max(order.Estimate(ranges), flatRowsMin)/rowsPerLookup {
		return nil
	}
	selection, err := n.selectFrom(ctx, order, ranges)
	n.ordered = orderedSearch{fields: order.Fields, selection: selection}
	return err
}

// noteScan records the outcome of a sequential scan for selectWhole, and returns the rows that an order would have
// spared it if none exists.
func (n *vectorSearch) noteScan(tested, passed int) (spared int) {
	if !n.spansTable() || tested < n.k*rowsPerLookup {
		return 0
	}
	gaveUp := n.view != nil
	broad := !gaveUp && passed*rowsPerLookup >= tested
	if n.s.e.vectors.Orders.NoteBroad(n.t.Table, n.x, n.by.Shape, broad); !broad || slices.ContainsFunc(n.orders, hasAllRows) {
		return 0
	}
	return passed
}
