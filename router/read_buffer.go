package router

import (
	"context"
	"errors"
	"io"

	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/types"
)

// keepRows reads all rows of a statement that writes or locks: it has done its work then, and
// cannot simply run again.
func keepRows(ctx context.Context, rows exec.Rows, memory exec.Memory) (exec.Rows, error) {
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

// heldRows gives rows that were read ahead, then the rest.
type heldRows struct {
	batches [][]types.Row
	rest    exec.Rows
	ended   bool
}

// holdRows reads all rows, or with limit 0 the first batch: nothing is released before
// the shards have had their say. Over the limit it gives errTooBig.
func holdRows(ctx context.Context, rows exec.Rows, limit int) (*heldRows, error) {
	h := &heldRows{rest: rows}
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
		h.batches = append(h.batches, append([]types.Row(nil), batch...))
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
		h.batches = h.batches[1:]
		return batch, nil
	}
	if h.ended {
		return nil, io.EOF
	}
	batch, err := h.rest.Next(ctx)
	switch {
	case err == nil || err == io.EOF:
		return batch, err
	case judge(err) == noPrimary: // too late to wait for another
		return batch, serialization(err, "a shard became unavailable")
	}
	return batch, public(err)
}

func (h *heldRows) Close() error { return h.rest.Close() }
