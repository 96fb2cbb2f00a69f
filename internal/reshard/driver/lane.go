package driver

import (
	"context"
	"math"
	"time"

	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/shard"
)

// turn is a mutex whose waiters give up when their context ends.
type turn chan struct{}

func newTurn() turn { return make(turn, 1) }

func (t turn) take(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t turn) leave() { <-t }

// jobMover is the mover of a whole job. It implements reshard.Concurrent with a lane for each running move.
type jobMover struct {
	*mover
	sealing turn
	pacer   *pacer
}

// MovesMax implements reshard.Concurrent. A limit set by the operator is divided among the running moves, so it
// allows only as many as leave each the default rate, and at least one: a slower copy could outlast the log that
// its source retains.
func (j *jobMover) MovesMax(ctx context.Context, job *reshard.Job) int {
	if !job.Parallel {
		return 1
	}
	head, _, err := jobDoc(j.o.Store, job.ID).Load(ctx)
	switch {
	case err != nil:
		return 1
	case head.Limit > 0:
		return max(1, int(head.Limit/reshard.DefaultRate))
	}
	return math.MaxInt
}

// Lane implements reshard.Concurrent.
func (j *jobMover) Lane(m reshard.Move) (reshard.Calls, func()) {
	l := &lane{mover: &mover{Driver: j.Driver, stored: j.stored, pacer: j.pacer}, sealing: j.sealing}
	j.pacer.add(&m)
	return l, func() {
		l.leaveTurn()
		j.pacer.remove(&m)
	}
}

// lane implements reshard.Calls for one of several running moves. Only one lane at a time, the one that has the
// turn, may be between its seal and its cutover. All cutovers change the same map, and a compare-and-set that lost
// to another would keep writes blocked for longer.
type lane struct {
	*mover
	sealing turn
	hasTurn bool
}

// Save stores the move.
func (l *lane) Save(ctx context.Context, job *reshard.Job) (bool, error) {
	return l.stored.saveMove(ctx, l.o.Store, job.ID, job.Moves[0])
}

// Do carries out an effect like mover.Do. It takes the turn before a Seal, and gives it up once the cutover is done
// or the move has failed or been aborted.
func (l *lane) Do(ctx context.Context, job *reshard.Job, m *reshard.Move, e reshard.Effect) reshard.Event {
	switch e.Kind {
	case reshard.Seal:
		if ev, ok := l.takeTurn(ctx, job, m); !ok {
			return ev
		}
	case reshard.Drain, reshard.StopRead, reshard.Flip:
	default: // the move was aborted under the seal
		l.leaveTurn()
	}
	ev := l.mover.Do(ctx, job, m, e)
	if ev.Kind != reshard.IsSealed && ev.Kind != reshard.IsDrained && ev.Kind != reshard.ReadsOff {
		l.leaveTurn()
	}
	return ev
}

// takeTurn waits until no other move is sealed. After a long wait it compares the changes made meanwhile, which
// would otherwise be compared while writes are blocked. If ok is false, the lane does not have the turn, and ev
// says why.
func (l *lane) takeTurn(ctx context.Context, job *reshard.Job, m *reshard.Move) (ev reshard.Event, ok bool) {
	began := time.Now()
	err := l.sealing.take(ctx)
	l.hasTurn, ev = err == nil, event(reshard.Equal)
	if err == nil && time.Since(began) > fastCompare {
		ev, err = l.compareRecent(ctx, job, m)
	}
	if err != nil {
		ev = reshard.Event{Kind: reshard.Failed, Text: err.Error()}
	}
	if ev.Kind != reshard.Equal {
		l.leaveTurn()
	}
	return ev, ev.Kind == reshard.Equal
}

// compareRecent extends the comparison to the present, within a time that other lanes can wait.
func (l *lane) compareRecent(ctx context.Context, job *reshard.Job, m *reshard.Move) (reshard.Event, error) {
	ctx, cancel := context.WithTimeout(ctx, shard.SealDeadlineMax)
	defer cancel()
	units := shard.FormatUnits(unitsOf(m))
	source, err := l.sourceProgress(ctx, m, "SELECT helios.standing($1, $2::int)", units)
	if err != nil {
		return reshard.Event{}, err
	}
	return l.compare(ctx, job, m, units, source, reshard.Equal)
}

func (l *lane) leaveTurn() {
	if l.hasTurn {
		l.hasTurn = false
		l.sealing.leave()
	}
}
