package ha

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/wal"
)

// followerState is the state of a standby's connection, as pg_replication_primary shows it.
type followerState struct {
	peer        Peer
	state       string // disconnected, connecting, connected, streaming, or error if the peer refuses
	connectedAt time.Time
	heard       time.Time
	end         wal.LSN // of the primary's log
	established bool    // some stream has been established before
	reconnects  uint64
	retain      wal.LSN // the primary retains its log from this LSN; 0: not reported yet
}

// retarget sets the node that the follower follows. An empty name disconnects it.
func (n *Node) retarget(node string) {
	for {
		select {
		case n.targets <- node:
			return
		default:
		}
		select {
		case <-n.targets: // drop the older target
		default:
		}
	}
}

// follower keeps a stream open to the node that the core has chosen. It makes the first attempt at once, also
// after a working stream has broken, and later ones with growing backoff. A new target, or a hello from
// another node, ends the backoff.
func (n *Node) follower() {
	target, attempt := "", 0
	for {
		if target == "" || n.leaving.Load() {
			n.setFollower(func(f *followerState) {
				*f = followerState{state: "disconnected", heard: f.heard, established: f.established, reconnects: f.reconnects, retain: f.retain}
			})
			select {
			case target = <-n.targets:
				attempt = 0
				continue
			case <-n.ctx.Done():
				return
			}
		}
		attempt++
		select {
		case <-n.endBackoff: // a signal from before this attempt must not end the backoff after it
		default:
		}
		began := time.Now()
		next, established := n.followOnce(target, attempt)
		if established && time.Since(began) > time.Second {
			attempt = 0
		}
		if next == nil {
			next = n.waitBackoff(attempt)
		}
		if n.ctx.Err() != nil {
			return
		}
		if next != nil {
			target, attempt = *next, 0
		}
	}
}

// waitBackoff pauses after the given number of failed attempts to connect. If the core chooses another node to
// follow meanwhile, it returns that node's name at once, and otherwise nil.
func (n *Node) waitBackoff(attempt int) *string {
	if attempt == 0 {
		return nil
	}
	backoff := n.opts.Backoff[min(attempt, len(n.opts.Backoff))-1]
	backoff += time.Duration((rand.Float64()*2 - 1) * 0.1 * float64(backoff))
	select {
	case next := <-n.targets:
		return &next
	case <-n.endBackoff:
	case <-n.opts.Reconnect:
	case <-time.After(backoff):
	case <-n.ctx.Done():
	}
	return nil
}

// followOnce runs one stream until it breaks or the target changes. It returns the new target, if any, and
// whether streaming was established.
func (n *Node) followOnce(target string, attempt int) (next *string, established bool) {
	peer := n.locatePrimary(n.ctx, target)
	n.log.Info(fmt.Sprintf("Attempting reconnection to primary (attempt %d)...", attempt), "primary", target, "address", peer.Address)
	n.setFollower(func(f *followerState) {
		if f.peer.Node != peer.Node {
			f.end = 0
		}
		f.peer, f.state = peer, "connecting"
	})
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	done, refused := make(chan error, 1), false
	n.threads.Go(func() {
		var err error
		established, refused, err = n.receive(ctx, peer)
		done <- err
	})
	var err error
	select {
	case err = <-done:
	case to := <-n.targets:
		next = &to
		cancel()
		err = <-done
	}
	if next == nil && n.ctx.Err() == nil {
		n.log.Info("stream to primary ended", "primary", target, "err", err)
		if remote, ok := errors.AsType[statusError](err); ok && remote.GRPCStatus().Code() == codes.Unauthenticated && !n.denied {
			n.denied = true
			n.log.Warn("the primary rejects this node", "primary", target, "address", peer.Address, "why", remote.GRPCStatus().Message())
		}
	}
	n.setFollower(func(f *followerState) {
		f.state, f.connectedAt = "disconnected", time.Time{}
		if refused && next == nil {
			f.state = "error"
		}
	})
	return next, established
}

// statusError is an error with a gRPC status, such as one that the peer returned.
type statusError interface {
	error
	GRPCStatus() *status.Status
}

// receiver is the standby's end of a stream. readLoop receives records and heartbeats, and writeLoop sends
// hellos and acks.
type receiver struct {
	node *Node
	*stream
	wire        grpc.BidiStreamingClient[rpc.StandbyMessage, rpc.PrimaryMessage]
	answered    bool
	established bool
	skew        skewMeter
}

// receive runs a stream until it ends. It reports whether streaming was established, or whether the peer
// refused it.
func (n *Node) receive(ctx context.Context, peer Peer) (established, refused bool, err error) {
	conn, err := n.dial(peer)
	if err != nil {
		return false, false, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wire, err := rpc.NewReplicationClient(conn).Stream(ctx)
	if err != nil {
		return false, false, err
	}
	r := &receiver{node: n, stream: n.openStream(peer.Node, cancel), wire: wire}
	defer n.endStream(r.stream)
	n.log.Info("Connected to primary, starting streaming...", "primary", peer.Node)
	n.setFollower(func(f *followerState) { f.state, f.connectedAt, f.heard = "connected", time.Now(), time.Now() })
	sendErr := make(chan error, 1)
	go func() { sendErr <- r.writeLoop(ctx) }()
	n.post(connected{peer.Node, r.id})
	err = r.readLoop()
	cancel()
	return r.established, !r.established && (r.answered || isPeerError(err)), errors.Join(err, ignoreCanceled(<-sendErr))
}

// isPeerError reports whether a stream's error came from the peer, not from the network or a cancellation.
func isPeerError(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.Canceled, codes.DeadlineExceeded:
		return false
	}
	return true
}

func ignoreCanceled(err error) error {
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// dial connects to a node of the shard.
func (n *Node) dial(peer Peer) (*grpc.ClientConn, error) {
	if peer.Address == "" {
		return nil, fmt.Errorf("ha: no address of %s is known", peer.Node)
	}
	options := append([]grpc.DialOption{grpc.WithDefaultCallOptions(
		grpc.MaxCallRecvMsgSize(rpc.MaxMessageBytes), grpc.MaxCallSendMsgSize(rpc.MaxMessageBytes))}, n.opts.Dial...)
	return grpc.NewClient("passthrough:///"+peer.Address, options...)
}

func (r *receiver) readLoop() error {
	for {
		m, err := r.wire.Recv()
		if err != nil {
			return err
		}
		r.answered = true
		if err := r.node.checkFence(m.GetFence()); err != nil {
			return err
		}
		r.handle(m)
	}
}

func (r *receiver) handle(m *rpc.PrimaryMessage) {
	n, term := r.node, m.GetFence().GetTerm()
	n.setFollower(func(f *followerState) {
		f.heard = time.Now()
		if h := m.GetHeartbeat(); h != nil {
			f.retain = wal.LSN(h.GetRetain())
		}
		f.end = max(f.end, wal.LSN(m.GetHeartbeat().GetEnd()), wal.LSN(m.GetAppend().GetPrev())+wal.LSN(len(m.GetAppend().GetRecords())))
	})
	switch body := m.GetBody().(type) {
	case *rpc.PrimaryMessage_HelloReply:
		reply := body.HelloReply
		if reply.GetVerdict() == rpc.HelloReply_OK && !r.established {
			r.established = true
			n.log.Info("Streaming replication established", "primary", r.peer, "lsn", wal.LSN(reply.GetLsn()))
			n.setFollower(func(f *followerState) {
				if f.established {
					f.reconnects++
				}
				f.state, f.established, f.end = "streaming", true, wal.LSN(reply.GetLsn()) // a crash may have shortened its log
			})
		}
		n.post(helloReplied{r.peer, r.id, term, verdict(reply.GetVerdict()), wal.LSN(reply.GetLsn())})
	case *rpc.PrimaryMessage_Append:
		a := body.Append
		r.noteSendTime(a.GetSentMs())
		prev := wal.LSN(a.GetPrev())
		n.post(appendReceived{
			peer: r.peer, stream: r.id, term: term, prev: prev, end: prev + wal.LSN(len(a.GetRecords())), records: a.GetRecords(),
			commit: wal.LSN(a.GetCommit()), safe: wal.LSN(a.GetReplicatedCommit()),
		})
	case *rpc.PrimaryMessage_Heartbeat:
		h := body.Heartbeat
		r.noteSendTime(h.GetSentMs())
		n.metrics.beatReceived()
		n.opts.Applier.SetClosed(h.GetClosed(), wal.LSN(h.GetClosedLsn()), h.GetHorizon())
		n.post(heartbeatReceived{
			peer: r.peer, stream: r.id, term: term, end: wal.LSN(h.GetEnd()),
			commit: wal.LSN(h.GetCommit()), safe: wal.LSN(h.GetReplicatedCommit()), failsafe: time.Duration(h.GetClock()),
		})
	}
}

func (r *receiver) noteSendTime(sentMs int64) {
	if ahead, known := r.skew.sample(time.UnixMilli(sentMs), time.Now()); known {
		was := time.Duration(r.node.metrics.skew.Swap(int64(ahead)))
		if ahead.Abs() > skewMax && was.Abs() <= skewMax {
			r.node.log.Warn("the clock differs from the primary's: check time synchronization on both machines", "primary", r.peer, "ahead", ahead)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.sentMs = sentMs
}

// writeLoop sends hellos and acks.
func (r *receiver) writeLoop(ctx context.Context) error {
	for {
		t, err := r.next(ctx)
		if err != nil {
			return err
		}
		if t.halfClose || r.node.leaving.Load() {
			return r.wire.CloseSend()
		}
		if t.hello {
			err = r.hello(ctx)
		}
		if t.ack != nil && err == nil {
			err = r.ack(*t.ack)
			r.node.metrics.beatSent()
		}
		if err != nil {
			r.cancel()
			return err
		}
	}
}

// hello waits until the whole log is on disk, and describes it to the primary. It also posts the flushed position
// to the core, so that the core judges the reply against the position that was sent.
func (r *receiver) hello(ctx context.Context) error {
	n, log := r.node, r.node.opts.Log
	end := log.End()
	if err := log.WaitFlushed(ctx, end); err != nil {
		return err
	}
	chain, ok := log.ChainAt(end)
	if !ok {
		return fmt.Errorf("ha: no chain hash at %v", end)
	}
	terms := log.Terms()
	n.post(flushed{end, terms})
	n.mu.Lock()
	promised, incarnation := n.mu.core.promise.Term, n.mu.identity.Incarnation
	n.mu.Unlock()
	return r.wire.Send(&rpc.StandbyMessage{Fence: n.fence(promised), Body: &rpc.StandbyMessage_Hello{Hello: &rpc.Hello{
		Node: n.opts.Rules.Node, Address: n.opts.Address, Incarnation: incarnation, SyncClass: string(n.opts.Rules.Class),
		History: wireTerms(terms), Flush: uint64(end), Chain: chain, Cascade: n.opts.Rules.Upstream != "",
	}}})
}

func (r *receiver) ack(a sendAck) error {
	r.mu.Lock()
	sentMs, ask := r.mu.sentMs, r.mu.ask
	r.mu.ask = false
	r.mu.Unlock()
	return r.wire.Send(&rpc.StandbyMessage{Fence: r.node.fence(a.term), Body: &rpc.StandbyMessage_Ack{Ack: &rpc.Ack{
		Write: uint64(a.write), Flush: uint64(a.flush), Apply: uint64(a.apply),
		OldestSnapshot: r.node.opts.Applier.OldestSnapshot(), SentMs: sentMs, AskClosed: ask, Clock: int64(a.failsafe),
	}}})
}

// AskClosed asks the primary to send its closed timestamp at once, because a reader on this standby waits for
// it. It does nothing while no stream is open.
func (n *Node) AskClosed() {
	n.mu.Lock()
	c := n.mu.core
	s := n.mu.streams[c.standby.stream]
	ack := sendAck{term: c.promise.Term, write: c.log.written, flush: c.log.flushed, apply: c.log.applied, failsafe: c.standby.failsafe}
	ok := c.standby.streaming
	n.mu.Unlock()
	if s == nil || !ok {
		return
	}
	s.mu.Lock()
	s.mu.ask = true
	s.mu.Unlock()
	s.enqueue(ack)
}

func (n *Node) setFollower(change func(*followerState)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.mu.follower)
}
