package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// The value of a decision's meta row is the decision's payload without rows, behind the
// commit timestamp, u64.

func (s *Shard) loadDecision(gid string, value []byte) error {
	if len(value) < 8 {
		return record.ErrDamaged
	}
	ts := hlc.Timestamp(binary.LittleEndian.Uint64(value))
	d, err := record.DecodeDecision(value[8:])
	s.mu.decided[gid] = decided{outcome: twophase.Outcome{State: d.State, Time: ts}, participants: d.Participants, since: time.Now()}
	return err
}

// Outcome tells what became of a distributed transaction that this shard owns, to a
// reader at timestamp at. Undecided is a promise: it will not commit at or below at. A
// commit record in flight is waited for.
func (s *Shard) Outcome(ctx context.Context, gid string, at hlc.Timestamp) (twophase.Outcome, error) {
	for {
		s.mu.Lock()
		if !s.pipeline.LeadingLocked() {
			s.mu.Unlock()
			return twophase.Outcome{}, commit.NotPrimary()
		}
		if d, ok := s.mu.decided[gid]; ok {
			s.mu.Unlock()
			return d.outcome, nil
		}
		_, flying := s.mu.deciding[gid]
		within := true
		if !flying && !seeded("T8 undecided is a promise") {
			within = s.clock.Observe(at)
		}
		s.mu.Unlock()
		switch {
		case flying:
			err := s.pipeline.Wait(ctx, func() (bool, error) { _, still := s.mu.deciding[gid]; return !still, nil })
			if err != nil {
				return twophase.Outcome{}, err
			}
		case !within: // the promise must outlive this primary
			if err := s.pipeline.AwaitCeiling(ctx, at); err != nil {
				return twophase.Outcome{}, err
			}
			return twophase.Outcome{State: twophase.Undecided}, s.pipeline.Serving()
		default:
			return twophase.Outcome{State: twophase.Undecided}, s.pipeline.Serving()
		}
	}
}

// Decide gives the outcome of a transaction that this shard owns, and makes it aborted
// if nothing is logged of it: only a record in the owner's log aborts a transaction that
// is prepared elsewhere. Undecided is the answer while its client or its router has yet to
// decide.
func (s *Shard) Decide(ctx context.Context, gid string) (twophase.Outcome, error) {
	return s.decide(ctx, gid, false)
}

// Abandon is Decide for the router itself, which is done with the transaction.
func (s *Shard) Abandon(ctx context.Context, gid string) (twophase.Outcome, error) {
	return s.decide(ctx, gid, true)
}

func (s *Shard) decide(ctx context.Context, gid string, byRouter bool) (twophase.Outcome, error) {
	g, _ := twophase.ParseGID(gid)
	for {
		o, err := s.Outcome(ctx, gid, 0)
		if err != nil || o.State != twophase.Undecided {
			return o, err
		}
		_, err = s.logDecision(ctx, record.Decision{GID: gid, State: twophase.Aborted}, func() error {
			if s.mu.prepared[gid] != nil && g.Own() {
				return errUndecided // its client alone ends it
			}
			if !byRouter && s.stillRunning(g) {
				return errUndecided
			}
			if _, working := s.mu.inParts[gid]; working && byRouter { // which has to wait for the end
				return types.Errorf("57P03", "transaction %s is still being written", gid)
			} else if working {
				return errUndecided
			}
			return nil
		})
		switch {
		case errors.Is(err, errUndecided):
			return o, nil
		case !errors.Is(err, errDecided):
			return twophase.Outcome{State: twophase.Aborted}, err
		}
	}
}

// logDecision logs a decision without rows. check runs under the log latch with mu held,
// before the gid is claimed.
func (s *Shard) logDecision(ctx context.Context, d record.Decision, check func() error) (hlc.Timestamp, error) {
	return s.pipeline.Log(ctx, wal.TypeDecision, func(ts hlc.Timestamp) ([]byte, error) {
		if err := check(); err != nil {
			return nil, err
		}
		if err := s.claimDecision(d.GID); err != nil {
			return nil, err
		}
		if d.State == twophase.Aborted {
			ts = 0
		}
		var b storage.Batch
		b.PutMeta(decisionKey(d.GID), decisionValue(ts, d))
		d.Batch = b.Encode()
		return d.Encode(), nil
	})
}

var errUndecided = errors.New("the transaction waits for its client")

var errDecided = errors.New("the transaction is decided already")

// claimDecision notes that a decision of gid is about to be logged; mu is held under
// the log latch, so of two decisions one finds the other.
func (s *Shard) claimDecision(gid string) error {
	if _, ok := s.mu.decided[gid]; ok {
		return errDecided
	}
	if _, ok := s.mu.deciding[gid]; ok {
		return errDecided
	}
	s.mu.deciding[gid] = struct{}{}
	return nil
}

func decisionKey(gid string) []byte { return append([]byte(decisionMeta), gid...) }

func decisionValue(ts hlc.Timestamp, d record.Decision) []byte {
	d.Batch = nil
	return append(binary.LittleEndian.AppendUint64(nil, uint64(ts)), d.Encode()...)
}

// ForgetDecisions drops decisions that nobody will ask about any more.
func (s *Shard) ForgetDecisions(ctx context.Context, gids []string) error {
	var b storage.Batch
	s.mu.Lock()
	for _, gid := range gids {
		if _, ok := s.mu.decided[gid]; ok && !s.isPrepared(gid) {
			b.DeleteMeta(decisionKey(gid))
		}
	}
	s.mu.Unlock()
	if b.Count() == 0 {
		return nil
	}
	_, err := s.pipeline.Log(ctx, wal.TypeDrop, func(hlc.Timestamp) ([]byte, error) { return b.Encode(), nil })
	return err
}

// resolve finds what became of a transaction whose intent a reader at timestamp at has
// met. Undecided ones commit above at.
func (s *Shard) resolve(ctx context.Context, p preparation, at hlc.Timestamp) (twophase.Outcome, error) {
	if o, ok := s.resolved(p); ok {
		return o, nil
	}
	name := record.WholeGID(p.gid)
	gid, err := twophase.ParseGID(name)
	if err != nil || gid.Owner == s.opts.ID { // of a client's own, too, the decision comes to this shard itself
		return s.ownOutcome(ctx, name, at)
	}
	if s.opts.Peers == nil {
		return twophase.Outcome{}, types.Errorf("57P03", "cannot ask shard %d about transaction %s", gid.Owner, name)
	}
	return s.opts.Peers.Outcome(ctx, gid, at)
}

// ownOutcome is Outcome for readers on any node. A standby has applied every decision at or
// below what it serves, so that one it does not know is above.
func (s *Shard) ownOutcome(ctx context.Context, gid string, at hlc.Timestamp) (o twophase.Outcome, err error) {
	if _, leading := s.Leading(); leading {
		return s.Outcome(ctx, gid, at)
	}
	err = s.pipeline.Wait(ctx, func() (bool, error) {
		d, ok := s.mu.decided[gid]
		if o = d.outcome; !ok {
			o.State = twophase.Undecided
		}
		return s.mu.turning != gid, nil
	})
	return o, err
}

// resolveFromOwner ends a prepared transaction as its owner decides.
func (s *Shard) resolveFromOwner(ctx context.Context, name string) error {
	gid, err := twophase.ParseGID(name)
	if err != nil {
		return errNotPrepared(name)
	}
	var o twophase.Outcome
	switch {
	case gid.Owner == s.opts.ID:
		o, err = s.Decide(ctx, name)
	case s.opts.Peers == nil:
		err = types.Errorf("57P03", "cannot ask shard %d about transaction %s", gid.Owner, name)
	default:
		o, err = s.opts.Peers.Decide(ctx, gid)
	}
	if err != nil {
		return err
	}
	switch {
	case o.State == twophase.Undecided && seeded("T11 only the owner aborts"):
		o.State = twophase.Aborted
	case o.State == twophase.Undecided:
		return errUndecided
	}
	return s.ResolvePrepared(ctx, name, o)
}

// decidedWait bounds how long who does not want to wait for a lock asks the owner of the
// transaction that has it.
const decidedWait = time.Second

// endDecided ends here those of some prepared transactions that routers have decided, and tells
// whether there were any. It asks for each once.
func (t *Tx) endDecided(ctx context.Context, ids []txn.ID) (ended bool, err error) {
	s := t.e.Shard
	s.mu.Lock()
	var holding []preparation
	for name, p := range s.mu.prepared {
		if p.time != 0 && slices.Contains(ids, p.locks) {
			holding = append(holding, preparation{name, p.time})
		}
	}
	s.mu.Unlock()
	for _, p := range holding {
		if _, asked := t.held[p]; asked {
			continue
		}
		wait, cancel := context.WithTimeout(ctx, decidedWait)
		o, err := s.resolve(wait, p, 0)
		cancel()
		if err != nil || o.State == twophase.Undecided { // held, as far as can be told
			if t.held == nil {
				t.held = map[preparation]struct{}{}
			}
			t.held[p] = struct{}{}
			continue
		}
		if err := s.ResolvePrepared(ctx, record.WholeGID(p.gid), o); err != nil && types.CodeOf(err) != "42704" {
			return false, err
		}
		ended = true
	}
	return ended, nil
}

// prepareTx logs a transaction as prepared and gives its prepare timestamp. Its locks
// stay until ResolvePrepared; the Tx itself is over.
func (s *Shard) prepareTx(ctx context.Context, gid string, x *Tx) (hlc.Timestamp, error) {
	t := x.tx
	if len(gid) > maxGID {
		return 0, types.Errorf("22023", "transaction identifier %q is too long", gid)
	}
	own, err := twophase.ParseGID(gid)
	if err != nil || own.Owner != s.opts.ID {
		own = twophase.GID{}
	}
	p := record.Prepared{GID: gid, TxID: uint64(t.ID)}
	if t.Spilled() { // the rest is prepared in parts
		b, err := x.ownCatalog()
		if err != nil {
			return 0, err
		}
		p.Batch = b.Encode()
	} else {
		p.Batch = t.Batch(true).Encode()
	}
	payload := p.Encode()
	if err := commit.Fits(payload); err != nil {
		return 0, err
	}
	return s.pipeline.Commit(ctx, commit.Header{Type: wal.TypePrepare, TxID: p.TxID}, func(hlc.Timestamp) ([]byte, error) {
		if _, working := s.mu.inParts[gid]; !t.Spilled() && (working || s.isPrepared(gid)) {
			return nil, errGIDInUse(gid)
		}
		if err := s.mu.roster.mayPrepare(gid, own.Own()); err != nil {
			if !own.Own() {
				err = x.mapChanged(err)
			}
			return nil, err
		}
		if own.Own() {
			if _, used := s.preparedAs(own.Name); used {
				return nil, errGIDInUse(own.Name)
			}
		}
		if s.mu.decided[gid].outcome.State == twophase.Aborted { // by a participant that has waited too long
			return nil, errAbandoned()
		}
		if err := x.mayCommit(); err != nil {
			return nil, err
		}
		s.mu.prepared[gid] = newPrepared(t.ID)
		return payload, nil
	}, func() {})
}

// maxGID bounds a gid: the name that a client gives has at most 199 bytes, escaped.
const maxGID = 1024

// ResolvePrepared commits or rolls back a prepared transaction with all its parts; 42704 if
// there is none.
func (s *Shard) ResolvePrepared(ctx context.Context, gid string, o twophase.Outcome) error {
	if o.State == twophase.Undecided {
		return types.Errorf("55000", "transaction %q is not decided yet", gid).
			WithHint("Its router is still committing it. Retry, or run SELECT helios.resolve('%s') on the coordinator shard.", gid)
	}
	names := s.preparedParts(gid)
	if len(names) == 0 {
		return errNotPrepared(gid)
	}
	var parts errgroup.Group
	parts.SetLimit(partsAtOnce)
	for _, name := range names {
		if name != gid {
			parts.Go(func() error { return s.resolvePart(ctx, name, o) })
		}
	}
	if err := parts.Wait(); err != nil || names[len(names)-1] != gid {
		return err
	}
	return s.resolvePart(ctx, gid, o)
}

// partsAtOnce is how many parts of a transaction are resolved at the same time: so the next is
// logged when one is applied.
const partsAtOnce = 4

// resolvePart is ResolvePrepared for one record's worth. One that is gone was resolved by
// somebody else meanwhile.
func (s *Shard) resolvePart(ctx context.Context, gid string, o twophase.Outcome) error {
	s.mu.Lock()
	p, ok := s.mu.prepared[gid]
	switch {
	case !ok:
		s.mu.Unlock()
		return nil
	case p.resolving || p.time == 0: // another resolution, or the prepare itself, is in flight
		s.mu.Unlock()
		return s.pipeline.Wait(ctx, func() (bool, error) {
			_, still := s.mu.prepared[gid]
			if still && !s.pipeline.LeadingLocked() {
				return false, commit.NotPrimary()
			}
			return !still, nil
		})
	}
	p.resolving = true
	s.mu.Unlock()
	err := s.pipeline.LogResolution(ctx, gid, o.Time)
	if err != nil {
		s.mu.Lock()
		p.resolving = false
		s.mu.Unlock()
	}
	return err
}

// preparedNow lists the prepared transactions by gid, for pg_prepared_xacts. What is decided here is
// prepared no more, though it may take a moment to end.
func (s *Shard) preparedNow() []preparation {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []preparation
	for gid, p := range s.mu.prepared {
		if _, over := s.mu.decided[gid]; p.time != 0 && record.WholeGID(gid) == gid && !over {
			out = append(out, preparation{gid, p.time})
		}
	}
	slices.SortFunc(out, func(a, b preparation) int { return strings.Compare(a.gid, b.gid) })
	return out
}
