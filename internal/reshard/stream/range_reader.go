package stream

import (
	"context"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// rangeReader reads small key ranges of a source for the target's own use, such as the lists of its
// vector indexes. Nothing of them is logged or counted.
type rangeReader struct {
	client rpc.ReshardClient
	fence  *rpc.Fence
}

// rangesAtOnce is the number of ranges that a rangeReader has in flight, since each costs a round trip.
var rangesAtOnce = threshold.Of("stream.rangesAtOnce", 16, 1, 4)

// read calls each for the versions in the ranges, one at a time and in key order within a range.
func (r rangeReader) read(ctx context.Context, ranges [][2][]byte, each func(storage.Version)) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(rangesAtOnce)
	var turn sync.Mutex
	for _, keys := range ranges {
		g.Go(func() error {
			return r.readRange(ctx, keys, func(x batch) {
				turn.Lock()
				defer turn.Unlock()
				for _, v := range x.versions {
					each(v)
				}
			})
		})
	}
	return g.Wait()
}

func (r rangeReader) readRange(ctx context.Context, keys [2][]byte, take func(batch)) error {
	stream, err := r.client.Copy(ctx, &rpc.CopyRequest{Fence: r.fence, Range: &rpc.KeyRange{Start: keys[0], End: keys[1]}})
	if err != nil {
		return err
	}
	for {
		chunk, err := stream.Recv()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		x, err := decodeChunk(chunk.GetChunk())
		if err != nil {
			return err
		}
		take(x)
	}
}
