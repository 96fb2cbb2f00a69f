package shard

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/types"
)

var _ exec.ColumnSource = (*source)(nil)

// ScanColumns reads a table as columns, straight out of the stored rows.
func (s *source) ScanColumns(ctx context.Context, env *exec.Env, n *plan.Scan) (exec.Columns, bool, error) {
	if len(n.Union) > 0 || n.Access.Inverted() {
		return nil, false, nil
	}
	for i, a := range n.Attrs {
		if a < 0 || slices.Contains(n.Attrs[:i], a) {
			return nil, false, nil
		}
	}
	t, err := s.e.table(ctx, s.t.Catalog(), n.Rel)
	if err != nil {
		return nil, false, err
	}
	if t.HasSummaries() && t.SummariesWith(n.Attrs) == 0 { // a scan by rows reads vectors only after its filter
		return nil, false, nil
	}
	units, err := s.units(ctx, t)
	if err != nil {
		return nil, false, err
	}
	into := slices.Repeat([]int{-1}, len(t.Types))
	for i, a := range n.Attrs {
		into[a] = i
	}
	c := &columnScan{scan: scan{s: s, t: t, n: n, units: units}, reader: types.NewColumnReader(t.Types, into)}
	return c, true, c.open(ctx, env)
}

// columnScan is a scan that gives columns. It walks on the statement's own thread:
// docs/internals/sql.md.
type columnScan struct {
	scan
	reader *types.ColumnReader
	stored storage.Values // rows of the batch at hand
}

// Next gives the next rows.
func (c *columnScan) Next(ctx context.Context, b *exec.Batch) error {
	if b.Cols == nil {
		b.Cols = make([]types.Column, len(c.n.Attrs))
	}
	for i, a := range c.n.Attrs {
		b.Cols[i].Reset(types.ColumnKind(c.t.Types[a]), exec.ColumnBatch)
	}
	rows := &c.stored
	if err := c.gather(ctx, rows); err != nil {
		return sqlError(err)
	}
	if err := c.reader.ReadAll(b.Cols, rows.Bytes, rows.Ends, c.t.Missing); err != nil {
		return err
	}
	b.N = len(rows.Ends)
	c.count.rows.Add(int64(b.N))
	if c.reader.Points() { // values of the batch, and what is made of them, go on pointing there
		rows.Bytes = make([]byte, 0, len(rows.Bytes)+len(rows.Bytes)/8)
	}
	if err := cmp.Or(c.s.r.check(), c.s.kept(c.units)); err != nil {
		return err
	}
	if b.N == 0 {
		return io.EOF
	}
	return nil
}

// gather fills a batch with the next stored rows, none at the end.
func (c *columnScan) gather(ctx context.Context, rows *storage.Values) error {
	rows.Reset()
	if c.byIndex != nil {
		return c.gatherBehind(ctx, rows)
	}
	for len(rows.Ends) < exec.ColumnBatch && !rows.Full() && len(c.ranges) > 0 {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !c.walking(ctx).Gather(rows, exec.ColumnBatch-len(rows.Ends), c.ranges[0].wanted) {
			if err := c.leaveRange(); err != nil {
				return err
			}
		}
	}
	return nil
}

// gatherBehind fills a batch with the rows behind index entries.
func (c *columnScan) gatherBehind(ctx context.Context, rows *storage.Values) error {
	for len(rows.Ends) < exec.ColumnBatch && !rows.Full() {
		entry, ok, err := c.nextStored(ctx)
		if err != nil || !ok {
			return err
		}
		key, owned, err := c.behind.rowKey(&c.scan, entry.Key)
		if err != nil {
			return err
		}
		if !owned {
			continue
		}
		value, err := c.behind.get(&c.scan, key, entry.Key)
		if err != nil {
			return err
		}
		if value != nil {
			rows.Append(value)
		}
	}
	return nil
}
