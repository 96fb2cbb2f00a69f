package shard

import (
	"github.com/heliosdb/helios/internal/tablecodec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/wal"
)

// summarized lets the effect of a record store rows with large vectors out of line. A store that has
// such rows needs no permission, which a node lacks while it replays its log after a start.
func summarized(s *Shard, rec wal.Record, effect storage.Effect) storage.Effect {
	if len(rec.Payload) < storage.OutOfLineBytesMin && rec.Type != wal.TypeResolve {
		return effect
	}
	if cat := s.Catalog(); cat != nil && (s.opts.OutOfLine == nil || s.opts.OutOfLine() || s.store().HasOutOfLine()) {
		return effect.Summarized(tablecodec.Summarizer{Catalog: cat})
	}
	return effect
}

// view returns the statement's view, with summaries if they have all columns that the scan decodes first.
func (c *scan) view() txn.SummaryView {
	first := c.rows
	if c.prefilter != nil {
		first = c.prefilter
	}
	return c.s.view().Summaries(c.t.SummariesFor(first.need))
}

// newPrefilter returns a shaper for the columns of the scan's filter, if summaries have those but not
// all that the scan returns. The scan then reads large vectors only of the rows that pass.
func (c *scan) newPrefilter() *shaper {
	if c.n.Filter == nil || c.n.Access != nil || !c.t.HasSummaries() || c.t.SummariesFor(c.rows.need) != 0 {
		return nil
	}
	var attrs []int
	plan.Walk(c.n.Filter, func(e plan.Expr) bool {
		if e, ok := e.(*plan.Column); ok {
			attrs = append(attrs, c.n.Attrs[e.Index])
		}
		return true
	})
	need := c.t.ColumnsOf(nil, attrs)
	if c.t.SummariesFor(need) == 0 {
		return nil
	}
	return newShaper(c.t, c.n.Attrs, need)
}

// prefiltered returns the walk's current row whole, if its summary passes the filter.
func (c *scan) prefiltered(summary txn.Row) (row txn.Row, ok bool, err error) {
	if _, err := c.prefilter.decode(summary); err != nil {
		return row, false, err
	}
	if ok, err = c.filter(c.prefilter.shape(tablecodec.UnitOfRowKey(summary.Key))); !ok || err != nil {
		c.read++
		return row, false, err
	}
	row, err = c.walk.Whole()
	return row, err == nil, err
}
