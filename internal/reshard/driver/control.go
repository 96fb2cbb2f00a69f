package driver

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/reshard"
)

// controlInterval is how often a running copy reads the operator's controls and stores its progress.
const controlInterval = 500 * time.Millisecond

var (
	errAborting = errors.New("the job is being aborted")
	errPaused   = errors.New("the job is paused")
)

// applyControls applies the job's rate limit, pause and abort to the copy of a move. It sends the limit to
// the target, and fails if the job is aborted or paused. A pause stops the copy, so that the source retains
// no log and no snapshot for it. If the controls cannot be read, a later call applies them.
func (v *mover) applyControls(ctx context.Context, job *reshard.Job, m *reshard.Move) error {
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
	limit := int64(head.Limit.MBPerSecond()) * 1e6
	if v.blocking {
		limit = 0
	} else if v.pacer != nil {
		limit = v.pacer.targetRate(ctx, &head.Job, m)
	}
	_, err = v.o.Query(ctx, m.To, "SELECT helios.copy_limit($1)", strconv.FormatInt(limit, 10))
	return err
}

// A job's rate limit counts copied bytes, and these factors scale it for other work. Comparing a byte costs
// less than copying it, and logging a byte of deleted index entries costs more.
const (
	compareFactor = 2
	dropDivisor   = 8
)

// backgroundRate returns the base rate, in bytes per second, that callers scale to throttle a move's comparison and
// clean-up, or 0 for no limit. Any other result is at least reshard.DefaultRate: a slower comparison would outlast
// its snapshot.
func (v *mover) backgroundRate(ctx context.Context, job *reshard.Job, m *reshard.Move) int64 {
	head, _, err := jobDoc(v.o.Store, job.ID).Load(ctx)
	rate := int64(head.Limit.MBPerSecond()) * 1e6
	if v.pacer != nil {
		rate = v.pacer.rate(&head.Job, m)
	}
	if err != nil || v.blocking || rate == 0 {
		return 0
	}
	least := int64(reshard.DefaultRate) * 1e6
	return max(rate, least)
}

// callThrottled calls a function of a shard, with a rate as its last argument unless that is 0.
func (v *mover) callThrottled(ctx context.Context, id cluster.ShardID, function string, rate int64, args ...string) (string, error) {
	if rate > 0 {
		args = append(args, strconv.FormatInt(rate, 10))
	}
	params := make([]string, len(args))
	for i := range params {
		params[i] = "$" + strconv.Itoa(i+1)
	}
	return v.o.Query(ctx, id, "SELECT helios."+function+"("+strings.Join(params, ", ")+")", args...)
}

// saveProgress stores the counters of a running copy, for helios.reshard_moves.
func (v *mover) saveProgress(ctx context.Context, job *reshard.Job, m *reshard.Move) error {
	if v.pacer == nil { // only a lane's move is certain to be stored
		return nil
	}
	_, err := v.stored.saveMove(ctx, v.o.Store, job.ID, *m)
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
		if err := retry.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}
