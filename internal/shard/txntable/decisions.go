package txntable

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// decision is the outcome of a transaction that this shard coordinates, or is a member of.
type decision struct {
	outcome      twophase.Outcome
	participants []twophase.ShardID // not known to have received it
	confirmed    bool               // its router has reported that it knows the outcome
	since        time.Time
}

// ErrUndecided reports that the client or the router of a transaction has yet to decide it.
var ErrUndecided = errors.New("the transaction waits for its client")

var errDecided = errors.New("the transaction is decided already")

func errAbandoned() *types.Error {
	return types.Errorf("40001", "could not continue: the transaction was considered abandoned and rolled back")
}

// MetaPrefix starts the keys of the meta rows that hold decisions. The GID follows it. The value is
// the commit timestamp (u64) and then the DECISION record's payload without rows.
const MetaPrefix = "dec/"

func decisionKey(gid string) []byte { return append([]byte(MetaPrefix), gid...) }

func putDecision(b *storage.Batch, d record.Decision, ts hlc.Timestamp) {
	stored := binary.LittleEndian.AppendUint64(nil, uint64(outcomeOf(d.State, ts).Time))
	b.PutMeta(decisionKey(d.GID), append(stored, d.Encode()...))
}

func (t *Table) loadDecisions(store *storage.Store) error {
	end := []byte(MetaPrefix)
	end[len(end)-1]++
	return store.MetaRange([]byte(MetaPrefix), end, func(key, value []byte) error {
		if len(value) < 8 {
			return record.ErrDamaged
		}
		d, err := record.DecodeDecision(value[8:])
		o := twophase.Outcome{State: d.State, Time: hlc.Timestamp(binary.LittleEndian.Uint64(value))}
		t.decided[string(key[len(MetaPrefix):])] = decision{outcome: o, participants: d.Participants, since: time.Now()}
		return err
	})
}

// CommitLocked returns the payload of the DECISION record that is a transaction's commit point: the
// coordinator's own rows, the decision and the participants. The caller holds the log latch and must
// append the record. It fails if the transaction has been aborted as abandoned.
func (t *Table) CommitLocked(ts hlc.Timestamp, gid string, participants []twophase.ShardID, rows storage.Batch) ([]byte, error) {
	if t.inParts[gid].aborted {
		return nil, errAbandoned()
	}
	payload, err := t.decideLocked(ts, record.Decision{GID: gid, State: twophase.Committed, Participants: participants}, rows)
	if errors.Is(err, errDecided) {
		return nil, errAbandoned()
	}
	return payload, err
}

// decideLocked builds a DECISION record under the log latch, so that of two decisions of one
// transaction the second finds the first.
func (t *Table) decideLocked(ts hlc.Timestamp, d record.Decision, rows storage.Batch) ([]byte, error) {
	putDecision(&rows, d, ts)
	d.Batch = rows.Encode()
	payload := d.Encode()
	if err := commit.Fits(payload); err != nil {
		return nil, err
	}
	_, decided := t.decided[d.GID]
	if _, deciding := t.deciding[d.GID]; decided || deciding {
		return nil, errDecided
	}
	t.deciding[d.GID] = struct{}{}
	return payload, nil
}

func outcomeOf(state twophase.State, ts hlc.Timestamp) twophase.Outcome {
	if state != twophase.Committed {
		ts = 0
	}
	return twophase.Outcome{State: state, Time: ts}
}

// abortedLocked reports whether a transaction has been aborted, by its router or as abandoned. A
// decision in flight counts, because it precedes any later record in the log. It can only be an abort:
// a commit follows the transaction's last PREPARE record.
func (t *Table) abortedLocked(gid string) bool {
	_, deciding := t.deciding[gid]
	deciding = deciding && !seeded("T29 an abort in flight refuses a PREPARE")
	return deciding || t.inParts[gid].aborted || t.decided[gid].outcome.State == twophase.Aborted
}

// logDecision logs a decision without rows. check runs under the log latch, and may refuse.
func (t *Table) logDecision(ctx context.Context, d record.Decision, check func() error) (twophase.Outcome, error) {
	ts, err := t.o.Pipeline.Log(ctx, wal.TypeDecision, func(ts hlc.Timestamp) ([]byte, error) {
		if err := check(); err != nil {
			return nil, err
		}
		return t.decideLocked(ts, d, storage.Batch{})
	})
	return outcomeOf(d.State, ts), err
}

// DecideNamed logs the decision of COMMIT PREPARED or ROLLBACK PREPARED for a transaction that Named
// has found. It returns ErrNotPrepared if another session ends the transaction first.
func (t *Table) DecideNamed(ctx context.Context, gid twophase.GID, state twophase.State, participants []twophase.ShardID) (twophase.Outcome, error) {
	d := record.Decision{GID: gid.String(), State: state, Participants: participants}
	o, err := t.logDecision(ctx, d, func() error {
		if t.prepared.all[d.GID] == nil {
			return errDecided
		}
		return nil
	})
	if errors.Is(err, errDecided) {
		err = ErrNotPrepared(gid.Name)
	}
	return o, err
}

// BeginDecision announces that the applier is about to store a decision. The transaction's parts count
// as committed from that moment, so readers on a standby wait for ApplyDecisionLocked.
func (t *Table) BeginDecision(gid string) {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	t.applying = gid
}

// ApplyDecisionLocked takes an applied DECISION record, whose payload is d.
func (t *Table) ApplyDecisionLocked(rec wal.Record, d record.Txn) {
	t.applying = ""
	delete(t.deciding, d.GID)
	if IsLocal(d.GID) {
		t.ApplyCommitLocked(CommitOf(rec))
	}
	t.decided[d.GID] = decision{outcome: outcomeOf(d.State, hlc.Timestamp(rec.Time)), participants: d.Participants, since: time.Now()}
}

// ApplyDropLocked forgets the decisions whose rows an applied DROP record deletes.
func (t *Table) ApplyDropLocked(b *storage.Batch) {
	for op := range b.Ops() {
		if gid, ok := bytes.CutPrefix(op.Key, []byte(MetaPrefix)); ok && op.Kind == storage.OpDeleteMeta {
			delete(t.decided, string(gid))
		}
	}
}

// Decisions counts the decisions that are kept.
func (t *Table) Decisions() int {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	return len(t.decided)
}

// Outcome returns the state of a transaction that this shard coordinates, to a reader at timestamp
// at. Undecided is a promise that it will not commit at or below at (T8), so Outcome waits for a
// decision in flight. For a staged transaction it returns this member's vote, and waits for a PREPARE
// record in flight too.
func (t *Table) Outcome(ctx context.Context, gid string, at hlc.Timestamp) (twophase.Outcome, error) {
	o, within := twophase.Outcome{State: twophase.Undecided}, true
	var term uint32
	err := t.o.Pipeline.Wait(ctx, func() (bool, error) {
		if term = t.o.Pipeline.TermLocked(); !t.o.Pipeline.LeadingLocked() {
			return false, commit.NotPrimary()
		}
		if vote, ok := t.voteLocked(gid); ok {
			o = vote
			return true, nil
		}
		if _, deciding := t.deciding[gid]; deciding || t.prepared.all[gid] != nil && isStaged(gid) && !seeded("T29 a vote waits for a PREPARE in flight") {
			return false, nil
		}
		within = seeded("T8 undecided is a promise") || t.o.Clock.Observe(at)
		return true, nil
	})
	if err == nil && !within { // the promise must outlive this primary
		err = t.o.Pipeline.AwaitCeiling(ctx, at)
	}
	switch {
	case err != nil:
		return twophase.Outcome{}, err
	case o.State != twophase.Undecided:
		return o, nil
	}
	return o, t.o.Pipeline.ServingIn(term)
}

// Decide returns the outcome of a transaction that this shard coordinates, and aborts it if it has
// none: only a record in the coordinator's log aborts what is prepared elsewhere (T11). It returns
// Undecided while the transaction's client or router may still decide. A member of a staged transaction
// aborts it only if it has not prepared, and otherwise returns its vote.
func (t *Table) Decide(ctx context.Context, gid string) (twophase.Outcome, error) {
	return t.abortUndecided(ctx, gid, false)
}

// Abandon is Decide for the transaction's own router, which has given it up.
func (t *Table) Abandon(ctx context.Context, gid string) (twophase.Outcome, error) {
	return t.abortUndecided(ctx, gid, true)
}

func (t *Table) abortUndecided(ctx context.Context, gid string, byRouter bool) (twophase.Outcome, error) {
	g, _ := twophase.ParseGID(gid)
	mayAbort := func() error {
		_, inParts := t.inParts[gid]
		switch {
		case t.prepared.all[gid] != nil && g.Own(): // only its client ends it
			return ErrUndecided
		case t.prepared.all[gid] != nil && g.Staged(): // it has voted meanwhile
			return errDecided
		case !byRouter && (inParts || t.runningLocked(g)):
			return ErrUndecided
		case inParts: // the router retries until the last part is logged
			return types.Errorf("57P03", "transaction %s is still being written", gid)
		}
		return nil
	}
	// A silent router may only be paused, for any length of time, and this record is all that refuses its
	// commit. The shard lists itself as a participant, which keeps the record until the router confirms it.
	abort := record.Decision{GID: gid, State: twophase.Aborted}
	if !byRouter && hasRouter(gid) && !seeded("T13 an abort waits for its router") {
		abort.Participants = []twophase.ShardID{t.o.ID}
	}
	for {
		o, err := t.Outcome(ctx, gid, 0)
		if err != nil || o.State != twophase.Undecided {
			return o, err
		}
		aborted, err := t.logDecision(ctx, abort, mayAbort)
		switch {
		case errors.Is(err, ErrUndecided):
			return o, nil
		case !errors.Is(err, errDecided):
			return aborted, err
		}
	}
}
