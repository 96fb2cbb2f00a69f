package node

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/detour"
	"github.com/heliosdb/helios/internal/cluster/protocol"
)

// links is a process's detour.Dialer, and its list of the cluster's members. The list outlasts the
// loss of the control store, which is when it is needed.
type links struct {
	dialer    *detour.Dialer
	networked bool // loopback addresses of other processes lead nowhere

	mu struct {
		sync.Mutex
		self       detour.Member
		configured []detour.Member // by flags or the cluster file
		nodes      map[string]consensus.Node
		routers    []string
	}
}

// withDetours returns a world whose Dial takes detours, until stop is called. A world that has
// them already is returned as it is. configured are the members known without the control store.
func (w World) withDetours(configured ...detour.Member) (_ World, stop func()) {
	if w.links != nil {
		return w, func() {}
	}
	w = w.withDefaults()
	l := &links{networked: w.Trust != nil}
	l.dialer = detour.NewDialer(detour.Options{Direct: w.Dial, Credentials: dialOptions(w), Log: w.Logger})
	l.mu.nodes = map[string]consensus.Node{}
	l.change(func() { l.mu.configured = configured })
	if w.links = l; !w.NoDetours {
		w.Dial = l.dialer.Dial
	}
	return w, l.dialer.Close
}

// silenceOf returns how long a link may be silent under a lease's duration. A primary then has its
// detour well before its lease ends, or its standby is removed from the sync set.
func silenceOf(ttl time.Duration) time.Duration { return cmp.Or(ttl/5, detour.DefaultSilence) }

// membersAt describes the members with some gRPC addresses, of which nothing else is known.
func membersAt(addrs ...string) (members []detour.Member) {
	for _, addr := range addrs {
		members = append(members, detour.Member{Name: addr, GRPC: addr})
	}
	return members
}

// configured returns the members that a node knows from its flags.
func (o memberOptions) configured() []detour.Member {
	return append(membersAt(o.observers...), membersAt(o.primary)...)
}

// membersOf describes the observers and nodes of a cluster file.
func membersOf(file *cluster.File) []detour.Member {
	members := membersAt(file.Observers...)
	for _, s := range file.Shards {
		for _, n := range s.Nodes {
			members = append(members, detour.Member{Name: n.ID, Shard: s.ID, SQL: n.SQL, GRPC: n.Native})
		}
	}
	return members
}

// change edits what is known of the members, and tells the dialer.
func (l *links) change(edit func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	edit()
	l.dialer.SetMembers(l.mu.self, l.membersLocked())
}

func (l *links) membersLocked() (all []detour.Member) {
	for _, id := range slices.Sorted(maps.Keys(l.mu.nodes)) {
		n := l.mu.nodes[id]
		all = append(all, detour.Member{Name: n.ID, Shard: n.Shard, SQL: n.SQL, GRPC: n.Native})
	}
	for _, addr := range l.mu.routers {
		if !l.networked || networked(addr) {
			all = append(all, routerAt(addr))
		}
	}
	for _, m := range l.mu.configured {
		if m.SQL == "" || len(l.mu.nodes) == 0 { // the file's nodes may have been removed since
			all = append(all, m)
		}
	}
	return all
}

func routerAt(addr string) detour.Member { return detour.Member{Name: "router-" + addr, SQL: addr} }

// follow keeps the list of members as the control store has it, until ctx ends.
func (l *links) follow(ctx context.Context, store consensus.Store, self detour.Member) {
	l.change(func() { l.mu.self = self })
	var watches sync.WaitGroup
	defer watches.Wait()
	// A watch ends early only at a document that it cannot read. The last list then stays.
	watches.Go(func() {
		_ = consensus.Nodes(store).Watch(ctx, func(entries []consensus.Entry[consensus.Node]) {
			l.change(func() {
				for _, e := range entries {
					if l.mu.nodes[e.ID] = e.Value; e.Gone {
						delete(l.mu.nodes, e.ID)
					}
				}
			})
		})
	})
	_ = consensus.At[protocol.Cluster](store, protocol.Key).Watch(ctx, func(now protocol.Cluster, _ int64) {
		routers := slices.DeleteFunc(slices.Sorted(maps.Keys(now.Processes)), func(name string) bool {
			return now.Processes[name].Kind != protocol.Router
		})
		l.change(func() { l.mu.routers = routers })
	})
}

// adoptProfile gives a router, which has no HA profile, the silence of the first shard's, until ctx ends.
func (l *links) adoptProfile(ctx context.Context, store consensus.Store, current *newest) {
	for backoff := retry.NewBackoff(100*time.Millisecond, time.Minute); ; {
		if m := current.Load(); m != nil && len(m.Shards) > 0 {
			limited, cancel := context.WithTimeout(ctx, storeAnswer)
			lease, rev, err := consensus.Lease[ha.Lease](store, m.Shards[0].ID).Load(limited)
			if cancel(); err == nil && rev != 0 {
				l.dialer.SetSilence(silenceOf(lease.TTL))
			}
		}
		if retry.Sleep(ctx, backoff.Next()) != nil {
			return
		}
	}
}

// carryAt carries the detours that are asked for at a router's SQL port, until ctx ends.
func carryAt(ctx context.Context, w World, port *detour.Port) {
	const strangerLimit = 10 * time.Second // as for a login
	options := []grpc.ServerOption{
		grpc.ConnectionTimeout(strangerLimit), grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: strangerLimit}),
	}
	if w.Trust == nil {
		options = append(options, grpc.ChainStreamInterceptor(func(server any, wire grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			if !proof(w.proof).shownIn(wire.Context()) {
				return status.Error(codes.Unauthenticated, "the cluster secret does not match the router's (--cluster-secret-file)")
			}
			return next(server, wire)
		}))
	}
	server := newGRPCServer(w, options...)
	detour.Register(server, w.links.dialer, nil)
	defer context.AfterFunc(ctx, server.Stop)()
	_ = server.Serve(port) // only Stop closes the port
}
