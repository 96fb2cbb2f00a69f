package driver

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/copystatus"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/shard"
)

// mover implements reshard.Calls for one job, and one move at a time.
type mover struct {
	*Driver
	stored      *sharedJob    // the job as last stored
	pacer       *pacer        // nil outside a lane
	verified    comparison    // how far the current move's copy is verified
	compareTime time.Duration // how long its last comparison took
	blocking    bool          // clients wait for the current copy, so it is neither paused nor limited
}

// Save stores a job and reports whether an operator has asked to abort it. Before it stores an
// aborted job, it removes the shards that have not finished joining, and returns draining shards to
// service.
func (v *mover) Save(ctx context.Context, job *reshard.Job) (bool, error) {
	if job.State == reshard.Aborted {
		if err := v.removeUnjoined(ctx, job); err != nil {
			return false, err
		}
		if err := v.cancelDrain(ctx); err != nil {
			return false, err
		}
	}
	return v.stored.save(ctx, v.o.Store, job)
}

// Do carries out one effect. It reports an error as a Failed event, or an unmet condition as a Waiting one.
func (v *mover) Do(ctx context.Context, job *reshard.Job, m *reshard.Move, e reshard.Effect) reshard.Event {
	var ev reshard.Event
	attempt := func() (err error) {
		ev, err = v.do(ctx, job, m, e)
		return err
	}
	var err error
	if e.Kind == reshard.Copy || e.Kind == reshard.Compare { // later effects hold a seal, or clean up
		err = v.unlessPaused(ctx, job, attempt)
	} else {
		err = attempt()
	}
	if _, unmet := errors.AsType[unmetCondition](err); unmet && ctx.Err() == nil {
		return reshard.Event{Kind: reshard.Waiting, Text: err.Error()}
	}
	if err != nil {
		v.o.Logger.Debug("reshard step failed", "job", job.ID, "move", m.ID, "effect", e.Kind, "err", err)
		return reshard.Event{Kind: reshard.Failed, Text: err.Error()}
	}
	return ev
}

func (v *mover) do(ctx context.Context, job *reshard.Job, m *reshard.Move, e reshard.Effect) (reshard.Event, error) {
	limit := effectTimeout[e.Kind]
	if e.Kind == reshard.Drain {
		limit = v.sealTimeout()
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	units := shard.FormatUnits(unitsOf(m))
	if e.Kind == reshard.Copy || e.Kind == reshard.Compare {
		if err := checkStandbys(ctx, v.o.Store, m); err != nil {
			return reshard.Event{}, err
		}
	}
	switch e.Kind {
	case reshard.Copy:
		return event(reshard.Copied), v.copy(ctx, job, m, units)
	case reshard.Compare:
		return v.verify(ctx, job, m, units)
	case reshard.Seal:
		if len(m.Epochs) != len(m.Units) {
			return reshard.Event{}, errors.New("the epochs of the units are not known")
		}
		m.Sealed = time.Now().UTC()
		_, err := v.o.Query(ctx, m.From, "SELECT helios.seal($1, $2, $3)", units, shard.FormatEpochs(unitsOf(m), m.Epochs), millis(v.sealTimeout()))
		return event(reshard.IsSealed), err
	case reshard.Drain:
		return v.drain(ctx, job, m, units)
	case reshard.StopRead:
		ts, err := v.timestamp(ctx, m.From, "SELECT helios.reads_off($1, $2)", units, millis(v.sealTimeout()))
		if err != nil {
			return event(reshard.Lost), nil //nolint:nilerr // the state machine treats a lost seal as an event
		}
		return reshard.Event{Kind: reshard.ReadsOff, Time: ts}, nil
	case reshard.Flip:
		return v.cutover(ctx, m, e.Time)
	case reshard.Unseal:
		return reshard.Event{}, undoMove(ctx, v.o.Store, m.From, unitsOf(m), m.Epochs)
	case reshard.Await:
		return event(reshard.Serving), v.awaitOwner(ctx, m)
	case reshard.Clean:
		return event(reshard.Cleaned), v.dropLeftovers(ctx, job, m, m.From, v.backgroundRate(ctx, job, m)/dropDivisor)
	case reshard.Discard:
		return event(reshard.Cleaned), v.discard(ctx, job, m)
	}
	return reshard.Event{}, fmt.Errorf("unknown effect %q", e.Kind)
}

// effectTimeout bounds each effect. One that takes longer counts as failed and is retried.
var effectTimeout = map[reshard.Kind]time.Duration{
	reshard.Copy: 10 * time.Minute, reshard.Compare: 10 * time.Minute, reshard.Seal: 5 * time.Second,
	reshard.StopRead: 2 * time.Second, reshard.Flip: 5 * time.Second,
	reshard.Unseal: 5 * time.Second, reshard.Await: 5 * time.Second, reshard.Clean: 10 * time.Minute, reshard.Discard: time.Minute,
}

func event(k reshard.Kind) reshard.Event { return reshard.Event{Kind: k} }

func unitsOf(m *reshard.Move) []placement.Unit {
	units := make([]placement.Unit, len(m.Units))
	for i, u := range m.Units {
		units[i] = placement.Unit{Space: u.Space, N: u.N}
	}
	return units
}

// copyKey names the copy of a move on its target.
func copyKey(job *reshard.Job, m *reshard.Move) string { return fmt.Sprintf("%d.%d", job.ID, m.ID) }

// copy starts the copy on the target, and returns once the target has fetched all rows and follows
// the source's log.
func (v *mover) copy(ctx context.Context, job *reshard.Job, m *reshard.Move, units string) error {
	v.verified = comparison{}
	if err := v.applyControls(ctx, job, m); err != nil {
		return err
	}
	began := time.Now()
	_, err := v.o.Query(ctx, m.To, "SELECT helios.copy_start($1, $2, $3::int, $4::int)",
		copyKey(job, m), units, strconv.Itoa(int(m.From)), strconv.Itoa(job.Streams))
	if err != nil {
		return err
	}
	for checked := began; ; {
		s, err := v.status(ctx, job, m)
		if err != nil {
			return err
		}
		if s.State == copystatus.Following {
			m.CopyMS = max(1, time.Since(began).Milliseconds())
			if v.pacer != nil {
				v.pacer.report(m)
			}
			return nil
		}
		if time.Since(checked) > controlInterval {
			checked = time.Now()
			if err := errors.Join(v.applyControls(ctx, job, m), v.saveProgress(ctx, job, m)); err != nil {
				return err
			}
		}
		if err := retry.Sleep(ctx, min(2*time.Millisecond+time.Since(began)/32, 20*time.Millisecond)); err != nil {
			return err
		}
	}
}

// checkAbort fails if an operator has asked to abort the job since it was last stored. Effects that
// can take minutes call it periodically.
func (v *mover) checkAbort(ctx context.Context, job *reshard.Job) error {
	if now, _, err := jobDoc(v.o.Store, job.ID).Load(ctx); err == nil && now.Abort && !job.Abort {
		return errAborting
	}
	return nil
}

// status asks the target for the status of a move's copy.
func (v *mover) status(ctx context.Context, job *reshard.Job, m *reshard.Move) (copystatus.Status, error) {
	text, err := v.o.Query(ctx, m.To, "SELECT helios.copy_status($1)", copyKey(job, m))
	if err != nil {
		return copystatus.Status{}, err
	}
	return recordStatus(m, text)
}

// errNoSuchCopy reports that a copy has failed, or that the target lost it in a failover.
var errNoSuchCopy = errors.New("the copy is not running on the target")

// recordStatus parses the status of a copy and stores its counters in the move. It returns
// errNoSuchCopy if the copy is not running.
func recordStatus(m *reshard.Move, text string) (copystatus.Status, error) {
	s, err := copystatus.Parse(text)
	if err == nil {
		m.Rows, m.Bytes = s.Rows, s.Bytes
		if s.Cause != "" {
			err = fmt.Errorf("%w: shard %d: %s", errNoSuchCopy, m.To, s.Cause)
		} else if !s.Running() {
			err = errNoSuchCopy
		}
		if s.DiskFull() {
			err = unmetCondition{err}
		}
	}
	return s, err
}

// drain runs under the seal. It waits until the units have no undecided transaction and the target
// has all their rows and sequences, then compares what has changed since the last comparison.
func (v *mover) drain(ctx context.Context, job *reshard.Job, m *reshard.Move, units string) (reshard.Event, error) {
	source, err := v.sourceProgress(ctx, m, "SELECT helios.drain($1, $2::int)", units)
	if err != nil {
		return event(reshard.Lost), nil //nolint:nilerr // the state machine treats a lost seal as an event
	}
	return v.compare(ctx, job, m, units, source, reshard.IsDrained)
}

// sourceProgress asks the source for the position that the target has to reach.
func (v *mover) sourceProgress(ctx context.Context, m *reshard.Move, query, units string) (shard.Standing, error) {
	text, err := v.o.Query(ctx, m.From, query, units, strconv.Itoa(v.o.Map().SlotCount()))
	if err != nil {
		return shard.Standing{}, err
	}
	return shard.ParseStanding(text)
}

// timestamp runs a query that returns a timestamp on a shard's primary.
func (v *mover) timestamp(ctx context.Context, id cluster.ShardID, text string, args ...string) (hlc.Timestamp, error) {
	answer, err := v.o.Query(ctx, id, text, args...)
	if err != nil {
		return 0, err
	}
	ts, err := strconv.ParseUint(answer, 10, 63)
	return hlc.Timestamp(ts), err
}

// awaitOwner waits for the target to learn of the cutover. It polls briefly before it fails, because
// the new map normally takes a few milliseconds to arrive.
func (v *mover) awaitOwner(ctx context.Context, m *reshard.Move) error {
	units, _, err := splitByOwner(ctx, v.o.Store, m, m.To)
	if err != nil || len(units) == 0 {
		return err
	}
	backoff := retry.NewBackoff(time.Millisecond, 64*time.Millisecond)
	for range 7 {
		if text, err := v.o.Query(ctx, m.To, "SELECT helios.owns($1)", shard.FormatUnits(units)); err != nil || text == "t" {
			return err
		}
		if err := retry.Sleep(ctx, backoff.Next()); err != nil {
			return err
		}
	}
	return errors.New("the target does not own the units yet")
}

// discard rolls a move back: it lifts the seal, if there is one, and drops the copy.
func (v *mover) discard(ctx context.Context, job *reshard.Job, m *reshard.Move) error {
	if err := undoMove(ctx, v.o.Store, m.From, unitsOf(m), m.Epochs); err != nil {
		return err
	}
	return v.dropLeftovers(ctx, job, m, m.To, 0)
}

// dropLeftovers stops a move's copy, and drops the rows of its units from a shard that does not own them.
func (v *mover) dropLeftovers(ctx context.Context, job *reshard.Job, m *reshard.Move, id cluster.ShardID, rate int64) error {
	if _, err := v.o.Query(ctx, m.To, "SELECT helios.copy_stop($1)", copyKey(job, m)); err != nil {
		return err
	}
	_, units, err := splitByOwner(ctx, v.o.Store, m, id)
	if err != nil || len(units) == 0 {
		return err
	}
	_, err = v.callThrottled(ctx, id, "drop_units", rate, shard.FormatUnits(units))
	return err
}
