package ha

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/wal"
)

// Slot is a replication slot: the part of a primary's log that another node of the shard, connected or not,
// still needs.
type Slot struct {
	Node    string
	Active  bool    // its stream is open
	Restart wal.LSN // the log is retained from this LSN; meaningless if the slot is lost
	Status  SlotStatus
	Safe    int64 // bytes that can still be written before the slot is lost
}

// SlotStatus says whether the log that a standby needs is still retained.
type SlotStatus string

// The states of a slot, as in PostgreSQL.
const (
	SlotReserved   SlotStatus = "reserved"   // within what the node retains for itself
	SlotExtended   SlotStatus = "extended"   // beyond what the node retains for itself, but within the limit
	SlotUnreserved SlotStatus = "unreserved" // beyond the limit, and about to be given up
	SlotLost       SlotStatus = "lost"       // given up: the standby needs a base backup
)

// ownLogBytes is roughly how much log a node retains for its own restart.
var ownLogBytes = threshold.Of[int64]("ha.ownLogBytes", 64<<20, 256<<10, 4<<20)

// slots lists the replication slots of a node whose log reaches from start to end, and which retains at most limit
// bytes for other nodes. A primary does not know the position of a node that has not connected in this term, so
// that node's slot retains all it can, until the term has written more than limit bytes. A standby has slots only
// for the nodes that follow it; its primary reports what the others need.
func (c *Core) slots(start, end wal.LSN, limit int64) []Slot {
	var out []Slot
	add := func(s Slot, from wal.LSN, gone bool) {
		needed := int64(end - min(from, end)) // the standby may have advanced since end was read
		s.Safe = limit - needed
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
		if p.stream == 0 && c.followsAnother(p.member.Node) { // its bypass has ended, and its upstream retains its log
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
	for _, name := range c.neverConnected() {
		add(Slot{Node: name, Restart: max(start, lsnBefore(end, limit))}, began, began < lsnBefore(end, limit))
	}
	slices.SortFunc(out, func(a, b Slot) int { return compareNames(a.Node, b.Node) })
	return out
}

// neverConnected returns the shard's nodes that have not connected to this primary in its term.
func (c *Core) neverConnected() (names []string) {
	add := func(node string) {
		if c.followsAnother(node) { // its upstream retains its log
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

// lsnBefore returns the LSN that is the given number of bytes before end, or 0.
func lsnBefore(end wal.LSN, bytes int64) wal.LSN {
	return end - wal.LSN(min(uint64(bytes), uint64(end)))
}

// Slots lists the replication slots of the nodes that stream from this node, or should.
func (n *Node) Slots() []Slot {
	start, end, limit := n.logBounds()
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.core.slots(start, end, limit)
}

// logBounds returns where the log begins and ends, and the most bytes to retain for other nodes.
func (n *Node) logBounds() (start, end wal.LSN, limit int64) {
	limit = math.MaxInt64
	if n.opts.SlotBytes != nil {
		limit = n.opts.SlotBytes()
	}
	return n.opts.Log.Start(), n.opts.Log.End(), limit
}

// Retain returns the LSN below which no other node needs this node's log. The log from there on lets a disconnected
// standby resume streaming, unless that standby is further behind than Options.SlotBytes allows. On a standby, the
// result also covers what the primary retains, because the standby may have to take over. Until the primary has
// reported that LSN, as after a restart, the standby retains all that the limit allows.
func (n *Node) Retain() wal.LSN {
	start, end, limit := n.logBounds()
	n.mu.Lock()
	defer n.mu.Unlock()
	lowest := end
	if n.mu.core.role != Primary {
		lowest = max(min(end, n.mu.follower.retain), lsnBefore(end, limit))
	}
	for _, s := range n.mu.core.slots(start, end, limit) {
		if !n.slotLost(s, end, limit) {
			lowest = min(lowest, s.Restart)
		}
	}
	n.retain.Store(uint64(lowest))
	if from := wal.LSN(n.repairFrom.Load()); from != 0 {
		lowest = min(lowest, max(from, lsnBefore(end, limit)))
	}
	return lowest
}

// slotLost reports whether a slot is too far behind to retain its log, and logs when it becomes so. n.mu is
// held.
func (n *Node) slotLost(s Slot, end wal.LSN, limit int64) bool {
	lost := s.Status == SlotLost || s.Status == SlotUnreserved
	if lost && !n.mu.lost[s.Node] {
		n.log.Warn("a standby lags too far: the write-ahead log is no longer retained for it, and it will need a base backup",
			"standby", s.Node, "needs", s.Restart, "end", end, "bound", limit)
	}
	n.mu.lost[s.Node] = lost
	return lost
}
