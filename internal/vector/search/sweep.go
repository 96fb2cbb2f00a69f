package search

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
var sweepPassingMax = threshold.Of("search.sweepPassingMax", 1<<15, 8, 256)

// filterSweep evaluates a search's filter for a range of rows, to fill the index's cache of filter results.
type filterSweep struct {
	*search
	need []bool                // the filter's columns
	skip func(key string) bool // rows for which the index does not answer

	from, before string          // the key range covered; "" means no bound
	notRejected  map[string]bool // true for rows that pass, false for those on which the filter raised an error
}

// sweepFilter runs after a search of the lists, and reports to the index how many rows the search read only for the
// filter to reject them. Once searches have wasted enough such reads, it evaluates the filter on a part of the
// table, and stores the results in the index's cache for that filter.
func sweepFilter(ctx context.Context, n *search, q vecindex.Query) error {
	wasted := min(n.reader.versions.fetched, n.reader.rejected)
	return n.index.Sweep(q.Memo, q.At, wasted, func(from string, rows int) (string, func(string) (bool, bool), error) {
		s := &filterSweep{search: n, need: filterColumns(n), skip: q.Rows.Skip, from: from, notRejected: map[string]bool{}}
		err := cmp.Or(s.evaluate(ctx, rows), n.Source.Check()) // a row that has vanished would count as rejected
		return s.before, s.verdict, err
	})
}

// filterColumns marks the table columns that a scan's filter reads.
func filterColumns(s *search) []bool {
	var attrs []int
	ir.Walk(s.Scan.Filter, func(e ir.Expr) bool {
		if column, ok := e.(*ir.Column); ok {
			attrs = append(attrs, s.Scan.Attrs[column.Index])
		}
		return true
	})
	return s.Table.ColumnsOf(nil, attrs)
}

// evaluate tests the filter on up to the given number of rows, starting at s.from, and sets s.before if it
// stops early.
func (s *filterSweep) evaluate(ctx context.Context, rows int) error {
	prefix, decoder := s.storedKey(""), s.Source.NewDecoder(s.need)
	for _, r := range s.Source.Spans() {
		lo := max(string(r.Lo), string(prefix)+s.from)
		if lo >= string(r.Hi) {
			continue
		}
		it := s.Source.View().Summaries(s.Table.SummariesFor(s.need)).Scan([]byte(lo), r.Hi, false)
		it.Heed(ctx)
		var err error
		for ; err == nil && s.before == "" && it.Next(); rows-- {
			row := it.Row()
			key := row.Key[len(prefix):]
			if rows <= 0 || len(s.notRejected) == sweepPassingMax {
				s.before = string(key)
			} else if !s.Source.Owns(tablecodec.UnitOfRowKey(row.Key)) {
				continue
			} else if _, err = decoder.Decode(row, s.need); err == nil {
				// An error of the filter is left for the search that reaches the row to report.
				if pass, failed := s.test(decoder.Project(tablecodec.UnitOfRowKey(row.Key))); pass || failed != nil {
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
