package node

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/types"
)

// remove takes a node that is gone for good out of its shard: in mode quorum commits wait for more
// standbys the more the shard has, and the log is kept for each. The shard's primary does it, which
// changes its commit rule as for any other change of the sync set. Should the node run after all, it
// gets back in as soon as it hears of that.
func (m *member) remove(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, orderLimit-answerLimit)
	defer cancel()
	here, err := m.isPrimary(ctx)
	if err != nil {
		return err
	}
	current := m.current.Load()
	if current == nil {
		return noNode(ctx, m.o.store, id)
	}
	n, shard, ok := current.Node(id)
	switch {
	case !ok:
		return noNode(ctx, m.o.store, id)
	case !here || shard != m.o.shard:
		return tellPrimary(ctx, m.forward, shard, "remove_node", id)
	case id == m.o.id:
		return types.Errorf("55000", "%s is the primary of shard %d", id, shard).WithHint("Run a switchover first.")
	case reaches(ctx, m.o, m.ha, n):
		return types.Errorf("55000", "%s is still running", id).WithHint("Stop it first. A removed node rejoins the shard if it is started again.")
	}
	doc := consensus.Nodes(m.o.store).At(id)
	_, rev, err := doc.Load(ctx)
	if err == nil && rev != 0 {
		_, err = doc.Remove(ctx, rev)
	}
	if err != nil {
		return err
	}
	_, err = consensus.ClusterMap(m.o.store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) { return now.WithoutNode(id) })
	return err
}

// reaches reports whether a node of this shard answers, or goes on following its primary. The stream of
// a node that has just stopped ends a moment later.
func reaches(ctx context.Context, o memberOptions, primary *ha.Node, n cluster.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if n.Native != "" && runs(ctx, o, n.ID, n.Native) {
		return true
	}
	for slices.ContainsFunc(primary.Standbys(), func(s ha.StandbyStatus) bool { return s.NodeID == n.ID && s.State != "disconnected" }) {
		if retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return true
		}
	}
	return false
}

// remove has the primary of a node's shard take it out.
func (f *front) remove(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, orderLimit)
	defer cancel()
	_, shard, ok := f.current.Load().Node(id)
	if !ok {
		return noNode(ctx, f.o.store, id)
	}
	return tellPrimary(ctx, f.peers, shard, "remove_node", id)
}
