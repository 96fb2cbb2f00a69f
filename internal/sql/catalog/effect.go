package catalog

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// effect says which plans a changed row may have made stale.
type effect struct {
	everywhere bool      // all of them
	database   types.OID // otherwise only those of this database, and of these:
	all        bool
	on         []types.OID // those with one of these dependencies
}

// effectOf returns the effect of a row that differs between two catalogs. A new object concerns the plans
// that have looked up its name. Plans do not list the functions, types and sequences that they reach
// through others, so a change of one concerns its whole database.
func effectOf(key string, old, next *Catalog) effect {
	if key == counterKey || key[0] == statisticsRow {
		return effect{everywhere: old.oneShard != next.oneShard}
	}
	before, existed := old.row(key)
	r, exists := next.row(key)
	if !exists {
		r = before
	}
	named := func(database types.OID, name string) effect {
		return effect{database: database, all: existed, on: []types.OID{anyObject, nameDigest(name)}}
	}
	switch {
	case !existed && !exists:
		return effect{}
	case r.Relation != nil:
		e := effect{database: r.Relation.Database, on: append(r.Relation.dependents(old), anyObject)}
		if existed && exists { // it may have had other names
			e.on = append(e.on, before.Relation.dependents(old)...)
		}
		seq := r.Relation.Sequence
		goesWithColumn := seq != nil && !exists && seq.OwnerTable != 0
		e.all = existed && (seq != nil && !goesWithColumn || r.Relation.Kind == KindComposite)
		return e
	case r.Function != nil:
		return named(r.Function.Database, r.Function.Name)
	case r.Enum != nil:
		return named(r.Enum.Database, r.Enum.Name)
	case r.Domain != nil:
		return named(r.Domain.Database, r.Domain.Name)
	case r.Schema != nil && !r.Schema.System:
		return named(r.Schema.Database, r.Schema.Name)
	case r.Extension != nil:
		return effect{database: r.Extension.Database, all: true}
	case r.Database != nil:
		return effect{database: numberOf(r.Database.OID), all: true}
	}
	return effect{everywhere: existed || r.Role == nil}
}

// dependents returns the dependencies that a change of the relation concerns: itself, its names, and the
// tables that it is a partition of in c.
func (r *Relation) dependents(c *Catalog) []types.OID {
	out := []types.OID{r.OID, nameDigest(r.Name)}
	for _, x := range r.AllIndexes() {
		out = append(out, x.OID, nameDigest(x.Name))
	}
	for ok := true; ok && r.Partition != nil; r, ok = c.relations.get(r.Partition.Parent) {
		out = append(out, r.Partition.Parent)
	}
	return out
}

// Spares reports whether the definitions since an earlier version leave a plan of that version valid,
// given its database and its dependencies. It is false if the catalog's history does not reach back that far.
func (c *Catalog) Spares(version uint64, database types.OID, dependencies []types.OID) bool {
	used := func(number types.OID) bool { return slices.Contains(dependencies, number) }
	concerns := func(e effect) bool {
		return e.everywhere || e.database == numberOf(database) && (e.all || slices.ContainsFunc(e.on, used))
	}
	at := c.version
	for h := c.history; at > version; h, at = h.previous, h.before {
		if h == nil || h.previous == nil || slices.ContainsFunc(h.effects, concerns) {
			return false
		}
	}
	return at == version
}
