package shard

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/filterterm"
	"github.com/heliosdb/helios/internal/vector/vecindex"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/types"
)

// A filter that no index serves may still say that a column, or a path in a JSON column, has certain values: it has
// terms (package filterterm). A search watches which of them reject the rows that it reads, and reports that as
// evidence for an order by their fields. Once such an order exists, the terms select its ranges.

// termChoice is the part of an order by fields that a search would scan.
type termChoice struct {
	order  vecstore.Order
	ranges []vecindex.KeyRange
	served []filterterm.Field
	rows   int
}

// betterThan compares two choices. Their sizes count only whole chunks, so the number of fields decides among small ones.
func (c termChoice) betterThan(rows, fields int) bool {
	return c.rows < rows || c.rows == rows && len(c.served) > fields
}

// selectByTerms sets n.ordered to an order by fields, if one has fewer candidates than the access paths lead to.
func (n *vectorSearch) selectByTerms(ctx context.Context) error {
	var best termChoice
	for _, order := range n.orders {
		if len(order.Fields) == 0 {
			continue
		}
		c := termChoice{order: order}
		if c.ranges, c.served = order.Ranges(n.watch.terms()); len(c.served) == 0 {
			continue
		}
		if c.rows = order.Estimate(c.ranges); best.served == nil || c.betterThan(best.rows, len(best.served)) {
			best = c
		}
	}
	if best.served == nil || best.rows > n.flatRowsMax() || n.ordered.selection != nil && !best.betterThan(n.ordered.matches, 1) {
		return nil
	}
	if n.ordered.selection == nil && len(filterPaths(n.n)) > 0 && best.rows > 0 {
		if fewer, err := n.matchesFewer(ctx, n.k+best.rows/rowsPerLookup); fewer || err != nil {
			return err
		}
	}
	selection, err := n.selectFrom(ctx, best.order, best.ranges)
	if selection != nil {
		n.ordered = orderedSearch{fields: best.order.Fields, served: best.served, selection: selection, matches: selection.Rows}
	}
	return err
}

// unsampledRows is the number of rows that a filter rejects before the search asks which of its terms do.
var unsampledRows = threshold.Of("shard.unsampledRows", 32, 1, 8)

// filterWatch counts the rows that a search's filter tests, also in the scan that the search may fall back to.
type filterWatch struct {
	n     *vectorSearch
	terms func() []filterterm.Term // computes them at its first call

	tested, rejected int
	sampled          int                      // the value of rejected at the last sample
	rejectedBy       map[filterterm.Field]int // estimated from the samples
}

// watchFilter sets n.watch, and has it see each row that the filter tests, if orders may serve the search.
func (n *vectorSearch) watchFilter(ctx context.Context) {
	if !n.s.t.o.Info.VectorOrders() {
		n.s.e.vectors.Orders.Decline(n.t.Table)
	}
	if !n.mayUseOrders() {
		return
	}
	w, test := &filterWatch{n: n}, n.filter
	w.terms = func() []filterterm.Term {
		terms := filterterm.Of(n.n, func(e ir.Expr) (types.Value, error) { return exec.EvalConst(ctx, e, n.env) })
		w.terms = func() []filterterm.Term { return terms }
		return terms
	}
	n.watch, n.filter = w, func(row types.Row) (bool, error) {
		pass, err := test(row)
		if w.tested++; !pass && err == nil {
			w.noteRejected(row)
		}
		return pass, err
	}
}

// noteRejected counts a rejected row. It tests ever fewer of them against the terms, each for those since the last.
func (w *filterWatch) noteRejected(row types.Row) {
	if w.rejected++; w.rejected < unsampledRows || 8*(w.rejected-w.sampled) < w.rejected {
		return
	}
	for _, t := range w.terms() {
		if !t.Admits(row[slices.Index(w.n.n.Attrs, t.Field.Column)]) {
			w.credit(t.Field, w.rejected-w.sampled)
		}
	}
	w.sampled = w.rejected
}

// rememberedPerRead is the number of rows that an index's memo rejects at about the cost of one row of an order's build.
const rememberedPerRead = 256

// noteRemembered counts the rows for which the index knew the filter's result. Nobody reads those, so each term gets
// the credit. w may be nil.
func (w *filterWatch) noteRemembered(st vecindex.Stats) {
	if w == nil || st.KnownRefused == 0 {
		return
	}
	w.tested += st.KnownPassed + st.KnownRefused
	w.rejected, w.sampled = w.rejected+st.KnownRefused, w.sampled+st.KnownRefused
	for _, t := range w.terms() {
		w.credit(t.Field, st.KnownRefused/rememberedPerRead)
	}
}

func (w *filterWatch) credit(f filterterm.Field, rows int) {
	if rows == 0 {
		return
	}
	if w.rejectedBy == nil {
		w.rejectedBy = map[filterterm.Field]int{}
	}
	w.rejectedBy[f] += rows
}

// report passes on what an order would have spared the search, which has ended. w may be nil.
func (w *filterWatch) report() {
	if w == nil || w.n.ordered.wanted { // the order of an index comes first
		return
	}
	n, waste := w.n, vecstore.Waste{Rejected: w.rejectedBy}
	narrowed := n.ordered.selection != nil || len(filterPaths(n.n)) > 0
	switch passed := w.tested - w.rejected; {
	case n.x.IsUnindexed() && !narrowed:
		waste.TableRows, waste.Compared = w.tested, n.noteScan(w.tested, passed)
	case n.x.IsUnindexed() || n.view == nil:
	case narrowed || float64(passed)*float64(n.view.Rows()) <= float64(w.tested)*float64(n.flatRowsMax()):
		waste.TableRows = n.view.Rows()
	default: // so many rows pass that the lists would serve anyway
		return
	}
	if len(waste.Rejected) > 0 || waste.Compared > 0 {
		waste.Served = w.servedFields()
		for _, f := range waste.Served { // rows of a list search, or those that an order cannot tell apart
			delete(waste.Rejected, f)
		}
		n.s.e.vectors.Orders.Report(n.t.Table, n.x, waste)
	}
}

// servedFields returns the fields by which an order or a B-tree has selected the rows of the search.
func (w *filterWatch) servedFields() (fields []filterterm.Field) {
	o := w.n.ordered
	if o.selection != nil && o.fields != nil {
		return o.served
	}
	paths := filterPaths(w.n.n)
	if o.selection != nil {
		paths = o.paths
	}
	for i := 0; len(paths) == 1 && i < len(paths[0].Prefix); i++ {
		for _, t := range w.terms() {
			if t.Field.WholeColumn() && t.Field.Column == int(paths[0].Index.Keys[i].Column)-1 {
				fields = append(fields, t.Field)
			}
		}
	}
	return fields
}
