package shard

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

var _ exec.ColumnSource = (*source)(nil)

// ScanColumns opens a scan that decodes stored rows directly into column batches. It returns false if the
// scan cannot run that way.
func (s *source) ScanColumns(ctx context.Context, env *exec.Env, n *ir.Scan) (exec.Columns, bool, error) {
	if len(n.Union) > 0 || n.Access.Inverted() || n.IndexOnly() && (n.Access.Index != n.Rel.PrimaryKey || n.Rel.Placement.Ordered) {
		return nil, false, nil
	}
	if env.InFrame() && n.Access != nil && n.Access.Index != n.Rel.PrimaryKey { // seeks are its cost, and a row scan opens faster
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
	if t.HasSummaries() && t.SummariesWith(n.Attrs) == 0 { // a row scan is cheaper: it reads vectors only after its filter
		return nil, false, nil
	}
	units, err := s.units(ctx, t)
	if err != nil {
		return nil, false, err
	}
	c := &columnScan{scan: scan{s: s, t: t, n: n, units: units}}
	c.reader = c.readerOf(func(int) bool { return true })
	return c, true, c.open(ctx, env)
}

// columnScan is a scan that returns column batches. It runs on the statement's own goroutine; see
// docs/internals/sql.md.
type columnScan struct {
	scan
	reader *types.ColumnReader
	stored storage.Values // stored rows of the current batch

	late   *types.ColumnReader // reads the deferred columns; nil before Defer
	values types.Keeper
}

var _ exec.StagedColumns = (*columnScan)(nil)

// readerOf returns a reader that decodes the scan's columns that wanted selects.
func (c *columnScan) readerOf(wanted func(column int) bool) *types.ColumnReader {
	into := slices.Repeat([]int{-1}, len(c.t.Types))
	for i, a := range c.n.Attrs {
		if wanted(i) {
			into[a] = i
		}
	}
	return types.NewColumnReader(c.t.Types, into)
}

// Defer excludes the columns that late selects from Next; Complete decodes them on demand.
func (c *columnScan) Defer(late func(column int) bool) {
	c.reader, c.late = c.readerOf(func(i int) bool { return !late(i) }), c.readerOf(late)
}

// Complete decodes the columns that Defer excluded, for the given rows of the batch.
func (c *columnScan) Complete(b *exec.Batch, rows []int32) error {
	return c.late.ReadSome(b.Cols, c.stored.Bytes, c.stored.Ends, rows, c.t.Missing)
}

// Keep copies the variable-length values of the given rows out of the scan's buffer, so that they outlive the
// batch.
func (c *columnScan) Keep(b *exec.Batch, rows []int32) {
	for i := range b.Cols {
		if column := &b.Cols[i]; column.Kind == types.KindRecord {
			for _, row := range rows {
				column.Values[row] = c.values.Keep(column.Values[row])
			}
		}
	}
}

// Next decodes the next rows into b, and returns io.EOF after the last.
func (c *columnScan) Next(ctx context.Context, b *exec.Batch) error {
	if b.Cols == nil {
		b.Cols = make([]types.Column, len(c.n.Attrs))
	}
	rows := &c.stored
	if err := c.readBatch(ctx, rows); err != nil {
		return sqlError(err)
	}
	for i, a := range c.n.Attrs {
		b.Cols[i].Reset(types.ColumnKind(c.t.Types[a]), len(rows.Ends))
	}
	if err := c.reader.ReadAll(b.Cols, rows.Bytes, rows.Ends, c.t.Missing); err != nil {
		return err
	}
	b.N = len(rows.Ends)
	c.count.rows.Add(int64(b.N))
	if c.late == nil && c.reader.Points() { // the batch's values, and results derived from them, still point into the buffer
		rows.Bytes = make([]byte, 0, len(rows.Bytes)+len(rows.Bytes)/8)
	}
	if err := cmp.Or(c.s.r.checkRestart(), c.s.checkUnitsOwned(c.units)); err != nil {
		return err
	}
	if b.N == 0 {
		return io.EOF
	}
	return nil
}

// readBatch fills rows with the next batch of stored rows. It leaves rows empty at the end of the scan.
func (c *columnScan) readBatch(ctx context.Context, rows *storage.Values) error {
	rows.Reset()
	if c.byIndex != nil {
		return c.readBatchByLookup(ctx, rows)
	}
	for len(rows.Ends) < exec.ColumnBatch && !rows.Full() && len(c.ranges) > 0 {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if !c.iterator(ctx).Gather(rows, exec.ColumnBatch-len(rows.Ends), c.ranges[0].wanted) {
			if err := c.nextRange(); err != nil {
				return err
			}
		}
	}
	return nil
}

// readBatchByLookup fills rows with the stored rows that the next index entries point to.
func (c *columnScan) readBatchByLookup(ctx context.Context, rows *storage.Values) error {
	for len(rows.Ends) < exec.ColumnBatch && !rows.Full() {
		entry, err := c.nextStored(ctx)
		if err != nil || entry == nil {
			return err
		}
		key, owned, err := c.lookup.rowKey(&c.scan, entry.Key)
		if err != nil {
			return err
		}
		if !owned {
			continue
		}
		value, err := c.lookup.get(&c.scan, key, entry.Key)
		if err != nil {
			return err
		}
		if value != nil {
			rows.Append(value)
		}
	}
	return nil
}
