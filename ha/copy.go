package ha

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/rpc"
	"github.com/heliosdb/helios/wal"
)

// BaseCopy tells how far a base copy to a standby is, or how the last one ended.
type BaseCopy struct {
	Node         string
	State        string // copying, done, failed
	Total, Done  uint64 // bytes on this node's disk, about: of the state, and up to where the copy is
	Sent         uint64 // bytes of keys and values that the standby did not have
	Began, Ended time.Time
}

// baseCopying is a BaseCopy as it is kept.
type baseCopying struct {
	BaseCopy
	reached []byte    // up to here the standby has what this node has
	moved   time.Time // when it last got on
}

// copySender is the giving end of a base copy: the Taker of an Export. It is used by the
// gRPC handler alone.
type copySender struct {
	node   *Node
	to     string
	term   uint32
	wire   grpc.BidiStreamingServer[rpc.BaseCopyRequest, rpc.BaseCopyChunk]
	packed []byte
	last   []byte
	count  int
}

// BaseCopy sends the shard's state at one LSN.
func (s *service) BaseCopy(wire grpc.BidiStreamingServer[rpc.BaseCopyRequest, rpc.BaseCopyChunk]) error {
	n := s.node
	first, err := wire.Recv()
	if err != nil {
		return err
	}
	if err := n.check(first.GetFence()); err != nil {
		return err
	}
	if !n.LeaseValid() && !n.relays() {
		return status.Error(codes.FailedPrecondition, "not primary")
	}
	c := &copySender{node: n, to: first.GetNode(), term: n.Term(), wire: wire}
	n.noteSent(c.to, func(b *baseCopying) {
		*b = baseCopying{BaseCopy: BaseCopy{Node: c.to, State: "copying", Began: time.Now()}}
	})
	err = n.opts.Applier.Export(wire.Context(), c.begin, c.has, c)
	if err == nil {
		err = c.flush(true)
	}
	n.noteSent(c.to, func(b *baseCopying) {
		b.Ended, b.State = time.Now(), "done"
		if err != nil {
			b.State = "failed"
		}
	})
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	return nil
}

func (c *copySender) begin(at wal.LSN) error {
	base, err := c.node.opts.Log.BaseAt(at)
	if err != nil {
		return err
	}
	return c.wire.Send(&rpc.BaseCopyChunk{
		Fence: c.node.fence(c.term), Lsn: uint64(base.LSN), History: wireTerms(base.Terms), Chain: base.Chain, Prev: base.Prev,
	})
}

// has returns the next part that the standby has.
func (c *copySender) has() (Part, error) {
	m, err := c.wire.Recv()
	if err != nil {
		return Part{}, fmt.Errorf("ha: what %s has: %w", c.to, err)
	}
	p := Part{End: m.GetPart().GetEnd(), Bytes: m.GetPart().GetBytes()}
	if copy(p.Sum[:], m.GetPart().GetSum()) != len(p.Sum) {
		return Part{}, fmt.Errorf("ha: %s sends a part without its sum", c.to)
	}
	return p, nil
}

func (c *copySender) Part(end []byte, same bool) error {
	if err := c.flush(false); err != nil {
		return err
	}
	if same && len(end) > 0 {
		c.node.noteSent(c.to, func(b *baseCopying) { b.reached = slices.Clone(end) })
	}
	return c.wire.Send(&rpc.BaseCopyChunk{Fence: c.node.fence(c.term), Part: &rpc.BaseCopyPart{End: end, Same: same}})
}

func (c *copySender) Put(key, value []byte) error {
	c.packed = rpc.AppendEntry(c.packed, key, value)
	c.last = append(c.last[:0:0], key...)
	if c.count++; len(c.packed) < rpc.MaxBatchBytes {
		return nil
	}
	return c.flush(false)
}

// flush sends the pairs that have gathered.
func (c *copySender) flush(end bool) error {
	if c.count == 0 && !end {
		return nil
	}
	m := &rpc.BaseCopyChunk{Fence: c.node.fence(c.term), Chunk: rpc.NewChunk(c.packed, c.count, c.last), Last: end}
	if err := c.wire.Send(m); err != nil {
		return err
	}
	c.node.noteSent(c.to, func(b *baseCopying) {
		b.Sent += uint64(len(c.packed))
		if c.count > 0 {
			b.reached = c.last
		}
	})
	c.packed, c.count = nil, 0
	return nil
}

func (n *Node) noteSent(to string, change func(*baseCopying)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.copies[to] == nil {
		n.mu.copies[to] = &baseCopying{}
	}
	change(n.mu.copies[to])
	n.mu.copies[to].moved = time.Now()
}

// copies reports whether a base copy to a standby is under way, and gets on as the standby expects;
// n.mu is held.
func (n *Node) copies(to string) bool {
	c := n.mu.copies[to]
	return c != nil && c.State == "copying" && time.Since(c.moved) < copyPatience*n.opts.Rules.Profile.TTL
}

// BaseCopies lists the last base copy to each standby since this node's start, by name.
func (n *Node) BaseCopies() []BaseCopy {
	n.mu.Lock()
	copies := make([]baseCopying, 0, len(n.mu.copies))
	for _, c := range n.mu.copies {
		copies = append(copies, *c)
	}
	n.mu.Unlock()
	all := make([]BaseCopy, len(copies))
	for i, c := range copies {
		all[i] = c.BaseCopy
		all[i].Total = n.opts.Applier.SizeUpTo(nil)
		switch {
		case c.State == "done":
			all[i].Done = all[i].Total
		case len(c.reached) > 0:
			all[i].Done = min(n.opts.Applier.SizeUpTo(c.reached), all[i].Total)
		}
	}
	slices.SortFunc(all, func(a, b BaseCopy) int { return compareNames(a.Node, b.Node) })
	return all
}

// copyPatience is for how many lives of a lease a copy waits for its next message. A primary that
// hangs ends no connection; one that works sends much more often, since it tells of each small part.
const copyPatience = 5

// copyFrom replaces log and state by a copy of the primary's.
func (n *Node) copyFrom(ctx context.Context, node string) {
	base, err := n.fetchCopy(ctx, node)
	if n.ctx.Err() != nil {
		return
	}
	if errors.Is(err, ErrHalfway) {
		n.fail(err)
		return
	}
	if err == nil {
		n.gate.advance(base.LSN, 0)
	}
	n.post(baseCopied{peer: node, lsn: base.LSN, terms: base.Terms, err: err})
}

// fetchCopy puts a copy in place. A crash on the way leaves either the old
// state and log, or the new state and a note of where its log begins.
func (n *Node) fetchCopy(ctx context.Context, node string) (base wal.Base, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	conn, err := n.dial(n.leader(ctx, node))
	if err != nil {
		return base, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	wire, err := rpc.NewReplicationClient(conn).BaseCopy(ctx)
	if err != nil {
		return base, err
	}
	if err := wire.Send(&rpc.BaseCopyRequest{Fence: n.fence(0), Node: n.opts.Rules.Node}); err != nil && !errors.Is(err, io.EOF) {
		return base, err // with EOF, Recv says what is wrong
	}
	c := &copyReceiver{wire: wire, stop: stop, patience: copyPatience * n.opts.Rules.Profile.TTL}
	first, err := c.next()
	if err != nil {
		return base, err
	}
	if err := n.check(first.GetFence()); err != nil {
		return base, err
	}
	base = wal.Base{LSN: wal.LSN(first.GetLsn()), Prev: first.GetPrev(), Chain: first.GetChain(), Terms: termStarts(first.GetHistory())}
	// At the same LSN a restart could not tell the copy from what is here; a relay's may be older.
	lease := n.Lease()
	primary := node == lease.Holder && first.GetFence().GetTerm() == lease.Term
	if at := n.opts.Applier.Applied(); base.LSN == at || base.LSN < at && !primary {
		return base, fmt.Errorf("ha: the copy is at %v, this node at %v; a later one will do", base.LSN, at)
	}
	if err := n.noteCopy(&base); err != nil {
		return base, err
	}
	switch err := n.opts.Applier.Import(ctx, base.LSN, c.run); {
	case errors.Is(err, ErrHalfway): // the next start needs the note
		return base, err
	case err != nil:
		return base, errors.Join(err, n.noteCopy(nil))
	}
	n.log.Info("base backup complete", "primary", node, "lsn", base.LSN, "bytes", c.bytes, "parts", c.parts, "parts_kept", c.kept)
	if err := n.opts.Log.Reset(base); err != nil {
		return base, fmt.Errorf("%w: begin the log: %w", ErrHalfway, err)
	}
	return base, n.noteCopy(nil)
}

func (n *Node) noteCopy(base *wal.Base) error {
	return n.remember(func(id *identity) {
		id.Copy = base
		if base != nil {
			id.Commit = min(id.Commit, base.LSN)
		}
	})
}

// copyReceiver is the taking end of a base copy.
type copyReceiver struct {
	wire     grpc.BidiStreamingClient[rpc.BaseCopyRequest, rpc.BaseCopyChunk]
	stop     func()
	patience time.Duration // with a message
	bytes    int           // that came
	parts    int
	kept     int // parts that were here
}

// run says what is here and takes what comes, both at once.
func (c *copyReceiver) run(has func(give func(Part) error) error, to Taker) error {
	said := make(chan error, 1)
	go func() {
		err := has(func(p Part) error {
			return c.wire.Send(&rpc.BaseCopyRequest{Part: &rpc.BaseCopyPart{End: p.End, Bytes: p.Bytes, Sum: p.Sum[:]}})
		})
		if err != nil {
			c.stop()
		}
		said <- err
	}()
	err := c.take(to)
	if err != nil {
		c.stop()
	}
	return errors.Join(err, <-said)
}

// next waits for a message, but not for ever.
func (c *copyReceiver) next() (*rpc.BaseCopyChunk, error) {
	silent := time.AfterFunc(c.patience, c.stop)
	m, err := c.wire.Recv()
	if !silent.Stop() && err != nil {
		err = fmt.Errorf("no data received for %v: %w", c.patience, err)
	}
	return m, err
}

// take gives to the taker what comes, or says why it broke off.
func (c *copyReceiver) take(to Taker) error {
	for {
		m, err := c.next()
		if err != nil {
			return fmt.Errorf("ha: base backup interrupted: %w", err)
		}
		if p := m.GetPart(); p != nil {
			c.parts++
			if p.GetSame() {
				c.kept++
			}
			if err := to.Part(p.GetEnd(), p.GetSame()); err != nil {
				return err
			}
			continue
		}
		c.bytes += len(m.GetChunk().GetEntries())
		pairs, err := m.GetChunk().All()
		if err != nil {
			return err
		}
		for key, value := range pairs {
			if err := to.Put(key, value); err != nil {
				return err
			}
		}
		if m.GetLast() {
			return nil
		}
	}
}
