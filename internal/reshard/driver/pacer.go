package driver

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/reshard"
)

// pacer divides copy rates among the running moves of a job. A limit set by the operator is shared equally by all
// of them. Without one, each shard has a rate that adapts to the latency of its clients and is shared by its moves,
// and a move gets the smaller of its shares at its source and its target.
type pacer struct {
	o *Options

	mu struct {
		sync.Mutex
		moves  map[int]*pacedMove // by ID
		shards map[cluster.ShardID]*pacedShard
	}
}

type pacedMove struct {
	from, to cluster.ShardID
	bytes    int64 // as last reported
	least    int64 // lower bound on its adaptive rate; see leastRate
}

// leastRate returns the lower bound on a move's adaptive rate, in bytes per second: enough to finish the copy
// within its timeout, but at most the default rate. A move that is retried gets the default rate, because its copy
// may have outlasted the log that its source retains.
func leastRate(m *reshard.Move) int64 {
	const most = int64(reshard.DefaultRate) * 1e6
	if m.Retries > 0 {
		return most
	}
	return min(most, m.Size/int64(0.8*effectTimeout[reshard.Copy].Seconds()))
}

// pacedShard is the adaptive rate of one shard, with its current window: the interval over which client latency and
// copied bytes are measured for the next adjustment.
type pacedShard struct {
	throttle.Adaptive
	moves               int
	began               time.Time
	statements, latency int64 // the shard's totals then
	bytes               int64 // copied from or to it since
	asking              bool  // a move is reading its totals
}

// A window ends once it has lasted windowMin. One longer than windowMax spans a time in which no copy was running,
// and is discarded.
const windowMin, windowMax = controlInterval * 4 / 5, 10 * controlInterval

func newPacer(o *Options) *pacer {
	p := &pacer{o: o}
	p.mu.moves, p.mu.shards = map[int]*pacedMove{}, map[cluster.ShardID]*pacedShard{}
	return p
}

func (p *pacer) add(m *reshard.Move) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.moves[m.ID] = &pacedMove{m.From, m.To, m.Bytes, leastRate(m)}
	for _, id := range []cluster.ShardID{m.From, m.To} {
		if p.mu.shards[id] == nil {
			p.mu.shards[id] = new(pacedShard)
		}
		p.mu.shards[id].moves++
	}
}

func (p *pacer) remove(m *reshard.Move) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.mu.moves, m.ID)
	p.mu.shards[m.From].moves--
	p.mu.shards[m.To].moves--
}

// report counts the bytes that a move has copied since its last report.
func (p *pacer) report(m *reshard.Move) {
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.mu.moves[m.ID]
	added := max(0, m.Bytes-x.bytes) // a copy may start over
	x.bytes, x.least = m.Bytes, leastRate(m)
	p.mu.shards[m.From].bytes += added
	p.mu.shards[m.To].bytes += added
}

// adapt ends a shard's window if it has lasted windowMin: it reads the shard's client latency, adjusts the shard's
// rate by it, and starts the next window.
func (p *pacer) adapt(ctx context.Context, id cluster.ShardID) {
	p.mu.Lock()
	s := p.mu.shards[id]
	due := !s.asking && time.Since(s.began) >= windowMin
	s.asking = s.asking || due
	p.mu.Unlock()
	if !due {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, controlInterval)
	defer cancel()
	var statements, latency int64
	text, err := p.o.Query(ctx, id, "SELECT helios.client_latency()")
	if err == nil {
		_, err = fmt.Sscan(text, &statements, &latency)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.asking = false; err != nil {
		s.Miss()
		return
	}
	w := throttle.Window{Elapsed: time.Since(s.began), Statements: statements - s.statements, Latency: time.Duration(latency - s.latency), Bytes: s.bytes}
	if w.Elapsed <= windowMax && w.Statements >= 0 && w.Latency >= 0 { // a new primary has other totals
		s.Step(w)
	}
	s.began, s.statements, s.latency, s.bytes = time.Now(), statements, latency, 0
}

// rateLocked returns a move's rate under a job's controls, in bytes per second, or 0 for no limit.
func (p *pacer) rateLocked(job *reshard.Job, m *pacedMove) (rate int64) {
	if !job.Adaptive() {
		return int64(job.Limit.MBPerSecond()) * 1e6 / int64(len(p.mu.moves))
	}
	for _, s := range []*pacedShard{p.mu.shards[m.from], p.mu.shards[m.to]} {
		if share := s.Rate() / int64(s.moves); share > 0 && (rate == 0 || share < rate) {
			rate = share
		}
	}
	if rate > 0 {
		return max(rate, m.least)
	}
	return rate
}

// rate returns the rate of one running move.
func (p *pacer) rate(job *reshard.Job, m *reshard.Move) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rateLocked(job, p.mu.moves[m.ID])
}

// targetRate records a move's progress, adapts the rates of its shards if that is due, and returns the limit to set
// on its target, in bytes per second, or 0 for none. A target has one limit for all copies that it receives, so the
// result is their number times the lowest of their rates. In an adaptive job that rate is first raised to the
// highest leastRate among them.
func (p *pacer) targetRate(ctx context.Context, job *reshard.Job, m *reshard.Move) int64 {
	if p.report(m); job.Adaptive() {
		p.adapt(ctx, m.From)
		p.adapt(ctx, m.To)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var lowest, least, copies int64
	for _, x := range p.mu.moves {
		if x.to != m.To {
			continue
		}
		copies, least = copies+1, max(least, x.least)
		if rate := p.rateLocked(job, x); rate > 0 && (lowest == 0 || rate < lowest) {
			lowest = rate
		}
	}
	if job.Adaptive() && lowest > 0 {
		lowest = max(lowest, least)
	}
	return lowest * copies
}
