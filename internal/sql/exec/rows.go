package exec

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/types"
)

// batchSize is how many rows an operator aims to give at once; fewer when their values take
// more than batchBytes.
const (
	batchSize  = 512
	batchBytes = 1 << 20
	largeValue = 64 << 10 // is counted even if it only passes
)

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

// SliceRows streams rows that are already in memory.
func SliceRows(rows []types.Row) Rows { return sliceRows(rows) }

func sliceRows(rows []types.Row) *memoryRows { return &memoryRows{rows: rows} }

type memoryRows struct{ rows []types.Row }

func (r *memoryRows) Next(ctx context.Context) ([]types.Row, error) {
	if err := interrupted(ctx); err != nil {
		return nil, err
	}
	if len(r.rows) == 0 {
		return nil, io.EOF
	}
	n := min(batchSize, len(r.rows))
	batch := r.rows[:n:n]
	r.rows = r.rows[n:]
	return batch, nil
}

func (r *memoryRows) Close() error {
	r.rows = nil
	return nil
}

// interrupted tells, as 57014, that the statement was cancelled.
func interrupted(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		message := "canceling statement due to user request"
		if errors.Is(err, context.DeadlineExceeded) {
			message = "canceling statement due to statement timeout"
		}
		if cause := types.AsError(context.Cause(ctx)); cause.Code != "XX000" {
			return cause
		}
		return &types.Error{Code: "57014", Message: message, Cause: err}
	}
	return nil
}

// pipe is an operator that makes each batch from one batch of its input. It skips
// batches that become empty.
type pipe struct {
	input Rows
	each  func(ctx context.Context, batch []types.Row) ([]types.Row, error)
	also  func() error // frees what the operator holds; nil for nothing
}

func (p *pipe) Next(ctx context.Context) ([]types.Row, error) {
	for {
		if err := interrupted(ctx); err != nil {
			return nil, err
		}
		in, err := p.input.Next(ctx)
		if err != nil {
			return nil, err
		}
		out, err := p.each(ctx, in)
		if err != nil {
			return nil, err
		}
		if len(out) > 0 {
			return out, nil
		}
	}
}

func (p *pipe) Close() error { return freeing(p.input.Close(), p.also) }

// freeing ends an operator's Close.
func freeing(err error, also func() error) error {
	if also == nil {
		return err
	}
	return errors.Join(err, also())
}

// deferred is an operator that reads all its input before the first row: made, on the
// first Next, by start.
type deferred struct {
	start  func(ctx context.Context) (Rows, error)
	inputs []Rows
	also   func() error
	rows   Rows
}

func (d *deferred) Next(ctx context.Context) ([]types.Row, error) {
	if d.rows == nil {
		rows, err := d.start(ctx)
		if err != nil {
			return nil, err
		}
		d.rows = rows
	}
	return d.rows.Next(ctx)
}

// Close closes the inputs once. What start has made may have closed them, too: if each operator
// passed both on, a chain of joins would take twice as long with each of them.
func (d *deferred) Close() error {
	var errs []error
	if d.rows != nil {
		errs = append(errs, d.rows.Close())
	}
	for _, in := range d.inputs {
		errs = append(errs, in.Close())
	}
	d.inputs = nil
	return freeing(errors.Join(errs...), d.also)
}

// feed is an operator that is a small program: step gives rows through emit, a part of
// its work each time, until it says done.
type feed struct {
	step  func(ctx context.Context, emit func(types.Row)) (done bool, err error)
	whole bool // gives all rows at once
	// pause, if set, reports that the next step is costly: the rows at hand are returned first.
	pause  func() bool
	inputs []Rows
	also   func() error
	out    []types.Row
	done   bool
}

func (f *feed) Next(ctx context.Context) ([]types.Row, error) {
	f.out = f.out[:0]
	size := int64(0)
	for !f.done && len(f.out) < batchSize && (size < batchBytes || f.whole) {
		if err := interrupted(ctx); err != nil {
			return nil, err
		}
		from := len(f.out)
		done, err := f.step(ctx, func(r types.Row) { f.out = append(f.out, r) })
		for _, row := range f.out[from:] {
			for _, v := range row {
				size += types.Footprint(v)
			}
		}
		if err != nil {
			return nil, err
		}
		if f.done = done; f.pause != nil && len(f.out) > 0 && f.pause() {
			break
		}
	}
	if len(f.out) == 0 {
		return nil, io.EOF
	}
	return f.out, nil
}

func (f *feed) Close() error {
	f.done = true
	var errs []error
	for _, in := range f.inputs {
		errs = append(errs, in.Close())
	}
	f.inputs = nil
	return freeing(errors.Join(errs...), f.also)
}

// cursor reads a stream row by row.
type cursor struct {
	rows  Rows
	batch []types.Row
}

// next gives the next row; ok is false at the end.
func (c *cursor) next(ctx context.Context) (row types.Row, ok bool, err error) {
	if row, ok, err = c.peek(ctx); ok {
		c.batch = c.batch[1:]
	}
	return row, ok, err
}

// peek is next, but leaves the row at the head of the batch.
func (c *cursor) peek(ctx context.Context) (row types.Row, ok bool, err error) {
	for len(c.batch) == 0 {
		c.batch, err = c.rows.Next(ctx)
		if err == io.EOF {
			return nil, false, nil
		}
		if err != nil {
			return nil, false, err
		}
	}
	return c.batch[0], true, nil
}

var eof = io.EOF

func isEOF(err error) bool { return err == io.EOF }

// closing closes a stream after an error (or none) and keeps both errors.
func closing(err error, rows Rows) error {
	if e := rows.Close(); e != nil {
		return errors.Join(err, e)
	}
	return err
}

// oneByOne gives a stream in batches of one row, read only when asked for.
type oneByOne struct{ cursor }

func (o *oneByOne) Next(ctx context.Context) ([]types.Row, error) {
	row, ok, err := o.next(ctx)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, io.EOF
	}
	return []types.Row{row}, nil
}

func (o *oneByOne) Close() error { return o.rows.Close() }

// ReadAll reads a stream to its end and closes it.
func ReadAll(ctx context.Context, rows Rows) (out []types.Row, err error) {
	defer func() { err = errors.Join(err, rows.Close()) }()
	for {
		batch, err := rows.Next(ctx)
		if isEOF(err) {
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		out = append(out, batch...)
	}
}

// Chain gives the rows of several streams one after the other.
func Chain(inputs ...Rows) Rows { return &chain{inputs: inputs} }

// chain gives the rows of one stream after those of another.
type chain struct{ inputs []Rows }

func (c *chain) Next(ctx context.Context) ([]types.Row, error) {
	for len(c.inputs) > 0 {
		batch, err := c.inputs[0].Next(ctx)
		if !isEOF(err) {
			return batch, err
		}
		if err := c.inputs[0].Close(); err != nil {
			return nil, err
		}
		c.inputs = slices.Delete(c.inputs, 0, 1)
	}
	return nil, eof
}

func (c *chain) Close() error {
	var err error
	for _, in := range c.inputs {
		err = closing(err, in)
	}
	return err
}
