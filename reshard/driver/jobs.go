package driver

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// Start stores a job that grows the cluster to target shards, with the given number of parallel
// streams for each copy, and returns its ID. The router that holds the lease picks the job up. Start
// fails with SQLSTATE 55006 while another job is unfinished.
func (d *Driver) Start(ctx context.Context, target, streams int) (uint64, error) {
	jobs, err := jobHeads(ctx, d.o.Store)
	if err != nil {
		return 0, err
	}
	var last uint64
	for _, j := range jobs {
		if !j.State.Ended() {
			return 0, types.Errorf("55006", "reshard job %d is still running", j.ID).
				WithHint("See helios.reshard_jobs; CALL helios.reshard_abort() aborts it.")
		}
		last = max(last, j.ID)
	}
	ids, err := d.targetShards(ctx, target)
	if err != nil {
		return 0, err
	}
	job := reshard.Job{ID: last + 1, Target: target, Streams: streams, State: reshard.Planned, Started: time.Now().UTC(), Shards: ids}
	_, swapped, err := jobDoc(d.o.Store, job.ID).Swap(ctx, jobHead{Job: job}, 0)
	if err == nil && !swapped {
		err = types.Errorf("55006", "another reshard job was started concurrently")
	}
	return job.ID, err
}

// targetShards returns the IDs of a cluster of target shards: the existing ones, then the lowest
// unused ones. The nodes of each new shard must have registered, or be started by AddShards.
func (d *Driver) targetShards(ctx context.Context, target int) ([]cluster.ShardID, error) {
	m := d.o.Map()
	var ids []cluster.ShardID
	for _, s := range m.Shards {
		ids = append(ids, s.ID)
	}
	if target < len(ids) {
		return nil, types.Errorf("0A000", "reducing the number of shards is not supported").
			WithHint("The cluster has %d shards. Specify at least that many.", len(ids))
	}
	var missing []cluster.ShardID
	for next := cluster.ShardID(1); len(ids)+len(missing) < target; next++ {
		if _, ok := m.Shard(next); !ok {
			missing = append(missing, next)
		}
	}
	if len(missing) > 0 && d.o.AddShards != nil {
		if err := d.o.AddShards(ctx, missing); err != nil {
			return nil, err
		}
	}
	nodes, err := d.o.Registered(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range missing {
		found := false
		for _, n := range nodes {
			found = found || n.Shard == id
		}
		if !found {
			return nil, types.Errorf("55000", "shard %d has no nodes", id).
				WithHint("Start its primary and standby with --shard %d; they register automatically.", id)
		}
	}
	return append(ids, missing...), nil
}

// Abort asks the driver of the unfinished job to abort it, and does not wait for that. It fails with
// SQLSTATE 55000 if there is no such job.
func (d *Driver) Abort(ctx context.Context) error {
	jobs, err := jobHeads(ctx, d.o.Store)
	if err != nil {
		return err
	}
	for _, j := range jobs {
		if !j.State.Ended() {
			_, err := jobDoc(d.o.Store, j.ID).Update(ctx, func(j *jobHead) error {
				j.Abort = true
				return nil
			})
			return err
		}
	}
	return types.Errorf("55000", "no reshard job is running")
}

// Idle reports whether all jobs have ended. It returns false if it cannot read the control store,
// so that work which must not overlap with resharding stays on the safe side.
func Idle(ctx context.Context, store consensus.Store) bool {
	jobs, err := jobHeads(ctx, store)
	return err == nil && !slices.ContainsFunc(jobs, func(j reshard.Job) bool { return !j.State.Ended() })
}

// Jobs returns all reshard jobs with their moves, oldest first.
func Jobs(ctx context.Context, store consensus.Store) ([]reshard.Job, error) {
	jobs, err := jobHeads(ctx, store)
	for i := range jobs {
		if jobs[i], _, err = openJob(ctx, store, jobs[i].ID); err != nil {
			return nil, err
		}
	}
	return jobs, err
}
