package node

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/types"
)

// The processes of a cluster have one secret. One that was given another is told so when it starts,
// by a node or observer that runs: later it could only fail.

// otherSecret is what it is told.
func otherSecret(who, addr string) error {
	return fmt.Errorf("--cluster-secret-file: this is not the cluster secret of %s at %s: all processes of a cluster need the same secret", who, addr)
}

// proof is what calls over loopback show: see auth.Proof.
type proof string

const proofKey = "helios-proof"

// GetRequestMetadata is called by gRPC for each call.
func (p proof) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{proofKey: string(p)}, nil
}

// RequireTransportSecurity is asked by gRPC.
func (proof) RequireTransportSecurity() bool { return false }

// shownIn reports whether the caller has shown it.
func (p proof) shownIn(ctx context.Context) bool {
	got, _ := metadata.FromIncomingContext(ctx)
	return subtle.ConstantTimeCompare([]byte(strings.Join(got.Get(proofKey), "")), []byte(p)) == 1
}

// membersOnly has the replication port refuse callers with another secret, where certificates do not.
func (m *member) membersOnly() []grpc.ServerOption {
	if m.o.world.Trust != nil {
		return nil
	}
	mine := proof(m.o.world.proof)
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, in any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			if !mine.shownIn(ctx) {
				return nil, m.stranger()
			}
			return next(ctx, in)
		}),
		grpc.ChainStreamInterceptor(func(server any, wire grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			if !mine.shownIn(wire.Context()) {
				return m.stranger()
			}
			return next(server, wire)
		}),
	}
}

// stranger refuses a caller, and tells it who does: with the primary if this node is it or follows
// it. One that does neither may be the one with the wrong secret.
func (m *member) stranger() error {
	s := status.Newf(codes.Unauthenticated, "the cluster secret does not match that of node %s (--cluster-secret-file)", m.o.id)
	who := &rpc.NodeReply{Fence: &rpc.Fence{Cluster: m.o.cluster, Shard: uint32(m.o.shard)}, Node: m.o.id}
	if _, leading := m.shard.Leading(); leading {
		who.Primary = m.o.id
	} else if p, ok := m.ha.Primary(); ok && p.State == "streaming" {
		who.Primary = p.NodeID
	}
	if full, err := s.WithDetails(who); err == nil {
		s = full
	}
	return s.Err()
}

// sameSecret refuses a node whose secret is not that of the cluster's nodes. Those that do not answer
// are left out: all nodes can get another secret while none of them runs.
func sameSecret(ctx context.Context, o memberOptions) error {
	if o.world.Trust != nil { // the observers have let it in
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	nodes, err := registered(ctx, o.store)
	if err != nil {
		return nil //nolint:nilerr // as if none answered
	}
	g, ctx := errgroup.WithContext(ctx)
	for _, n := range nodes {
		if n.Shard == cluster.None || n.Native == "" {
			continue
		}
		g.Go(func() error {
			_, err := greet(ctx, o, n.Native)
			for _, d := range status.Convert(err).Details() {
				who, ok := d.(*rpc.NodeReply)
				if ok && who.GetNode() == n.ID && who.GetFence().GetCluster() == o.cluster && who.GetPrimary() != "" {
					return otherSecret("node "+n.ID, n.Native)
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// refusedAs says in plain words that a node has refused the router's own role; other errors stay as
// they are.
func (f *front) refusedAs(ctx context.Context, err error) error {
	if types.CodeOf(err) != "28P01" {
		return err
	}
	for _, s := range f.current.Load().Shards {
		for _, n := range s.Nodes {
			limited, cancel := context.WithTimeout(ctx, checkLimit)
			refused := types.CodeOf(f.peers.there(limited, n.SQL)) == "28P01"
			cancel()
			if refused {
				return otherSecret("node "+n.ID, n.SQL)
			}
		}
	}
	return err
}

// sameAuthority refuses a process whose certificate or proof follows from another secret than that of
// the observers; those that do not answer are left out.
func sameAuthority(ctx context.Context, w World, observers []string) error {
	ctx, cancel := context.WithTimeout(ctx, observerCheck)
	defer cancel()
	var g errgroup.Group
	for _, addr := range observers {
		g.Go(func() error {
			conn, err := w.withDefaults().Dial(ctx, addr)
			if err != nil {
				return nil //nolint:nilerr // it is not there
			}
			defer conn.Close()
			if w.Trust == nil && w.refusedByObserver(ctx, addr) || w.Trust != nil && strange(tls.Client(conn, w.Trust.Client).HandshakeContext(ctx)) {
				return otherSecret("the observer", addr)
			}
			return nil
		})
	}
	return g.Wait()
}

// strange tells whether a handshake has failed because the other one's certificate follows from
// another secret.
func strange(err error) bool {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	return unknown
}
