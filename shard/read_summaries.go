package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/wal"
)

// summarized returns effect, the store's change for rec, configured to store rows with large vectors out of line.
// Each such row then also has a summary: the row without those vectors.
func summarized(s *Shard, rec wal.Record, effect storage.Effect) storage.Effect {
	if len(rec.Payload) < storage.OutOfLineBytesMin && rec.Type != wal.TypeResolve {
		return effect
	}
	if cat := s.Catalog(); cat != nil && (s.opts.OutOfLine == nil || s.opts.OutOfLine()) {
		return effect.Summarized(tablecodec.Summarizer{Catalog: cat})
	}
	return effect
}

// view returns the view through which the scan reads. It yields row summaries, which omit out-of-line
// vectors, if those have all columns that the scan decodes first.
func (c *scan) view() txn.SummaryView {
	if c.prefilter != nil || c.summaries {
		return c.s.view().Summaries(c.t.SummariesWith(nil))
	}
	return c.s.view().Summaries(c.t.SummariesFor(c.rows.need))
}

// newPrefilter returns a decoder of the columns of a sequential scan's filter, if row summaries can answer
// the filter but lack another column of the scan. The scan then reads large vectors only for the rows that
// pass. Otherwise it returns nil.
func newPrefilter(t *table, n *ir.Scan) *rowDecoder {
	if n.Filter == nil || n.Access != nil || !t.HasSummaries() || t.SummariesWith(n.Attrs) != 0 {
		return nil
	}
	var values, nulls []int // a summary shows whether a vector is NULL
	ir.Walk(n.Filter, func(e ir.Expr) bool {
		switch e := e.(type) {
		case *ir.Column:
			values = append(values, n.Attrs[e.Index])
		case *ir.IsNull:
			if column, ok := e.Arg.(*ir.Column); ok {
				nulls = append(nulls, n.Attrs[column.Index])
				return false
			}
		}
		return true
	})
	if t.SummariesWith(values) == 0 {
		return nil
	}
	d := newRowDecoder(t, n.Attrs, t.ColumnsOf(nil, append(values, nulls...)))
	d.points = false // its rows do not outlive the iterator's, so they need no copy
	return d
}

// scanPrefiltered opens a sequential scan that applies its filter to row summaries, and returns only the
// first width columns. ok is false if summaries cannot answer the filter, or would save nothing.
func (s *source) scanPrefiltered(ctx context.Context, env *exec.Env, n *ir.Scan, width int) (_ exec.Rows, ok bool, err error) {
	if n.Access != nil || len(n.Union) > 0 || n.Nearest != nil || n.Reach != nil {
		return nil, false, nil
	}
	t, err := s.e.table(ctx, s.t.Catalog(), n.Rel)
	if err != nil {
		return nil, false, err
	}
	short, prefilter := *n, newPrefilter(t, n)
	if short.Attrs = n.Attrs[:width]; prefilter == nil {
		return nil, false, nil
	}
	filter, err := exec.CompileFilter(ctx, n.Filter, env)
	if err != nil {
		return nil, false, err
	}
	c, err := s.prepare(ctx, &short, filter)
	if err != nil {
		return nil, false, err
	}
	if c.prefilter = prefilter; sampled() {
		t.accesses.addScan(ctx, env, t, n)
	}
	return c, true, c.open(ctx, env)
}

// prefiltered tests the summary of the iterator's current row against the filter. It returns a form of the row
// that has all the scan's columns, or nil if the row fails.
func (c *scan) prefiltered(summary *txn.Row) (*txn.Row, error) {
	if _, err := c.prefilter.decode(*summary); err != nil {
		return nil, err
	}
	if ok, err := c.filter(c.prefilter.project(tablecodec.UnitOfRowKey(summary.Key))); !ok || err != nil {
		c.read++
		return nil, err
	}
	if c.t.SummariesFor(c.rows.need) != 0 {
		return summary, nil
	}
	whole, err := c.iter.Whole()
	return c.hold(whole, true, err)
}
