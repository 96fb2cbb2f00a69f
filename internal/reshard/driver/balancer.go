package driver

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/reshard"
)

func balancerDoc(store consensus.Store) consensus.Doc[reshard.Balancer] {
	return consensus.At[reshard.Balancer](store, "balancer")
}

// Balancer returns the settings of the automatic balancer.
func (d *Driver) Balancer(ctx context.Context) (reshard.Balancer, error) {
	b, _, err := balancerDoc(d.o.Store).Load(ctx)
	return b, err
}

// SetBalancer stores the settings of the automatic balancer. A job that it has started continues.
func (d *Driver) SetBalancer(ctx context.Context, b reshard.Balancer) error {
	_, err := balancerDoc(d.o.Store).Update(ctx, func(stored *reshard.Balancer) error {
		*stored = b
		return nil
	})
	return err
}

// autoBalancer starts rebalance jobs. It runs on the router that holds the job lease, between jobs.
type autoBalancer struct {
	*Driver
	polled, checked time.Time
	unbalanced      bool // the last check had a plan
}

// leastCost is the average cost per shard below which the balancer does nothing. Less data is not worth a job, and
// with less load the sampling error exceeds the 2.5 % that the planner tolerates.
var leastCost = map[reshard.Measure]int64{reshard.ByBytes: leastBytes, reshard.ByLoad: 100_000}

var leastBytes = threshold.Of[int64]("driver.leastBytes", 1<<20, 256, 4<<10)

// autoStreams is the number of parallel streams of the balancer's jobs.
const autoStreams = 2

// tick checks the cluster if an interval has passed since the last check and the last job. It starts
// a job when two consecutive checks have a plan, so that a short burst moves nothing.
func (b *autoBalancer) tick(ctx context.Context) error {
	if time.Since(b.polled) < idleEvery/2 {
		return nil
	}
	b.polled = time.Now()
	settings, err := b.Balancer(ctx)
	interval := time.Duration(settings.IntervalSeconds) * time.Second
	if b.unbalanced = b.unbalanced && settings.By != ""; settings.By == "" || time.Since(b.checked) < interval {
		return err
	}
	b.checked = time.Now()
	confirmed := b.unbalanced
	b.unbalanced = false
	jobs, err := jobHeads(ctx, b.o.Store)
	if err != nil || slices.ContainsFunc(jobs, func(j reshard.Job) bool { return !j.State.Ended() || time.Since(j.Finished) < interval }) {
		return err
	}
	goal := reshard.Goal{By: settings.By, Auto: true}
	if b.unbalanced, err = b.hasPlan(ctx, goal); err != nil || !b.unbalanced || !confirmed {
		return err
	}
	b.unbalanced = false
	_, err = b.Submit(ctx, reshard.Request{Goal: goal, Streams: autoStreams, Limit: settings.Limit})
	return err
}

func (b *autoBalancer) hasPlan(ctx context.Context, goal reshard.Goal) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute) // jobs of operators wait for the check
	defer cancel()
	cost, err := b.measure(ctx, goal.By)
	if err != nil {
		return false, err
	}
	var total int64
	for _, n := range cost {
		total += n
	}
	m := b.o.Map()
	if total < leastCost[goal.By]*int64(len(m.Shards)) {
		return false, nil
	}
	moves, err := goal.Plan(m, reshard.Survey{Cost: cost, Zones: b.zones(m)})
	return len(moves) > 0, err
}
