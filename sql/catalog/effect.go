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
	relation   types.OID // those that use it
	name       string    // those that use a relation of this name, which a new one may now hide
}

// effectsOf returns the effects of a row that differs between two catalogs. A new object concerns only the
// plans for which it may take the place of another. Plans do not list the functions, types and sequences
// that they depend on, so a change of one concerns its whole database.
func effectsOf(key string, old, next *Catalog) []effect {
	if key == counterKey || key[0] == statisticsRow {
		return []effect{{everywhere: old.oneShard != next.oneShard}}
	}
	r, existed := old.row(key)
	now, exists := next.row(key)
	if exists {
		r = now
	}
	switch {
	case !existed && !exists:
		return nil
	case r.Relation != nil:
		return relationEffects(r.Relation, old, existed, exists)
	case r.Function != nil:
		overloads := old.spaces[r.Function.Database] != nil && len(old.make(r.Function.Database).FunctionsNamed(r.Function.Name)) > 0
		return []effect{{database: r.Function.Database, all: existed || overloads}}
	case r.Enum != nil:
		return []effect{{database: r.Enum.Database, all: existed}}
	case r.Domain != nil:
		return []effect{{database: r.Domain.Database, all: existed}}
	case r.Schema != nil && !r.Schema.System:
		return []effect{{database: r.Schema.Database, all: existed}}
	case r.Extension != nil:
		return []effect{{database: r.Extension.Database, all: true}}
	case r.Database != nil:
		return []effect{{database: numberOf(r.Database.OID), all: true}}
	}
	return []effect{{everywhere: existed || r.Role == nil}}
}

func relationEffects(r *Relation, old *Catalog, existed, exists bool) []effect {
	out := []effect{{database: r.Database, relation: r.OID, name: r.Name}}
	switch {
	case r.Sequence != nil && !exists && r.Sequence.OwnerTable != 0: // it goes with a column
	case r.Sequence != nil, r.Kind == KindComposite:
		out[0].all = existed
	}
	for r.Partition != nil {
		out = append(out, effect{database: r.Database, relation: r.Partition.Parent})
		var ok bool
		if r, ok = old.relations.get(r.Partition.Parent); !ok {
			break
		}
	}
	return out
}

// Spares reports whether the definitions since an earlier version leave a plan of that version valid,
// given its database and all tables and views that it uses. It is false if the catalog's history does not
// reach back that far.
func (c *Catalog) Spares(version uint64, database types.OID, used []types.OID) bool {
	names := make([]string, 0, len(used))
	for _, oid := range used {
		if r, ok := c.relations.get(oid); ok {
			names = append(names, r.Name)
		}
	}
	concerns := func(e effect) bool {
		return e.everywhere || e.database == numberOf(database) && (e.all || slices.Contains(used, e.relation) || slices.Contains(names, e.name))
	}
	at := c.version
	for h := c.history; at > version; h, at = h.previous, h.before {
		if h == nil || h.previous == nil || slices.ContainsFunc(h.effects, concerns) {
			return false
		}
	}
	return at == version
}
