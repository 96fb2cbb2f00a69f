package shard

import (
	"cmp"
	"context"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// sweepPassingMax is the number of rows not rejected by the filter at which a filterSweep stops, because it keeps
// their keys in memory.
var sweepPassingMax = threshold.Of("shard.sweepPassingMax", 1<<15, 8, 256)

// filterSweep evaluates a search's filter for a range of rows, to fill the index's cache of filter results.
type filterSweep struct {
	*scan
	decoder *rowDecoder           // decodes the filter's columns
	skip    func(key string) bool // rows for which the index does not answer

	from, before string          // the key range covered; "" means no bound
	notRejected  map[string]bool // true for rows that pass, false for those on which the filter raised an error
}

// sweepFilter runs after a search of the lists, and reports to the index how many rows the search read only for the
// filter to reject them. Once searches have wasted enough such reads, it evaluates the filter on a part of the
// table, and stores the results in the index's cache for that filter.
func (n *vectorSearch) sweepFilter(ctx context.Context, q vecindex.Query) error {
	wasted := min(n.fetched, n.rejected)
	return n.view.Sweep(q.Memo, q.At, wasted, func(from string, rows int) (string, func(string) (bool, bool), error) {
		s := &filterSweep{
			scan: n.scan, decoder: newRowDecoder(n.t, n.n.Attrs, filterColumns(n.scan)),
			skip: q.Skip, from: from, notRejected: map[string]bool{},
		}
		err := cmp.Or(s.run(ctx, rows), n.s.r.checkRestart(), n.s.checkUnitsOwned(n.units)) // a row that has vanished would count as rejected
		return s.before, s.verdict, err
	})
}

// filterColumns marks the table columns that a scan's filter reads.
func filterColumns(c *scan) []bool {
	var attrs []int
	ir.Walk(c.n.Filter, func(e ir.Expr) bool {
		if column, ok := e.(*ir.Column); ok {
			attrs = append(attrs, c.n.Attrs[column.Index])
		}
		return true
	})
	return c.t.ColumnsOf(nil, attrs)
}

// run evaluates the filter on up to the given number of rows, starting at s.from, and sets s.before if it
// stops early.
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
				// An error of the filter is left for the search that reaches the row to report.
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
