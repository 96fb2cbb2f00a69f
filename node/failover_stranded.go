package node

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/types"
)

// A primary that has lost the control store commits until it is ousted, with whichever standby is first. The
// standby that the operator has named may then lack its last commits, and only a primary can send those. So the
// standby that has them leads first, and switches over.

// lacksCommits reports whether a promotion was refused because another node may have more.
func lacksCommits(err error) bool {
	refused, ok := errors.AsType[*ha.Refusal](err)
	return ok && (refused.Reason == ha.MayLoseWrites || strings.HasSuffix(refused.Reason, ha.HasMore))
}

// succession completes a failover to a standby that has ousted its primary, and cannot be elected.
type succession struct {
	ha     *ha.Node
	peers  *forwarder
	nodes  *cluster.Map
	shard  cluster.ShardID
	self   string
	ousted string
}

// run returns once this node is the primary. allowLoss is the operator's consent.
func (s succession) run(ctx context.Context, allowLoss bool) (err error) {
	for {
		lease := s.ha.Lease()
		switch lease.Holder {
		case s.self:
			return nil
		case s.ousted:
			if err := s.promoteAnother(ctx, lease.Members, allowLoss); err != nil {
				return err
			}
		default:
			err = tellPrimary(ctx, s.peers, s.shard, "switchover", s.self) // refused until this node has caught up
		}
		if retry.Sleep(ctx, 200*time.Millisecond) != nil {
			return types.Errorf("55000", "%s is the primary, because %s has not caught up", lease.Holder, s.self).
				WithDetail("The last switchover ended with: %v.", err).WithHint("Run helios switchover %s once it has.", s.self)
		}
	}
}

// promoteAnother asks the other members of the sync set in turn, until one leads.
func (s succession) promoteAnother(ctx context.Context, members []ha.Member, allowLoss bool) error {
	for _, other := range members {
		if n, ok := nodeOf(s.nodes, other.Node); ok && n.ID != s.self {
			if callAt(ctx, s.peers.shards, n.SQL, failoverCall(n.ID, allowLoss)) == nil || s.ha.Lease().Holder != s.ousted {
				return nil
			}
		}
	}
	return &ha.Refusal{Reason: ha.MayLoseWrites}
}
