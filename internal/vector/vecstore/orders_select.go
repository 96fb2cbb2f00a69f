package vecstore

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/filterterm"
	"github.com/heliosdb/helios/internal/vector/vecindex"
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

// Estimate returns the size of a selection of some ranges, in members that are scanned in sequence.
func (o Order) Estimate(ranges []vecindex.KeyRange) int { return o.r.estimate(ranges) }

// Rows estimates the rows of the table, as those of the order and the versions that it has yet to read.
func (o Order) Rows() int {
	rows, _ := o.r.units.counts()
	return rows + int(o.r.notes.count.Load())
}

// Selection is the members of an order among which one search looks.
type Selection struct {
	*vecindex.Selection
	// Uncertain has the keys of rows that the order may lack, without the table's prefix. The search must read them.
	Uncertain []string
	// Noted is like Uncertain, but ascending, and may be long. Only SelectAmong sets it.
	Noted []string
	// Unlisted stands in for the view of a vector index, if the column has none.
	Unlisted *vecindex.View
}

// Select returns the members in some ranges, or nil if the order is too far behind the snapshot at. They lack the rows
// of prepared transactions, for which the caller must have asked Orders.Prepared before.
func (o Order) Select(ranges []vecindex.KeyRange, at hlc.Timestamp) *Selection {
	return o.selectIf(ranges, func(sel *Selection) (ok bool) {
		sel.Uncertain, ok = o.r.catchUp(max(at, o.r.store.Visible()))
		return ok
	})
}

// SelectAmong is Select for an order that is far behind. matches must have, ascending, the keys of all rows that pass the
// search's filter at its snapshot. It returns nil if the order cannot tell which of them it lacks.
func (o Order) SelectAmong(ranges []vecindex.KeyRange, matches []string) *Selection {
	return o.selectIf(ranges, func(sel *Selection) (ok bool) {
		sel.Noted, ok = o.r.notes.noted(matches)
		return ok
	})
}

// AwaitSelect is Select after a wait for the order to catch up. It returns nil at once if the order is more than a number of
// row versions behind, and later if the order stalls or the context ends.
func (o Order) AwaitSelect(ctx context.Context, ranges []vecindex.KeyRange, behindMax int) *Selection {
	return o.selectIf(ranges, func(sel *Selection) (ok bool) {
		sel.Uncertain, ok = o.r.notes.await(ctx, behindMax)
		return ok
	})
}

// selectIf returns the members in some ranges, if listMissing can list the rows that they may lack. A version passes from
// a prepared transaction to a note, and from there to a member, so reading them in that order misses none.
func (o Order) selectIf(ranges []vecindex.KeyRange, listMissing func(*Selection) bool) *Selection {
	r, sel := o.r, new(Selection)
	if r.searches.Add(1); r.unlisted != nil {
		sel.Unlisted = r.unlisted.View()
	}
	if !listMissing(sel) || r.notes.lost.Load() {
		return nil
	}
	var err error
	if sel.Selection, err = r.selectCoded(ranges); err != nil { // the order's next Tidy reports a failed read
		return nil
	}
	return sel
}
