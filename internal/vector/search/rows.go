package search

import (
	"context"
	"errors"
	"io"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// A batch of rows ends at either size.
var (
	batchRows  = threshold.Of("search.batchRows", 256, 4, 64)
	batchBytes = threshold.Of("search.batchBytes", 1<<20, 1<<10, 32<<10)
)

// Rows returns the rows of a search in batches: first those that it holds, and then those that its overlay streams.
type Rows struct {
	rows    []types.Row // not yet returned
	overlay *overlay    // may be nil
	memory  *memory
}

// Next returns the next batch, or io.EOF.
func (r *Rows) Next(ctx context.Context) (_ []types.Row, err error) {
	if len(r.rows) == 0 && r.overlay != nil {
		if r.rows, err = r.overlay.next(ctx); err != nil {
			return nil, err
		}
	}
	if len(r.rows) == 0 {
		return nil, io.EOF
	}
	n := min(batchRows, len(r.rows))
	batch := r.rows[:n:n]
	r.rows = r.rows[n:]
	return batch, nil
}

// Close releases the rows' memory and their readers.
func (r *Rows) Close() error {
	r.rows = nil
	r.memory.release()
	if r.overlay == nil {
		return nil
	}
	return r.overlay.close()
}

// memory is what a search has charged to its statement.
type memory struct {
	env  *exec.Env
	held int64
}

var errMemory = errors.New("a search holds too many rows")

// charge adds the memory of rows. If that fails and they are large, it returns errMemory. If even a few rows do not fit, a
// scan would not help, and it returns the statement's error.
func (m *memory) charge(bytes int64) error {
	m.held += bytes
	err := m.env.Grow(bytes)
	if err != nil && m.held > int64(batchBytes) {
		return errMemory
	}
	return err
}

// reserve charges memory that the search can do without, and reports whether the statement has it.
func (m *memory) reserve(bytes int64) bool {
	if m.env.Grow(bytes) != nil {
		m.env.Grow(-bytes) // releasing memory never fails
		return false
	}
	m.held += bytes
	return true
}

func (m *memory) release() {
	m.env.Grow(-m.held)
	m.held = 0
}

// interruption returns the reason why a statement was cancelled, or nil.
func interruption(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// streamSteps counts the rows that a stream reads.
type streamSteps uint

// bulkSteps is the number of rows from which a stream is bulk work.
var bulkSteps = threshold.Of[uint]("search.bulkSteps", 16<<10, 16, 256)

// add counts a row. Once per batch it reports a long stream as bulk work, and looks for a cancellation.
func (n *streamSteps) add(ctx context.Context) error {
	if *n++; uint(*n)%uint(batchRows) != 1 {
		return nil
	}
	if uint(*n) > bulkSteps {
		throttle.NoteBulk()
	}
	return interruption(ctx)
}
