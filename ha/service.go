package ha

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/wal"
)

// Register adds this node's services, Replication and Status, to a gRPC server.
func (n *Node) Register(server grpc.ServiceRegistrar) {
	rpc.RegisterReplicationServer(server, &service{node: n})
	rpc.RegisterStatusServer(server, &health{node: n})
}

// service is the Replication service of a node.
type service struct {
	rpc.UnimplementedReplicationServer
	node *Node
}

func (s *service) Stream(wire grpc.BidiStreamingServer[rpc.StandbyMessage, rpc.PrimaryMessage]) error {
	return s.node.serveStream(wire)
}

// Seal passes a candidate's request for a promise to the core, and returns the reply.
func (s *service) Seal(ctx context.Context, req *rpc.SealRequest) (*rpc.SealReply, error) {
	n := s.node
	if err := n.checkFence(req.GetFence()); err != nil {
		return nil, err
	}
	answer := make(chan replyPromise, 1)
	token := n.lastID.Add(1)
	n.mu.Lock()
	n.mu.promises[token] = answer
	n.mu.Unlock()
	n.post(promiseRequested{req.GetCandidate(), req.GetFence().GetTerm(), token})
	select {
	case a := <-answer:
		if a.rewriting {
			return nil, status.Error(codes.Unavailable, "the log is being cut or replaced")
		}
		return &rpc.SealReply{
			Fence: n.fence(a.term), Node: a.elector.Node, Incarnation: a.elector.Incarnation, SyncClass: string(a.elector.Class),
			Position: &rpc.Position{LastTerm: a.elector.Position.LastTerm, Flush: uint64(a.elector.Position.Flush)}, Refused: a.refused,
		}, nil
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	case <-n.ctx.Done():
		return nil, status.Error(codes.Unavailable, "the node stops")
	}
}

// requestPromise asks a peer to promise a term, and posts its reply or the failure.
func (n *Node) requestPromise(e requestPromise) {
	ctx, stop := context.WithTimeout(n.ctx, n.opts.Rules.Profile.Seal)
	defer stop()
	reply, err := n.callSeal(ctx, e)
	switch {
	case n.ctx.Err() != nil:
	case err != nil:
		n.log.Info("peer did not answer the election request", "peer", e.peer, "term", e.term, "err", err)
		n.post(promiseFailed(e))
	default:
		n.post(reply)
	}
}

func (n *Node) callSeal(ctx context.Context, e requestPromise) (ev promiseReplied, err error) {
	conn, err := n.dial(n.peer(e.peer))
	if err != nil {
		return ev, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	reply, err := rpc.NewReplicationClient(conn).Seal(ctx, &rpc.SealRequest{Fence: n.fence(e.term), Candidate: n.opts.Rules.Node})
	if err != nil {
		return ev, err
	}
	if err := n.checkFence(reply.GetFence()); err != nil {
		return ev, err
	}
	r := elector{
		Member{reply.GetNode(), reply.GetIncarnation(), Mode(reply.GetSyncClass())},
		Position{reply.GetPosition().GetLastTerm(), wal.LSN(reply.GetPosition().GetFlush())},
	}
	if r.Node != e.peer {
		return ev, fmt.Errorf("ha: %s answers where %s was expected", r.Node, e.peer)
	}
	ev = promiseReplied{elector: r, term: reply.GetFence().GetTerm(), refused: reply.GetRefused()}
	if r.Position.Flush > n.opts.Log.Flushed() {
		// The Status service reports the commit LSN in every release. If it fails, the longer log is still evidence.
		if state, err := rpc.NewStatusClient(conn).Node(ctx, &rpc.NodeRequest{Fence: n.fence(0)}); err == nil {
			ev.commit = min(wal.LSN(state.GetCommit()), r.Position.Flush)
		}
	}
	return ev, nil
}

// Handover passes an operator's switchover on to this primary.
func (s *service) Handover(ctx context.Context, req *rpc.HandoverRequest) (*rpc.HandoverReply, error) {
	n := s.node
	if err := n.checkFence(req.GetFence()); err != nil {
		return nil, err
	}
	if err := n.Switchover(ctx, req.GetTarget()); err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &rpc.HandoverReply{Fence: n.fence(n.Term())}, nil
}

// health is the Status service of a node.
type health struct {
	rpc.UnimplementedStatusServer
	node *Node
}

func (h *health) Node(_ context.Context, req *rpc.NodeRequest) (*rpc.NodeReply, error) {
	if err := h.node.checkFence(req.GetFence()); err != nil {
		return nil, err
	}
	return h.node.reply(), nil
}

func (h *health) Watch(req *rpc.NodeRequest, wire grpc.ServerStreamingServer[rpc.NodeReply]) error {
	n := h.node
	if err := n.checkFence(req.GetFence()); err != nil {
		return err
	}
	changed, done := n.subscribe()
	defer done()
	ticker := time.NewTicker(n.opts.Rules.Profile.Heartbeat)
	defer ticker.Stop()
	var last string
	for tick := true; ; {
		now := n.reply()
		key := fmt.Sprint(now.GetRole(), now.GetFence().GetTerm(), now.GetLeaseValid(), now.GetPrimary())
		if tick || key != last {
			if err := wire.Send(now); err != nil {
				return err
			}
			last = key
		}
		select {
		case <-changed:
			tick = false
		case <-ticker.C:
			tick = true
		case <-wire.Context().Done():
			return wire.Context().Err()
		case <-n.ctx.Done():
			return status.Error(codes.Unavailable, "the node stops")
		}
	}
}
