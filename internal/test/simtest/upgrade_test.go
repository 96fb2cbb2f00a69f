package simtest

import (
	"context"
	"sync"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/protocol"
)

// upgrades reports whether the cluster begins at the previous release's protocol version, which rises during the run.
func (s *sim) upgrades() bool { return s.shape.sharded() && s.seed%16 == 14 }

// holdProtocol announces a router of an earlier release, so that all processes keep to the formats and
// messages of its version. After upgrade the router announces the newest version, and the others follow
// at their own next announcements.
func (s *sim) holdProtocol() (upgrade func()) {
	if !s.upgrades() {
		return func() {}
	}
	const version = protocol.Oldest
	s.announce(version)
	s.trace("the cluster is held at protocol %d", version)
	ctx, stop := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for retry.Sleep(ctx, protocol.RouterExpiry/2) == nil {
			s.announce(version)
		}
	})
	return sync.OnceFunc(func() {
		stop()
		renewing.Wait()
		s.trace("the last router is upgraded")
		s.announce(protocol.Newest)
	})
}

// announce stores the version of a router that serves no client.
func (s *sim) announce(version protocol.Version) {
	var nodes []string
	for _, m := range s.machines() {
		nodes = append(nodes, m.name)
	}
	ctx, doc := context.Background(), consensus.At[protocol.Cluster](s.store.observer(), protocol.Key)
	for stored := false; !stored; {
		now, revision, err := doc.Load(ctx)
		if err == nil {
			now, err = now.Announce("idle", protocol.Process{Kind: protocol.Router, Protocol: version}, nodes, time.Now().UTC())
		}
		if err == nil {
			_, stored, err = doc.Swap(ctx, now, revision)
		}
		if err != nil {
			s.fail("an announcement of protocol %d: %v", version, err)
			return
		}
	}
}

// awaitProtocol lets every process announce itself twice, and so learn the cluster's version.
func (s *sim) awaitProtocol() {
	time.Sleep(protocol.RouterExpiry / 3)
	now, _, err := consensus.At[protocol.Cluster](s.store.observer(), protocol.Key).Load(context.Background())
	if err != nil || now.Version != protocol.Newest {
		s.fail("after the upgrade the cluster has %+v, %v", now, err)
	}
}
