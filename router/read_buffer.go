package router

import (
	"context"
	"errors"
	"io"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/workmem"
	"github.com/heliosdb/helios/types"
)

// spoolRows reads all rows into a spool, closes rows, and returns an iterator over the spool. A statement that
// writes or locks thus does all its work before the client sees a row, after which it could not be retried.
func spoolRows(ctx context.Context, rows exec.Rows, memory exec.Memory) (exec.Rows, error) {
	all := exec.NewSpool(memory)
	for {
		batch, err := rows.Next(ctx)
		if err == io.EOF {
			return all.Batches(), rows.Close()
		}
		if err == nil {
			err = all.Add(batch...)
		}
		if err != nil {
			return nil, errors.Join(err, rows.Close(), all.Close())
		}
	}
}

// heldRows yields the batches that holdRows has buffered, and then the remaining rows.
type heldRows struct {
	batches [][]types.Row
	further workmem.Overflow
	rest    exec.Rows // nil if it has ended, and is closed
	ended   bool
}

// holdRows buffers all rows or, with limit 0, the first batch, so that the client sees none while a shard may
// still ask for a retry. It returns errTooBig beyond limit bytes.
func holdRows(ctx context.Context, rows exec.Rows, limit int) (_ *heldRows, err error) {
	h := &heldRows{rest: rows}
	defer func() {
		if err != nil {
			h.further.Close()
		}
	}()
	size := int64(0)
	for {
		batch, err := rows.Next(ctx)
		if err == io.EOF {
			h.ended = true
			return h, nil
		}
		if err != nil {
			return nil, err
		}
		if size <= workmem.FreeBytes {
			h.batches = append(h.batches, append([]types.Row(nil), batch...))
		} else if err := h.further.Add(ctx, batch); err != nil {
			return nil, err
		}
		if limit == 0 {
			return h, nil
		}
		if size += rowsBytes(batch); size > int64(limit) {
			return nil, errTooBig
		}
	}
}

func (h *heldRows) Next(ctx context.Context) ([]types.Row, error) {
	if len(h.batches) > 0 {
		batch := h.batches[0]
		h.batches[0], h.batches = nil, h.batches[1:]
		return batch, nil
	}
	if batch, err := h.further.Next(ctx); len(batch) > 0 || err != nil {
		return batch, err
	}
	if h.ended {
		return nil, io.EOF
	}
	batch, err := h.rest.Next(ctx)
	switch {
	case err == nil || err == io.EOF:
		return batch, err
	case classify(err) == noPrimary: // too late to wait for a new primary
		return batch, serialization(err, "a shard became unavailable")
	}
	return batch, clientError(err)
}

func (h *heldRows) Close() error {
	if h.further.Close(); h.rest == nil {
		return nil
	}
	return h.rest.Close()
}
