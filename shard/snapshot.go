package shard

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// readSnapshot is the snapshot of one statement.
type readSnapshot struct {
	s     *Shard
	snap  *storage.Snapshot
	at    hlc.Timestamp
	seen  hlc.Timestamp // visible when the statement began here
	fixed bool          // a newer version is no reason to begin again

	// These shards were silent when the snapshot was taken. What they decide, of what was prepared here at
	// or below it, may have been acknowledged before, though committed above it: meeting that, the
	// statement must begin again.
	silent []twophase.ShardID

	// The shard chose the snapshot. Of the transactions that were prepared when the statement
	// began, decided is the greatest commit timestamp above the snapshot: the client may have
	// been answered before the statement began, so the statement must begin again above it.
	chosen  bool
	waiting txntable.InDoubt
	ctx     context.Context // of asking for outcomes

	parked iteratorCache

	mu struct {
		syncutil.Mutex
		decided  hlc.Timestamp
		outcomes map[txntable.Preparation]twophase.Outcome // of transactions whose intents were met
	}
}

// restartState is what a statement keeps of its first snapshot when it begins again.
type restartState struct {
	floor   hlc.Timestamp
	waiting txntable.InDoubt // prepared when it began
	known   bool
	reads   readSet
}

// openPrimarySnapshot opens a statement's snapshot. With at 0 the shard chooses what is visible now:
// nothing is in flight at or below it. Else the clock is pushed to at and commits in
// flight at or below it are waited for, so that nothing can appear under the reader. A
// snapshot that the shard chooses is not below the floor that from keeps.
func (s *Shard) openPrimarySnapshot(ctx context.Context, at hlc.Timestamp, from *restartState, fixed bool) (*readSnapshot, error) {
	if at == 0 && !from.known {
		from.waiting, from.known = s.txns.InDoubt(), true
	}
	if last := s.store().LastMarked(); at == 0 && last > from.floor { // it would restart above an early release
		s.mu.Lock()
		if s.pipeline.LeadingLocked() && !s.pipeline.InFlightLocked(0, last) && last <= s.clock.Ceiling() { // and need not wait
			from.floor = last
		}
		s.mu.Unlock()
	}
	r := &readSnapshot{s: s, at: at, fixed: fixed, seen: s.store().Visible()}
	if at == 0 {
		r.at, r.fixed, r.chosen, r.waiting = max(r.seen, from.floor), true, true, from.waiting
	}
	if at == 0 && from.floor <= r.seen {
		if err := s.pipeline.Serving(); err != nil {
			return nil, err
		}
	} else if err := s.awaitReadable(ctx, r.at, from.reads); err != nil {
		return nil, err
	}
	r.ctx = ctx
	r.snap = s.store().Snapshot(r.at, r.resolve)
	return r, nil
}

// resolve finds out what became of an intent.
func (r *readSnapshot) resolve(in storage.Intent) (hlc.Timestamp, error) {
	if r.fixed && in.Time > r.at || seeded("T8 intents are resolved") {
		return 0, nil
	}
	p := txntable.Preparation{GID: in.GID, At: in.Time}
	o, err := r.outcome(r.ctx, p)
	switch {
	case err != nil || o.State != twophase.Committed:
		return 0, err
	case in.Staged && o.Time <= r.at: // only its versions can be read
		return o.Time, r.s.txns.AwaitPart(r.ctx, p, o)
	}
	return o.Time, nil
}

// outcome asks once for each transaction, and notes a commit that the statement must begin again above.
func (r *readSnapshot) outcome(ctx context.Context, p txntable.Preparation) (o twophase.Outcome, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	asked := p
	if whole := record.WholeGID(p.GID); whole != p.GID { // all parts share the outcome
		asked = txntable.Preparation{GID: whole}
	}
	o, known := r.mu.outcomes[asked]
	if !known {
		if o, err = r.s.txns.Lookup(ctx, p, r.at); err != nil {
			return o, err
		}
		if r.mu.outcomes == nil {
			r.mu.outcomes = map[txntable.Preparation]twophase.Outcome{}
		}
		r.mu.outcomes[asked] = o
	}
	if o.State == twophase.Committed && o.Time > r.at && (txntable.DecidedBy(p.GID, r.silent...) || r.chosen && r.waiting.Contains(p)) {
		r.mu.decided = max(r.mu.decided, o.Time)
	}
	return o, nil
}

// View is what a router must know of this shard for a snapshot over several: the greatest visible
// timestamp, one that everything which commits from now on is above, and the shards that decide
// what is prepared here. That may be acknowledged already, and its time may be above both. The
// clock is pushed to least first.
func (s *Shard) View(ctx context.Context, least hlc.Timestamp) (string, error) {
	if !s.clock.Observe(least) { // a successor must begin above it, too
		if err := s.pipeline.AwaitCeiling(ctx, least); err != nil {
			return "", err
		}
	}
	coordinators := s.txns.Coordinators() // ahead of what is visible: a transaction is in the one or the other
	visible := s.Visible()
	bound := min(s.clock.Bound(), s.clock.Ceiling())
	return shardproto.View{Visible: visible, Clock: bound, Coordinators: coordinators}.String(), s.pipeline.Serving()
}

// awaitReadable makes at a timestamp that this node can serve to a statement with these reads.
func (s *Shard) awaitReadable(ctx context.Context, at hlc.Timestamp, reads readSet) error {
	if at < s.store().Horizon() {
		return types.Errorf("72000", "snapshot too old")
	}
	s.mu.Lock()
	if at < s.mu.lossy {
		floor := s.mu.lossy
		s.mu.Unlock()
		return errLossy(floor)
	}
	if !s.pipeline.LeadingLocked() {
		s.mu.Unlock()
		return s.pipeline.WaitClosed(ctx, func(closed hlc.Timestamp) bool {
			return closed >= at || seeded("T17 a standby serves what is closed")
		})
	}
	end, within := s.pipeline.FenceLocked(at)
	s.mu.Unlock()
	if !within {
		if err := s.pipeline.AwaitCeiling(ctx, at); err != nil {
			return err
		}
	}
	if err := awaitInFlightRecords(ctx, s, end, reads); err != nil {
		return err
	}
	return s.pipeline.Serving()
}

// lossyError says that a snapshot is from before a failover that lost answered writes.
type lossyError struct{ floor hlc.Timestamp }

func errLossy(floor hlc.Timestamp) error { return &lossyError{floor} }

func (e *lossyError) Error() string { return "acknowledged writes were lost since the snapshot" }

// replicaWait is how long a statement waits on a standby for what it must see.
const replicaWait = time.Second

// openStandbySnapshot opens the snapshot of a statement on a standby: the one at at if that is
// fixed, else what is applied here, and no less than at and floor. It waits a while for
// what the standby has not heard of yet.
func (s *Shard) openStandbySnapshot(ctx context.Context, at, floor hlc.Timestamp, fixed bool) (*readSnapshot, error) {
	least := max(at, floor)
	if fixed && at > 0 && at < s.store().Horizon() {
		return nil, types.Errorf("72000", "snapshot too old")
	}
	if s.store().Visible() < least {
		wait, cancel := context.WithTimeoutCause(ctx, replicaWait, errBehind())
		defer cancel()
		if err := s.pipeline.WaitClosed(wait, func(closed hlc.Timestamp) bool { return max(s.store().Visible(), closed) >= least }); err != nil {
			return nil, err
		}
	}
	if fixed && at > 0 {
		return s.standbyAt(ctx, at), nil
	}
	return s.standbyAt(ctx, max(s.store().Visible(), least)), nil
}

func errBehind() *types.Error {
	return types.Errorf("57P03", "this standby has not yet applied changes that the statement must see").
		WithHint("Run it again, or on the primary.")
}

func (s *Shard) standbyAt(ctx context.Context, at hlc.Timestamp) *readSnapshot {
	r := &readSnapshot{s: s, at: at, fixed: true, ctx: ctx}
	r.snap = s.store().Snapshot(r.at, r.resolve)
	return r
}

// checkRestart is asked after rows were read: a fresh statement that met a version which was
// visible when it began must begin again above it.
func (r *readSnapshot) checkRestart() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.snap.Newer(); n > 0 { // among what was passed over may be what has been resolved since
		if len(r.silent) > 0 {
			r.mu.decided = max(r.mu.decided, r.s.txns.CommittedAcross(r.at, n, r.silent))
		}
		for p := range r.waiting.All() {
			if o, ok := r.s.txns.Resolved(p); ok && o.State == twophase.Committed && o.Time > r.at {
				r.mu.decided = max(r.mu.decided, o.Time)
			}
		}
	}
	if r.mu.decided > 0 && !seeded("T8 a fresh read begins again above a decision") {
		return shardproto.RestartAt(r.mu.decided)
	}
	if n := r.snap.Newer(); !r.fixed && n > 0 && !seeded("T6 a fresh read begins again above what is newer") {
		return shardproto.RestartAt(max(n, r.seen))
	}
	return nil
}

// decidedAbove is the decided of mu.
func (r *readSnapshot) decidedAbove() hlc.Timestamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.decided
}

// close ends the snapshot.
func (r *readSnapshot) close() {
	_ = r.parked.close() // their scans have reported what failed
	r.snap.Close()
}

// sqlError words an error of the storage for clients.
func sqlError(err error) error {
	if errors.Is(err, storage.ErrTooOld) {
		return types.Errorf("72000", "snapshot too old").WithHint("Run the transaction again.")
	}
	if errors.Is(err, storage.ErrClosed) {
		return types.Errorf("40001", "could not continue: a base backup has replaced this node's data").WithHint("Run the transaction again.")
	}
	return err
}
