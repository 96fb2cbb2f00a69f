package ha

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/wal"
)

// Slot is what another node of the shard, connected or not, still needs of a primary's log: a
// replication slot.
type Slot struct {
	Node    string
	Active  bool    // its stream is open
	Restart wal.LSN // the log is kept for it from here on; of no use when lost
	Status  SlotStatus
	Safe    int64 // bytes that may yet be written before it is lost
}

// SlotStatus tells whether the log that a standby needs is there.
type SlotStatus string

// The states of a slot, PostgreSQL's.
const (
	SlotReserved   SlotStatus = "reserved"   // no more than what a node keeps for itself
	SlotExtended   SlotStatus = "extended"   // more than that
	SlotUnreserved SlotStatus = "unreserved" // more than the bound: about to be given up
	SlotLost       SlotStatus = "lost"       // given up: the standby needs a base copy
)

// ownLogBytes is about what a node keeps of its log for its own restart.
var ownLogBytes = threshold.Of[int64]("ha.ownLogBytes", 64<<20, 256<<10, 4<<20)

// slots lists the slots of a node whose log reaches from start to end, of which most bytes are
// kept for others. A node that a primary has not heard of in this term may need all that there
// was when the term began. A standby has slots for those that follow it alone: what else others
// may need, its primary tells.
func (c *Core) slots(start, end wal.LSN, most int64) []Slot {
	var out []Slot
	add := func(s Slot, from wal.LSN, gone bool) {
		needed := int64(end - min(from, end)) // it may have got on since end was read
		s.Safe = most - needed
		switch {
		case gone:
			s.Status = SlotLost
		case s.Safe < 0:
			s.Status = SlotUnreserved
		case needed > ownLogBytes:
			s.Status = SlotExtended
		default:
			s.Status = SlotReserved
		}
		out = append(out, s)
	}
	for _, p := range c.primary.progress {
		if p.stream == 0 && c.behindAnother(p.member.Node) { // back from its detour: another keeps its log
			continue
		}
		add(Slot{Node: p.member.Node, Active: p.stream != 0, Restart: p.flush}, p.flush, p.flush < start)
	}
	if c.role != Primary {
		return out
	}
	began := end
	if c.primary.end != 0 {
		began = c.primary.end
	}
	for _, name := range c.unheard() {
		add(Slot{Node: name, Restart: max(start, back(end, most))}, began, began < back(end, most))
	}
	slices.SortFunc(out, func(a, b Slot) int { return compareNames(a.Node, b.Node) })
	return out
}

// unheard names the shard's nodes that this primary has not heard of in its term.
func (c *Core) unheard() (names []string) {
	add := func(node string) {
		if c.behindAnother(node) { // that one keeps its log for it
			return
		}
		if _, found := c.find(node); !found && node != c.rules.Node && !slices.Contains(names, node) {
			names = append(names, node)
		}
	}
	for _, p := range c.peers {
		add(p.Node)
	}
	for _, m := range c.lease.Members {
		add(m.Node)
	}
	return names
}

// back returns the LSN so many bytes before end.
func back(end wal.LSN, bytes int64) wal.LSN { return end - wal.LSN(min(uint64(bytes), uint64(end))) }

// Slots lists what the other nodes of the shard need of this node's log, as far as it is
// primary.
func (n *Node) Slots() []Slot {
	start, end, most := n.logKept()
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.core.slots(start, end, most)
}

// logKept is where the log begins and ends, and how many bytes of it are kept for others.
func (n *Node) logKept() (start, end wal.LSN, most int64) {
	most = math.MaxInt64
	if n.opts.SlotBytes != nil {
		most = n.opts.SlotBytes()
	}
	return n.opts.Log.Start(), n.opts.Log.End(), most
}

// Retain returns below which LSN no other node needs this node's log: a standby that has
// followed a primary goes on where it was, though it is away now, unless it is too far behind.
// A standby keeps what its primary keeps, because it may have to take over; after its start it
// keeps all until it is told.
func (n *Node) Retain() wal.LSN {
	start, end, most := n.logKept()
	n.mu.Lock()
	defer n.mu.Unlock()
	lowest := end
	if n.mu.core.role != Primary {
		lowest = max(min(end, n.mu.follower.retain), back(end, most))
	}
	for _, s := range n.mu.core.slots(start, end, most) {
		if !n.giveUp(s, end, most) {
			lowest = min(lowest, s.Restart)
		}
	}
	n.retain.Store(uint64(lowest))
	return lowest
}

// giveUp reports whether a slot is too far behind, and says so when it has become so. n.mu is
// held.
func (n *Node) giveUp(s Slot, end wal.LSN, most int64) bool {
	lost := s.Status == SlotLost || s.Status == SlotUnreserved
	if lost && !n.mu.lost[s.Node] {
		n.log.Warn("a standby lags too far: the write-ahead log is no longer retained for it, and it will need a base backup",
			"standby", s.Node, "needs", s.Restart, "end", end, "bound", most)
	}
	n.mu.lost[s.Node] = lost
	return lost
}
