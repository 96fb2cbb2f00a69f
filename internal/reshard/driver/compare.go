package driver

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
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// comparison records how far the source and the target of a move are known to be equal. All rows
// are compared once, while clients still write. Later comparisons cover only the changes since, so
// the work under the seal does not grow with the size of the move. The result is valid only for the
// current copy and the current primaries: a new primary may lack what its predecessor had.
type comparison struct {
	at    hlc.Timestamp // both sides had the same rows at this time; 0 before the first comparison
	units int           // how many of the move's units, from the first, are compared as of at
	terms [2]string     // of the primaries of source and target
	marks string        // the high-water marks of sequences that the target has received
}

// fastCompare is the duration of a comparison that is short enough to repeat while writes wait.
const fastCompare = shard.SealDeadline / 5

// firstCompareBytes is about how much the first call of a comparison of all rows reads. Each call also visits all tables.
var firstCompareBytes = threshold.Of[int64]("driver.firstCompareBytes", 2<<20, 256, 16<<10)

// sealFactor is the seal's timeout in multiples of one comparison. The comparison is repeated under
// the seal, together with a few other calls.
const sealFactor = 4

// sealTimeout returns how long writes may wait for the current move. It grows with the duration of
// the last comparison, so that moves between distant shards can finish.
func (v *mover) sealTimeout() time.Duration {
	return min(max(shard.SealDeadline, sealFactor*v.compareTime), shard.SealDeadlineMax)
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// verify compares source and target before the seal, and returns the epochs that the cutover will
// replace. It repeats the comparison until one is fast or, when network latency dominates, until
// comparisons stop getting faster.
func (v *mover) verify(ctx context.Context, job *reshard.Job, m *reshard.Move, units string) (reshard.Event, error) {
	epochs, err := v.epochs(ctx, m)
	if err != nil {
		return reshard.Event{}, err
	}
	for last := shard.SealDeadlineMax; ; {
		if err := v.awaitNoOldPrepared(ctx, job, m, units); err != nil {
			if err = fmt.Errorf("wait for prepared transactions on shard %d: %w", m.From, err); ctx.Err() != nil {
				err = unmetCondition{err} // it has waited for as long as an effect may take
			}
			return reshard.Event{}, err
		}
		began := time.Now()
		source, err := v.sourceProgress(ctx, m, "SELECT helios.standing($1, $2::int)", units)
		if err != nil {
			return reshard.Event{}, err
		}
		e, err := v.compare(ctx, job, m, units, source, reshard.Equal)
		e.Epochs = epochs
		v.compareTime = time.Since(began)
		if err != nil || e.Kind != reshard.Equal || v.compareTime < fastCompare || v.compareTime < shard.SealDeadlineMax/sealFactor && v.compareTime >= last {
			return e, err
		}
		last = v.compareTime
		if err := errors.Join(v.checkAbort(ctx, job), retry.Sleep(ctx, 20*time.Millisecond)); err != nil {
			return reshard.Event{}, err
		}
	}
}

// awaitNoOldPrepared waits until the units have no long-lived prepared transaction. The seal would block
// writers while it waited for one, and the target does not retain versions that old.
func (v *mover) awaitNoOldPrepared(ctx context.Context, job *reshard.Job, m *reshard.Move, units string) error {
	for {
		seen, err := v.timestamp(ctx, m.From, "SELECT helios.visible()")
		if err != nil {
			return err
		}
		at, err := v.timestamp(ctx, m.From, "SELECT helios.settled($1)", units)
		if err != nil || time.Duration(seen.Millis()-at.Millis())*time.Millisecond < shard.SealDeadline {
			return err
		}
		if err := errors.Join(v.checkAbort(ctx, job), retry.Sleep(ctx, 100*time.Millisecond)); err != nil {
			return err
		}
	}
}

// epochs returns the epochs of a move's units. It fails if the source does not own them all.
func (v *mover) epochs(ctx context.Context, m *reshard.Move) (epochs []uint32, err error) {
	now, _, err := consensus.ClusterMap(v.o.Store).Load(ctx)
	if err != nil {
		return nil, err
	}
	for _, u := range unitsOf(m) {
		o := ownerOf(now, u)
		if o.Shard != m.From {
			return nil, fmt.Errorf("%s belongs to shard %d", u, o.Shard)
		}
		epochs = append(epochs, o.Epoch)
	}
	return epochs, nil
}

// compare waits for the target to catch up with source, and extends v.verified towards source.Settled: by the
// changes since the last comparison, or by all rows of the units not yet compared. It returns an event of the kind
// passed as same if the two sides are equal, and of kind Differ if not.
func (v *mover) compare(ctx context.Context, job *reshard.Job, m *reshard.Move, units string, source shard.Standing, same reshard.Kind) (e reshard.Event, err error) {
	if err := v.awaitCaughtUp(ctx, job, m, source); err != nil {
		return v.restartLostCopy(ctx, job, m, err)
	}
	at := source.Settled
	var differ string
	if c := &v.verified; c.units == len(m.Units) {
		at = max(at, c.at)
		if differ, err = v.compareDigests(ctx, m, units, c.at, at, 0); err == nil {
			c.at = at
		}
		if differ != "" && same == reshard.Equal { // TRUNCATE can leave an extra tombstone on the target, so compare the rows
			*c = comparison{}
			return v.compare(ctx, job, m, units, source, same)
		}
	} else {
		if c.at == 0 {
			c.at = at
		}
		differ, err = v.compareRows(ctx, job, m)
	}
	if types.CodeOf(err) == "72000" { // the snapshot is too old, so start over
		v.verified = comparison{}
	}
	if err != nil {
		return reshard.Event{}, err
	}
	if differ != "" {
		return reshard.Event{Kind: reshard.Differ, Text: differ}, nil
	}
	return event(same), checkStandbys(ctx, v.o.Store, m)
}

// compareRows compares all rows of the units that are not compared yet. It sizes each call to take
// about fastCompare. differ describes the first difference, and is empty if there is none.
func (v *mover) compareRows(ctx context.Context, job *reshard.Job, m *reshard.Move) (differ string, err error) {
	c := &v.verified
	release, err := v.holdSnapshot(ctx, job, m, c.at)
	if err != nil {
		return "", err
	}
	defer release()
	all := unitsOf(m)
	for n := max(1, int(int64(len(all))*firstCompareBytes/max(m.Bytes, firstCompareBytes))); c.units < len(all); {
		began := time.Now()
		end := min(c.units+n, len(all))
		differ, err := v.compareDigests(ctx, m, shard.FormatUnits(all[c.units:end]), 0, c.at, v.backgroundRate(ctx, job, m)*compareFactor)
		if differ != "" || err != nil {
			return differ, err
		}
		c.units = end
		if time.Since(began) < fastCompare {
			n *= 2
		} else if n = max(1, n/2); c.units < len(all) {
			if err := v.checkAbort(ctx, job); err != nil {
				return "", err
			}
		}
	}
	return "", nil
}

// compareDigests has both sides compute a digest in parallel: of the units as of at or, if since is
// not 0, of the changes between since and at. rate limits their reading; 0 is unlimited. differ is empty
// if the digests match.
func (v *mover) compareDigests(ctx context.Context, m *reshard.Move, units string, since, at hlc.Timestamp, rate int64) (differ string, err error) {
	var sums, terms [2]string
	g, both := errgroup.WithContext(ctx)
	for i, id := range []cluster.ShardID{m.From, m.To} {
		g.Go(func() error {
			text, err := v.callThrottled(both, id, "digest", rate, units, strconv.FormatUint(uint64(since), 10), strconv.FormatUint(uint64(at), 10))
			sums[i], terms[i], _ = strings.Cut(text, " ")
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return "", err
	}
	if c := &v.verified; c.terms == [2]string{} {
		c.terms = terms
	} else if c.terms != terms {
		*c = comparison{}
		return "", errors.New("a primary has changed since the rows were compared")
	}
	if sums[0] != sums[1] {
		return sums[0] + " at the source, " + sums[1] + " at the target", nil
	}
	return "", nil
}

// holdSnapshot keeps both sides from collecting the versions that are visible at a timestamp. It
// renews the holds until release is called; they expire some time later.
func (v *mover) holdSnapshot(ctx context.Context, job *reshard.Job, m *reshard.Move, at hlc.Timestamp) (release func(), err error) {
	ask := func(ctx context.Context) error {
		var errs []error
		for _, id := range []cluster.ShardID{m.From, m.To} {
			_, err := v.o.Query(ctx, id, shardproto.HoldSnapshot, "move "+copyKey(job, m), strconv.FormatUint(uint64(at), 10))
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
		for retry.Sleep(ctx, 5*time.Second) == nil {
			if err := ask(ctx); err != nil && ctx.Err() == nil {
				v.o.Logger.Debug("could not renew the snapshot hold of a move", "job", job.ID, "move", m.ID, "err", err)
			}
		}
	}()
	return func() { cancel(); <-done }, nil
}

// awaitCaughtUp sends the source's sequence marks to the target, and waits until the target has
// durably reached the source's log position.
func (v *mover) awaitCaughtUp(ctx context.Context, job *reshard.Job, m *reshard.Move, source shard.Standing) error {
	for {
		text, err := v.o.Query(ctx, m.To, "SELECT helios.copy_reach($1, $2, $3)",
			copyKey(job, m), strconv.FormatUint(uint64(source.End), 10), newMarks(v.verified.marks, source.Marks))
		if err != nil {
			return err
		}
		s, err := recordStatus(m, text)
		if err != nil {
			return err
		}
		v.verified.marks = source.Marks
		if s.Reached >= uint64(source.End) {
			return nil
		}
		if err := errors.Join(ctx.Err(), v.checkAbort(ctx, job)); err != nil {
			return err
		}
	}
}

// newMarks returns the sequence marks that are not in old. Both are sorted, comma-separated lists.
func newMarks(old, marks string) string {
	if old == marks {
		return ""
	}
	known := strings.Split(old, ",")
	return strings.Join(slices.DeleteFunc(strings.Split(marks, ","), func(one string) bool {
		_, found := slices.BinarySearch(known, one)
		return found
	}), ",")
}

// restartLostCopy starts the copy again if err says that the target has lost it. It returns an error
// either way, so that the effect is retried.
func (v *mover) restartLostCopy(ctx context.Context, job *reshard.Job, m *reshard.Move, err error) (reshard.Event, error) {
	if errors.Is(err, errNoSuchCopy) {
		if again := v.copy(ctx, job, m, shard.FormatUnits(unitsOf(m))); again != nil {
			return reshard.Event{}, again
		}
	}
	return reshard.Event{}, err
}
