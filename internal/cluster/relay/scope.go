package relay

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// Scope is what a plan needs of the cluster, without the statements that its routines run.
type Scope struct {
	// Singles has one table of each group that it uses, and each other single table.
	Singles []*catalog.Relation
	// Keyed says that it uses a table that is placed by hash, range or zone, and Reference a reference table.
	Keyed, Reference bool
	// Beyond says why no shard can run it alone, whatever rows it needs, as in "it …"; "" if one may.
	Beyond string
	// LocksReference says that it locks rows of a reference table. Each shard may do so for the foreign
	// keys of its own rows, but a client's lock must hold on all.
	LocksReference bool
}

// ScopeOf examines a plan that was made with a catalog.
func ScopeOf(q *plan.Query, cat *catalog.Catalog) *Scope {
	scope, _ := plan.Memo(q, func() (*Scope, error) { return scopeOf(q, cat), nil })
	return scope
}

func scopeOf(q *plan.Query, cat *catalog.Catalog) *Scope {
	s := scoper{cat: cat}
	if q.OfServer {
		s.Beyond = "asks about the client's server"
	}
	for _, rel := range q.Relations {
		s.use(rel, false)
	}
	ir.EachNode(q.Root, func(n ir.Node) bool {
		if rel, _ := ir.WrittenRelation(n); rel != nil {
			s.use(rel, true)
		}
		switch n := n.(type) {
		case *ir.Merge:
			s.use(n.Rel, true)
		case *ir.Lock:
			s.LocksReference = s.LocksReference || slices.ContainsFunc(n.Targets, func(t ir.LockTarget) bool {
				return slices.ContainsFunc(s.stored(t.Rel), func(r *catalog.Relation) bool { return r.Placement.Strategy == catalog.Reference })
			})
		}
		for _, w := range ir.WatchesOf(n) {
			s.use(w.Child, false)
			s.use(w.Parent, false)
		}
		return s.Beyond == ""
	})
	return &s.Scope
}

type scoper struct {
	Scope
	cat *catalog.Catalog
}

// stored returns the relations that hold the rows of one: itself, or all its partitions.
func (s *scoper) stored(rel *catalog.Relation) []*catalog.Relation {
	if !rel.Partitioned() {
		return []*catalog.Relation{rel}
	}
	return slices.DeleteFunc(slices.Clone(s.cat.Descendants(rel)), (*catalog.Relation).Partitioned)
}

func (s *scoper) use(rel *catalog.Relation, writes bool) {
	if s.Beyond != "" || rel.Kind == catalog.KindView && !rel.Local() {
		return
	}
	for _, r := range s.stored(rel) {
		switch p := &r.Placement; {
		case r.Local() || r.Kind != catalog.KindTable:
			s.Beyond = "uses a relation that the router provides"
		case p.Strategy == catalog.Reference && !writes:
			s.Reference = true
		case p.Strategy != catalog.Single && len(p.ConfiningColumns()) == 0:
			s.Beyond = "writes a reference table, or uses a table that is placed by vector"
		case writes && p.Shadow != 0:
			s.Beyond = "writes a table whose placement is being changed"
		case writes && r.HasExclusions():
			s.Beyond = "checks an exclusion constraint, whose locks are spread"
		case p.Strategy != catalog.Single:
			s.Keyed = true
		case !slices.ContainsFunc(s.Singles, func(other *catalog.Relation) bool { return other.Home() == r.Home() }):
			s.Singles = append(s.Singles, r)
		}
	}
}

// transferable reports whether values of a type pass between router and shard unchanged. An anonymous
// record would lose the names and types of its fields.
func transferable(oid types.OID) bool {
	if elem := types.ElemOf(oid); elem != 0 {
		oid = elem
	}
	info := types.Lookup(oid)
	return info != nil && (info.Kind != 'p' || oid == types.VoidOID)
}
