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

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/wal"
)

// windowBytes limits the bytes that were sent to a standby and are not yet in its log.
var windowBytes = threshold.Of[wal.LSN]("ha.windowBytes", 16<<20, 16<<10, 256<<10)

// sender is the primary's end of one stream. It reads records as they are appended, before they are on the
// primary's disk, so that the two syncs overlap.
//
// readLoop receives hellos and acks, and writeLoop sends replies and heartbeats. Once a hello has shown that the
// standby's log is a prefix of this node's, two more goroutines start: sendRecords, which sends the log, and
// announce, which sends new commit LSNs. The gRPC handler waits for all of them except readLoop; Node.Run waits for
// that too.
type sender struct {
	node *Node
	*stream
	wire  grpc.BidiStreamingServer[rpc.StandbyMessage, rpc.PrimaryMessage]
	write struct { // the end of the standby's log
		syncutil.Mutex
		lsn   wal.LSN
		moved chan struct{}
	}
	readUpTo  atomic.Uint64 // how far sendRecords has read the log; stored before it reads the commit LSN
	busy      atomic.Bool   // streamPace has found the stream busy since announce last checked
	sendToken chan struct{} // holds a token during a Send, which may wait for the standby's window
	workers   sync.WaitGroup
}

// serveStream serves one standby's stream until it ends.
func (n *Node) serveStream(wire grpc.BidiStreamingServer[rpc.StandbyMessage, rpc.PrimaryMessage]) error {
	first, err := wire.Recv()
	if err != nil {
		return err
	}
	if err := n.checkFence(first.GetFence()); err != nil {
		return err
	}
	if !n.trackHandler() {
		return status.Error(codes.Unavailable, "the node stops")
	}
	defer n.threads.Done()
	if first.GetHello() == nil {
		return status.Error(codes.InvalidArgument, "a stream begins with a hello")
	}
	ctx, cancel := context.WithCancel(wire.Context())
	defer cancel()
	s := &sender{node: n, stream: n.openStream(first.GetHello().GetNode(), cancel), wire: wire, sendToken: make(chan struct{}, 1)}
	s.write.moved = make(chan struct{})
	defer n.endStream(s.stream)
	defer n.opts.Applier.HoldSnapshot(s.peer, 0)
	defer s.workers.Wait()
	defer cancel()
	signal(n.endBackoff)
	s.hello(first)
	s.workers.Go(func() { s.writeLoop(ctx) })
	n.threads.Go(s.readLoop) // ends when the handler returns
	<-ctx.Done()
	return status.Error(codes.Canceled, "stream ended")
}

// checkFence returns an error if a message belongs to another cluster or shard.
func (n *Node) checkFence(f *rpc.Fence) error {
	if f.GetCluster() != n.opts.Cluster || f.GetShard() != uint32(n.opts.Shard) {
		return status.Errorf(codes.FailedPrecondition, "this is shard %d of cluster %s, not shard %d of %s",
			n.opts.Shard, n.opts.Cluster, f.GetShard(), f.GetCluster())
	}
	return nil
}

// readLoop receives the standby's messages, until it disconnects or the handler returns.
func (s *sender) readLoop() {
	defer s.cancel()
	for {
		m, err := s.wire.Recv()
		if err == io.EOF {
			s.node.post(standbyLeft{s.peer, s.id})
		}
		if err != nil || s.node.checkFence(m.GetFence()) != nil {
			return
		}
		if m.GetHello() != nil {
			s.hello(m)
		} else if m.GetAck() != nil {
			s.ack(m)
		}
	}
}

// hello compares the standby's hash chain with the local log, and posts the hello with the result.
func (s *sender) hello(m *rpc.StandbyMessage) {
	h, log := m.GetHello(), s.node.opts.Log
	flush := wal.LSN(h.GetFlush())
	chain, known := log.ChainAt(flush)
	var err error
	if !known { // either no record begins there, or the log is unreadable, which proves nothing
		_, err = log.BaseAt(flush)
	}
	s.node.post(helloReceived{
		peer: s.peer, stream: s.id, term: m.GetFence().GetTerm(), address: h.GetAddress(),
		member:  Member{Node: h.GetNode(), Incarnation: h.GetIncarnation(), Class: Mode(h.GetSyncClass())},
		history: termStarts(h.GetHistory()), flush: flush, end: log.End(),
		same: known && chain == h.GetChain(), differs: known && chain != h.GetChain() || errors.Is(err, wal.ErrBoundary),
		retained: s.node.canSendLog(flush), cascade: h.GetCascade(),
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
		write: wal.LSN(a.GetWrite()), flush: wal.LSN(a.GetFlush()), apply: wal.LSN(a.GetApply()), failsafe: time.Duration(a.GetClock()),
	})
	if a.GetAskClosed() {
		s.node.AskClosed() // forwards the request if this node is a standby
		s.enqueue(sendHeartbeat{})
	}
}

// writeLoop sends replies and heartbeats, and starts sendRecords and announce once the logs are matched.
func (s *sender) writeLoop(ctx context.Context) {
	defer s.cancel()
	term := uint32(0) // the stream's term, once the logs are matched
	for {
		t, err := s.next(ctx)
		if err != nil {
			return
		}
		if t.reply != nil {
			err = s.send(&rpc.PrimaryMessage{Fence: s.node.fence(t.reply.term), Body: &rpc.PrimaryMessage_HelloReply{HelloReply: &rpc.HelloReply{
				Verdict: rpc.HelloReply_Verdict(t.reply.verdict), Lsn: uint64(t.reply.lsn),
			}}})
		}
		if t.start != nil && err == nil {
			term = t.start.term
			from := *t.start
			s.workers.Go(func() { s.sendRecords(ctx, from) })
			s.workers.Go(func() { s.announce(ctx) })
		}
		if t.beat && err == nil && term != 0 {
			beat := s.node.heartbeat()
			beat.Clock, beat.Failsafe = int64(t.failsafe), t.failsafe > 0
			err = s.send(&rpc.PrimaryMessage{Fence: s.node.fence(term), Body: &rpc.PrimaryMessage_Heartbeat{Heartbeat: beat}})
			s.node.metrics.beatSent()
		}
		if err != nil {
			return
		}
	}
}

// A stream is busy for busyInterval after it has sent a batch of at least busyRecords records, or any batch while its
// streamPace has busyScore.
const (
	busyRecords  = 3
	busyScore    = 8
	busyInterval = 5 * time.Millisecond
)

// streamPace notices clients that commit beside one another in quick succession, even if their groups are small, as
// they are when few clients spread over several shards. A lone client never scores.
type streamPace struct {
	last  time.Time // of the last batch
	score int       // each busyInterval without a batch halves it
}

// note counts a batch, and reports whether it makes the stream busy. overtakes says that an earlier one is not committed yet.
func (p *streamPace) note(records int, overtakes bool, now time.Time) bool {
	p.score >>= min(now.Sub(p.last)/busyInterval, busyScore)
	p.last = now
	if records > 1 || overtakes {
		p.score = min(p.score+2, 2*busyScore)
	} else {
		p.score = max(p.score-1, 0)
	}
	return records >= busyRecords || p.score >= busyScore
}

// announce queues a heartbeat whenever the commit LSN advances, unless unsent records will carry the LSN. While the
// stream is busy it does so at most once per busyInterval, since each batch of records carries the commit LSN
// anyway: a heartbeat and its ack for every group commit would cost a fifth of replication's work. A reader on the
// standby that cannot wait calls AskClosed.
func (s *sender) announce(ctx context.Context) {
	for {
		select {
		case <-s.moved:
		case <-ctx.Done():
			return
		}
		if !s.hasMore() {
			s.enqueue(sendHeartbeat{})
		}
		for s.busy.Swap(false) {
			if retry.Sleep(ctx, busyInterval) != nil {
				return
			}
		}
	}
}

// hasMore reports whether the log has unsent records, which will carry the commit LSN.
func (s *sender) hasMore() bool { return wal.LSN(s.readUpTo.Load()) < s.node.opts.Log.End() }

func (n *Node) heartbeat() *rpc.Heartbeat {
	closed, at, horizon := n.opts.Applier.Closed()
	commit, safe := n.gate.commits()
	return &rpc.Heartbeat{
		End: uint64(n.opts.Log.End()), Commit: uint64(commit), ReplicatedCommit: uint64(safe),
		Closed: closed, ClosedLsn: uint64(at), Horizon: horizon, SentMs: time.Now().UnixMilli(),
		Retain: n.retain.Load(),
	}
}

func (s *sender) send(m *rpc.PrimaryMessage) error {
	select {
	case s.sendToken <- struct{}{}:
		defer func() { <-s.sendToken }()
		return s.wire.Send(m)
	case <-s.wire.Context().Done():
		return s.wire.Context().Err()
	}
}

// sendRecords sends the log in batches, as fast as the window allows.
func (s *sender) sendRecords(ctx context.Context, from startSending) {
	defer s.cancel()
	if err := s.sendRecordsFrom(ctx, from); err != nil && ctx.Err() == nil && !errors.Is(err, io.EOF) {
		s.node.log.Warn("stream ends", "standby", s.peer, "err", err)
	}
}

func (s *sender) sendRecordsFrom(ctx context.Context, from startSending) (err error) {
	reader, err := s.node.opts.Log.ReadFrom(from.from)
	if err != nil {
		return fmt.Errorf("ha: read the log: %w", err)
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	s.write.Lock()
	s.write.lsn = from.from
	s.write.Unlock()
	s.readUpTo.Store(uint64(from.from))
	var pace streamPace
	for {
		lsn, records, err := reader.NextBytes(ctx, rpc.MaxBatchBytes)
		if err != nil {
			return err
		}
		end := lsn + wal.LSN(len(records))
		if err := s.awaitWindow(ctx, lsn); err != nil {
			return err
		}
		s.readUpTo.Store(uint64(end))
		s.node.postQuietly(sent{s.peer, s.id, end}) // precedes every ack of these records
		commit, safe := s.node.gate.commits()
		err = s.send(&rpc.PrimaryMessage{Fence: s.node.fence(from.term), Body: &rpc.PrimaryMessage_Append{Append: &rpc.Append{
			Prev: uint64(lsn), Records: records, Commit: uint64(commit), ReplicatedCommit: uint64(safe), SentMs: time.Now().UnixMilli(),
		}}})
		if err != nil {
			return err
		}
		now := time.Now()
		if pace.note(s.node.metrics.replicated(records, now), commit < lsn, now) {
			s.busy.Store(true)
		}
	}
}

// awaitWindow waits until the standby's log ends less than windowBytes before lsn.
func (s *sender) awaitWindow(ctx context.Context, lsn wal.LSN) error {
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
