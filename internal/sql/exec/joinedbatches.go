package exec

import (
	"context"

	"github.com/heliosdb/helios/types"
)

// BulkSource is a Source for which each call of Insert costs a round trip.
type BulkSource interface {
	// InsertRows returns how many rows a call should have, if that many are at hand.
	InsertRows() int
}

// joinedBytes is the size from which a joined batch gets no more rows.
const joinedBytes = 1 << 20

// joinedBatches joins the batches of its input, such as the few rows of each shard, into larger ones. An error
// of the input comes after the rows before it.
type joinedBatches struct {
	in   Rows
	most int
	out  []types.Row
	err  error
}

func (j *joinedBatches) Next(ctx context.Context) ([]types.Row, error) {
	j.out = j.out[:0]
	for size := int64(0); j.err == nil && len(j.out)+batchSize <= max(j.most, batchSize) && size < joinedBytes; {
		var batch []types.Row
		if batch, j.err = j.in.Next(ctx); j.err != nil {
			break
		}
		j.out = append(j.out, batch...)
		for _, row := range batch {
			size += RowSize(row)
		}
	}
	if len(j.out) == 0 {
		return nil, j.err
	}
	return j.out, nil
}

func (j *joinedBatches) Close() error { return j.in.Close() }
