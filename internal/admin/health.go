package admin

import (
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/types"
)

// Health describes the node, and its shard's primary as it knows it.
func (v *NodeViews) Health() Health { return v.read().health() }

func (r reading) health() Health {
	return Health{
		Status: status(r.ready()), Primary: r.status.Primary,
		Nodes: []NodeHealth{{ID: r.id, Shard: r.shard, Role: r.role, State: r.state()}},
	}
}

// Ready tells why the node cannot serve clients: a primary whose lease has run out or whose
// first commit waits for a standby, or a standby that has nothing yet or is being seeded again.
func (v *NodeViews) Ready() error { return v.read().ready() }

func (r reading) ready() error {
	switch {
	case r.primary == nil && !r.status.LeaseValid:
		return types.Errorf("57P03", "this primary's lease has expired")
	case r.primary != nil && (r.status.Apply == 0 || r.bare):
		return types.Errorf("57P03", "this standby holds no data yet: it is %s", r.state())
	case r.status.Copying:
		return types.Errorf("57P03", "this standby is taking a new base backup: it cannot resume from its own data")
	case r.bare && r.lease.Wanting():
		return types.Errorf("57P03", "waiting for the first %s standby: this primary cannot acknowledge commits without one", r.status.SyncMode)
	case r.bare:
		return types.Errorf("57P03", "this primary is being set up")
	}
	return nil
}

// Synced is Ready with one more condition: a standby must be able to take over. A supervisor that waits
// for it before it stops the next node of the shard never stops a primary that has no successor.
func (v *NodeViews) Synced() error {
	r := v.read()
	if err := r.ready(); err != nil || r.primary == nil {
		return err
	}
	if !*r.published(r.id) {
		return types.Errorf("57P03", "this standby is not in the sync set")
	}
	if r.state() != "streaming" {
		return types.Errorf("57P03", "this standby is not streaming: it is %s", r.state())
	}
	return nil
}

// Leads tells why the node cannot take writes itself.
func (v *NodeViews) Leads() error {
	r := v.read()
	if r.role == "standby" {
		return types.Errorf("25006", "this node is a standby")
	}
	if err := r.ready(); err != nil || !r.idle {
		return err
	}
	return types.Errorf("57P03", "this primary's term has not started: the end of its write-ahead log is not replicated yet")
}

// Health describes the cluster by the map and, in a proxy, by what its health checks say.
func (v *ClusterViews) Health() Health {
	m := v.Map()
	h := Health{Status: status(v.Ready()), Nodes: []NodeHealth{}}
	for _, n := range describeMap(m, nil) {
		node := NodeHealth{ID: n.id, Shard: n.shard, Role: n.role}
		if v.State != nil {
			node.State = v.State(n.id)
		}
		h.Nodes = append(h.Nodes, node)
		switch bad := v.State != nil && node.State != Up; {
		case n.leader && bad:
			h.Status = "no_primary"
		case bad && h.Status == healthy:
			h.Status = "degraded"
		}
		if n.leader && h.Primary == "" {
			h.Primary = n.id
		}
	}
	return h
}

// Leads tells why writes would have to wait: a shard has no primary, or it is down.
func (v *ClusterViews) Leads() error {
	if err := v.Ready(); err != nil || v.State == nil {
		return err
	}
	for _, s := range v.Map().Shards {
		if state := v.State(s.Primary); state != Up {
			return types.Errorf("57P03", "%s, the primary of shard %d, is %s", s.Primary, s.ID, state)
		}
	}
	return nil
}

// Ready tells why the router cannot serve all statements: it has no map, or a shard that
// owns something has no primary or, as a health check says, no node that could answer a read.
func (v *ClusterViews) Ready() error {
	m := v.Map()
	if m == nil {
		return types.Errorf("57P03", "this router has not received the cluster map yet")
	}
	for _, s := range m.Shards {
		switch {
		case s.State == cluster.Joining || s.State == cluster.Dead:
		case s.Primary == "":
			return types.Errorf("57P03", "shard %d has no primary", s.ID)
		case v.State != nil && !slices.ContainsFunc(s.Nodes, v.reads):
			return types.Errorf("57P03", "no node of shard %d is up", s.ID)
		}
	}
	return nil
}

// reads tells whether a node answers reads, for want of a better one.
func (v *ClusterViews) reads(n cluster.Node) bool {
	state := v.State(n.ID)
	return state == Up || state == Behind
}

func status(err error) string {
	if err != nil {
		return starting
	}
	return healthy
}

const healthy = "healthy"
