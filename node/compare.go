package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// comparison is how far the source and the target of a move have been found equal. All rows are
// compared once, while clients write; from then on what has changed, so that little is left for
// the time of the seal, however much moves. It holds for the copy under way and for the primaries
// that the two had: another one may lack what its predecessor had.
type comparison struct {
	at    hlc.Timestamp // both had the same rows then; 0: nothing is compared
	units int           // the first so many of the move are, as of at
	terms [2]string     // of the primaries
	marks string        // of the sequences, as the target has them
}

// quickly is what a comparison takes that may be made while writes wait.
const quickly = shard.SealDeadline / 5

// sealShare is how many times a comparison fits into the time of the seal: it comes again there,
// among a few calls more.
const sealShare = 4

// patience is how long writes may wait for the move at hand: the farther the shards, the longer.
func (v *mover) patience() time.Duration {
	return min(max(shard.SealDeadline, sealShare*v.took), shard.SealDeadlineMax)
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// verify compares, and notes the epochs that the flip will replace. It ends when a comparison is
// quick, or as quick as the way to the shards allows: as many calls again come under the seal.
func (v *mover) verify(ctx context.Context, job *reshard.Job, m *reshard.Move, units string) (reshard.Event, error) {
	epochs, err := v.epochs(ctx, m)
	if err != nil {
		return reshard.Event{}, err
	}
	for last := shard.SealDeadlineMax; ; {
		if err := v.settle(ctx, job, m, units); err != nil {
			return reshard.Event{}, fmt.Errorf("wait for what is prepared at shard %d: %w", m.From, err)
		}
		began := time.Now()
		source, err := v.standing(ctx, m, "SELECT helios.standing($1, $2::int)", units)
		if err != nil {
			return reshard.Event{}, err
		}
		e, err := v.compared(ctx, job, m, units, source, reshard.Equal)
		e.Epochs = epochs
		v.took = time.Since(began)
		if err != nil || e.Kind != reshard.Equal || v.took < quickly || v.took < shard.SealDeadlineMax/sealShare && v.took >= last {
			return e, err
		}
		last = v.took
		if err := errors.Join(v.wanted(ctx, job), sleep(ctx, 20*time.Millisecond)); err != nil {
			return reshard.Event{}, err
		}
	}
}

// settle waits until nothing in the units has been prepared for long: the seal would wait for it,
// and the target does not keep what was there before it.
func (v *mover) settle(ctx context.Context, job *reshard.Job, m *reshard.Move, units string) error {
	for {
		seen, err := v.timestamp(ctx, m.From, "SELECT helios.visible()")
		if err != nil {
			return err
		}
		at, err := v.timestamp(ctx, m.From, "SELECT helios.settled($1)", units)
		if err != nil || time.Duration(seen.Millis()-at.Millis())*time.Millisecond < shard.SealDeadline {
			return err
		}
		if err := errors.Join(v.wanted(ctx, job), sleep(ctx, 100*time.Millisecond)); err != nil {
			return err
		}
	}
}

// epochs are those of the units in the cluster map.
func (v *mover) epochs(ctx context.Context, m *reshard.Move) (epochs []uint32, err error) {
	now, _, err := consensus.ClusterMap(v.f.o.store).Load(ctx)
	if err != nil {
		return nil, err
	}
	for _, u := range unitsOfMove(m) {
		o := ownerOf(now, u)
		if o.Shard != m.From {
			return nil, fmt.Errorf("%s belongs to shard %d", u, o.Shard)
		}
		epochs = append(epochs, o.Epoch)
	}
	return epochs, nil
}

// compared brings the target and the comparison up to what is settled at the source.
func (v *mover) compared(ctx context.Context, job *reshard.Job, m *reshard.Move, units string, source shard.Standing, same reshard.Kind) (e reshard.Event, err error) {
	if err := v.caughtUp(ctx, job, m, source); err != nil {
		return v.lostCopy(ctx, job, m, err)
	}
	at := source.Settled
	var differ string
	if c := &v.agreed; c.units == len(m.Units) {
		at = max(at, c.at)
		if differ, err = v.digests(ctx, m, units, c.at, at); err == nil {
			c.at = at
		}
		if differ != "" && same == reshard.Equal { // the target may have deleted a row once more, for a TRUNCATE: the rows decide
			*c = comparison{}
			return v.compared(ctx, job, m, units, source, same)
		}
	} else {
		if c.at == 0 {
			c.at = at
		}
		differ, err = v.compareRows(ctx, job, m)
	}
	if types.CodeOf(err) == "72000" { // nobody has kept what was there at that time
		v.agreed = comparison{}
	}
	if err != nil {
		return reshard.Event{}, err
	}
	if differ != "" {
		return reshard.Event{Kind: reshard.Differ, Text: differ}, nil
	}
	return event(same), nil
}

// compareRows compares the rows of units that have not been compared yet, some units at a time.
func (v *mover) compareRows(ctx context.Context, job *reshard.Job, m *reshard.Move) (differ string, err error) {
	c := &v.agreed
	release, err := v.hold(ctx, job, m, c.at)
	if err != nil {
		return "", err
	}
	defer release()
	all := unitsOfMove(m)
	for n := 1; c.units < len(all); {
		began := time.Now()
		end := min(c.units+n, len(all))
		differ, err := v.digests(ctx, m, shard.FormatUnits(all[c.units:end]), 0, c.at)
		if differ != "" || err != nil {
			return differ, err
		}
		c.units = end
		if time.Since(began) < quickly {
			n *= 2
		} else if n = max(1, n/2); c.units < len(all) {
			if err := v.wanted(ctx, job); err != nil {
				return "", err
			}
		}
	}
	return "", nil
}

// digests compares units as of at, or what was committed there after since, which both sides sum
// up at the same time. Its answer is how they differ.
func (v *mover) digests(ctx context.Context, m *reshard.Move, units string, since, at hlc.Timestamp) (differ string, err error) {
	var sums, terms [2]string
	g, both := errgroup.WithContext(ctx)
	for i, id := range []cluster.ShardID{m.From, m.To} {
		g.Go(func() error {
			text, err := v.one(both, id, "SELECT helios.digest($1, $2, $3)", units, strconv.FormatUint(uint64(since), 10), strconv.FormatUint(uint64(at), 10))
			sums[i], terms[i], _ = strings.Cut(text, " ")
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return "", err
	}
	if c := &v.agreed; c.terms == [2]string{} {
		c.terms = terms
	} else if c.terms != terms {
		*c = comparison{}
		return "", errors.New("another primary has taken over since the rows were compared")
	}
	if sums[0] != sums[1] {
		return sums[0] + " at the source, " + sums[1] + " at the target", nil
	}
	return "", nil
}

// hold keeps on both sides what was there at a timestamp, until release is called and a while
// longer.
func (v *mover) hold(ctx context.Context, job *reshard.Job, m *reshard.Move, at hlc.Timestamp) (release func(), err error) {
	ask := func(ctx context.Context) error {
		var errs []error
		for _, id := range []cluster.ShardID{m.From, m.To} {
			_, err := v.one(ctx, id, "SELECT helios.hold_snapshot($1, $2)", "move "+copyKey(job, m), strconv.FormatUint(uint64(at), 10))
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	}
	if err := ask(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for sleep(ctx, 5*time.Second) == nil {
			if err := ask(ctx); err != nil && ctx.Err() == nil {
				v.f.log.Debug("hold what a move compares", "job", job.ID, "move", m.ID, "err", err)
			}
		}
	}()
	return func() { cancel(); <-done }, nil
}

func (v *mover) timestamp(ctx context.Context, id cluster.ShardID, text string, args ...string) (hlc.Timestamp, error) {
	answer, err := v.one(ctx, id, text, args...)
	if err != nil {
		return 0, err
	}
	ts, err := strconv.ParseUint(answer, 10, 63)
	return hlc.Timestamp(ts), err
}

// caughtUp waits until the target has what the source's log held, and its sequences.
func (v *mover) caughtUp(ctx context.Context, job *reshard.Job, m *reshard.Move, source shard.Standing) error {
	for {
		text, err := v.one(ctx, m.To, "SELECT helios.copy_reach($1, $2, $3)",
			copyKey(job, m), strconv.FormatUint(uint64(source.End), 10), newMarks(v.agreed.marks, source.Marks))
		if err != nil {
			return err
		}
		s, err := noted(m, text)
		if err != nil {
			return err
		}
		v.agreed.marks = source.Marks
		if s.Reached >= uint64(source.End) {
			return nil
		}
		if err := errors.Join(ctx.Err(), v.wanted(ctx, job)); err != nil {
			return err
		}
	}
}

// newMarks gives the marks that are not among old ones.
func newMarks(old, marks string) string {
	if old == marks {
		return ""
	}
	known := strings.Split(old, ",") // in order, as marks are
	return strings.Join(slices.DeleteFunc(strings.Split(marks, ","), func(one string) bool {
		_, found := slices.BinarySearch(known, one)
		return found
	}), ",")
}

// lostCopy begins the copy again when the target has forgotten it: its primary changed.
func (v *mover) lostCopy(ctx context.Context, job *reshard.Job, m *reshard.Move, err error) (reshard.Event, error) {
	if errors.Is(err, errNoSuchCopy) {
		if again := v.copy(ctx, job, m, shard.FormatUnits(unitsOfMove(m))); again != nil {
			return reshard.Event{}, again
		}
	}
	return reshard.Event{}, err
}
