package search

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

// unsampledRows is the number of rows that a filter rejects before the search asks which of its terms do.
var unsampledRows = threshold.Of("search.unsampledRows", 32, 1, 8)

// Watch counts the rows that a search's filter tests, also in the scan that the search may fall back to.
type Watch struct {
	s     *search
	terms func() []filterterm.Term // computes them at its first call

	served   *candidate // the order that has answered, or nil
	demanded bool       // the search has asked for the order of an index
	hasWhole bool       // an order has a member for each row

	tested, rejected int
	sampled          int                      // the value of rejected at the last sample
	rejectedBy       map[filterterm.Field]int // estimated from the samples
}

// newWatch returns nil unless the search is of a kind that orders serve, and the session permits them.
func newWatch(ctx context.Context, s *search) *Watch {
	if s.x.MaxSim() {
		return nil
	}
	if !s.Session.VectorOrders() {
		s.Vectors.Orders.Decline(s.Table)
		return nil
	}
	if s.k == allRows || !s.by.Filtered && !s.x.IsUnindexed() {
		return nil
	}
	w := &Watch{s: s}
	w.terms = func() []filterterm.Term {
		terms := filterterm.Of(s.Scan, func(e ir.Expr) (types.Value, error) { return exec.EvalConst(ctx, e, s.Env) })
		w.terms = func() []filterterm.Term { return terms }
		return terms
	}
	return w
}

// Test evaluates the request's filter.
func (w *Watch) Test(row types.Row) (bool, error) {
	pass, err := w.s.Filter(row)
	if w.tested++; !pass && err == nil {
		w.noteRejected(row)
	}
	return pass, err
}

// noteRejected counts a rejected row. It tests ever fewer of them against the terms, each for those since the last.
func (w *Watch) noteRejected(row types.Row) {
	if w.rejected++; w.rejected < unsampledRows || 8*(w.rejected-w.sampled) < w.rejected {
		return
	}
	for _, t := range w.terms() {
		if !t.Admits(row[slices.Index(w.s.Scan.Attrs, t.Field.Column)]) {
			w.credit(t.Field, w.rejected-w.sampled)
		}
	}
	w.sampled = w.rejected
}

// rememberedPerRead is the number of rows that an index's memo rejects at about the cost of one row of an order's build.
const rememberedPerRead = 256

// noteRemembered counts the rows for which the index knew the filter's result. Nobody reads those, so each term gets
// the credit. w may be nil.
func (w *Watch) noteRemembered(st vecindex.Stats) {
	if w == nil || st.KnownRefused == 0 {
		return
	}
	w.tested += st.KnownPassed + st.KnownRefused
	w.rejected, w.sampled = w.rejected+st.KnownRefused, w.sampled+st.KnownRefused
	for _, t := range w.terms() {
		w.credit(t.Field, st.KnownRefused/rememberedPerRead)
	}
}

func (w *Watch) credit(f filterterm.Field, rows int) {
	if rows == 0 {
		return
	}
	if w.rejectedBy == nil {
		w.rejectedBy = map[filterterm.Field]int{}
	}
	w.rejectedBy[f] += rows
}

// Report passes on what an order would have spared the search, which has ended. w may be nil.
func (w *Watch) Report() {
	if w == nil || w.demanded && w.served == nil { // the order of an index comes first
		return
	}
	s, waste := w.s, vecstore.Waste{Rejected: w.rejectedBy}
	narrowed := w.served != nil || len(filterPaths(s.Scan)) > 0
	switch passed := w.tested - w.rejected; {
	case s.x.IsUnindexed() && !narrowed:
		waste.TableRows, waste.Compared = w.tested, w.noteScan(passed)
	case s.x.IsUnindexed() || s.index == nil:
	case narrowed || float64(passed)*float64(s.index.Rows()) <= float64(w.tested)*float64(s.flatRows()):
		waste.TableRows = s.index.Rows()
	default: // so many rows pass that the lists would serve anyway
		return
	}
	if len(waste.Rejected) > 0 || waste.Compared > 0 {
		waste.Served = w.servedFields()
		for _, f := range waste.Served { // rows of a list search, or those that an order cannot tell apart
			delete(waste.Rejected, f)
		}
		s.Vectors.Orders.Report(s.Table, s.x, waste)
	}
}

// noteScan records the outcome of a sequential scan for candidates.whole, and returns the rows that an order would have
// spared it if none exists.
func (w *Watch) noteScan(passed int) (spared int) {
	s := w.s
	if !s.spansTable() || w.tested < s.k*rowsPerLookup {
		return 0
	}
	gaveUp := s.index != nil
	broad := !gaveUp && passed*rowsPerLookup >= w.tested
	if s.Vectors.Orders.NoteBroad(s.Table, s.x, s.by.Shape, broad); !broad || w.hasWhole {
		return 0
	}
	return passed
}

// servedFields returns the fields by which an order or a B-tree has selected the rows of the search.
func (w *Watch) servedFields() (fields []filterterm.Field) {
	paths := filterPaths(w.s.Scan)
	if w.served != nil {
		paths, fields = w.served.paths, w.served.served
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
