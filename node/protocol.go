package node

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/protocol"
)

// versionGate announces the protocol version of a process, and keeps the process out of a cluster
// that has moved beyond it.
type versionGate struct {
	supported protocol.Version
	release   string
	cluster   atomic.Int64 // the cluster's version as last read; 0 before
}

// announceEvery is how often a process renews its announcement and tries to raise the version.
const announceEvery = protocol.RouterExpiry / 6

// versionGate checks --max-protocol and returns the gate of a process with these flags.
func (c Common) versionGate() (*versionGate, error) {
	limit := protocol.Version(c.MaxProtocol)
	if limit == 0 {
		limit = protocol.Newest
	}
	if limit < protocol.Oldest || limit > protocol.Newest {
		return nil, fmt.Errorf("--max-protocol %d: this build supports versions %d to %d; "+
			"a cluster below these upgrades by a full stop, or through the previous release", limit, protocol.Oldest, protocol.Newest)
	}
	return &versionGate{supported: limit, release: c.Version}, nil
}

// check refuses a process that is too old or too new for the cluster, before it registers or opens its store. It
// passes if the control store does not answer: join decides then.
func (g *versionGate) check(ctx context.Context, upgrade fullStop) error {
	limited, cancel := context.WithTimeout(ctx, storeAnswer)
	defer cancel()
	now, _, err := consensus.At[protocol.Cluster](upgrade.store, protocol.Key).Load(limited)
	if err == nil && now.Version < protocol.Oldest {
		if refusal, ok := errors.AsType[*olderProcessError](upgrade.raise(ctx)); ok {
			return refusal
		}
	}
	return now.Admit(g.supported)
}

// announce stores this process's version, and raises the cluster's if all processes support a
// higher one. A node must have registered before.
func (g *versionGate) announce(ctx context.Context, store consensus.Store, kind protocol.Kind, name string) error {
	doc := consensus.At[protocol.Cluster](store, protocol.Key)
	self := protocol.Process{Kind: kind, Protocol: g.supported, Release: g.release}
	for {
		old, rev, err := doc.Load(ctx)
		if err != nil {
			return err
		}
		nodes, err := shardNodes(ctx, store) // after the load, so that every node in old is listed
		if err != nil {
			return err
		}
		next, err := old.Announce(name, self, nodes, time.Now().UTC())
		if err != nil {
			return err
		}
		stored := next.Equal(old)
		if !stored {
			if _, stored, err = doc.Swap(ctx, next, rev); err != nil {
				return err
			}
		}
		if stored {
			g.cluster.Store(int64(next.Version))
			return nil
		}
	}
}

// renew repeats announce until ctx ends. It calls fail if the cluster has moved beyond this
// process, which happens to a router that was cut off until its announcement expired.
func (g *versionGate) renew(ctx context.Context, store consensus.Store, kind protocol.Kind, name string, fail func(error)) {
	for backoff := retry.NewBackoff(announceEvery/32, announceEvery); ; { // a new cluster's version rises soon
		wait := backoff.Next()
		if g.inForce() >= g.supported {
			wait = announceEvery
		}
		if retry.Sleep(ctx, wait) != nil {
			return
		}
		attempt, cancel := context.WithTimeout(ctx, announceEvery)
		err := g.announce(attempt, store, kind, name)
		cancel()
		if _, tooOld := errors.AsType[*protocol.TooOldError](err); tooOld {
			fail(err)
			return
		}
	}
}

// shardNodes returns the IDs of the registered nodes of all shards.
func shardNodes(ctx context.Context, store consensus.Store) (ids []string, err error) {
	all, err := registered(ctx, store)
	for _, n := range all {
		if n.Shard != cluster.None {
			ids = append(ids, n.ID)
		}
	}
	return ids, err
}

// Every gRPC call carries the version that its caller supports and the cluster's version as the
// caller knows it. This covers a node that started while the control store was away. The answer to a unary
// call carries the version that the called node supports.
const (
	supportedHeader = "helios-protocol"
	clusterHeader   = "helios-cluster-protocol"
)

// GetRequestMetadata is called by gRPC for each call.
func (g *versionGate) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{supportedHeader: strconv.Itoa(int(g.supported)), clusterHeader: strconv.Itoa(int(g.inForce()))}, nil
}

// RequireTransportSecurity is asked by gRPC.
func (*versionGate) RequireTransportSecurity() bool { return false }

// parseVersion returns the version in the values of a header, or 0 if they have none.
func parseVersion(values []string) protocol.Version {
	for _, text := range values {
		if n, err := strconv.Atoi(text); err == nil {
			return protocol.Version(n)
		}
	}
	return 0
}

// admitCaller refuses a gRPC call if either side is too old for the cluster.
func (g *versionGate) admitCaller(ctx context.Context) error {
	header := func(name string) protocol.Version { return parseVersion(metadata.ValueFromIncomingContext(ctx, name)) }
	needed, caller := max(g.inForce(), header(clusterHeader)), header(supportedHeader)
	if min(caller, g.supported) >= needed {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition,
		"the cluster uses protocol version %d; the calling node supports up to %d, the called node up to %d: upgrade the older one",
		needed, caller, g.supported)
}

// serverOptions apply admitCaller to all calls.
func (g *versionGate) serverOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, in any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			_ = grpc.SetHeader(ctx, metadata.Pairs(supportedHeader, strconv.Itoa(int(g.supported)))) // fails only if the call has ended
			if err := g.admitCaller(ctx); err != nil {
				return nil, err
			}
			return next(ctx, in)
		}),
		grpc.ChainStreamInterceptor(func(server any, wire grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			if err := g.admitCaller(wire.Context()); err != nil {
				return err
			}
			return next(server, wire)
		}),
	}
}

// inForce returns a version that the cluster has reached.
func (g *versionGate) inForce() protocol.Version {
	return max(protocol.Version(g.cluster.Load()), protocol.Oldest)
}
