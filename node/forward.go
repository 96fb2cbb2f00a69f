package node

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// forwards tells whether what a session writes on this standby goes to the primary. An
// asynchronous one may be far behind, so its clients have to ask for it.
func (m *member) forwards(info *session.Info) bool {
	if m.o.class != ha.Async || info == nil {
		return m.o.class != ha.Async
	}
	v, _ := info.Setting("helios.twr_async")
	return v == "on"
}

// errAsync refuses a write on an asynchronous standby, and says where to go.
func (m *member) errAsync() error {
	if m.ha.Status().Role == ha.Primary {
		return types.Errorf("57P03", "this node was promoted, but does not accept statements yet").
			WithHint("Try again. It may be waiting for a standby: helios status shows that.")
	}
	where := "The shard has no primary now."
	if current := m.current.Load(); current != nil {
		s, _ := current.Shard(m.o.shard)
		if n, ok := s.PrimaryNode(); ok {
			where = "The primary is " + n.ID + " at " + n.SQL + "."
		}
	}
	return types.Errorf("25006", "cannot write on an asynchronous standby").
		WithHint("%s Connect there, or SET helios.twr_async = on to have this node forward writes.", where)
}

// forwardEngine is the router over this node's shard, made at its first use.
func (m *member) forwardEngine(ctx context.Context, info *session.Info) (*router.Router, error) {
	if !m.forwards(info) {
		return nil, m.errAsync()
	}
	if current := m.current.Load(); current != nil {
		if _, listed := current.Shard(m.o.shard); !listed { // its join was aborted, so waiting would not help
			return nil, types.Errorf("57P03", "shard %d is not part of the cluster, so this standby cannot forward statements", m.o.shard).
				WithHint("Connect to a router, or add the shard with helios reshard.")
		}
	}
	if f := m.forwarding.Load(); f != nil {
		return f, nil
	}
	limited, cancel := context.WithTimeout(ctx, m.o.hold)
	defer cancel()
	f, err := m.makeForwarding(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		e := types.Errorf("57P03", "no primary of shard %d can be reached", m.o.shard)
		if m.incarnation.Load() == 0 {
			e = types.Errorf("57P03", "this node cannot forward writes before it has reached the observers").WithHint("Connect to the primary.")
		}
		e.Cause = err
		return nil, e
	}
	return f, err
}

// makeForwarding makes the router, unless somebody else has by then: it needs a primary, and the
// control store if this node has not reached that since its start.
func (m *member) makeForwarding(ctx context.Context) (*router.Router, error) {
	select {
	case m.forwardNow <- struct{}{}:
		defer func() { <-m.forwardNow }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if f := m.forwarding.Load(); f != nil {
		return f, nil
	}
	if err := m.drawIncarnation(ctx); err != nil {
		return nil, err
	}
	f, err := router.New(ctx, router.Options{
		Map: m.oneShard, Shards: m.users.shards, Incarnation: m.incarnation.Load(), NextRowID: m.rowIDs.Next, Logger: m.log,
		OneShard: func() bool {
			c := m.current.Load()
			return c != nil && len(c.Shards) > 1
		},
		Relations: m.shard.Relations(), Limits: router.Limits{Hold: m.o.hold}, Password: newVerifier,
		AssignUnits: m.assign, Protocol: m.o.world.versions.inForce,
	})
	if err != nil {
		return nil, err
	}
	m.forwarding.Store(f)
	return f, nil
}

// drawIncarnation takes the number of the node's router from the control store, unless it has one.
func (m *member) drawIncarnation(ctx context.Context) error {
	if m.incarnation.Load() != 0 {
		return nil
	}
	n, err := consensus.NextIncarnation(ctx, m.o.store)
	if err == nil {
		m.incarnation.CompareAndSwap(0, n)
	}
	return err
}

// assign stores who owns a table's units, and waits until this node has heard of it.
func (m *member) assign(ctx context.Context, table uint32, set cluster.CellSet) error {
	next, err := storeCells(ctx, consensus.ClusterMap(m.o.store), table, set)
	for err == nil && m.current.Load().Version < next.Version {
		err = retry.Sleep(ctx, 5*time.Millisecond)
	}
	return err
}

// oneShard is the cluster map as if this node's shard were all there is: what belongs to
// another one is refused by the primary.
func (m *member) oneShard() *cluster.Map {
	current := m.current.Load()
	if current == nil {
		return nil
	}
	s, ok := current.Shard(m.o.shard)
	if !ok {
		return nil
	}
	one := *current
	one.Shards = []cluster.Shard{s}
	one.Slots = make([]cluster.Owner, len(current.Slots))
	for i, o := range current.Slots {
		one.Slots[i] = cluster.Owner{Shard: s.ID, Epoch: o.Epoch}
	}
	one.CellSets = map[uint32]cluster.CellSet{}
	for table, set := range current.CellSets {
		mine := cluster.CellSet{Generation: set.Generation}
		for _, c := range set.Cells {
			if c.Shard == s.ID {
				mine.Cells = append(mine.Cells, c)
			}
		}
		one.CellSets[table] = mine
	}
	return &one
}
