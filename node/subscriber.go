package node

import (
	"context"
	"log/slog"
	"net"
	"sync"

	"google.golang.org/grpc/test/bufconn"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/changes/subscription"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/pgwire"
)

// subscriber is a process's part in subscriptions.
type subscriber struct {
	subscription.Manager
	listener *bufconn.Listener
}

// newSubscriber returns the subscriber of a standalone server; join makes it one of a cluster.
func newSubscriber(newest func() *catalog.Catalog, log *slog.Logger) *subscriber {
	listener := bufconn.Listen(256 << 10)
	return &subscriber{listener: listener, Manager: subscription.Manager{
		Catalog: newest, Dial: listener.DialContext, Logger: log, Health: &subscription.Health{Catalog: newest},
		Eligible:  func() bool { return true },
		Exclusive: func(ctx context.Context, work func(context.Context) error) error { return work(ctx) },
	}}
}

// inProcess reports whether a client is one of the process's own appliers.
func inProcess(remote net.Addr) bool { return remote != nil && remote.Network() == "bufconn" }

// join has the process compete with the cluster's others under a unique name.
func (s *subscriber) join(store consensus.Store, holder string) {
	s.Exclusive = func(ctx context.Context, work func(context.Context) error) error {
		return consensus.NewLock(store, "subscriptions", holder, jobTTL).Run(ctx, work)
	}
}

// start serves the appliers' connections and runs them, until ctx ends.
func (s *subscriber) start(ctx context.Context, w World, wire *pgwire.Server, threads *sync.WaitGroup) {
	threads.Go(func() { _ = wire.Serve(ctx, s.listener) }) // a listener in memory fails only when it is closed
	if !w.Quiet {
		threads.Go(func() { s.Run(ctx) })
	}
}

// startMemberSubscriber lets the primary of a cluster's only shard run subscriptions, since that
// cluster may have no router.
func startMemberSubscriber(m *member) {
	s := m.changes.subscriber
	s.join(m.o.store, m.o.id)
	s.Eligible = func() bool {
		_, leading := m.shard.Leading()
		current := m.current.Load()
		return leading && (current == nil || len(current.Shards) == 1)
	}
	s.start(m.ctx, m.o.world, m.wire, &m.threads)
}
