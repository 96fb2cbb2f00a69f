package driver

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/heliosdb/helios/reshard"
)

// obeyEvery is how often a running copy looks for an operator's orders and stores its progress.
const obeyEvery = 500 * time.Millisecond

var (
	errAborting = errors.New("the job is being aborted")
	errPaused   = errors.New("the job is paused")
)

// obey applies an operator's orders to the copy of a move. It sends the rate limit to the target, and
// fails if the job is aborted or paused. A pause stops the copy, so that the source retains no log
// and no snapshot for it. Orders that cannot be read are applied by a later call.
func (v *mover) obey(ctx context.Context, job *reshard.Job, m *reshard.Move) error {
	head, _, err := jobDoc(v.o.Store, job.ID).Load(ctx)
	switch {
	case err != nil:
		return nil //nolint:nilerr // a copy does not need the control store
	case head.Abort && !job.Abort:
		return errAborting
	case head.Paused && !v.blocking:
		if m.ID <= 0 {
			err = (&joiner{mover: v, job: job, to: m.To}).stop(ctx)
		} else {
			_, err = v.o.Query(ctx, m.To, "SELECT helios.copy_stop($1)", copyKey(job, m))
		}
		if err != nil {
			return err
		}
		return errPaused
	}
	if ok, _ := v.elastic(ctx); !ok { // the target may not have the function
		return nil
	}
	limit := int64(head.Limit.MBPerSecond()) * 1e6
	if v.blocking {
		limit = 0
	}
	_, err = v.o.Query(ctx, m.To, "SELECT helios.copy_limit($1)", strconv.FormatInt(limit, 10))
	return err
}

// saveProgress stores the counters of a running copy, for helios.reshard_moves.
func (v *mover) saveProgress(ctx context.Context, job *reshard.Job, m *reshard.Move) error {
	if m.ID <= 0 || v.stored.rev == 0 { // not a stored move
		return nil
	}
	_, err := v.stored.save(ctx, v.o.Store, job)
	return err
}

// unlessPaused waits while the job is paused, and then runs work. It repeats both if a pause
// interrupts the work.
func (v *mover) unlessPaused(ctx context.Context, job *reshard.Job, work func() error) error {
	for {
		head, _, err := jobDoc(v.o.Store, job.ID).Load(ctx)
		switch {
		case err != nil:
			return err
		case head.Paused && head.Abort:
			return errAborting
		case !head.Paused:
			if err := work(); !errors.Is(err, errPaused) {
				return err
			}
		}
		if err := sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}
