package txntable

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/staged"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// A staged transaction has no coordinator shard (T29). Table.Outcome and Table.Decide return this
// member's vote, and the functions here derive the outcome from the votes of all members.

// isStaged reports whether a GID names a staged transaction, and not one of its parts.
func isStaged(gid string) bool {
	return strings.HasPrefix(gid, twophase.StagedPrefix) && record.WholeGID(gid) == gid
}

// voteLocked returns this member's vote, if the node has applied a record that determines it.
func (t *Table) voteLocked(gid string) (twophase.Outcome, bool) {
	if d, ok := t.decided[gid]; ok {
		return d.outcome, true
	}
	p := t.prepared.all[gid]
	if p == nil || !p.applied() || !isStaged(gid) {
		return twophase.Outcome{}, false
	}
	if x, ok := t.resolutions.of[Preparation{gid, p.time}]; ok { // spares the asker the other members
		return x.outcome, true
	}
	return twophase.Outcome{State: twophase.Staged, Time: p.time}, true
}

// stagedOutcome is Lookup for a staged transaction. It aborts nothing. A standby that lacks the
// PREPARE record asks its primary, since only a primary can promise a later prepare timestamp.
func (t *Table) stagedOutcome(ctx context.Context, gid twophase.GID, at hlc.Timestamp) (twophase.Outcome, error) {
	name := gid.String()
	tally := staged.NewTally(gid)
	var failure error
	for _, member := range t.selfFirst(gid) {
		var vote twophase.Outcome
		var err error
		applied := false
		if member == t.o.ID {
			t.o.Mu.Lock()
			vote, applied = t.voteLocked(name)
			t.o.Mu.Unlock()
		}
		if _, leading := t.o.Pipeline.Leading(); !applied && !leading && seeded("T29 a standby asks the primaries") {
			vote.State = twophase.Undecided
		} else if !applied {
			vote, err = t.o.Peers.Outcome(ctx, gid.At(member), at)
		}
		if err != nil { // another member may know the outcome
			failure = cmp.Or(failure, err)
			continue
		}
		tally.Add(vote)
		if o, ok := tally.Outcome(); ok {
			return o, nil
		}
	}
	return twophase.Outcome{}, failure
}

// recoverStaged decides a staged transaction whose router is silent: a member that has not prepared
// logs an abort. An abort does not end the round, because a commit that has survived a lossy
// promotion elsewhere outweighs it.
func (t *Table) recoverStaged(ctx context.Context, gid twophase.GID) (twophase.Outcome, error) {
	tally := staged.NewTally(gid)
	var failure error
	for _, member := range t.selfFirst(gid) {
		var vote twophase.Outcome
		var err error
		switch {
		case member == t.o.ID:
			vote, err = t.Decide(ctx, gid.String())
		case seeded("T29 an absent member logs an abort"):
			if vote, err = t.o.Peers.Outcome(ctx, gid.At(member), 0); vote.State == twophase.Undecided {
				vote.State = twophase.Aborted
			}
		default:
			vote, err = t.o.Peers.Decide(ctx, gid.At(member))
		}
		if err != nil {
			failure = cmp.Or(failure, err)
			continue
		}
		if tally.Add(vote); vote.State == twophase.Committed {
			break
		}
	}
	if o, ok := tally.Outcome(); ok {
		return o, nil
	}
	return twophase.Outcome{}, failure
}

// selfFirst returns the members in the order in which to ask them.
func (t *Table) selfFirst(gid twophase.GID) []twophase.ShardID {
	members := gid.Members.List()
	for i, id := range members {
		if id == t.o.ID {
			members[0], members[i] = id, members[0]
		}
	}
	return members
}

// StoredOutcome returns the meta row that a RESOLVE record stores, or nil. A member keeps a staged
// commit as a decision of its own, because without it the member would vote as if it had never prepared.
func (t *Table) StoredOutcome(gid string, commit hlc.Timestamp) *storage.Batch {
	d, ok := t.stagedDecision(gid, commit)
	if !ok {
		return nil
	}
	var b storage.Batch
	putDecision(&b, record.Decision{GID: gid, State: twophase.Committed, Participants: d.participants}, commit)
	return &b
}

// stagedDecision returns what a member keeps of a resolved transaction; false for an abort, which
// needs nothing, and for a transaction that is not staged.
func (t *Table) stagedDecision(name string, commit hlc.Timestamp) (decision, bool) {
	if commit == 0 || !isStaged(name) || seeded("T29 a member keeps the commit") {
		return decision{}, false
	}
	gid, err := twophase.ParseGID(name)
	if err != nil {
		return decision{}, false
	}
	return decision{outcome: outcomeOf(twophase.Committed, commit), participants: t.selfFirst(gid)[1:], since: time.Now()}, true
}
