package autoplace

import (
	"cmp"

	"github.com/heliosdb/helios/consensus"
)

// Mode says what the keeper does.
type Mode string

// Modes, as helios.set_auto_placement spells them.
const (
	On      Mode = "on"
	Propose Mode = "propose" // it records what it would do, and begins no change
	Pause   Mode = "pause"   // it decides nothing, and pauses the copy that it has begun
)

// Policy is the operator's settings. A zero field has its default.
type Policy struct {
	Mode Mode `json:"mode,omitempty"`
	// TableBytes is the size from which a table leaves its group.
	TableBytes int64 `json:"table_bytes,omitempty"`
	// GroupBytes is the size from which a group is too large to move, and loses its largest table.
	GroupBytes int64 `json:"group_bytes,omitempty"`
	// BusyAccesses is the load, in accesses a minute, from which a shard counts as overloaded.
	BusyAccesses int64 `json:"busy_accesses_per_minute,omitempty"`
	// RowsPerSecond limits a copy beyond its pauses; 0 is no limit.
	RowsPerSecond int64 `json:"rows_per_second,omitempty"`
}

// WithDefaults returns the policy in force.
func (p Policy) WithDefaults() Policy {
	p.Mode, p.TableBytes = cmp.Or(p.Mode, On), cmp.Or(p.TableBytes, 1<<30)
	p.GroupBytes, p.BusyAccesses = cmp.Or(p.GroupBytes, 16<<30), cmp.Or(p.BusyAccesses, 1_200_000)
	return p
}

// smallShare is the fraction of TableBytes below which a table stays whatever its load or its group. Such
// a table is a queue or a set of counters, which spreading would slow down.
const smallShare = 16

// PolicyIn returns the document of the policy.
func PolicyIn(store consensus.Store) consensus.Doc[Policy] {
	return consensus.At[Policy](store, "auto-placement")
}

// LogIn returns the document of the decisions.
func LogIn(store consensus.Store) consensus.Doc[Log] {
	return consensus.At[Log](store, "placement-decisions")
}
