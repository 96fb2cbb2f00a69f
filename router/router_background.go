package router

import (
	"context"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/remote"
)

// backgroundJob paces work that a router drives and shards perform. It yields to this router's clients by the
// router's scheduler, and to those of other routers by the schedulers of the shards. It is safe for concurrent use.
type backgroundJob struct {
	o      *Options
	worker *throttle.Worker
}

func newBackgroundJob(o *Options, name string) backgroundJob {
	return backgroundJob{o, o.Scheduler.Worker(name, throttle.Job)}
}

// step waits for the job's turn, and then runs and charges one batch. The caller must hold no row locks.
func (j backgroundJob) step(ctx context.Context, batch func() error) error {
	if err := j.worker.Wait(ctx); err != nil {
		return err
	}
	j.awaitShards(ctx)
	return j.runNow(batch)
}

// runNow runs and charges a batch that cannot wait.
func (j backgroundJob) runNow(batch func() error) error {
	began := time.Now()
	err := batch()
	j.worker.Charge(throttle.Cost{Time: time.Since(began)})
	return err
}

// shardTurnTimeout bounds the wait for the shards, so that one which is down only slows a job that does not need it.
const shardTurnTimeout = 2 * time.Second

// awaitShards waits until every shard admits more background requests.
func (j backgroundJob) awaitShards(ctx context.Context) {
	m := j.o.Map()
	if m == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, shardTurnTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, id := range serving(m) {
		calls.Go(func() { // the batch reports the failure of a shard that it needs
			_ = j.o.Shards.Do(ctx, id, remote.Primary, func(c *remote.Conn) error {
				_, err := queryOn(ctx, c, remote.Statement{SQL: shardproto.AwaitTurn})
				return err
			})
		})
	}
	calls.Wait()
}
