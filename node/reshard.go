package node

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/rpc"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// functions returns the SQL functions that operators, routers and the reshard driver call on a
// shard node.
func (m *member) functions() []*builtin.Func {
	observers := shard.RouterFunction("observers", types.TextOID, nil, func(context.Context, []types.Value) (types.Value, error) {
		return types.Text(strings.Join(m.o.observers, ",")), nil
	})
	return slices.Concat(setFunctions(m.procedures().Functions()), []*builtin.Func{m.verifyFunction()}, m.copies.Functions(), []*builtin.Func{observers})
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
