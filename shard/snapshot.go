package shard

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/types"
)

// readSnapshot is the snapshot at which one statement reads. It resolves the intents that the statement
// meets, and tracks whether the statement must restart at a later snapshot.
type readSnapshot struct {
	s     *Shard
	snap  *storage.Snapshot
	at    hlc.Timestamp
	seen  hlc.Timestamp // the visible timestamp when the statement began here
	fixed bool          // a newer version does not cause a restart

	// silent lists the shards that did not answer when the router took the snapshot. A transaction that one
	// of them coordinates, and that was prepared here at or below the snapshot, may have been acknowledged
	// earlier and yet commit above it. A statement that meets one must restart.
	silent []twophase.ShardID

	// chosen means that the shard chose the snapshot. waiting then holds the transactions that were prepared
	// when the statement began, and mu.decided the greatest of their commit timestamps above the snapshot.
	// Such a commit may have been acknowledged before the statement began, so the statement must restart
	// above it.
	chosen  bool
	waiting txntable.InDoubt
	ctx     context.Context // for outcome lookups

	parked iteratorCache
	shared *sharedSnapshot // of the statement whose routine reads; nil for a statement's own snapshot
	closed bool

	mu struct {
		syncutil.Mutex
		decided  hlc.Timestamp
		outcomes map[txntable.Preparation]twophase.Outcome // of transactions whose intents were met
	}
}

// restartState is the state that a statement carries from its first snapshot across restarts.
type restartState struct {
	floor   hlc.Timestamp
	waiting txntable.InDoubt // the transactions that were prepared when it began
	known   bool
	reads   readSet
}

// openPrimarySnapshot opens a statement's snapshot on a primary. If at is 0, the shard chooses the visible
// timestamp, at or below which nothing is in flight, but no less than from.floor. Otherwise it advances the
// clock to at and waits for the commits in flight at or below it, so that nothing can appear under the
// reader.
func (s *Shard) openPrimarySnapshot(ctx context.Context, at hlc.Timestamp, from *restartState, fixed bool) (*readSnapshot, error) {
	if at == 0 && !from.known {
		from.waiting, from.known = s.txns.InDoubt(), true
	}
	if last := s.store().LastMarked(); at == 0 && last > from.floor { // below an early-released commit, the statement would only restart
		s.mu.Lock()
		if s.pipeline.LeadingLocked() && !s.pipeline.InFlightLocked(0, last) && last <= s.clock.Ceiling() { // and raising the floor needs no wait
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
	return r.open()
}

// resolve is the snapshot's storage.Resolver: it returns the commit timestamp of an intent's transaction, or
// 0 if the intent is to be ignored.
func (r *readSnapshot) resolve(in storage.Intent) (hlc.Timestamp, error) {
	if r.fixed && in.Time > r.at || seeded("T8 intents are resolved") {
		return 0, nil
	}
	p := txntable.Preparation{GID: in.GID, At: in.Time}
	o, err := r.outcome(r.ctx, p)
	switch {
	case err != nil || o.State != twophase.Committed:
		return 0, err
	case in.Staged && o.Time <= r.at: // a packed part can be read only once its versions are stored
		return o.Time, r.s.txns.AwaitPart(r.ctx, p, o)
	}
	return o.Time, nil
}

// outcome returns the outcome of a prepared transaction, looking it up once per statement. It records a
// commit above which the statement must restart.
func (r *readSnapshot) outcome(ctx context.Context, p txntable.Preparation) (o twophase.Outcome, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	asked := p
	if whole := record.WholeGID(p.GID); whole != p.GID { // all parts share the outcome
		asked = txntable.Preparation{GID: whole}
	}
	o, known := r.mu.outcomes[asked]
	if !known {
		admission.EndTurn(ctx) // another shard may have to answer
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

// View returns, as an encoded shardproto.View, what a router needs from this shard to choose a snapshot
// across shards: the visible timestamp, a timestamp below all future commits, and the coordinator shards of
// the transactions prepared here. Those transactions may already be acknowledged, at timestamps above both.
// It first advances the clock to least.
func (s *Shard) View(ctx context.Context, least hlc.Timestamp) (string, error) {
	if !s.clock.Observe(least) { // a successor must begin above it, too
		if err := s.pipeline.AwaitCeiling(ctx, least); err != nil {
			return "", err
		}
	}
	coordinators := s.txns.Coordinators() // before reading visible, so that each transaction is in one or the other
	visible := s.Visible()
	bound := min(s.clock.Bound(), s.clock.Ceiling())
	return shardproto.View{Visible: visible, Clock: bound, Coordinators: coordinators}.String(), s.pipeline.Serving()
}

// awaitReadable waits until this node can serve a snapshot at at to a statement with the given reads: no
// commit that they could see may still appear at or below it. It fails if the snapshot is too old, or
// predates a lossy failover.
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
	if err := awaitConflictingRecords(ctx, s, end, reads); err != nil {
		return err
	}
	return s.pipeline.Serving()
}

// lossyError reports that a snapshot predates a failover that lost acknowledged writes.
type lossyError struct{ floor hlc.Timestamp }

func errLossy(floor hlc.Timestamp) error { return &lossyError{floor} }

func (e *lossyError) Error() string { return "acknowledged writes were lost since the snapshot" }

// replicaWait is how long a statement waits on a standby for the commits that it must see.
const replicaWait = time.Second

// openStandbySnapshot opens a statement's snapshot on a standby. A fixed snapshot is exactly at; any other is
// the visible timestamp, but no less than at and floor. It waits up to replicaWait for the standby to catch
// up.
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
		return s.standbyAt(ctx, at)
	}
	return s.standbyAt(ctx, max(s.store().Visible(), least))
}

func errBehind() *types.Error {
	return types.Errorf("57P03", "this standby has not yet applied changes that the statement must see").
		WithHint("Run it again, or on the primary.")
}

func (s *Shard) standbyAt(ctx context.Context, at hlc.Timestamp) (*readSnapshot, error) {
	r := &readSnapshot{s: s, at: at, fixed: true, ctx: ctx}
	return r.open()
}

// open opens the snapshot in the store, unless a base backup has just taken that back in time.
func (r *readSnapshot) open() (*readSnapshot, error) {
	store := r.s.store()
	if r.s.Stores.isReplaying(store) {
		return nil, errBehind()
	}
	r.snap = store.Snapshot(r.at, r.resolve)
	return r, nil
}

// checkRestart is called after rows were read, and returns a restart error if the statement must run again at a
// later snapshot. That is so if it passed over a commit above its snapshot that may have been acknowledged
// before the statement began.
func (r *readSnapshot) checkRestart() error {
	if r.shared != nil {
		return r.shared.passOn(r.neededRestart())
	}
	return r.neededRestart()
}

func (r *readSnapshot) neededRestart() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.snap.Newer(); n > 0 { // the newer versions may belong to transactions that were resolved meanwhile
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

// decidedAbove returns the greatest commit timestamp of a prepared transaction above which the statement must
// restart, or 0.
func (r *readSnapshot) decidedAbove() hlc.Timestamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.decided
}

// close closes the snapshot and its parked iterators.
func (r *readSnapshot) close() {
	if r.shared != nil && !r.closed {
		_ = r.checkRestart() // for a query that was not read to its end
	}
	r.closed = true
	_ = r.parked.close() // their scans have already reported any error
	r.snap.Close()
}

// sqlError translates storage errors into errors with a SQLSTATE for clients, and returns others unchanged.
func sqlError(err error) error {
	if errors.Is(err, storage.ErrTooOld) {
		return types.Errorf("72000", "snapshot too old").WithHint("Run the transaction again.")
	}
	if e, dangling := errors.AsType[*storage.DanglingError](err); dangling {
		return types.Errorf("XX001", "the stored vectors of a row are missing: %s", e.Error()).WithHint("Run helios check.")
	}
	if errors.Is(err, storage.ErrClosed) {
		return types.Errorf("40001", "could not continue: a base backup has replaced this node's data").WithHint("Run the transaction again.")
	}
	return err
}
