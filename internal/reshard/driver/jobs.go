package driver

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/feature"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// Start stores a job that brings the cluster to target shards, with the given number of parallel
// streams for each copy, and returns its ID. It is Submit without further options.
func (d *Driver) Start(ctx context.Context, target, streams int) (uint64, error) {
	return d.Submit(ctx, reshard.Request{Shards: target, Streams: streams})
}

// Submit stores a job and returns its ID. The router that holds the lease picks the job up. Submit
// fails with SQLSTATE 55006 while another job is unfinished.
func (d *Driver) Submit(ctx context.Context, r reshard.Request) (uint64, error) {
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
	job, m, err := d.resolve(ctx, r)
	if err != nil {
		return 0, err
	}
	if slices.ContainsFunc(job.Shards, func(id cluster.ShardID) bool { return id != m.Shards[0].ID }) {
		if err := d.o.Features.Require(feature.Sharding, "a second shard"); err != nil {
			return 0, err
		}
	}
	if err := d.awaitNodes(ctx, m, job.Shards); err != nil {
		return 0, err
	}
	job.ID, job.State, job.Started = last+1, reshard.Planned, time.Now().UTC()
	_, swapped, err := jobDoc(d.o.Store, job.ID).Swap(ctx, jobHead{Job: job}, 0)
	if err == nil && !swapped {
		err = types.Errorf("55006", "another reshard job was started concurrently")
	}
	return job.ID, err
}

// awaitNodes checks that each shard which is not in the map has registered nodes. It first starts
// them if the process can.
func (d *Driver) awaitNodes(ctx context.Context, m *cluster.Map, ids []cluster.ShardID) error {
	missing := slices.DeleteFunc(slices.Clone(ids), func(id cluster.ShardID) bool { _, ok := m.Shard(id); return ok })
	if len(missing) > 0 && d.o.AddShards != nil {
		if err := d.o.AddShards(ctx, missing); err != nil {
			return err
		}
	}
	nodes, err := d.o.Registered(ctx)
	if err != nil {
		return err
	}
	for _, id := range missing {
		if !slices.ContainsFunc(nodes, func(n consensus.Node) bool { return n.Shard == id }) {
			return types.Errorf("55000", "shard %d has no nodes", id).
				WithHint("Start its primary and standby with --shard %d; they register automatically.", id)
		}
	}
	return nil
}

// Abort asks the driver of the unfinished job to abort it, and does not wait for that. It fails with
// SQLSTATE 55000 if there is no such job, as do SetPaused and SetLimit.
func (d *Driver) Abort(ctx context.Context) error {
	return d.updateControls(ctx, func(j *jobHead) { j.Abort = true })
}

// SetPaused pauses or resumes the unfinished job, and does not wait for its driver.
func (d *Driver) SetPaused(ctx context.Context, paused bool) error {
	return d.updateControls(ctx, func(j *jobHead) {
		switch {
		case !j.Parallel: // a driver of an earlier release refuses fields that it does not know
		case paused && !j.Paused:
			j.PausedAt = time.Now()
		case !paused && !j.PausedAt.IsZero():
			j.PausedAt, j.PausedMS = time.Time{}, j.PausedMS+max(0, time.Since(j.PausedAt).Milliseconds())
		}
		j.Paused = paused
	})
}

// SetLimit changes the rate limit of the unfinished job, including the copy that is running.
func (d *Driver) SetLimit(ctx context.Context, limit reshard.Rate) error {
	return d.updateControls(ctx, func(j *jobHead) { j.Limit = limit })
}

// updateControls applies change to the stored head of the unfinished job. It fails with SQLSTATE 55000 if
// there is none.
func (d *Driver) updateControls(ctx context.Context, change func(*jobHead)) error {
	jobs, err := jobHeads(ctx, d.o.Store)
	if err != nil {
		return err
	}
	for _, j := range jobs {
		if !j.State.Ended() {
			_, err := jobDoc(d.o.Store, j.ID).Update(ctx, func(j *jobHead) error {
				change(j)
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

// Jobs returns the last reshard jobs with their moves, oldest first. It leaves out earlier ones, which the driver
// may be deleting.
func Jobs(ctx context.Context, store consensus.Store) ([]reshard.Job, error) {
	jobs, err := jobHeads(ctx, store)
	jobs = jobs[max(0, len(jobs)-jobsKept):]
	for i := range jobs {
		if jobs[i], _, err = openJob(ctx, store, jobs[i].ID); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(jobs, func(j reshard.Job) bool { return j.ID == 0 }), err // deleted after a new one began
}
