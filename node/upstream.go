package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/net/rpc"
)

// onlyOne refuses a name that another running node of the shard has: two would take the log's
// stream from one another. Where nobody can be asked, the node starts. One that serves already may
// answer itself, if it is also reached where it was before.
func (m *member) onlyOne(ctx context.Context) error {
	o := m.o
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	known, _, err := consensus.Nodes(o.store).At(o.id).Load(ctx)
	if err != nil || known.Native == "" || known.Native == m.nativeAddr {
		return nil
	}
	reply, err := greet(ctx, o, known.Native)
	if err != nil || reply.GetNode() != o.id || m.ha != nil && m.ha.Answered(reply) {
		return nil //nolint:nilerr // as if nobody answered
	}
	return fmt.Errorf("--node-id %s: a node with this name is already running at %s: choose another name, or stop that node first", o.id, known.Native)
}

// runs reports whether a node of the same shard answers at an address.
func runs(ctx context.Context, o memberOptions, id, native string) bool {
	reply, err := greet(ctx, o, native)
	return err == nil && reply.GetNode() == id
}

// greet asks whoever listens at an address which node of the same shard it is.
func greet(ctx context.Context, o memberOptions, native string) (*rpc.NodeReply, error) {
	conn, err := grpc.NewClient("passthrough:///"+native, dialOptions(o.world)...)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return rpc.NewStatusClient(conn).Node(ctx, &rpc.NodeRequest{Fence: &rpc.Fence{Cluster: o.cluster, Shard: uint32(o.shard)}})
}

// mayFollow checks the standby that a node is to take the log from: one that the shard has, and
// that does not get its own log from this node. A node whose upstream has been taken out of the
// shard starts all the same: it follows the primary then. mayFollow waits while the control store
// is silent, which says nothing against the upstream.
func mayFollow(ctx context.Context, o memberOptions) error {
	switch o.upstream {
	case "":
		return nil
	case o.id:
		return errors.New("a node cannot be its own upstream")
	}
	nodes, err := registered(ctx, o.store)
	if err != nil {
		return fmt.Errorf("could not read the control store: %w", err)
	}
	var others []string
	for _, n := range nodes {
		if n.Shard == o.shard && n.ID != o.id {
			others = append(others, n.ID)
		}
	}
	m, _, err := consensus.ClusterMap(o.store).Load(ctx)
	if err != nil && !errors.Is(err, consensus.ErrNoMap) {
		return fmt.Errorf("could not read the control store: %w", err)
	}
	var s cluster.Shard
	if m != nil {
		s, _ = m.Shard(o.shard)
	}
	if !slices.Contains(others, o.upstream) {
		if n, _ := s.Node(o.id); n.Upstream == o.upstream {
			o.world.Logger.Warn("the upstream node was removed from the shard: this node streams from the primary; change or remove --ha-upstream", "node", o.id, "--ha-upstream", o.upstream)
			return nil
		}
		return fmt.Errorf("shard %d has no such node yet: start it first, or name an existing node (%s)", o.shard, strings.Join(others, ", "))
	}
	if chain := upstreams(s, o.upstream); slices.Contains(chain, o.id) {
		return fmt.Errorf("that node replicates from this one (%s)", strings.Join(chain, ", which follows "))
	}
	return nil
}

// upstreams lists a node and those that its log comes through on the way from the primary.
func upstreams(s cluster.Shard, id string) (chain []string) {
	for id != "" && !slices.Contains(chain, id) {
		chain = append(chain, id)
		n, _ := s.Node(id)
		id = n.Upstream
	}
	return chain
}
