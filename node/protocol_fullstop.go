package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/net/rpc"
)

// fullStop upgrades a cluster below protocol.Oldest, whose processes cannot work beside this one.
type fullStop struct {
	world World
	store consensus.Store
}

// olderProcessAnswer is how long an older process has to show that it runs. One that is cut off meanwhile is
// refused when it returns.
const olderProcessAnswer = 3 * time.Second

// olderProcessError refuses to start beside processes that do not support protocol.Oldest.
type olderProcessError struct{ names []string }

func (e *olderProcessError) Error() string {
	return fmt.Sprintf("processes of a release before %s, or with --max-protocol below %d, still run (%s), and nothing was changed: "+
		"stop all processes of the cluster before you start this version, or complete an upgrade to %[1]s first",
		protocol.OldestRelease, protocol.Oldest, strings.Join(e.names, ", "))
}

// raise lifts the cluster's version to protocol.Oldest, which keeps all older processes out from then on. While
// one of them runs, it changes nothing and returns an *olderProcessError.
func (s fullStop) raise(ctx context.Context) error {
	doc := consensus.At[protocol.Cluster](s.store, protocol.Key)
	var running []string
	for {
		now, revision, err := doc.Load(ctx)
		if err != nil || now.Version >= protocol.Oldest {
			return err
		}
		if len(running) > 0 { // only now, since a new router takes an old one's address once it has raised the version
			return &olderProcessError{running}
		}
		if running, err = s.findOlder(ctx, now); err != nil {
			return err
		}
		if len(running) > 0 {
			continue
		}
		now.Version = protocol.Oldest
		if _, stored, err := doc.Swap(ctx, now, revision); stored || err != nil {
			return err
		}
	}
}

// findOlder returns the names of the running processes that do not support protocol.Oldest, in order.
func (s fullStop) findOlder(ctx context.Context, announced protocol.Cluster) ([]string, error) {
	nodes, err := registered(ctx, s.store)
	if err != nil {
		return nil, err
	}
	m, _, err := consensus.ClusterMap(s.store).Load(ctx)
	if errors.Is(err, consensus.ErrNoMap) {
		m = &cluster.Map{}
	} else if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, olderProcessAnswer)
	defer cancel()
	found := make(chan string, len(nodes)+len(announced.Processes))
	var probes sync.WaitGroup
	for _, n := range nodes {
		if n.Shard == cluster.None || announced.Processes[n.ID].Protocol >= protocol.Oldest {
			continue
		}
		probes.Go(func() {
			if s.isOlderNode(ctx, m.ClusterID, n) {
				found <- "node " + n.ID
			}
		})
	}
	for addr, p := range announced.Processes {
		if p.Kind != protocol.Router || p.Protocol >= protocol.Oldest || time.Since(p.Renewed) >= protocol.RouterExpiry {
			continue
		}
		probes.Go(func() {
			if conn, err := s.world.Dial(ctx, addr); err == nil {
				_ = conn.Close() // nothing was sent
				found <- "router " + addr
			}
		})
	}
	probes.Wait()
	close(found)
	var names []string
	for name := range found {
		names = append(names, name)
	}
	slices.Sort(names)
	return names, nil
}

// isOlderNode reports whether a node answers with a version below protocol.Oldest, or with none, as up to release
// 0.6.0. Its announcement does not tell: an upgraded node may have started before the control store.
func (s fullStop) isOlderNode(ctx context.Context, clusterID string, n consensus.Node) bool {
	conn, err := grpc.NewClient("passthrough:///"+n.Native, dialOptions(s.world)...)
	if err != nil {
		return false
	}
	defer conn.Close()
	var header metadata.MD
	request := &rpc.NodeRequest{Fence: &rpc.Fence{Cluster: clusterID, Shard: uint32(n.Shard)}}
	_, err = rpc.NewStatusClient(conn).Node(ctx, request, grpc.Header(&header))
	answered := err == nil || status.Code(err) == codes.FailedPrecondition
	return answered && parseVersion(header.Get(supportedHeader)) < protocol.Oldest
}
