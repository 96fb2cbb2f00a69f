package router

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/syncutil"
)

// questions are the questions for views that are under way, one at a time for each primary. Nobody
// waits long for an answer, but none is broken off: its connection, which takes several round trips
// to be made, is there for the next one.
type questions struct {
	mu    syncutil.Mutex
	lines map[asked]*line
}

// asked is a primary as the cluster map has it.
type asked struct {
	shard cluster.ShardID
	node  string
}

// line is where the questions to one primary wait for one another.
type line struct {
	turn  chan struct{} // holds something while a question is under way
	began time.Time     // the first question
}

const (
	// questionMax bounds a question that nobody waits for any more.
	questionMax = 2 * time.Second
	// connectTimes is how many times as long as for others a gather waits for the first answer of a
	// primary: connecting takes seven round trips.
	connectTimes = 5
)

func (q *questions) line(to asked) *line {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.lines[to]
	if l == nil {
		if q.lines == nil {
			q.lines = map[asked]*line{}
		}
		l = &line{turn: make(chan struct{}, 1), began: time.Now()}
		q.lines[to] = l
	}
	return l
}

// soon asks one primary for its view, and waits for the answer as long as a snapshot may.
func (r *Router) soon(ctx context.Context, id cluster.ShardID, least hlc.Timestamp) (shardproto.View, error) {
	to := asked{shard: id}
	if m := r.o.Map(); m != nil {
		s, _ := m.Shard(id)
		to.node = s.Primary
	}
	l := r.questions.line(to)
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
		asking, cancel := context.WithTimeout(r.ctx, questionMax)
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
