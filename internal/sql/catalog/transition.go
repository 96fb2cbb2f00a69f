package catalog

import "github.com/heliosdb/helios/types"

// Transition is the state of a hidden table that takes part in an online placement change. Such a
// table is either a shadow, which is being filled and will replace its source, or retired: the
// former storage of a table, or an abandoned shadow, whose rows are being deleted.
type Transition struct {
	Source        types.OID `json:"source,omitempty"` // of a shadow; 0 once the table is retired
	Cursor        Cursor    `json:"cursor,omitzero"`  // the source's rows before it are copied
	Rows          int64     `json:"rows,omitempty"`   // copied up to Cursor
	Paused        bool      `json:"paused,omitempty"`
	RowsPerSecond int64     `json:"rowsPerSecond,omitempty"` // 0 is no limit
	Automatic     bool      `json:"automatic,omitempty"`     // Helios has begun the change, which therefore yields to DDL

	// PurgedAt is when a retired table was found empty, in milliseconds since 1970. The table
	// stays in the catalog while older snapshots may read it, so that moves carry its versions.
	PurgedAt int64 `json:"purgedAt,omitempty"`
}

// Cursor is a position among a table's rows in storage order. It does not depend on which shard
// owns the unit.
type Cursor struct {
	Unit uint32 `json:"unit,omitempty"`
	Key  []byte `json:"key,omitempty"` // the encoded primary key; empty for the unit's first row
}

// Retired reports whether the relation only holds rows for older snapshots.
func (r *Relation) Retired() bool { return r.Transition != nil && r.Transition.Source == 0 }

// ToRehash returns the hash-placed tables in one slot that a reshard job spreads, first those that
// have a shadow. It omits branches, which have no placement changes, and their parents, whose rows
// they share.
func (c *Catalog) ToRehash() []*Relation {
	branched := map[types.OID]bool{}
	for _, d := range c.Databases() {
		if d.Branch != nil {
			branched[d.OID], branched[d.Branch.Parent] = true, true
		}
	}
	var changing, waiting []*Relation
	for rel := range c.Relations() {
		switch p := rel.Placement; {
		case !p.OneSlot, p.Strategy != Hash, rel.Hidden, rel.Materialized(), rel.RegionState():
		case p.Shadow != 0:
			changing = append(changing, rel)
		case !branched[c.In(rel.Database).Database().OID]:
			waiting = append(waiting, rel)
		}
	}
	return append(changing, waiting...)
}
