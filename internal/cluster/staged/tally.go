// Package staged is the staged commit of a distributed transaction, as pure functions (rule T29 in
// docs/internals/transactions.md). All written shards, the members, prepare at once. The transaction
// is committed when every PREPARE record is, at the greatest prepare timestamp. No record holds that
// decision, so whoever needs it counts the members' votes.
package staged

import "github.com/heliosdb/helios/internal/cluster/twophase"

// A Tally derives a transaction's outcome from the votes of its members. A vote is the member's
// outcome if it knows one, twophase.Staged with its prepare timestamp, or twophase.Undecided if it has
// not prepared. Votes need not be simultaneous, because a member aborts only what it has not prepared.
type Tally struct {
	missing int
	outcome twophase.Outcome // Staged, with the greatest timestamp, while all votes are
}

// NewTally starts to count the votes of a transaction's members.
func NewTally(gid twophase.GID) Tally {
	return Tally{missing: len(gid.Members.List()), outcome: twophase.Outcome{State: twophase.Staged}}
}

// Add counts one member's vote.
func (t *Tally) Add(vote twophase.Outcome) {
	t.missing--
	switch {
	case weight(vote.State) > weight(t.outcome.State):
		t.outcome = vote
	case vote.State != twophase.Staged || t.outcome.State != twophase.Staged:
	case seeded("T29 the commit is at the greatest prepare timestamp"):
		t.outcome.Time = vote.Time
	default:
		t.outcome.Time = max(t.outcome.Time, vote.Time)
	}
}

// weight orders the states of votes. A commit and an abort meet only after a lossy promotion has
// discarded a PREPARE record; the commit wins then, since readers may have seen it.
func weight(s twophase.State) int {
	switch s {
	case twophase.Staged:
		return 0
	case twophase.Undecided:
		return 1
	case twophase.Aborted:
		return 2
	}
	return 3
}

// Outcome returns what the votes so far establish. ok is false while it depends on a missing vote.
func (t *Tally) Outcome() (o twophase.Outcome, ok bool) {
	switch {
	case t.outcome.State != twophase.Staged:
		return t.outcome, true
	case t.missing > 0 && !(t.missing == 1 && t.outcome.Time != 0 && seeded("T29 a commit needs every PREPARE")):
		return twophase.Outcome{}, false
	}
	return twophase.Outcome{State: twophase.Committed, Time: t.outcome.Time}, true
}
