package catalog

import (
	"cmp"
	"iter"
	"math"

	"github.com/heliosdb/helios/types"
)

// GroupScope says which tables form a group. A group is a set of Single tables with the same
// Placement.SlotOf: they share one slot, so one shard has all their rows and they move together. The
// catalog has no object for a group. It exists as long as one of its tables does.
type GroupScope string

// Scopes of groups, as helios.group_by spells them.
const (
	DatabaseGroup GroupScope = "database"
	SchemaGroup   GroupScope = "schema"
)

// oneSlotHome is the Home of the tables that a standalone server has left in slot 0.
const oneSlotHome = math.MaxUint32

// Home returns a number that is equal for Single tables which share a slot whatever the number of
// slots is. It returns 0 for other relations.
func (r *Relation) Home() types.OID {
	switch p := &r.Placement; {
	case p.Strategy != Single:
		return 0
	case p.OneSlot:
		return oneSlotHome
	}
	return cmp.Or(r.Placement.SlotOf, types.OID(r.StorageID()))
}

// StrategyOption returns the value of helios.strategy that gives this placement.
func (p *Placement) StrategyOption() Strategy {
	if p.Auto {
		return Auto
	}
	return p.Strategy
}

// Managed reports whether Helios may change the placement of a table that is not in a group: it has the
// option helios.managed, and a strategy that Helios chooses itself.
func (r *Relation) Managed() bool {
	s := r.Placement.Strategy
	return (s == Hash || s == Vector || s == Reference) && !r.Placement.Auto && !r.Hidden && r.enabled("managed")
}

// groupKey is the prefix of the search keys of a group's tables.
func groupKey(database types.OID, scope GroupScope, schema string) searchKey {
	if scope == DatabaseGroup {
		schema = ""
	}
	return searchKey{property: grouped, text: schema, number: uint32(database)}
}

// GroupMember returns the oldest table of the database's group, or of a schema's. It returns nil if
// there is no such group.
func (c *Catalog) GroupMember(scope GroupScope, schema string) *Relation {
	key := groupKey(c.number, scope, schema)
	for k := range c.search.from(key) {
		if k.property != grouped || k.text != key.text || k.number != key.number {
			break
		}
		if r, ok := c.relations.get(k.relation); ok {
			return r
		}
	}
	return nil
}

// Grouped returns the tables of all groups of all databases.
func (c *Catalog) Grouped() iter.Seq[*Relation] {
	return func(yield func(*Relation) bool) {
		for k := range c.search.from(searchKey{property: grouped}) {
			if k.property != grouped {
				return
			}
			if r, ok := c.relations.get(k.relation); ok && !yield(r) {
				return
			}
		}
	}
}

// HasGroups reports whether any database has a group.
func (c *Catalog) HasGroups() bool {
	for range c.Grouped() {
		return true
	}
	return false
}
