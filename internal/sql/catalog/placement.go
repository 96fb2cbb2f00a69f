package catalog

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// Strategy is how a table's rows find their shard.
type Strategy string

// Strategies.
const (
	Hash      Strategy = "hash"      // slot of the key columns' hash
	Range     Strategy = "range"     // range of the key column between split points
	Geo       Strategy = "geo"       // zone of the zone column, then hash inside it
	Vector    Strategy = "vector"    // cell of the vector column's nearest centroid
	Reference Strategy = "reference" // every shard has every row
	Single    Strategy = "single"    // one shard has every row
	Auto      Strategy = "auto"      // only in options: Single in a group, until Helios spreads the table
)

// States of vector placement.
const (
	Untrained = "untrained" // one cell per shard, filled by hash of the primary key
	Moving    = "moving"    // centroids exist, rows are on their way
	Trained   = "trained"
)

// Placement is where a table's rows live. Who owns a slot, range, cell or zone is not
// said here: that is the cluster map's.
type Placement struct {
	Strategy     Strategy `json:"strategy,omitempty"` // "" for relations without rows
	Chosen       bool     `json:"chosen,omitempty"`   // by an option, not by default
	KeyColumns   []int16  `json:"keyColumns,omitempty"`
	ColocationID uint32   `json:"colocationID,omitempty"` // equal for tables whose equal keys are on one shard
	Alone        bool     `json:"alone,omitempty"`        // asked for a colocation of its own
	SplitAt      []string `json:"splitAt,omitempty"`      // range: upper bounds as text of the key's type, ascending
	ZoneColumn   int16    `json:"zoneColumn,omitempty"`
	Zones        []Zone   `json:"zones,omitempty"` // by number; those without a name are retired: see placement.NumberZones
	VectorColumn int16    `json:"vectorColumn,omitempty"`
	NumCentroids int      `json:"numCentroids,omitempty"` // 0: chosen when training
	Metric       string   `json:"metric,omitempty"`       // l2, cosine or ip
	Generation   uint32   `json:"generation,omitempty"`   // of centroids and coverage
	Blob         []byte   `json:"blob,omitempty"`         // centroids and coverage of the generation
	Former       []byte   `json:"former,omitempty"`       // of the one before, from which rows are still on their way
	Learned      uint64   `json:"learned,omitempty"`      // the timestamp up to which rows count as learned from
	State        string   `json:"state,omitempty"`
	Copies       float64  `json:"copies,omitempty"`       // share of the rows that may have a copy on a second shard
	Borders      []byte   `json:"borders,omitempty"`      // which these are, once that is learned
	BordersTerms uint64   `json:"bordersTerms,omitempty"` // the shards and their terms at that time, summed up

	RangeUnits    []uint32  `json:"rangeUnits,omitempty"`    // the unit of each range, in key order; empty: its index
	NextRange     uint32    `json:"nextRange,omitempty"`     // the unit of the next new range, if RangeUnits is set
	DroppedRanges []uint32  `json:"droppedRanges,omitempty"` // units whose rows are invisible, but not deleted yet
	Shadow        types.OID `json:"shadow,omitempty"`        // the hidden table that routers also write: see Transition
	ShadowIdle    bool      `json:"shadowIdle,omitempty"`    // nothing writes the shadow yet, because it awaits its cells
	SlotOf        types.OID `json:"slotOf,omitempty"`        // single: the number that chooses the slot, if that is not the storage id
	Space         uint32    `json:"space,omitempty"`         // range, geo, vector: see Relation.Space; 0 until the storage is renewed
	OneSlot       bool      `json:"oneSlot,omitempty"`       // hash, single: all rows are in slot 0, as a standalone server stored them
	Ordered       bool      `json:"ordered,omitempty"`       // hash: the primary key has index entries, which order the rows of all slots

	Group GroupScope `json:"group,omitempty"` // single: the table is in the group of its database or schema; partitioned: new partitions are
	Auto  bool       `json:"auto,omitempty"`  // Helios may take the table out of its group
}

// ColocationGroup returns a number that is equal for hash-placed tables whose equal keys are on one
// shard. A table joins the group of its ColocationID only once it is no longer in one slot.
func (p *Placement) ColocationGroup() uint32 {
	if p.OneSlot {
		return p.ColocationID | 1<<31
	}
	return p.ColocationID
}

// ConfiningColumns returns the columns whose values confine a table's rows to a slot, a range or a zone. It returns
// nil for the other strategies.
func (p *Placement) ConfiningColumns() []int16 {
	switch p.Strategy {
	case Hash, Range:
		return p.KeyColumns
	case Geo:
		return []int16{p.ZoneColumn}
	}
	return nil
}

// RangeUnit returns the unit number of the range with an index in key order.
func (p *Placement) RangeUnit(index int) uint32 {
	if p.RangeUnits == nil {
		return uint32(index)
	}
	return p.RangeUnits[index]
}

// RangeBounds returns the inclusive lower and the exclusive upper bound of the range with an index
// in key order; "" where it is unbounded.
func (p *Placement) RangeBounds(index int) (lower, upper string) {
	if index > 0 {
		lower = p.SplitAt[index-1]
	}
	if index < len(p.SplitAt) {
		upper = p.SplitAt[index]
	}
	return lower, upper
}

// DropBorders puts the copies of the table's rows out of use, for good.
func (p *Placement) DropBorders() { p.Borders, p.BordersTerms = nil, 0 }

// Zone is a zone of geo placement and the values of the zone column that live there.
type Zone struct {
	Name   string   `json:"name"`
	Values []string `json:"values"`
}

func (p Placement) clone() Placement {
	p.KeyColumns = slices.Clone(p.KeyColumns)
	p.SplitAt = slices.Clone(p.SplitAt)
	p.RangeUnits, p.DroppedRanges = slices.Clone(p.RangeUnits), slices.Clone(p.DroppedRanges)
	p.Zones = slices.Clone(p.Zones)
	for i := range p.Zones {
		p.Zones[i].Values = slices.Clone(p.Zones[i].Values)
	}
	return p
}
