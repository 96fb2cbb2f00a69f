package reshard

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
)

// Concurrent is implemented by Calls that can carry out several moves at once.
type Concurrent interface {
	// MovesMax returns how many moves of the job may run now, at least 1.
	MovesMax(ctx context.Context, job *Job) int
	// Lane returns the Calls for one move, to be used by one goroutine until done is called. They receive a
	// copy of the job with only that move, and their Save stores only the move.
	Lane(m Move) (calls Calls, done func())
}

// movesPerShard bounds the moves in which a shard gives or takes at once. More would share the same disk and
// processors, and each keeps the source's log for longer.
const movesPerShard = 4

type route struct{ from, to cluster.ShardID }

func (m *Move) route() route { return route{m.From, m.To} }

// hasCells reports whether a move has ranges or cells, as opposed to only hash slots. The target may then adopt
// lists of the source's vector indexes.
func (m *Move) hasCells() bool {
	return slices.ContainsFunc(m.Units, func(u Unit) bool { return u.Space != 0 })
}

// occupancy is what the running moves of a job take up.
type occupancy struct {
	moves    int
	perShard map[cluster.ShardID]int
	closed   map[route]bool           // routes with a running or an aborted move
	adopting map[cluster.ShardID]bool // targets of cells: an index adopts the lists of one source at a time
}

func (o *occupancy) add(m *Move) {
	o.moves++
	o.perShard[m.From]++
	o.perShard[m.To]++
	o.closed[m.route()] = true
	o.adopting[m.To] = o.adopting[m.To] || m.hasCells()
}

// admits reports whether a move may start: neither of its shards would be in more than share moves, its route is
// not closed, and its target would not receive cells from two moves at once.
func (o *occupancy) admits(m *Move, share int) bool {
	roomy := max(o.perShard[m.From], o.perShard[m.To]) < share
	return roomy && !o.closed[m.route()] && (!o.adopting[m.To] || !m.hasCells())
}

// schedule returns the indexes of the moves to start, given those that are running. Moves that an earlier driver
// has begun always start, because clients may be waiting for them. Planned moves start while fewer than most are
// running, those between idle shards first. No planned move starts after an operator's abort, nor between a source
// and a target that had an aborted move, since it would meet the same fault. A job that is not parallel ends with
// its first aborted move, as a driver of an earlier release expects.
func schedule(job *Job, running map[int]bool, most int) (start []int) {
	o := occupancy{perShard: map[cluster.ShardID]int{}, closed: map[route]bool{}, adopting: map[cluster.ShardID]bool{}}
	ended := job.Abort
	for i := range job.Moves {
		switch m := &job.Moves[i]; {
		case running[i]:
			o.add(m)
		case m.State == Aborted:
			o.closed[m.route()], ended = true, ended || !job.Parallel
		case m.State != Planned && m.State != Done:
			o.add(m)
			start = append(start, i)
		}
	}
	for share := 1; share <= movesPerShard && !ended; share++ {
		for i := range job.Moves {
			if m := &job.Moves[i]; o.moves < most && m.State == Planned && o.admits(m, share) {
				o.add(m)
				start = append(start, i)
			}
		}
	}
	return start
}

// laneEnd is the result of driving one move.
type laneEnd struct {
	index int
	move  Move
	abort bool // an operator has asked to abort the job
	err   error
}

// driveAll runs moves until none runs and none can start. An error of one move, which means that this Manager
// can no longer store the job, stops all.
func (g *Manager) driveAll(ctx context.Context, job *Job) error {
	concurrent, ok := g.calls.(Concurrent)
	if !ok {
		return g.driveInTurn(ctx, job)
	}
	if err := g.save(ctx, job); err != nil { // lanes store only their moves, so the plan must be complete
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	running, ended := map[int]bool{}, make(chan laneEnd)
	for {
		if ctx.Err() == nil {
			start := schedule(job, running, concurrent.MovesMax(ctx, job))
			g.launch(ctx, concurrent, job, start, ended)
			for _, i := range start {
				running[i] = true
			}
		}
		if len(running) == 0 {
			return context.Cause(ctx)
		}
		select {
		case e := <-ended:
			delete(running, e.index)
			job.Moves[e.index], job.Abort = e.move, job.Abort || e.abort
			if e.err != nil {
				stop(e.err)
			}
		case <-time.After(time.Second): // an operator may have raised the rate limit
		}
	}
}

// launch starts a goroutine for each of some moves. It opens all lanes first, so that the first copy does not
// take the whole rate limit.
func (g *Manager) launch(ctx context.Context, concurrent Concurrent, job *Job, moves []int, ended chan<- laneEnd) {
	var lanes []func()
	for _, i := range moves {
		own := *job
		own.Moves = []Move{job.Moves[i]}
		calls, done := concurrent.Lane(job.Moves[i])
		lane := &Manager{calls: calls, log: g.log, pause: g.pause}
		lanes = append(lanes, func() {
			err := lane.drive(ctx, &own, &own.Moves[0])
			done()
			ended <- laneEnd{i, own.Moves[0], own.Abort, err}
		})
	}
	for _, lane := range lanes {
		go lane()
	}
}

// driveInTurn is driveAll for Calls that are not Concurrent.
func (g *Manager) driveInTurn(ctx context.Context, job *Job) error {
	for {
		start := schedule(job, nil, 1)
		if len(start) == 0 {
			return nil
		}
		if err := g.drive(ctx, job, &job.Moves[start[0]]); err != nil {
			return err
		}
	}
}

// failure returns why a job cannot complete now that no move runs, or "" if all are done.
func (j *Job) failure() (why string) {
	for _, m := range j.Moves {
		switch {
		case m.State == Done:
		case m.State == Aborted && m.Error != "" && m.Error != canceled:
			return m.Error
		default:
			why = canceled
		}
	}
	return why
}
