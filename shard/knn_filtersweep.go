package shard

import (
	"cmp"
	"context"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/vecindex"
)

// sweepPassingMax is the number of matching rows at which a sweep ends, because it holds their keys.
var sweepPassingMax = threshold.Of("shard.sweepPassingMax", 1<<15, 8, 256)

// filterSweep evaluates the filter of a search for a range of rows, for the index's memo.
type filterSweep struct {
	*scan
	decoder *rowDecoder           // of the filter's columns
	skip    func(key string) bool // rows for which the index does not answer

	from, before string          // the range that it has covered; "" is no bound
	notRejected  map[string]bool // true for rows that pass, false for those that made the filter fail
}

// sweepFilter lets the index remember the search's set of keys, and have a part of the table swept, if
// searches have wasted enough reads.
func (n *vectorSearch) sweepFilter(ctx context.Context, q vecindex.Query) error {
	w, wasted := &n.narrowing, min(n.fetched, n.rejected)
	if w.set == nil {
		wasted += w.spent / entriesPerRead
	} else {
		if err := cmp.Or(n.s.r.checkRestart(), n.s.checkUnitsOwned(n.units)); err != nil { // the set may lack a row
			return err
		}
		n.view.SweepBy(q.Memo, q.At, w.set, w.spent, q.Skip)
	}
	return n.view.Sweep(q.Memo, q.At, wasted, func(from string, rows int) (string, func(string) (bool, bool), error) {
		var attrs []int
		plan.Walk(n.n.Filter, func(e plan.Expr) bool {
			if column, ok := e.(*plan.Column); ok {
				attrs = append(attrs, n.n.Attrs[column.Index])
			}
			return true
		})
		s := &filterSweep{
			scan: n.scan, decoder: newRowDecoder(n.t, n.n.Attrs, n.t.ColumnsOf(nil, attrs)), skip: q.Skip, from: from, notRejected: map[string]bool{},
		}
		err := cmp.Or(s.run(ctx, rows), n.s.r.checkRestart(), n.s.checkUnitsOwned(n.units)) // a row that has vanished would count as refused
		return s.before, s.verdict, err
	})
}

// run scans up to so many rows.
func (s *filterSweep) run(ctx context.Context, rows int) error {
	prefix := tablecodec.TablePrefix(s.t.Rel.StorageID())
	for _, r := range s.unitRanges() {
		lo := max(string(r.lo), string(prefix)+s.from)
		if lo >= string(r.hi) {
			continue
		}
		it := s.s.view().Summaries(s.t.SummariesFor(s.decoder.need)).Scan([]byte(lo), r.hi, false)
		it.Heed(ctx)
		var err error
		for ; err == nil && s.before == "" && it.Next(); rows-- {
			row := it.Row()
			key := row.Key[len(prefix):]
			if rows <= 0 || len(s.notRejected) == sweepPassingMax {
				s.before = string(key)
			} else if r.wanted != nil && !r.wanted(row.Key) {
				continue
			} else if _, err = s.decoder.decode(row); err == nil {
				// An error of the filter is for the search that reaches the row.
				if pass, failed := s.filter(s.decoder.project(tablecodec.UnitOfRowKey(row.Key))); pass || failed != nil {
					s.notRejected[string(key)] = failed == nil
				}
			}
		}
		if err = cmp.Or(err, it.Err(), it.Close()); err != nil || s.before != "" {
			return err
		}
	}
	return nil
}

func (s *filterSweep) verdict(key string) (known, holds bool) {
	if key < s.from || s.before != "" && key >= s.before || s.skip(key) {
		return false, false
	}
	holds, found := s.notRejected[key]
	return holds || !found, holds
}
