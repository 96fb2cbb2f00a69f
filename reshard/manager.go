package reshard

import (
	"context"
	"errors"
	"log/slog"
	"time"
)

// Calls is the interface through which a Manager acts on shards and the control store. Every call must be
// idempotent.
type Calls interface {
	// Prepare makes the job's shards ready to take rows: new ones get the catalog and all reference tables,
	// and join the cluster map. It plans the moves if the job has none.
	Prepare(ctx context.Context, job *Job) error
	// Do carries out one effect of a move, and returns its outcome as an event. Save, Retry and Unseal have
	// no outcome.
	Do(ctx context.Context, job *Job, m *Move, e Effect) Event
	// Save stores the job. abort reports that an operator has asked to abort it.
	Save(ctx context.Context, job *Job) (abort bool, err error)
}

// Finisher is implemented by Calls that have work to do after the last move.
type Finisher interface {
	// Finish stores new weights and removes the shards that the job has emptied. If such a shard has
	// received units since the plan was made, it appends moves to the job instead. It is idempotent.
	Finish(ctx context.Context, job *Job) error
}

// Manager drives reshard jobs. One Manager at a time drives a job, and another may resume it from its stored
// state.
type Manager struct {
	calls Calls
	log   *slog.Logger
	pause time.Duration
}

// NewManager returns a Manager that acts through calls.
func NewManager(calls Calls, log *slog.Logger) *Manager {
	return &Manager{calls: calls, log: log, pause: 100 * time.Millisecond}
}

// Run drives a job to its end. A move that fails ends the job as aborted, once the moves between other shards
// have been made. Run returns early with an error when ctx ends or the job cannot be stored. Another Manager can
// then resume the job.
func (g *Manager) Run(ctx context.Context, job *Job) error {
	if job.State.Ended() {
		return nil
	}
	if err := g.prepare(ctx, job); err != nil || job.State.Ended() {
		return err
	}
	job.State, job.Error = Copying, ""
	for {
		if err := g.driveAll(ctx, job); err != nil {
			return err
		}
		if job.Error = job.failure(); job.Error != "" {
			g.cancelRest(job)
			return g.end(ctx, job, Aborted)
		}
		if err := g.finish(ctx, job); err != nil || job.State.Ended() {
			return err
		}
	}
}

// finish runs after the last move. Unless it fails, it either ends the job or appends moves to it. It
// retries until an operator aborts the job, because it may be waiting for clients.
func (g *Manager) finish(ctx context.Context, job *Job) error {
	finisher, ok := g.calls.(Finisher)
	for tries, planned := 0, len(job.Moves); ok; tries++ {
		err := finisher.Finish(ctx, job)
		if len(job.Moves) > planned {
			job.Error = ""
			return nil
		}
		if err == nil {
			break
		}
		job.Error = err.Error()
		g.log.Info("reshard is waiting", "job", job.ID, "err", err)
		if err := errors.Join(ctx.Err(), g.save(ctx, job)); err != nil {
			return err
		}
		if job.Abort {
			job.Error = canceled
			return g.end(ctx, job, Aborted)
		}
		if err := g.wait(ctx, tries); err != nil {
			return err
		}
	}
	job.Error = ""
	return g.end(ctx, job, Done)
}

// prepare calls Prepare until it succeeds. If no move has begun, it aborts the job instead when an operator
// asks, the job is refused, or the retries are used up.
func (g *Manager) prepare(ctx context.Context, job *Job) error {
	for tries := 0; ; tries++ {
		if job.Abort && !job.begun() {
			job.Error = canceled
			g.cancelRest(job)
			return g.end(ctx, job, Aborted)
		}
		err := g.calls.Prepare(ctx, job)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if job.Error = err.Error(); !job.begun() && (tries >= maxRetries && !errors.Is(err, ErrBusy) || errors.Is(err, ErrRefused)) {
			g.cancelRest(job)
			return g.end(ctx, job, Aborted)
		}
		g.log.Info("reshard is waiting", "job", job.ID, "err", err)
		if err := g.save(ctx, job); err != nil {
			return err
		}
		if err := g.wait(ctx, tries); err != nil {
			return err
		}
	}
}

// save stores the job, and sets job.Abort if an operator has asked for that.
func (g *Manager) save(ctx context.Context, job *Job) error {
	abort, err := g.calls.Save(ctx, job)
	job.Abort = job.Abort || abort
	return err
}

// ErrRefused is wrapped by errors that make a job impossible, so that it is not retried.
var ErrRefused = errors.New("the reshard cannot be done")

// ErrBusy is wrapped by a failure that lasts until clients release a lock or a prepared transaction. The job
// retries it without limit.
var ErrBusy = errors.New("waiting for clients")

func (g *Manager) cancelRest(job *Job) {
	for i := range job.Moves {
		if job.Moves[i].State == Planned {
			job.Moves[i].State = Aborted
		}
	}
}

func (g *Manager) end(ctx context.Context, job *Job, s State) error {
	job.State, job.Finished = s, time.Now().UTC()
	_, err := g.calls.Save(ctx, job)
	g.log.Info("reshard ended", "job", job.ID, "state", s, "err", job.Error)
	return err
}

// pausesMax caps the wait between two attempts, in multiples of Manager.pause. All retries together outlast a
// shard's failover.
const pausesMax = 20

// wait sleeps before the next attempt, for a time that grows with the number of tries.
func (g *Manager) wait(ctx context.Context, tries int) error {
	select {
	case <-time.After(g.pause * time.Duration(min(max(tries, 1), pausesMax))):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// drive runs the state machine of one move, and carries out its effects, until the move is done or aborted.
func (g *Manager) drive(ctx context.Context, job *Job, m *Move) error {
	queue := m.Step(Event{Kind: Start})
	waits := 0 // Waiting events in a row
	for len(queue) > 0 && !m.State.Ended() || len(queue) > 0 && queue[0].Kind == Save {
		e := queue[0]
		queue = queue[1:]
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if e.Kind == Save || e.Kind == Retry {
			if err := g.save(ctx, job); err != nil {
				return err
			}
			if job.Abort {
				if effects := m.Step(Event{Kind: Cancel}); len(effects) > 0 {
					queue = effects // the abort supersedes the queued effects
					continue
				}
			}
			if e.Kind == Save {
				continue
			}
			tries := max(m.Retries, waits)
			if m.mayHaveCutOver() { // statements may be waiting, so retry soon
				tries = 1
			}
			if err := g.wait(ctx, tries); err != nil {
				return err
			}
			e.Kind, e.Time = e.Again, m.Floor
		}
		ev := g.calls.Do(ctx, job, m, e)
		if waits++; ev.Kind != Waiting {
			waits = 0
		}
		if e.Kind != Unseal {
			queue = append(queue, m.Step(ev)...)
		}
	}
	return nil
}
