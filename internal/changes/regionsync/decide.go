package regionsync

import (
	"cmp"

	"github.com/heliosdb/helios/types"
)

// status is what a region tells its peers. The group's ID is empty until it has joined one.
type status struct {
	Cluster     string `json:"cluster"`
	Self        member `json:"self"`
	Group       group  `json:"group"`
	Empty       bool   `json:"empty,omitempty"` // it is alone, and its database has no objects
	Sent        uint64 `json:"sent"`
	Floor       uint64 `json:"floor"`
	Pruned      uint64 `json:"pruned"`
	Stale       bool   `json:"stale,omitempty"`
	Eligible    bool   `json:"eligible,omitempty"` // it can reconstruct the trunk's rows as of its position
	TrunkSilent bool   `json:"trunkSilent,omitempty"`
	Error       string `json:"error,omitempty"`
}

func (s status) trunk() bool { return s.Group.term().Trunk == s.Self.ID }

// action is what a region does next.
type action int

const (
	actWait    action = iota
	actFound          // begin a group as its only member
	actJoin           // copy the database from the peer
	actFollow         // adopt the peer's greater term
	actPromote        // become the trunk
	actMerge          // as the trunk, merge the other regions' batches
	actApply          // apply the log of the peer, which is the trunk
)

// decide is the protocol's step function. peers are the regions that respond, and complete says that
// all configured ones do. The error is why a region cannot join.
func decide(self status, peers []status, complete bool) (action, status, error) {
	if self.Group.ID == "" || self.Empty {
		if next, peer, err := decideAlone(self, peers, complete); self.Group.ID == "" || next == actJoin {
			return next, peer, err
		}
	}
	var trunk status
	votes, best := 1, true
	for _, p := range peers {
		switch ours, theirs := self.Group.term().Number, p.Group.term().Number; {
		case p.Group.ID != self.Group.ID, self.Group.member(p.Self.ID).Removed, theirs < ours:
		case p.Group.member(self.Self.ID).Removed && (theirs > ours || p.Group.Index >= self.Group.Index):
			return actFound, p, nil
		case theirs > ours:
			return actFollow, p, nil
		case p.trunk():
			trunk = p
		case p.TrunkSilent:
			a, b := p.Group.position(), self.Group.position()
			ahead := cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index), cmp.Compare(self.Self.Name, p.Self.Name)) > 0
			votes, best = votes+1, best && !(ahead && p.Eligible)
		}
	}
	switch {
	case self.trunk():
		return actMerge, self, nil
	case trunk.Self.ID != "" && (self.Stale || trunk.Pruned > self.Group.Index):
		return actJoin, trunk, nil
	case trunk.Self.ID != "":
		return actApply, trunk, nil
	case self.TrunkSilent && self.Eligible && best && 2*votes > len(self.Group.active()):
		return actPromote, self, nil
	}
	return actWait, self, nil
}

// decideAlone chooses between founding a group and joining one. Of regions that start together, the
// one with data founds it, or else the first by name.
func decideAlone(self status, peers []status, complete bool) (action, status, error) {
	first := complete
	for _, p := range peers {
		switch {
		case p.Self.Name == self.Self.Name:
			return actWait, p, errSameName(p.Self.Name)
		case p.Group.member(self.Self.ID).Removed, p.Empty && (!self.Empty || self.Group.ID != "" && self.Self.Name < p.Self.Name):
		case !self.Empty && (p.Group.ID != "" || p.Self.Name < self.Self.Name):
			return actWait, p, errNotEmpty(self.Self.Name)
		case p.trunk():
			return actJoin, p, nil
		case p.Group.ID != "", self.Empty && (!p.Empty || p.Self.Name < self.Self.Name):
			first = false
		}
	}
	if first {
		return actFound, self, nil
	}
	return actWait, self, nil
}

func errNotEmpty(name string) error {
	return types.Errorf("55000", "region %q cannot join, because its database is not empty", name).
		WithHint("Start it with a new data directory, and load its data afterwards.")
}
