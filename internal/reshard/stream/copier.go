package stream

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/copystatus"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/shard"
)

// copier is one running copy on its target. It first opens the tail, the stream of the source's log, which fixes
// the log position and the prepared transactions from which changes are sent. It then fetches the existing versions
// over parallel streams, and finally applies the tail until it is stopped.
type copier struct {
	target *Target
	from   cluster.ShardID
	units  []placement.Unit
	term   uint32 // the target's term when the copy began
	cancel context.CancelFunc
	done   chan struct{}

	keys        map[string]struct{} // if not nil, collects the fetched keys; requires a single stream
	rows, bytes atomic.Int64
	horizon     atomic.Uint64 // the greatest that the source has sent with its rows
	progress    progress
	state       atomic.Value // a copystatus.State
	cause       string       // set before the state becomes Failed
	unreachable time.Time    // since when the source has been unavailable; only run's goroutine uses it
}

// sourceTimeout is how long a copy waits for its source to have a reachable primary again.
const sourceTimeout = time.Minute

// run copies the units and follows the source's log. If the source becomes unavailable during the
// fetch, run starts over. If that happens while it follows, run fails: the source's new primary may
// lack changes that the copy has applied.
func (c *copier) run(ctx context.Context, streams int) error {
	for {
		err := c.attempt(ctx, streams)
		if c.state.Load() != copystatus.Copying || status.Code(err) != codes.Unavailable {
			return err
		}
		if c.unreachable.IsZero() {
			c.unreachable = time.Now()
		}
		if time.Since(c.unreachable) > sourceTimeout || retry.Sleep(ctx, 200*time.Millisecond) != nil {
			return err
		}
	}
}

// attempt runs the copy from the beginning, over a new connection.
func (c *copier) attempt(ctx context.Context, streams int) error {
	// The source may have deleted rows of an earlier copy, and collected their tombstones since.
	if err := c.target.o.Shard.DropUnits(ctx, c.units); err != nil {
		return fmt.Errorf("drop an earlier copy: %w", err)
	}
	conn, fence, err := c.target.dial(c.from)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client := rpc.NewReshardClient(conn)
	// The tail is not read during the fetch. gRPC flow control bounds what it buffers here.
	tail, err := client.Tail(ctx, &rpc.TailRequest{Fence: fence, Moving: movingOf(c.units)})
	if err != nil {
		return err
	}
	begin, err := tail.Recv()
	if err != nil {
		return err
	}
	c.unreachable = time.Time{}
	c.rows.Store(0)
	c.bytes.Store(0)
	grids, events, err := shard.MoveGrids{Shard: c.target.o.Shard}.ToCopy(c.units)
	if err != nil {
		return err
	}
	pieces := piecesOfGrids(grids, streams)
	release, err := shard.AdoptLists(ctx, c.target.o.Shard, c.units, rangeReader{client, fence}.read)
	if err == nil {
		err = c.fetch(ctx, client, fence, append(pieces, piecesOfRanges(events)...), streams)
	}
	if release(); err != nil {
		return err
	}
	if err := c.keepHorizon(ctx); err != nil {
		return err
	}
	c.progress.add(begin.GetEnd(), c.target.o.Shard.Log().End())
	c.state.Store(copystatus.Following)
	return c.follow(ctx, tail, cancel)
}

// keepHorizon makes the target refuse the snapshots that the fetched versions cannot answer.
func (c *copier) keepHorizon(ctx context.Context) error {
	t := c.target
	select {
	case t.raising <- struct{}{}:
		defer func() { <-t.raising }()
		return shard.CopiedHistory{Shard: t.o.Shard}.Raise(ctx, hlc.Timestamp(c.horizon.Load()))
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// fetch copies pieces over parallel streams. Each stream keeps receiving while its previous
// record is logged.
func (c *copier) fetch(ctx context.Context, client rpc.ReshardClient, fence *rpc.Fence, pieces []piece, streams int) error {
	work := make(chan piece)
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(work)
		for _, r := range pieces {
			select {
			case work <- r:
			case <-running.Done():
				return running.Err()
			}
		}
		return nil
	})
	limit := &c.target.throttle
	if len(c.units) == 0 { // the catalog, which is copied under a lock
		limit = throttle.New(0)
	}
	for range streams {
		queue := make(chan batch)
		g.Go(func() error {
			defer close(queue)
			out := &recordCutter{queue: queue, limit: limit}
			for r := range work {
				if err := c.fetchRange(running, client, fence, r, out); err != nil {
					return err
				}
			}
			return out.flush(running)
		})
		g.Go(func() error {
			for x := range queue {
				if err := c.ingest(running, x); err != nil {
					return fmt.Errorf("copy a key range: %w", err)
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// fetchRange copies one piece, and after an error resumes with the last key that it received. It
// does not retry if the source is unavailable, because the tail has then ended too.
func (c *copier) fetchRange(ctx context.Context, client rpc.ReshardClient, fence *rpc.Fence, r piece, out *recordCutter) error {
	var history historyBuffer
	for tries := 0; ; tries++ {
		last, err := c.fetchStream(ctx, client, fence, r, &history, out)
		if err == nil && last {
			return nil
		}
		if tries > 20 || ctx.Err() != nil || status.Code(err) == codes.Unavailable {
			return fmt.Errorf("copy a key range: %w", cmp.Or(err, io.ErrUnexpectedEOF))
		}
		if err := retry.Sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

// fetchStream makes one Copy call, and reports whether it received the last chunk of the range.
func (c *copier) fetchStream(ctx context.Context, client rpc.ReshardClient, fence *rpc.Fence, r piece, history *historyBuffer, out *recordCutter) (last bool, err error) {
	stream, err := client.Copy(r.context(ctx), &rpc.CopyRequest{
		Fence: fence, Range: &rpc.KeyRange{Start: r.keys[0], End: r.keys[1]}, ResumeAfter: history.resume(),
	})
	if err != nil {
		return false, err
	}
	for {
		chunk, err := stream.Recv()
		if err == io.EOF {
			return last, nil
		}
		if err != nil {
			return false, err
		}
		x, err := decodeChunk(chunk.GetChunk())
		if err != nil {
			return false, err
		}
		for seen := c.horizon.Load(); seen < chunk.GetSnapshot(); seen = c.horizon.Load() {
			c.horizon.CompareAndSwap(seen, chunk.GetSnapshot())
		}
		if c.keys != nil {
			for _, v := range x.versions {
				c.keys[string(v.Key)] = struct{}{}
			}
		}
		if err := out.add(ctx, history.reorder(x, chunk.GetLast())); err != nil {
			return false, err
		}
		last = chunk.GetLast()
	}
}

// batch holds received versions that are not logged yet: from key ranges, or from the tail.
type batch struct {
	versions []storage.Version
	bytes    int
	end      uint64 // for the tail, the source LSN up to which the batch is complete
}

// add appends a version, and counts its size in a chunk.
func (x *batch) add(v storage.Version) {
	x.versions, x.bytes = append(x.versions, v), x.bytes+chunkSize(v)
}

func chunkSize(v storage.Version) int { return len(v.Key) + record.VersionHeadBytes + len(v.Value) }

// cut removes and returns the first versions of x, at least one, that fit into size bytes.
func (x *batch) cut(size int) (head batch) {
	n := 0
	for ; n < len(x.versions) && (n == 0 || head.bytes+chunkSize(x.versions[n]) <= size); n++ {
		head.bytes += chunkSize(x.versions[n])
	}
	head.versions = x.versions[:n:n]
	x.versions, x.bytes = x.versions[n:], x.bytes-head.bytes
	return head
}

// batchBytes is the size up to which batches are merged into one log record.
var batchBytes = threshold.Of("stream.batchBytes", 1<<20, 1<<10, 32<<10)

// fetchBytes is the size of a log record of fetched rows, unless a rate limit makes it smaller. It exceeds
// batchBytes because the store writes the vectors of a record of more than 1 MiB as a sorted table, which bypasses
// the memtable and its compactions.
var fetchBytes = threshold.Of("stream.fetchBytes", 3<<20, 2<<10, 64<<10)

// decodeChunk decodes the versions of a chunk. They point into the chunk.
func decodeChunk(chunk *rpc.Chunk) (x batch, err error) {
	pairs, err := chunk.All()
	if err != nil {
		return x, err
	}
	x.versions = make([]storage.Version, 0, chunk.GetCount())
	for k, b := range pairs {
		v, err := record.DecodeVersion(k, b)
		if err != nil {
			return x, err
		}
		x.add(v)
	}
	return x, nil
}

// ingest logs a batch and adds it to the counters.
func (c *copier) ingest(ctx context.Context, x batch) error {
	if err := c.target.o.Shard.Ingest(ctx, x.versions); err != nil {
		return err
	}
	c.rows.Add(int64(len(x.versions)))
	c.bytes.Add(int64(x.bytes))
	return nil
}

// recordCutter divides the rows of one stream into log records, at the target's rate limit. It fills each record,
// even across key ranges, up to the size that the limiter allows. Larger records would delay clients, whose commits
// wait for all earlier records.
type recordCutter struct {
	queue   chan<- batch
	limit   *throttle.Limiter
	pending batch
}

// add takes fetched rows, and queues the records that they complete. The stream receives nothing meanwhile, which
// slows the source too.
func (r *recordCutter) add(ctx context.Context, x batch) error {
	r.pending.versions, r.pending.bytes = append(r.pending.versions, x.versions...), r.pending.bytes+x.bytes
	for r.pending.bytes >= r.limit.Batch(fetchBytes) {
		if err := r.send(ctx); err != nil {
			return err
		}
	}
	return nil
}

// flush queues the remaining rows.
func (r *recordCutter) flush(ctx context.Context) (err error) {
	for err == nil && len(r.pending.versions) > 0 {
		err = r.send(ctx)
	}
	return err
}

func (r *recordCutter) send(ctx context.Context) error {
	part := r.pending.cut(r.limit.Batch(fetchBytes))
	if err := r.limit.Pay(ctx, part.bytes); err != nil {
		return err
	}
	select {
	case r.queue <- part:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// follow applies the tail until ctx ends or an error occurs. It logs everything received so far as
// one record, because each record waits for the standby. closeTail must unblock tail.Recv.
func (c *copier) follow(ctx context.Context, tail grpc.ServerStreamingClient[rpc.TailRecord], closeTail func()) error {
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, closeTail)()
	queue := make(chan batch, 1)
	g.Go(func() error { return receive(ctx, tail, queue) })
	g.Go(func() error {
		for {
			select {
			case x := <-queue:
				if err := c.ingest(ctx, x); err != nil {
					return err
				}
				c.progress.add(x.end, c.target.o.Shard.Log().End())
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	})
	return g.Wait()
}

// receive decodes the records of the tail into queue.
func receive(ctx context.Context, tail grpc.ServerStreamingClient[rpc.TailRecord], queue chan batch) error {
	for {
		rec, err := tail.Recv()
		if err != nil {
			return err
		}
		x, err := decodeChunk(rpc.NewChunk(rec.GetPayload(), int(rec.GetType()), nil))
		if err != nil {
			return err
		}
		x.end = rec.GetEnd()
		if err := enqueue(ctx, queue, x, batchBytes); err != nil {
			return err
		}
	}
}

// enqueue puts x in queue, merged with the batch that is waiting there, if any. If the two together would exceed
// size bytes, it waits for that batch to be taken instead. queue must have capacity one and no other sender.
func enqueue(ctx context.Context, queue chan batch, x batch, size int) error {
	select {
	case old := <-queue:
		if old.bytes+x.bytes > size {
			queue <- old
			break
		}
		x.versions, x.bytes = append(old.versions, x.versions...), old.bytes+x.bytes
	default:
	}
	select {
	case queue <- x:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
