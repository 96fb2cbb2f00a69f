package node

import (
	"cmp"

	"github.com/heliosdb/helios/wal"
)

const (
	// slotDefault bounds the log that is kept for standbys when the node names no bound: one
	// that is further behind gets a base copy, so one that never comes back cannot fill the
	// disk. A move, or an interrupted base backup, has at least as much. A running base backup
	// carries the log along, and needs little.
	slotDefault = 4 << 30
	// slotLeast is the bound while the disk is nearly full, and the least that may be named.
	slotLeast = 64 << 20
)

// slotBytes is how much of the log is kept for standbys.
func (m *member) slotBytes() int64 {
	return m.spare(cmp.Or(m.o.world.SlotBytes, slotDefault))
}

// spare bounds log that others need by what the disk can spare: rather copy to a standby than
// turn writes away.
func (m *member) spare(most int64) int64 {
	if m.shard.Cramped() {
		return min(most, slotLeast)
	}
	return most
}

// hold is below which LSN nobody but this node itself needs its log: shard.Options.Hold.
func (m *member) hold() wal.LSN {
	select {
	case <-m.built:
	default:
		return 0
	}
	end, most := m.shard.Log().End(), wal.LSN(m.spare(max(m.o.world.SlotBytes, slotDefault)))
	copies := m.shard.Stores.Checkpoints.Lowest(m.retained.Lowest(end))
	if end > most {
		copies = max(copies, end-most)
	}
	return min(m.ha.Retain(), copies)
}
