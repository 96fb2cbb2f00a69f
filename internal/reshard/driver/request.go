package driver

import (
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// resolve checks a request against the stored map. It returns that map, and the job without its ID
// and state. A smaller number of shards removes those with the highest numbers; a larger one adds the
// lowest unused numbers.
func (d *Driver) resolve(ctx context.Context, r reshard.Request) (reshard.Job, *cluster.Map, error) {
	job := reshard.Job{Goal: r.Goal, Streams: r.Streams, Limit: r.Limit, Parallel: true}
	m, _, err := consensus.ClusterMap(d.o.Store).Load(ctx)
	if err != nil {
		return job, nil, err
	}
	for i, s := range m.Shards {
		if s.State == cluster.Dead && !slices.Contains(r.Goal.Remove, s.ID) { // its job was lost with the control store
			return job, nil, types.Errorf("55000", "the removal of shard %d is not complete", s.ID).WithHint("CALL helios.drain_shard(%d) completes it.", s.ID)
		}
		if r.Shards > 0 && i >= r.Shards {
			job.Goal.Remove = append(job.Goal.Remove, s.ID)
		} else if !slices.Contains(job.Goal.Remove, s.ID) {
			job.Shards = append(job.Shards, s.ID)
		}
	}
	for next := cluster.ShardID(1); len(job.Shards) < r.Shards; next++ {
		if _, ok := m.Shard(next); !ok {
			job.Shards = append(job.Shards, next)
		}
	}
	if job.Goal.Isolate && !slices.Contains(job.Shards, job.Goal.To) {
		job.Shards = append(job.Shards, job.Goal.To)
	}
	job.Target = len(job.Shards)
	addsLowest := len(job.Shards) > 0 && slices.Min(job.Shards) < m.Lowest().ID
	if job.Goal.IsZero() && job.Limit == 0 && !addsLowest {
		return job, m, nil
	}
	if err := d.o.Renew(ctx); err != nil {
		return job, nil, err
	}
	after, err := d.withNewShards(ctx, m, job.Shards)
	if err != nil {
		return job, nil, err
	}
	if err := checkGoal(after, job.Goal, d.zones(m)); err != nil {
		return job, nil, err
	}
	return job, m, d.checkRemovable(ctx, m, job.Goal.Remove)
}

// checkRemovable refuses to remove a shard whose primary runs the control store, which would end with it.
func (d *Driver) checkRemovable(ctx context.Context, m *cluster.Map, ids []cluster.ShardID) error {
	for _, id := range ids {
		if s, _ := m.Shard(id); !s.Serves() {
			continue
		}
		hosts, err := d.o.Query(ctx, id, "SELECT helios.hosts_store()")
		if err != nil {
			return err
		}
		if hosts == "t" {
			return types.Errorf("0A000", "shard %d cannot be removed: its primary runs the control store", id).
				WithHint("CALL helios.set_weight(%d, 0) moves its data away.", id)
		}
	}
	return nil
}

// withNewShards returns m with those of the shards ids added that it lacks, for planning. They need not be
// running yet.
func (d *Driver) withNewShards(ctx context.Context, m *cluster.Map, ids []cluster.ShardID) (*cluster.Map, error) {
	nodes, err := d.o.Registered(ctx)
	for _, id := range ids {
		if _, ok := m.Shard(id); !ok && err == nil {
			m, err = m.WithShard(d.newShard(nodes, id))
		}
	}
	return m, err
}

// checkGoal refuses a goal that names something unknown, leaves no shard for the data, or would take
// rows out of their zone.
func checkGoal(m *cluster.Map, goal reshard.Goal, zones reshard.Zones) error {
	named := slices.Concat(goal.Remove, slices.Collect(maps.Keys(goal.Weights)))
	if len(goal.Units) > 0 {
		named = append(named, goal.To)
	}
	for _, id := range named {
		if _, ok := m.Shard(id); !ok {
			return types.Errorf("42704", "shard %d is not in the cluster", id).WithHint("helios.shards lists the shards.")
		}
	}
	for _, u := range goal.Units {
		switch {
		case reshard.Owner(m, u) == cluster.None:
			return types.Errorf("42704", "there is no slot, range or cell %d", u.N).WithHint("helios.slots and helios.cells list them.")
		case cluster.IsBorder(u.N):
			return types.Errorf("22023", "cell %d holds border copies, which stay on their shard", u.N)
		case !zones.Allow(m, u, goal.To):
			return types.Errorf("22023", "unit %d belongs to zone %q, and shard %d does not", u.N, zones[u], goal.To)
		}
	}
	before, after := map[string]bool{}, map[string]bool{} // the zones that have a shard for their rows
	weighted := false
	for _, s := range m.Shards {
		before[s.Zone], weighted = true, weighted || goal.Apply(s).Weight > 0
		if goal.Apply(s).Weight > 0 || s.Weight == 0 && !slices.Contains(goal.Remove, s.ID) {
			after[s.Zone] = true
		}
	}
	if !weighted {
		return types.Errorf("22023", "no shard with a weight above 0 would remain").WithHint("Add a shard first, or raise a weight.")
	}
	for _, zone := range zones {
		if zone != "" && before[zone] && !after[zone] {
			return types.Errorf("55000", "no shard would remain in zone %q, which a table uses", zone).
				WithHint("Add a shard with --zone %s first.", zone)
		}
	}
	return nil
}
