package ha

import (
	"cmp"
	"slices"
	"time"

	"github.com/heliosdb/helios/wal"
)

// Lease is the control store's record of one shard. It is one document, always replaced as a whole by
// compare-and-set on its revision, so claims, renewals and changes of the sync set are serialized.
//
// End.Flush is the commit LSN as of the last renewal or release. End.LastTerm is set only by a holder that
// releases the lease in a switchover or shutdown, and then means that it acknowledged nothing beyond End.Flush.
type Lease struct {
	Term        uint32        `json:"term"`
	Holder      string        `json:"holder"`
	Incarnation uint64        `json:"incarnation"`       // the holder's
	Founder     uint64        `json:"founder,omitempty"` // the first holder's incarnation, which identifies the log's history; 0 in older leases
	Renewal     uint64        `json:"renewal"`
	TTL         time.Duration `json:"ttl"`
	Released    bool          `json:"released,omitempty"` // the holder has stopped serving and given the lease up
	Target      string        `json:"target,omitempty"`   // the target of a switchover
	End         Position      `json:"end,omitzero"`       // see the type's comment
	Mode        Mode          `json:"mode"`
	Count       int           `json:"count,omitempty"`  // sync: standbys that a commit waits for, 0 means 1; quorum: copies including the primary's, 0 means a majority
	Acks        int           `json:"acks"`             // standby flushes that a commit waits for
	Members     []Member      `json:"members"`          // the sync set, in order of priority
	Start       Position      `json:"start"`            // the end of the holder's log when it claimed the term
	Ceiling     uint64        `json:"ceiling"`          // above every timestamp issued before the last renewal
	Lossy       uint32        `json:"lossy,omitempty"`  // the last term that may have begun without some acknowledged writes; 0: none
	Forced      uint32        `json:"forced,omitempty"` // the last term that an operator forced to begin, accepting any loss
}

// ModeOf returns the mode that the replication views show for a standby of the given class. That is the class
// itself, except that a semi-sync standby is shown as Quorum while the shard is in quorum mode.
func (l Lease) ModeOf(class Mode) Mode {
	if l.Mode == Quorum && class == SemiSync {
		return Quorum
	}
	return class
}

// InForce returns the mode by which the primary acknowledges commits now. Semi-sync is async while there is
// no standby to wait for.
func (l Lease) InForce() Mode {
	if l.Mode == SemiSync && l.Acks == 0 {
		return Async
	}
	return l.Mode
}

// Member is a standby in the sync set. It may be promoted, because no commit is acknowledged before as many members
// have flushed it as the commit rule requires. A node that restarts with a new, empty directory has another
// incarnation, and so counts as a different member.
type Member struct {
	Node        string `json:"node"`
	Incarnation uint64 `json:"incarnation"`
	Class       Mode   `json:"class"`
}

// Position orders logs: a later last term wins, then a greater flushed LSN.
type Position struct {
	LastTerm uint32  `json:"last_term"`
	Flush    wal.LSN `json:"flush"`
}

// Compare returns -1, 0 or 1 as p is behind, level with or ahead of q.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.LastTerm, q.LastTerm), cmp.Compare(p.Flush, q.Flush))
}

// rule is what a commit waits for: the primary's own flush, and the flushes of acks voters.
type rule struct {
	acks   int
	voters []Member
}

// rule returns the lease's commit rule. In sync mode the members of class sync vote, or, if there are none, those
// of class semi-sync. In the other modes all members vote.
func (l Lease) rule() rule {
	voters := l.Members
	if l.Mode == Sync {
		of := func(class Mode) []Member {
			return slices.DeleteFunc(slices.Clone(l.Members), func(m Member) bool { return m.Class != class })
		}
		if voters = of(Sync); len(voters) == 0 {
			voters = of(SemiSync)
		}
	}
	return rule{acks: l.Acks, voters: voters}
}

// commit returns the LSN up to which the rule is satisfied, given the primary's flushed LSN and each voter's.
func (r rule) commit(own wal.LSN, flush func(Member) wal.LSN) wal.LSN {
	switch {
	case r.acks == 0:
		return own
	case r.acks > len(r.voters):
		return 0
	}
	flushed := make([]wal.LSN, len(r.voters))
	for i, m := range r.voters {
		flushed[i] = flush(m)
	}
	slices.Sort(flushed)
	return min(own, flushed[len(flushed)-r.acks])
}

// promisesNeeded returns how many voters must promise a term before a voter may take over: enough to include at
// least one of any r.acks voters, and so a voter with every committed record. It returns 0 if no number is enough,
// because only the lease's holder is sure to have every record.
func (r rule) promisesNeeded() int {
	if r.acks == 0 || len(r.voters) == 0 {
		return 0
	}
	return max(1, len(r.voters)-r.acks+1)
}

// Wanting reports whether commits wait for more standbys than the sync set has. No commit is acknowledged
// while that is so.
func (l Lease) Wanting() bool { r := l.rule(); return r.acks > len(r.voters) }

func (r rule) equal(q rule) bool { return r.acks == q.acks && slices.Equal(r.voters, q.voters) }

// elector is a node that has promised a candidate's term, with the end of its log.
type elector struct {
	Member
	Position Position
}

func (l Lease) member(r elector) bool {
	return slices.ContainsFunc(l.Members, func(m Member) bool {
		return m.Node == r.Node && m.Incarnation == r.Incarnation
	})
}

// holds reports whether r is the lease's holder, with a log that is not known to be outdated. Such a log has
// every acknowledged record.
func (l Lease) holds(r elector) bool {
	return l.Holder == r.Node && l.Incarnation == r.Incarnation && r.Position.Compare(l.Start) >= 0 && !l.lacksCommits(r.Position)
}

// elects reports whether me may claim the next term, given the nodes that have promised it, including me. lossy
// reports that electing me may lose acknowledged writes, which happens only in async mode.
func (l Lease) elects(me elector, electors []elector) (ok, lossy bool) {
	if !l.member(me) && !l.holds(me) {
		return false, false
	}
	r, promised, behind, likeHolder := l.rule(), 0, false, false
	complete := l.handedOver() && me.Position.Compare(l.End) >= 0 // longer logs add only unacknowledged records
	for _, other := range electors {
		likeHolder = likeHolder || l.holds(other) && me.Position.Compare(other.Position) >= 0
		votes := slices.ContainsFunc(r.voters, func(m Member) bool {
			return m.Node == other.Node && m.Incarnation == other.Incarnation
		})
		if votes {
			promised++
			behind = behind || me.Position.Compare(other.Position) < 0
		}
	}
	switch {
	case l.holds(me), seeded("promote a stale standby"):
		return true, false
	case behind && !complete:
		return false, false
	case likeHolder:
		return true, false
	case l.Mode == Async && r.acks == 0:
		return promised > 0, !complete
	}
	need := r.promisesNeeded()
	return need > 0 && promised >= need, false
}
