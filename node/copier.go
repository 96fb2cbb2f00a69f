package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/rpc"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/types"
)

// copier is a move's copy under way on its target: one stream notes where the source's log is
// and what is prepared there, N others fetch the versions, then the first one follows the log
// until it is stopped.
type copier struct {
	m      *member
	from   cluster.ShardID
	units  []placement.Unit
	term   uint32 // in which this node leads: what it takes may be gone in another
	cancel context.CancelFunc
	done   chan struct{}

	keys        map[string]struct{} // that one stream has brought; nil: nobody asks
	rows, bytes atomic.Int64
	reached     reached
	state       atomic.Value // string: copying, following, failed
	lost        time.Time    // since when the source has no primary that answers; run's own
}

// copyStatus is what helios.copy_status answers.
type copyStatus struct {
	state       string
	rows, bytes int64
	reached     uint64
}

// copiers are the copies of one node, by job and move.
type copiers struct {
	sync.Mutex
	running map[string]*copier
}

// startCopy begins a copy, or leaves one that is under way alone.
func (m *member) startCopy(key string, units []placement.Unit, from cluster.ShardID, streams int) error {
	term, leading := m.shard.Leading()
	if !leading {
		return types.Errorf("57P03", "this node is not the shard's primary")
	}
	m.copies.Lock()
	defer m.copies.Unlock()
	if c := m.copies.running[key]; c != nil {
		if c.term == term && c.state.Load() != "failed" {
			return nil
		}
		c.cancel()
		<-c.done
	}
	c := &copier{m: m, from: from, units: units, term: term, done: make(chan struct{})}
	c.state.Store("copying")
	var ctx context.Context
	ctx, c.cancel = context.WithCancel(m.ctx)
	m.copies.running[key] = c
	go func() {
		defer close(c.done)
		if err := c.run(ctx, max(1, streams)); err != nil && ctx.Err() == nil {
			m.log.Warn("copy", "move", key, "from", from, "err", err)
			c.state.Store("failed")
		}
	}()
	return nil
}

// stopCopy ends a copy and waits for it.
func (m *member) stopCopy(key string) {
	m.copies.Lock()
	c := m.copies.running[key]
	delete(m.copies.running, key)
	m.copies.Unlock()
	if c != nil {
		c.cancel()
		<-c.done
	}
}

func (m *member) stopCopies() {
	m.copies.Lock()
	keys := make([]string, 0, len(m.copies.running))
	for k := range m.copies.running {
		keys = append(keys, k)
	}
	m.copies.Unlock()
	for _, k := range keys {
		m.stopCopy(k)
	}
}

func (m *member) copyStatus(key string) string {
	m.copies.Lock()
	c := m.copies.running[key]
	m.copies.Unlock()
	if term, leading := m.shard.Leading(); c == nil || !leading || c.term != term {
		return "none 0 0 0"
	}
	return fmt.Sprintf("%s %d %d %d", c.state.Load(), c.rows.Load(), c.bytes.Load(), c.reached.upTo(m.kept()))
}

// copySequences takes over how far sequences have come at a copy's source.
func (m *member) copySequences(ctx context.Context, key, marks string) error {
	if marks == "" {
		return nil
	}
	if err := m.shard.AdoptSequences(ctx, marks); err != nil {
		return err
	}
	m.copies.Lock()
	defer m.copies.Unlock()
	if c := m.copies.running[key]; c != nil {
		c.reached.beside(m.shard.Log().End())
	}
	return nil
}

// copyWait is how long awaitCopy waits.
const copyWait = time.Second

// awaitCopy waits a while until a copy has what the source's log held at end, and gives its status.
func (m *member) awaitCopy(ctx context.Context, key string, end uint64) string {
	ctx, cancel := context.WithTimeout(ctx, copyWait)
	defer cancel()
	for {
		text := m.copyStatus(key)
		s, err := parseCopyStatus(text)
		over := err != nil || s.state == "none" || s.state == "failed"
		if over || s.reached >= end || sleep(ctx, time.Millisecond) != nil {
			return text
		}
	}
}

// sourceWait is how long a copy looks for another primary of the source.
const sourceWait = time.Minute

// run copies and follows. A copy begins anew when the source gets another primary; one that follows
// ends: what it has taken may be gone there.
func (c *copier) run(ctx context.Context, streams int) error {
	for {
		err := c.once(ctx, streams)
		if c.state.Load() != "copying" || status.Code(err) != codes.Unavailable {
			return err
		}
		if c.lost.IsZero() {
			c.lost = time.Now()
		}
		if time.Since(c.lost) > sourceWait || sleep(ctx, 200*time.Millisecond) != nil {
			return err
		}
	}
}

func (c *copier) once(ctx context.Context, streams int) error {
	// What an earlier copy has left may have been removed since at the source, which forgets that.
	if err := c.m.shard.DropUnits(ctx, c.units); err != nil {
		return fmt.Errorf("drop an earlier copy: %w", err)
	}
	conn, fence, err := c.m.dialPrimary(c.from)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client := rpc.NewReshardClient(conn)
	// It waits at the source while the versions are fetched, with no more here than gRPC's window.
	tail, err := client.Tail(ctx, &rpc.TailRequest{Fence: fence, Moving: movingOf(c.units)})
	if err != nil {
		return err
	}
	begin, err := tail.Recv()
	if err != nil {
		return err
	}
	c.lost = time.Time{}
	c.rows.Store(0)
	c.bytes.Store(0)
	if err := c.fetch(ctx, client, fence, c.m.shard.Ranges(c.units), streams); err != nil {
		return err
	}
	c.reached.note(begin.GetEnd(), c.m.shard.Log().End())
	c.state.Store("following")
	return c.follow(ctx, tail, cancel)
}

// dialPrimary connects to the replication port of a shard's primary.
func (m *member) dialPrimary(id cluster.ShardID) (*grpc.ClientConn, *rpc.Fence, error) {
	current := m.current.Load()
	if current == nil {
		return nil, nil, errors.New("no cluster map yet")
	}
	s, _ := current.Shard(id)
	n, ok := s.PrimaryNode()
	if !ok {
		return nil, nil, status.Errorf(codes.Unavailable, "shard %d has no primary", id)
	}
	conn, err := grpc.NewClient("passthrough:///"+n.Native, append(dialOptions(m.o.world),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(rpc.MaxMessageBytes)))...)
	return conn, &rpc.Fence{Cluster: m.o.cluster, Shard: uint32(id)}, err
}

// fetch copies key ranges over parallel streams. Each goes on while what it has brought is logged,
// and what it brings meanwhile, of however many ranges, goes into one record.
func (c *copier) fetch(ctx context.Context, client rpc.ReshardClient, fence *rpc.Fence, ranges [][2][]byte, streams int) error {
	work := make(chan [2][]byte)
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(work)
		for _, r := range ranges {
			select {
			case work <- r:
			case <-running.Done():
				return running.Err()
			}
		}
		return nil
	})
	for range streams {
		arrived := make(chan changes, 1)
		g.Go(func() error {
			defer close(arrived)
			for r := range work {
				if err := c.fetchRange(running, client, fence, r, arrived); err != nil {
					return err
				}
			}
			return nil
		})
		g.Go(func() error {
			for x := range arrived {
				if err := c.take(running, x); err != nil {
					return fmt.Errorf("copy of a range: %w", err)
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// fetchRange copies one range, resuming after the last key that has arrived. It gives up
// when the source is gone: the stream that follows its log has ended with it.
func (c *copier) fetchRange(ctx context.Context, client rpc.ReshardClient, fence *rpc.Fence, r [2][]byte, arrived chan changes) error {
	var after []byte
	for tries := 0; ; tries++ {
		var last bool
		var err error
		after, last, err = c.fetchStream(ctx, client, fence, r, after, arrived)
		if err == nil && last {
			return nil
		}
		if tries > 20 || ctx.Err() != nil || status.Code(err) == codes.Unavailable {
			return fmt.Errorf("copy of a range: %w", err)
		}
		if err := sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
}

func (c *copier) fetchStream(ctx context.Context, client rpc.ReshardClient, fence *rpc.Fence, r [2][]byte, after []byte, arrived chan changes) (reached []byte, last bool, err error) {
	stream, err := client.Copy(ctx, &rpc.CopyRequest{
		Fence: fence, Range: &rpc.KeyRange{Start: r[0], End: r[1]}, ResumeAfter: after,
	})
	if err != nil {
		return after, false, err
	}
	for {
		chunk, err := stream.Recv()
		if err == io.EOF {
			return after, last, nil
		}
		if err != nil {
			return after, false, err
		}
		x, err := changesIn(chunk.GetChunk())
		if err != nil {
			return after, false, err
		}
		if c.keys != nil {
			for _, v := range x.versions {
				c.keys[string(v.Key)] = struct{}{}
			}
		}
		if err := offer(ctx, arrived, x); err != nil {
			return after, false, err
		}
		if k := chunk.GetChunk().GetLastKey(); len(k) > 0 {
			after = slices.Clone(k)
		}
		last = chunk.GetLast()
	}
}

// changes are versions that have arrived: of a range, or what a stretch of the source's log does to
// the units.
type changes struct {
	versions []storage.Version
	bytes    int
	end      uint64 // of the stretch
}

// takeBytes is about how much is taken in one record.
const takeBytes = 1 << 20

// changesIn reads a chunk, into which the versions point.
func changesIn(chunk *rpc.Chunk) (x changes, err error) {
	pairs, err := chunk.All()
	if err != nil {
		return x, err
	}
	x.versions = make([]storage.Version, 0, chunk.GetCount())
	for k, b := range pairs {
		v, err := shard.DecodeVersion(k, b)
		if err != nil {
			return x, err
		}
		x.versions, x.bytes = append(x.versions, v), x.bytes+len(k)+len(b)
	}
	return x, nil
}

// take logs what has arrived, and counts it.
func (c *copier) take(ctx context.Context, x changes) error {
	if err := c.m.shard.Ingest(ctx, x.versions); err != nil {
		return err
	}
	c.rows.Add(int64(len(x.versions)))
	c.bytes.Add(int64(x.bytes))
	return nil
}

// follow takes what the source's log does to the units until the copy is stopped: all that has
// arrived at once, as each record that is logged here waits for the standby. hangUp ends the tail.
func (c *copier) follow(ctx context.Context, tail grpc.ServerStreamingClient[rpc.TailRecord], hangUp func()) error {
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, hangUp)()
	arrived := make(chan changes, 1)
	g.Go(func() error { return receive(ctx, tail, arrived) })
	g.Go(func() error {
		for {
			select {
			case x := <-arrived:
				if err := c.take(ctx, x); err != nil {
					return err
				}
				c.reached.note(x.end, c.m.shard.Log().End())
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	})
	return g.Wait()
}

// receive offers what the tail brings.
func receive(ctx context.Context, tail grpc.ServerStreamingClient[rpc.TailRecord], arrived chan changes) error {
	for {
		rec, err := tail.Recv()
		if err != nil {
			return err
		}
		x, err := changesIn(rpc.NewChunk(rec.GetPayload(), int(rec.GetType()), nil))
		if err != nil {
			return err
		}
		x.end = rec.GetEnd()
		if err := offer(ctx, arrived, x); err != nil {
			return err
		}
	}
}

// offer puts changes to those that have not been taken yet, up to a limit. arrived has room for one,
// and nobody else sends there.
func offer(ctx context.Context, arrived chan changes, x changes) error {
	select {
	case old := <-arrived:
		if old.bytes+x.bytes > takeBytes {
			arrived <- old
			break
		}
		x.versions, x.bytes = append(old.versions, x.versions...), old.bytes+x.bytes
	default:
	}
	select {
	case arrived <- x:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
