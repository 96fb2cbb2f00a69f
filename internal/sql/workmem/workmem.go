// Package workmem charges a statement's work outside its operators, such as samples, index builds and results that are
// held back, to the memory of running statements. The session passes its access to that memory in the context.
package workmem

import (
	"context"
	"io"
	"math"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

type memoryKey struct{}

// NewContext returns a context whose work is charged to a session's memory.
func NewContext(ctx context.Context, m exec.Memory) context.Context {
	return context.WithValue(ctx, memoryKey{}, m)
}

// From returns the memory of a context. Without one, nothing is charged.
func From(ctx context.Context) exec.Memory {
	m, _ := ctx.Value(memoryKey{}).(exec.Memory)
	return m
}

// Overflow holds the rows of a result that exceed what a connection may buffer without a charge. They stay in memory until
// the share of running statements is nearly full, and then go to a file. Rows are added first, and then read once. The zero
// value is empty.
type Overflow struct {
	spool *exec.Spool
	rows  exec.Rows
}

// FreeBytes is how much of a result its holder keeps itself, before it uses an Overflow.
var FreeBytes = threshold.Of[int64]("workmem.freeBytes", 128<<10, 256, 8<<10)

// Add appends rows, but does not keep their slice.
func (o *Overflow) Add(ctx context.Context, rows []types.Row) error {
	if o.spool == nil {
		m := From(ctx)
		m.Operator = math.MaxInt64
		o.spool = exec.NewSpool(m)
	}
	return o.spool.Add(rows...)
}

// Next returns the next rows, or none after the last. It then frees the memory.
func (o *Overflow) Next(ctx context.Context) ([]types.Row, error) {
	if o.spool == nil {
		return nil, nil
	}
	if o.rows == nil {
		o.rows = o.spool.Read()
	}
	batch, err := o.rows.Next(ctx)
	if err == io.EOF {
		o.Close()
		return nil, nil
	}
	return batch, err
}

// Close drops the rows. It may be repeated.
func (o *Overflow) Close() {
	if o.spool != nil {
		_ = o.spool.Close() // it only removes a temporary file
		*o = Overflow{}
	}
}

// Growing is the charge of a buffer that is usually small, and at most of a known size, such as a sorter's.
type Growing struct {
	Most int64

	memory  exec.Memory
	charged int64
}

// Grow waits for the buffer's whole size, once it has more than FreeBytes. It asks for at most half of the share.
func (g *Growing) Grow(ctx context.Context, bytes int64) error {
	if bytes <= FreeBytes || g.charged > 0 {
		return nil
	}
	m, wanted := From(ctx), g.Most
	if m.Work != nil && m.Work.Limit() > 0 {
		wanted = min(wanted, m.Work.Limit()/2)
	}
	err := m.Reserve(wanted)
	if err == nil {
		g.memory, g.charged = m, wanted
	}
	return err
}

// Release returns the memory.
func (g *Growing) Release() {
	_ = g.memory.Reserve(-g.charged) // returning memory cannot fail
	g.charged = 0
}
