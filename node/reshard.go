package node

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/internal/reshard/driver"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/wal"
)

// jobTTL is the lease of a router on reshard jobs and on other exclusive work. Another router takes
// over if the lease is not renewed for that long.
const jobTTL = 5 * time.Second

// defaultWeight is the weight of a shard for which none is configured.
const defaultWeight = 100

// driverOptions connects the reshard driver to a router process. The functions read f.router when
// they are called, because the router is built after the procedures that use the driver.
func driverOptions(f *front) driver.Options {
	return driver.Options{
		Store: f.o.store, Logger: f.log, Map: f.current.Load, Refresh: f.refresh, AddShards: f.o.addShards, Weight: defaultWeight, Features: f.o.world.features,
		Registered: func(ctx context.Context) ([]consensus.Node, error) { return registered(ctx, f.o.store) },
		Query:      f.peers.one,
		QueryRows:  f.askIn,
		Conn: func(ctx context.Context, id cluster.ShardID) (*remote.Conn, error) {
			return f.peers.shards.Get(ctx, id, remote.Primary)
		},
		Catalog: func() *catalog.Catalog { return f.router.Catalog() },
		Renew: func(ctx context.Context) error {
			_, err := f.router.Renew(ctx, nil)
			return err
		},
		SpreadKeys: func(ctx context.Context) error { return f.router.SpreadKeys(ctx) },
		Rehash: func(ctx context.Context, job *reshard.Job) (string, error) {
			return f.placements().Rehash(ctx, router.RehashOptions{Paused: job.Paused, Abort: job.Abort, BytesPerSecond: int64(job.Limit.MBPerSecond()) * 1e6})
		},
	}
}

// moverOf connects the procedures that move data to the driver.
func moverOf(f *front, jobs *driver.Driver) *admin.Mover {
	return &admin.Mover{
		Jobs: jobs, Map: f.current.Load,
		Catalog: func() *catalog.Catalog { return f.router.Catalog() },
		Table: func(info *session.Info, name string) (*catalog.Relation, error) {
			return router.ResolveTable(f.router, info, name)
		},
	}
}

// ownedByLeaver reports whether a set of units names an owner that has left the cluster.
func ownedByLeaver(ctx context.Context, maps consensus.Map, set cluster.CellSet) bool {
	m, _, err := maps.Load(ctx)
	return err == nil && slices.ContainsFunc(set.Cells, func(c cluster.CellOwner) bool {
		s, _ := m.Shard(c.Shard)
		return !s.Serves()
	})
}

// dialPrimary connects to the replication port of a shard's primary.
func (m *member) dialPrimary(id cluster.ShardID) (*grpc.ClientConn, error) {
	current := m.current.Load()
	if current == nil {
		return nil, errors.New("no cluster map yet")
	}
	s, _ := current.Shard(id)
	n, ok := s.PrimaryNode()
	if !ok {
		return nil, status.Errorf(codes.Unavailable, "shard %d has no primary", id)
	}
	return grpc.NewClient("passthrough:///"+n.Native, append(dialOptions(m.o.world),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(rpc.MaxMessageBytes)))...)
}

// durable returns the LSN up to which this primary's log would survive a failover, because every
// member of the sync set has flushed it. Outside async mode a commit already waits for that, so
// there is no limit.
func (m *member) durable() wal.LSN {
	lsn := wal.LSN(math.MaxUint64)
	if m.ha.Status().SyncMode != ha.Async {
		return lsn
	}
	standbys := m.ha.Standbys()
	for _, synced := range m.ha.Lease().Members {
		i := slices.IndexFunc(standbys, func(s ha.StandbyStatus) bool { return s.NodeID == synced.Node })
		if i < 0 {
			return 0
		}
		lsn = min(lsn, standbys[i].FlushLSN)
	}
	return lsn
}
