package vecstore

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/filterterm"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/vecindex"
)

// Order is a built order that has all rows of one search's snapshot.
type Order struct {
	Sorting
	r *order
}

// Serving returns the orders of x's vectors that serve a snapshot. It waits for those that are being loaded, which takes
// less time than the searches without them would.
func (o *Orders) Serving(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index, at hlc.Timestamp) (out []Order) {
	s := subjectOf(t, x)
	for _, r := range o.byTable()[s.table] {
		if r.layout.subject != s {
			continue
		}
		if r.opening != nil {
			select {
			case <-r.opening:
			case <-ctx.Done():
			}
		}
		if r.built() && uint64(at) >= r.floor.Load() && r.store == o.v.host.Store() && r.fits(t.Rel) {
			out = append(out, Order{r.layout.Sorting, r})
		}
	}
	return out
}

// IsBy reports whether the order is that of a B-tree, or of row keys if tree is nil.
func (o Order) IsBy(tree *tablecodec.Index) bool { return o.serves(Sorting{Tree: tree}) }

// termRangesMax bounds the combinations of several terms' values that a search selects.
var termRangesMax = threshold.Of("vecstore.termRangesMax", 4096, 4, 32)

// Ranges returns the ranges of the order's keys that have all rows which some terms admit, and the leading fields
// whose terms it has used. Without such fields the only range is the whole order.
func (o Order) Ranges(terms []filterterm.Term) (ranges []vecindex.KeyRange, served []filterterm.Field) {
	prefixes := [][]byte{nil}
	for n, f := range o.Fields {
		i := slices.IndexFunc(terms, func(t filterterm.Term) bool { return t.Field == f })
		if i < 0 || n > 0 && len(prefixes)*len(terms[i].Keys) > termRangesMax {
			break
		}
		prefixes, served = extended(prefixes, append(slices.Clip(terms[i].Keys), filterterm.Unknown)), o.Fields[:n+1]
	}
	ranges = make([]vecindex.KeyRange, len(prefixes))
	for i, prefix := range prefixes {
		ranges[i] = vecindex.KeyRange{Lo: prefix, Hi: tablecodec.PrefixEnd(prefix)}
	}
	return ranges, served
}

// Estimate returns Selection.Rows for some ranges.
func (o Order) Estimate(ranges []vecindex.KeyRange) int {
	return o.r.codes.Select(slices.Clone(ranges)).Rows
}

// Selection is the members of an order among which one search looks.
type Selection struct {
	*vecindex.Selection
	// Uncertain has the keys of rows that the order may lack, without the table's prefix. The search must read them.
	Uncertain []string
	// Unlisted stands in for the view of a vector index, if the column has none.
	Unlisted *vecindex.View
}

// Select returns the members in some ranges, or nil if the order is too far behind the snapshot at. They lack the rows
// of prepared transactions, which the view of the vector index lists: the caller must have taken that view before.
func (o Order) Select(ranges []vecindex.KeyRange, at hlc.Timestamp) *Selection {
	r, sel := o.r, new(Selection)
	if r.searches.Add(1); r.unlisted != nil {
		sel.Unlisted = r.unlisted.View()
	}
	var ok bool
	if sel.Uncertain, ok = r.catchUp(max(at, r.store.Visible())); !ok {
		return nil
	}
	sel.Selection = r.codes.Select(ranges)
	return sel
}
