package ddl

import (
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// version decides whether a statement may follow a dependency. Every shard applies the statement with its
// own release, and those before protocol.Dependencies know only some references. Routers and shards refuse
// a statement for which that makes a difference, because their catalogs would diverge.
type version struct {
	cluster protocol.Version
	cat     *catalog.Catalog
}

func (v version) reached(needed protocol.Version) bool { return v.cluster >= needed }

func (v version) require(needed protocol.Version, what string) error {
	if v.reached(needed) {
		return nil
	}
	return types.Errorf("0A000", "%s needs protocol version %d", what, needed).
		WithHint("Finish the upgrade of all processes, or drop the dependent object first.")
}

// checkDrop refuses a closure of which older releases would leave a part, or to which they would add.
func (v version) checkDrop(g *depend.Graph, targets []depend.Object, closure *depend.Closure) error {
	if v.reached(protocol.Dependencies) {
		return nil
	}
	known := g.Closure(targets, func(e depend.Edge) bool { return v.reached(v.droppedSince(e)) })
	for _, o := range closure.Objects {
		if !known.Has(o) {
			return v.require(protocol.Dependencies, "dropping "+depend.Describe(v.cat, nil, o)+" with what it depends on")
		}
		if o.Kind != depend.Column || closure.Has(o.Definition()) {
			continue
		}
		for _, reader := range g.Readers(o) {
			if !closure.Has(reader) {
				return v.require(protocol.Dependencies, "dropping a column of a row that "+depend.Describe(v.cat, nil, reader)+" reads")
			}
		}
	}
	return nil
}

// droppedSince returns the version from which DROP follows an edge.
func (v version) droppedSince(e depend.Edge) protocol.Version {
	known := false
	switch to, _ := v.cat.ByOID(e.To.OID); {
	case e.Text == 0:
		known = e.From.Kind != depend.Trigger || e.To.Kind != depend.Relation || e.To.OID == e.From.OID // all but FROM
	case e.To.Kind == depend.Column:
		known = e.Form == depend.AsColumn && e.Text != catalog.BodyText
	case e.To.Kind == depend.Constraint:
		known = e.Text == catalog.QueryText
	case e.To.Kind == depend.Collation:
		known = e.Text != catalog.BodyText && e.Form == depend.InClause
	case e.To.Kind == depend.Routine, e.To.Kind == depend.TextSearch:
		return renamedSince(e.To.Kind, e.Form, e.Text)
	case e.Text >= catalog.DomainDefaultText:
		if e.To.Kind == depend.Relation {
			return renamedSince(e.To.Kind, e.Form, e.Text)
		}
		return max(protocol.Repair, renamedSince(e.To.Kind, e.Form, e.Text))
	case e.To.Kind == depend.Relation && (e.Form == depend.InFrom || e.Form == depend.AsRegclass):
		known = e.Text == catalog.QueryText || e.Text == catalog.PolicyText || e.Text == catalog.DefaultText && to.Sequence != nil
	}
	if known {
		return 0
	}
	return protocol.Dependencies
}

// renamedSince returns the version from which RENAME and SET SCHEMA rewrite a reference.
func renamedSince(to depend.Kind, form depend.Form, text catalog.TextKind) protocol.Version {
	body := text == catalog.BodyText
	switch {
	case form == depend.InCall && body:
		return protocol.Identity
	case form == depend.InCall, form == depend.AsColumn && !body && text != catalog.QueryText:
		return 0
	case form == depend.InString && to == depend.TextSearch && !body:
		return 0
	case form != depend.InFrom && form != depend.AsType && form != depend.AsRegclass, to == depend.Index:
		return protocol.Dependencies
	case to == depend.Relation && text >= catalog.DomainDefaultText && !body:
		return protocol.Repair
	}
	return 0
}

// checkRevision refuses a rewritten text that older releases would write differently.
func (v version) checkRevision(r depend.Revision) error {
	var needed protocol.Version
	for _, ref := range r.Renamed {
		needed = max(needed, renamedSince(ref.To.Kind, ref.Form, r.Kind))
		if r.Owner.Definition().Kind == depend.Domain && ref.To != r.Renamed[0].To { // they renew the domain for each name
			needed = protocol.Dependencies
		}
	}
	if r.Pinned {
		needed = max(needed, protocol.Identity)
	}
	if r.Respelled {
		needed = protocol.Dependencies
	}
	return v.require(needed, "rewriting "+depend.Describe(v.cat, nil, r.Owner))
}
