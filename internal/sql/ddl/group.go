package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// grouper puts a table into a group, or beside another single table.
type grouper struct{ *builder }

// setting returns a setting of the session that runs the statement, or "".
func (g grouper) setting(name string) string {
	if b := g.env.Bind.Builtin; b != nil && b.Settings != nil {
		value, _ := b.Settings(name)
		return value
	}
	return ""
}

// withDefaults completes a table's options by those of its partitioned table or, without one, by the
// session's settings.
func (g grouper) withDefaults(o catalog.PlacementOptions) catalog.PlacementOptions {
	switch {
	case g.partitionOf != nil && g.partitionOf.Placement.Auto && (!o.Given || o.Strategy == catalog.Auto):
		o.Strategy, o.GroupBy = catalog.Auto, cmp.Or(o.GroupBy, g.partitionOf.Placement.Group)
	case g.partitionOf == nil && !o.Given && g.setting(placement.DefaultStrategySetting) == string(catalog.Auto):
		o.Strategy = catalog.Auto
	}
	if o.Strategy == catalog.Auto {
		o.GroupBy = cmp.Or(o.GroupBy, catalog.GroupScope(g.setting(placement.GroupBySetting)), catalog.DatabaseGroup)
	}
	return o
}

// place returns the placement of a table with strategy auto or single.
func (g grouper) place(p catalog.Placement, o catalog.PlacementOptions) (catalog.Placement, error) {
	p.Strategy, p.Auto = catalog.Single, o.Strategy == catalog.Auto
	switch with := o.ColocateWith; {
	case with != nil && o.GroupBy != "":
		return p, types.Errorf("22023", "parameters %q and %q cannot be used together", "helios.colocate_with", "helios.group_by")
	case o.GroupBy != "":
		return g.join(p, o.GroupBy, g.rel.Schema), nil
	case with != nil && !slices.Equal(with, sql.Name{"none"}):
		other, err := g.cat().ResolveVisible(g.env.SearchPath, with)
		if err == nil {
			p, err = g.colocateWith(p, other)
		}
		if err == nil || !g.waivesColocation(with) {
			return p, err
		}
	}
	for _, name := range g.group { // of a dump
		if other, ok := g.cat().Relation(name[0], name[1]); ok && other.Home() != 0 {
			return g.colocateWith(p, other)
		}
	}
	return p, nil
}

// waivesColocation reports whether a table may do without a colocation that has failed, and then removes that option.
// A replica may: it repeats the definitions of a source whose other tables can be placed differently. So may a
// table that names one whose placement Helios chooses, since the user cannot know that choice.
func (g grouper) waivesColocation(with sql.Name) bool {
	if g.setting("session_replication_role") != "replica" {
		other, err := g.cat().ResolveVisible(g.env.SearchPath, with)
		if err != nil || !other.Placement.Auto && !other.Managed() {
			return false
		}
		g.notice("00000", "helios.colocate_with has no effect, because Helios chooses the placement of table %q", other.Name)
	}
	g.rel.Options = slices.DeleteFunc(slices.Clone(g.rel.Options), func(o sql.Option) bool { return o.Name == "colocate_with" })
	return true
}

// staysInSlot gives a table of a group new options if they keep it there, and reports whether they do. So a
// table changes between auto and single without a rewrite.
func (g grouper) staysInSlot(o catalog.PlacementOptions) bool {
	old := g.rel.Placement
	if o = g.withDefaults(o); old.Group == "" || o.Strategy != catalog.Auto && o.Strategy != catalog.Single {
		return false
	}
	p, err := g.placement(o)
	if err != nil || p.SlotOf != old.SlotOf || p.OneSlot != old.OneSlot { // the rewrite reports the error
		return false
	}
	p.Shadow = old.Shadow
	g.rel.Placement = p
	return true
}

// join gives a placement the slot of a group, which it founds if there is none.
func (g grouper) join(p catalog.Placement, scope catalog.GroupScope, schema string) catalog.Placement {
	p.Group = scope
	if member := g.cat().GroupMember(scope, schema); member != nil {
		p.SlotOf, p.OneSlot = member.Placement.SlotOf, member.Placement.OneSlot
		return p
	}
	if scope == catalog.DatabaseGroup {
		schema = ""
	}
	p.SlotOf, p.OneSlot = placement.GroupNumber(g.cat().Database().OID, schema), false
	if g.env.PlaceGroup != nil {
		p.SlotOf = cmp.Or(g.env.PlaceGroup(g.cat(), p.SlotOf), p.SlotOf)
	}
	return p
}

// colocateWith gives a placement the slot of another table.
func (g grouper) colocateWith(p catalog.Placement, other *catalog.Relation) (catalog.Placement, error) {
	switch q := other.Placement; {
	case other.Partitioned() && q.Auto:
		p = g.join(p, q.Group, other.Schema)
	case q.Strategy == catalog.Single:
		p.SlotOf, p.OneSlot, p.Group = cmp.Or(q.SlotOf, types.OID(other.StorageID())), q.OneSlot, q.Group
	default:
		return p, types.Errorf("22023", "cannot colocate %q with %q, whose strategy is neither single nor auto", g.rel.Name, other.Name)
	}
	if p.Group == catalog.SchemaGroup && other.Schema != g.rel.Schema { // it must not found its own schema's group there
		p.Group = ""
	}
	return p, nil
}

// forgetSizes drops the statistics of the grouped and managed tables that a statement empties. They would
// otherwise move for rows that they no longer have.
func forgetSizes(edit *catalog.Edit, fills []Fill) {
	for _, f := range fills {
		if rel, ok := edit.Catalog().ByOID(f.Table); ok && f.Kind == FillEmpty && (rel.Placement.Auto || rel.Managed()) && !rel.Materialized() {
			edit.DropStatistics(rel.OID)
		}
	}
}
