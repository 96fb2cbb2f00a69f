package node

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// drill switches shards over and back, and measures what clients would notice.
type drill struct {
	peers   *forwarder
	current func() *cluster.Map
}

// probeEvery is the resolution of a drill's measurement.
const probeEvery = 2 * time.Millisecond

// run drills the shard of the node that is named, or every shard in turn. It uses the best standby
// unless one is named.
func (d drill) run(ctx context.Context, standby string) (steps []admin.DrillStep, err error) {
	shards := d.current().Shards
	if standby != "" {
		_, id, ok := d.current().Node(standby)
		if !ok {
			return nil, types.Errorf("42704", "node %q does not exist in any shard", standby).WithHint("helios status lists the nodes.")
		}
		s, _ := d.current().Shard(id)
		if shards = []cluster.Shard{s}; s.Primary == standby {
			standby = ""
		}
	}
	for _, s := range shards {
		over, err := d.switchover(ctx, s.ID, standby, 0)
		if err != nil {
			return nil, err
		}
		back, err := d.switchover(ctx, s.ID, over.From, orderLimit)
		if err != nil {
			return nil, types.Errorf(types.CodeOf(err), "shard %d was switched to %s, but not back: %w", s.ID, over.To, err).
				WithHint("Run helios switchover %s when that node has caught up.", over.From)
		}
		steps = append(steps, over, back)
	}
	return steps, nil
}

// switchover makes one step. It retries for up to patience while the target is not in the sync set yet.
func (d drill) switchover(ctx context.Context, id cluster.ShardID, target string, patience time.Duration) (step admin.DrillStep, err error) {
	ctx, cancel := context.WithTimeout(ctx, orderLimit+patience)
	defer cancel()
	primary := func() string { s, _ := d.current().Shard(id); return s.Primary }
	step = admin.DrillStep{Shard: id, From: primary()}
	switched, gap := make(chan struct{}), make(chan time.Duration)
	go func() { gap <- d.longestGap(ctx, id, switched) }()
	for deadline := time.Now().Add(patience); ; {
		err = tellPrimary(ctx, d.peers, id, "switchover", target)
		if types.CodeOf(err) != "55000" || time.Now().After(deadline) || retry.Sleep(ctx, 100*time.Millisecond) != nil {
			break
		}
	}
	for err == nil && primary() == step.From {
		err = retry.Sleep(ctx, probeEvery)
	}
	if close(switched); err != nil {
		cancel()
	}
	step.To, step.Gap = primary(), <-gap
	return step, err
}

// longestGap probes a shard's primary until one probe has succeeded that began after done was closed.
// It returns the longest time between two successes. A probe takes a snapshot, which needs a valid
// lease and waits during a drain, as any new transaction does.
func (d drill) longestGap(ctx context.Context, id cluster.ShardID, done <-chan struct{}) (gap time.Duration) {
	for last, ending := time.Now(), false; ; {
		select {
		case <-done:
			ending = true
		default:
		}
		err := d.peers.shards.Do(ctx, id, remote.Primary, func(c *remote.Conn) error {
			_, err := c.Run(ctx, remote.Statement{SQL: "SELECT helios.snapshot(0)"})
			return err
		})
		if err == nil {
			gap, last = max(gap, time.Since(last)), time.Now()
		}
		if err == nil && ending || retry.Sleep(ctx, probeEvery) != nil {
			return gap
		}
	}
}
