package ha

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/internal/retry"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/rpc"
	"github.com/heliosdb/helios/wal"
)

// windowBytes bounds what is sent to a standby and not yet in its log.
var windowBytes = threshold.Of[wal.LSN]("ha.windowBytes", 16<<20, 16<<10, 256<<10)

// sender is the primary's end of one stream. It reads the log as it is
// appended, before it is on the primary's own disk, so that both syncs overlap.
//
// Threads: hear takes hellos and acks, say answers and beats, pump sends
// records and announce the commit LSN from the moment the logs were matched. The
// gRPC handler waits for the last three, Run for all.
type sender struct {
	node *Node
	*stream
	wire  grpc.BidiStreamingServer[rpc.StandbyMessage, rpc.PrimaryMessage]
	write struct { // what the standby has in its log
		syncutil.Mutex
		lsn   wal.LSN
		moved chan struct{}
	}
	taken   atomic.Uint64 // LSN up to which the pump has read the log, noted before it reads the commit LSN
	crowded atomic.Bool   // since announce has looked last
	turn    chan struct{} // holds a token during a Send, which may wait for the standby's window
	pump    sync.WaitGroup
}

// serveStream serves one standby; see the Replication service.
func (n *Node) serveStream(wire grpc.BidiStreamingServer[rpc.StandbyMessage, rpc.PrimaryMessage]) error {
	first, err := wire.Recv()
	if err != nil {
		return err
	}
	if err := n.check(first.GetFence()); err != nil {
		return err
	}
	if !n.enter() {
		return status.Error(codes.Unavailable, "the node stops")
	}
	defer n.threads.Done()
	if first.GetHello() == nil {
		return status.Error(codes.InvalidArgument, "a stream begins with a hello")
	}
	ctx, cancel := context.WithCancel(wire.Context())
	defer cancel()
	s := &sender{node: n, stream: n.openStream(first.GetHello().GetNode(), cancel), wire: wire, turn: make(chan struct{}, 1)}
	s.write.moved = make(chan struct{})
	defer n.endStream(s.stream)
	defer n.opts.Applier.HoldSnapshot(s.peer, 0)
	defer s.pump.Wait()
	defer cancel()
	signal(n.nudged)
	s.hello(first)
	s.pump.Go(func() { s.say(ctx) })
	n.threads.Go(s.hear) // ends when this returns
	<-ctx.Done()
	return status.Error(codes.Canceled, "stream ended")
}

// check refuses what belongs to another cluster or shard.
func (n *Node) check(f *rpc.Fence) error {
	if f.GetCluster() != n.opts.Cluster || f.GetShard() != uint32(n.opts.Shard) {
		return status.Errorf(codes.FailedPrecondition, "this is shard %d of cluster %s, not shard %d of %s",
			n.opts.Shard, n.opts.Cluster, f.GetShard(), f.GetCluster())
	}
	return nil
}

// hear takes what the standby says, until it hangs up or the handler returns.
func (s *sender) hear() {
	defer s.cancel()
	for {
		m, err := s.wire.Recv()
		if err == io.EOF {
			s.node.post(left{s.peer, s.id})
		}
		if err != nil || s.node.check(m.GetFence()) != nil {
			return
		}
		if m.GetHello() != nil {
			s.hello(m)
		} else if m.GetAck() != nil {
			s.ack(m)
		}
	}
}

// hello asks the log what the core needs to compare the two.
func (s *sender) hello(m *rpc.StandbyMessage) {
	h, log := m.GetHello(), s.node.opts.Log
	flush := wal.LSN(h.GetFlush())
	chain, known := log.ChainAt(flush)
	var err error
	if !known { // no record begins there, or the log cannot be read, which proves nothing
		_, err = log.BaseAt(flush)
	}
	s.node.post(helloReceived{
		peer: s.peer, stream: s.id, term: m.GetFence().GetTerm(), address: h.GetAddress(),
		member:  Member{Node: h.GetNode(), Incarnation: h.GetIncarnation(), Class: Mode(h.GetSyncClass())},
		history: termStarts(h.GetHistory()), flush: flush, end: log.End(),
		same: known && chain == h.GetChain(), differs: known && chain != h.GetChain() || errors.Is(err, wal.ErrBoundary), kept: flush >= log.Start(), cascade: h.GetCascade(),
	})
}

func (s *sender) ack(m *rpc.StandbyMessage) {
	a := m.GetAck()
	s.write.Lock()
	if lsn := wal.LSN(a.GetWrite()); lsn > s.write.lsn {
		s.write.lsn = lsn
		close(s.write.moved)
		s.write.moved = make(chan struct{})
	}
	s.write.Unlock()
	s.node.metrics.beatReceived()
	s.node.opts.Applier.HoldSnapshot(s.peer, a.GetOldestSnapshot())
	s.node.post(ackReceived{
		peer: s.peer, stream: s.id, term: m.GetFence().GetTerm(),
		write: wal.LSN(a.GetWrite()), flush: wal.LSN(a.GetFlush()), apply: wal.LSN(a.GetApply()), vow: time.Duration(a.GetClock()),
	})
	if a.GetAskClosed() {
		s.node.AskClosed() // if this node is a standby itself
		s.tell(sendHeartbeat{})
	}
}

// say sends answers and heartbeats, and starts the pump.
func (s *sender) say(ctx context.Context) {
	defer s.cancel()
	term := uint32(0) // of the stream, once matched
	for {
		t, err := s.next(ctx)
		if err != nil {
			return
		}
		if t.reply != nil {
			err = s.put(&rpc.PrimaryMessage{Fence: s.node.fence(t.reply.term), Body: &rpc.PrimaryMessage_HelloReply{HelloReply: &rpc.HelloReply{
				Verdict: rpc.HelloReply_Verdict(t.reply.verdict), Lsn: uint64(t.reply.lsn),
			}}})
		}
		if t.start != nil && err == nil {
			term = t.start.term
			from := *t.start
			s.pump.Go(func() { s.run(ctx, from) })
			s.pump.Go(func() { s.announce(ctx) })
		}
		if t.beat && err == nil && term != 0 {
			beat := s.node.heartbeat()
			beat.Clock, beat.Failsafe = int64(t.vow), t.vow > 0
			err = s.put(&rpc.PrimaryMessage{Fence: s.node.fence(term), Body: &rpc.PrimaryMessage_Heartbeat{Heartbeat: beat}})
			s.node.metrics.beatSent()
		}
		if err != nil {
			return
		}
	}
}

// A stream is crowded when crowd records have left at once within the last lull.
const (
	crowd = 3
	lull  = 5 * time.Millisecond
)

// announce tells of each commit at once, unless the stream is crowded. Then records tell of those
// before them, and the last are told of after a lull: a message and its answer for each group cost
// a fifth of replication. A reader that needs more asks for it (AskClosed).
func (s *sender) announce(ctx context.Context) {
	for {
		select {
		case <-s.moved:
		case <-ctx.Done():
			return
		}
		if !s.hasMore() {
			s.tell(sendHeartbeat{})
		}
		for s.crowded.Swap(false) {
			if retry.Sleep(ctx, lull) != nil {
				return
			}
		}
	}
}

// hasMore tells whether the log has records that the pump has yet to send: the commit LSN goes
// with them.
func (s *sender) hasMore() bool { return wal.LSN(s.taken.Load()) < s.node.opts.Log.End() }

func (n *Node) heartbeat() *rpc.Heartbeat {
	closed, at, horizon := n.opts.Applier.Closed()
	commit, safe := n.gate.commits()
	return &rpc.Heartbeat{
		End: uint64(n.opts.Log.End()), Commit: uint64(commit), ReplicatedCommit: uint64(safe),
		Closed: closed, ClosedLsn: uint64(at), Horizon: horizon, SentMs: time.Now().UnixMilli(),
		Retain: n.retain.Load(),
	}
}

func (s *sender) put(m *rpc.PrimaryMessage) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return s.wire.Send(m)
	case <-s.wire.Context().Done():
		return s.wire.Context().Err()
	}
}

// run is the pump: records as they are in the log, in batches, as far as the
// window allows.
func (s *sender) run(ctx context.Context, from startSending) {
	defer s.cancel()
	if err := s.runFrom(ctx, from); err != nil && ctx.Err() == nil && !errors.Is(err, io.EOF) {
		s.node.log.Warn("stream ends", "standby", s.peer, "err", err)
	}
}

func (s *sender) runFrom(ctx context.Context, from startSending) (err error) {
	reader, err := s.node.opts.Log.ReadFrom(from.from)
	if err != nil {
		return fmt.Errorf("ha: read the log: %w", err)
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	s.write.Lock()
	s.write.lsn = from.from
	s.write.Unlock()
	s.taken.Store(uint64(from.from))
	for {
		lsn, records, err := reader.NextBytes(ctx, rpc.MaxBatchBytes)
		if err != nil {
			return err
		}
		end := lsn + wal.LSN(len(records))
		if err := s.room(ctx, lsn); err != nil {
			return err
		}
		s.taken.Store(uint64(end))
		s.node.postQuietly(sent{s.peer, s.id, end}) // ahead of every ack of it
		commit, safe := s.node.gate.commits()
		err = s.put(&rpc.PrimaryMessage{Fence: s.node.fence(from.term), Body: &rpc.PrimaryMessage_Append{Append: &rpc.Append{
			Prev: uint64(lsn), Records: records, Commit: uint64(commit), ReplicatedCommit: uint64(safe), SentMs: time.Now().UnixMilli(),
		}}})
		if err != nil {
			return err
		}
		if s.node.metrics.replicated(records, time.Now()) >= crowd {
			s.crowded.Store(true)
		}
	}
}

// room waits until what was sent up to lsn lies within the window.
func (s *sender) room(ctx context.Context, lsn wal.LSN) error {
	for {
		s.write.Lock()
		have, moved := s.write.lsn, s.write.moved
		s.write.Unlock()
		if lsn < have+windowBytes {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func termStarts(history []*rpc.TermStart) []wal.TermStart {
	terms := make([]wal.TermStart, len(history))
	for i, t := range history {
		terms[i] = wal.TermStart{Term: t.GetTerm(), LSN: wal.LSN(t.GetStart())}
	}
	return terms
}

func wireTerms(terms []wal.TermStart) []*rpc.TermStart {
	history := make([]*rpc.TermStart, len(terms))
	for i, t := range terms {
		history[i] = &rpc.TermStart{Term: t.Term, Start: uint64(t.LSN)}
	}
	return history
}
