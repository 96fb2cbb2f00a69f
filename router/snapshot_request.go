package router

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// viewRequests serializes the requests for snapshot views, one at a time for each primary. Callers wait only
// briefly for a reply, but do not cancel the request: its connection, which takes several round trips to
// open, then serves the next one.
type viewRequests struct {
	mu     syncutil.Mutex
	queues map[primaryID]*viewQueue
}

// primaryID identifies a shard's current primary in the cluster map.
type primaryID struct {
	shard cluster.ShardID
	node  string
}

// viewQueue is the queue of view requests to one primary.
type viewQueue struct {
	turn  chan struct{} // a semaphore of one, held while a request runs
	began time.Time     // time of the first request
}

const (
	// viewRequestMax is the timeout of a view request, which may outlive its caller's wait.
	viewRequestMax = 2 * time.Second
	// connectTimes multiplies Limits.GatherSilence for the first reply of a primary, because connecting takes
	// seven round trips.
	connectTimes = 5
)

func (q *viewRequests) queue(to primaryID) *viewQueue {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.queues[to]
	if l == nil {
		if q.queues == nil {
			q.queues = map[primaryID]*viewQueue{}
		}
		l = &viewQueue{turn: make(chan struct{}, 1), began: time.Now()}
		q.queues[to] = l
	}
	return l
}

// viewWithTimeout asks one primary for its view, as Router.view does, but gives up after
// Limits.GatherSilence. A primary that is new to the router gets longer.
func (r *Router) viewWithTimeout(ctx context.Context, id cluster.ShardID, least hlc.Timestamp) (shardproto.View, error) {
	to := primaryID{shard: id}
	if m := r.o.Map(); m != nil {
		s, _ := m.Shard(id)
		to.node = s.Primary
	}
	l := r.viewRequests.queue(to)
	silence := r.o.Limits.GatherSilence
	if to.node != "" {
		silence = max(silence, connectTimes*silence-time.Since(l.began))
	}
	ctx, cancel := context.WithTimeout(ctx, silence)
	defer cancel()
	select {
	case l.turn <- struct{}{}:
	case <-ctx.Done():
		return shardproto.View{}, context.Cause(ctx)
	}
	type answer struct {
		view shardproto.View
		err  error
	}
	answers := make(chan answer, 1)
	r.work.Go(func() {
		defer func() { <-l.turn }()
		asking, cancel := context.WithTimeout(r.ctx, viewRequestMax)
		defer cancel()
		v, err := r.view(asking, id, least)
		answers <- answer{v, err}
	})
	select {
	case a := <-answers:
		return a.view, a.err
	case <-ctx.Done():
		return shardproto.View{}, context.Cause(ctx)
	}
}
