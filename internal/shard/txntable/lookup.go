package txntable

import (
	"context"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/types"
)

// Lookup returns the outcome of a transaction whose intent a reader at timestamp at has met, from
// whichever shard knows it. An undecided transaction commits above at.
//
// A shard also answers "undecided" or "aborted" for a commit that it has forgotten, which it may do once this
// shard has resolved it. So Lookup looks for that resolution again after such an answer (T13).
func (t *Table) Lookup(ctx context.Context, p Preparation, at hlc.Timestamp) (twophase.Outcome, error) {
	orphan := record.WholeGID(p.GID) != p.GID && t.orphanedOnPrimary(p.GID) // first, since its abort ends that
	if o, ok := t.Resolved(p); ok {
		return o, nil
	}
	if orphan {
		return twophase.Outcome{State: twophase.Aborted}, nil
	}
	o, remote, err := t.askDeciders(ctx, record.WholeGID(p.GID), at)
	if err != nil || o.State == twophase.Committed || seeded("T13 a reader looks for the resolution again") {
		return o, err
	}
	if remote {
		if err := t.catchUp(ctx); err != nil {
			return twophase.Outcome{}, err
		}
	}
	if resolved, ok := t.Resolved(p); ok {
		return resolved, nil
	}
	return o, nil
}

// askDeciders returns the outcome that the deciding shards report. remote is false if only this node was asked.
func (t *Table) askDeciders(ctx context.Context, name string, at hlc.Timestamp) (o twophase.Outcome, remote bool, err error) {
	gid, err := twophase.ParseGID(name)
	switch {
	case err != nil || gid.Owner == t.o.ID && !gid.Staged():
		o, err = t.localOutcome(ctx, name, at)
		return o, false, err
	case t.o.Peers == nil:
		err = errNoPeers(gid, name)
	case gid.Staged():
		o, err = t.stagedOutcome(ctx, gid, at)
	default:
		o, err = t.o.Peers.Outcome(ctx, gid, at)
	}
	return o, true, err
}

// Clocks is what Options.Peers must also implement on a node that can be a standby.
type Clocks interface {
	// PushClock advances the clock of a shard's primary to least, and returns a timestamp at or above
	// all that the primary has closed.
	PushClock(ctx context.Context, shard twophase.ShardID, least hlc.Timestamp) (hlc.Timestamp, error)
}

// catchUpMax bounds how long a reader on a standby waits for its primary's log.
const catchUpMax = 30 * time.Second

// catchUp returns when this node has applied every record that its shard had committed before the call.
// A standby has the primary close a timestamp that it has not closed before, and waits for that (T17).
func (t *Table) catchUp(ctx context.Context) error {
	clocks, ok := t.o.Peers.(Clocks)
	if !ok {
		return nil
	}
	if _, leading := t.o.Pipeline.Leading(); leading {
		return t.o.Pipeline.Serving()
	}
	closed, err := clocks.PushClock(ctx, t.o.ID, 0)
	if err == nil {
		_, err = clocks.PushClock(ctx, t.o.ID, closed.Next())
	}
	if err != nil {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, catchUpMax)
	defer cancel()
	var promoted bool
	err = t.o.Pipeline.WaitClosed(wait, func(now hlc.Timestamp) bool {
		promoted = t.o.Pipeline.LeadingLocked()
		return now > closed || promoted
	})
	switch {
	case err != nil && ctx.Err() == nil && wait.Err() != nil:
		return types.Errorf("57P03", "this standby of shard %d is too far behind its primary to resolve a transaction", t.o.ID)
	case err == nil && promoted:
		return t.o.Pipeline.Serving()
	}
	return err
}

func errNoPeers(gid twophase.GID, name string) error {
	return types.Errorf("57P03", "cannot ask shard %d about transaction %s", gid.Owner, name)
}

// localOutcome is Outcome on a node of either role. A standby has applied every decision at or below
// the snapshots that it serves, so one that it lacks is above at.
func (t *Table) localOutcome(ctx context.Context, gid string, at hlc.Timestamp) (o twophase.Outcome, err error) {
	if _, leading := t.o.Pipeline.Leading(); leading {
		return t.Outcome(ctx, gid, at)
	}
	err = t.o.Pipeline.Wait(ctx, func() (bool, error) {
		d, ok := t.decided[gid]
		if o = d.outcome; !ok {
			o.State = twophase.Undecided
		}
		return t.applying != gid, nil
	})
	return o, err
}
