// Package balance chooses the snapshot and the nodes of a read that standbys may answer
// (helios.read_from = 'balanced', rule T31). It has no clock, lock or network: a router reports what it
// has gathered and heard, and asks.
//
// A Round is a snapshot of all primaries. It has every commit that was acknowledged before it began, so
// its age bounds the staleness of a read without comparing the clocks of two machines. A standby confirms a
// round when it can serve it. A read takes the oldest confirmed round that its bound and its session permit,
// because most nodes can serve that one. A standby that falls behind the bound thus drops out, and the
// standbys of a shard without a primary answer until their last round is too old.
package balance

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
)

// Round is a gathered snapshot. It is immutable.
type Round struct {
	Number uint64    // rounds are numbered as they begin
	Began  time.Time // before any primary was asked
	At     hlc.Timestamp
	// Covered has the shards that answered, each with the silent ones that decide what is prepared there.
	Covered map[cluster.ShardID][]cluster.ShardID
}

// Need is what a read requires of its round.
type Need struct {
	Since time.Time     // it began no earlier
	After uint64        // its number is greater
	Floor hlc.Timestamp // the read is at or above this timestamp
}

func (n Need) metBy(r *Round) bool { return r != nil && r.Number > n.After && !r.Began.Before(n.Since) }

// Nodes is what a router knows of the nodes of all shards. The zero value knows none. Only Node.Leave and
// Node.Locate may be called concurrently with other methods.
type Nodes struct {
	latest   *Round
	gathered int // rounds
	shards   map[cluster.ShardID]*shard
}

type shard struct {
	primary  *Node
	leader   string // its ID
	silent   bool   // the primary was, in the latest round
	standbys []*Node
	turn     int
}

// Node is a node that can answer reads.
type Node struct {
	Address string // of a standby
	Primary bool   // whichever node is the shard's primary

	confirmed *Round // nil: it gets no reads
	probing   bool
	reads     atomic.Int32 // under way
	distance  atomic.Int32 // a Distance
}

// Leave ends a read for which Pick has returned the node. n may be nil.
func (n *Node) Leave() {
	if n != nil {
		n.reads.Add(-1)
	}
}

// PassOver gives a standby no reads until it confirms a round again.
func (n *Node) PassOver() { n.confirmed = nil }

// Probe is the question whether a standby can serve a round. The caller must answer it with Done.
type Probe struct {
	Node  *Node
	Round *Round
}

// Result is the answer to a Probe.
type Result int

// The results of a probe.
const (
	Unfit     Result = iota // the node is silent, cold, no standby, or lacks the cluster map
	Behind                  // it can still serve what it has confirmed before
	Confirmed               // it can serve the round
)

// Done records the result.
func (p Probe) Done(r Result) {
	switch p.Node.probing = false; r {
	case Unfit:
		p.Node.confirmed = nil
	case Confirmed:
		p.Node.confirmed = p.Round
	}
}

// Gathered takes a round, or nil if no primary has answered, and the cluster map. It returns the probes to
// send: one to each standby that has none under way.
func (all *Nodes) Gathered(m *cluster.Map, r *Round) (probes []Probe) {
	if r != nil && all.latest != nil && r.Number < all.latest.Number {
		return nil
	}
	if r != nil {
		all.latest = r
	}
	all.gathered++
	known := all.shards
	all.shards = make(map[cluster.ShardID]*shard, len(m.Shards))
	for _, mapped := range m.Shards {
		if mapped.State != cluster.Active && mapped.State != cluster.Draining {
			continue
		}
		s := known[mapped.ID]
		if s == nil {
			s = new(shard)
		}
		all.shards[mapped.ID], s.silent = s, true
		if s.follow(mapped); r != nil {
			_, answered := r.Covered[mapped.ID]
			s.silent = !answered
		}
		if all.gathered%detouredRounds == 0 {
			s.forgetDetours()
		}
		for _, n := range s.standbys {
			p := Probe{n, r}
			if s.silent { // it cannot catch up, but it may fail
				p.Round = n.confirmed
			}
			if p.Round != nil && !n.probing {
				n.probing, probes = true, append(probes, p)
			}
		}
	}
	return probes
}

// follow makes the nodes those of the map.
func (s *shard) follow(mapped cluster.Shard) {
	if s.primary == nil || s.leader != mapped.Primary {
		s.primary, s.leader = &Node{Primary: true}, mapped.Primary
	}
	known := s.standbys
	s.standbys = nil
	for _, n := range mapped.Nodes {
		if n.ID == mapped.Primary || n.SQL == "" {
			continue
		}
		if i := slices.IndexFunc(known, func(k *Node) bool { return k.Address == n.SQL }); i >= 0 {
			s.standbys = append(s.standbys, known[i])
		} else {
			s.standbys = append(s.standbys, &Node{Address: n.SQL})
		}
	}
}

// Choose returns the round of a read, or nil if none meets its need. The read's timestamp is the greater of
// the round's and the floor.
func (all *Nodes) Choose(need Need) (oldest *Round) {
	for _, s := range all.shards {
		for _, n := range s.standbys {
			if r := n.confirmed; need.metBy(r) && r.At >= need.Floor && (oldest == nil || r.Number < oldest.Number) {
				oldest = r
			}
		}
	}
	if oldest == nil && need.metBy(all.latest) {
		return all.latest
	}
	return oldest
}

// Oldest returns the timestamp of the oldest round that a read may still choose, or 0.
func (all *Nodes) Oldest(since time.Time) hlc.Timestamp {
	if r := all.Choose(Need{Since: since}); r != nil {
		return r.At
	}
	return 0
}

// Pick returns the node of a shard that has the fewest reads under way, of those that can serve a
// timestamp; of equal ones the nearest, and these take turns. For at 0, or if none can, it is the primary.
// It is nil for an unknown shard.
func (all *Nodes) Pick(id cluster.ShardID, at hlc.Timestamp) (best *Node) {
	s := all.shards[id]
	if s == nil {
		return nil
	}
	first := s.turn
	for i := range len(s.standbys) + 1 {
		place, n := (first+i)%(len(s.standbys)+1), s.primary
		fit := !s.silent
		if place < len(s.standbys) {
			n = s.standbys[place]
			fit = at != 0 && n.confirmed != nil && n.confirmed.At >= at
		}
		if fit && (best == nil || n.outranks(best)) {
			best, s.turn = n, place+1
		}
	}
	if best == nil {
		best = s.primary
	}
	best.reads.Add(1)
	return best
}
