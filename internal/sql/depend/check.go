package depend

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Fault is a stored text that does not bind.
type Fault struct {
	Text
	Err error
}

// Faults returns the texts of some definitions that do not bind. Earlier releases could leave such texts.
func (g *Graph) Faults(definitions ...Object) (faults []Fault) {
	for _, o := range definitions {
		for _, t := range Texts(g.cat, o) {
			if b := g.Bind(t); b.Err != nil && (t.relation == nil || !t.relation.Hidden) {
				faults = append(faults, Fault{t, b.Err})
			}
		}
	}
	return faults
}

// failsWhenRun reports an error in a body that PostgreSQL raises only when the body runs: for ON CONFLICT
// without its index, a value for a generated column, or a view that cannot be written. A migration may pass
// through such a state.
func (b *Bound) failsWhenRun() bool {
	return b.Kind == catalog.BodyText && slices.Contains([]string{"42P10", "428C9", "55000"}, types.CodeOf(b.Err))
}

// Qualify rewrites the Unsettled names of a new text, under its session's search path. It reports whether
// there were any.
func (g *Graph) Qualify(t Text, path []string) (qualified Text, changed bool) {
	if (t.hasOwnRow() || t.Kind == catalog.DefaultText) && !strings.Contains(t.SQL, "'") { // their definitions settle all but constants
		return t, false
	}
	b := g.bindUnder(t, path)
	for _, ref := range b.References {
		if ref.Form == Unsettled && b.Err == nil {
			ref.write(ref.name, g.cat)
			changed = true
		}
	}
	return b.Printed(), changed
}

// NewTexts returns the texts that an edit of the graph's catalog has added or changed.
func (g *Graph) NewTexts(edit *catalog.Edit) (texts []Text) {
	for _, o := range ChangedIn(edit.Catalog(), edit.Changed()) {
		old := Texts(g.cat, o)
		for _, t := range Texts(edit.Catalog(), o) {
			if !slices.ContainsFunc(old, func(was Text) bool { return was.TextID == t.TextID && was.SQL == t.SQL }) {
				texts = append(texts, t)
			}
		}
	}
	return texts
}

// ChangedIn returns the definitions with these OIDs that are in the database of a catalog.
func ChangedIn(cat *catalog.Catalog, oids []types.OID) (found []Object) {
	here := func(database types.OID) bool { return cat.In(database).Database().OID == cat.Database().OID }
	for _, oid := range oids {
		if r, ok := cat.ByOID(oid); ok && here(r.Database) {
			found = append(found, Of(Relation, oid))
		} else if d, ok := cat.DomainByOID(oid); ok && here(d.Database) {
			found = append(found, Of(Domain, oid))
		} else if e, ok := cat.EnumByOID(oid); ok && here(e.Database) {
			found = append(found, Of(Enum, oid))
		} else if f, ok := cat.FunctionByOID(oid); ok && here(f.Database) {
			found = append(found, Of(Routine, oid))
		}
	}
	return found
}

// Broken returns a text that does not bind after an edit of the graph's catalog, although it is new or did
// bind before. It looks at the new texts and at the neighbours of what has changed. path is that of the
// session, for the texts that it could not qualify.
func (g *Graph) Broken(edit *catalog.Edit, path []string) (Fault, bool) {
	after := g.on(edit.Catalog())
	suspects, seen := g.NewTexts(edit), map[Object]bool{}
	for _, o := range ChangedIn(g.cat, edit.Changed()) {
		if !changesInterface(g.cat, after.cat, o) {
			continue
		}
		for _, near := range g.textCandidates(o) {
			if !seen[near] {
				seen[near], suspects = true, append(suspects, Texts(after.cat, near)...)
			}
		}
	}
	for _, t := range suspects {
		if t.relation != nil && t.relation.Hidden { // it has copies of its table's texts
			continue
		}
		b := after.Bind(t)
		if b.Err == nil || b.failsWhenRun() {
			continue
		}
		if was, existed := t.In(g.cat); existed && g.Bind(was).Err != nil {
			continue
		}
		if after.bindUnder(t, path).Err != nil {
			return Fault{t, b.Err}, true
		}
	}
	return Fault{}, false
}

// changesInterface reports whether a definition has changed in a way that can concern the texts of others.
func changesInterface(before, after *catalog.Catalog, o Object) bool {
	if !slices.Equal(Name(before, o), Name(after, o)) {
		return true
	}
	switch o.Kind {
	case Relation:
		was, _ := before.ByOID(o.OID)
		now, _ := after.ByOID(o.OID)
		sameColumn := func(a, b catalog.Column) bool {
			return a.Name == b.Name && a.Type == b.Type && a.Collation == b.Collation
		}
		lacks := func(x *catalog.Index) bool { y, ok := now.IndexByOID(x.OID); return !ok || y.Name != x.Name }
		return !slices.EqualFunc(was.Columns, now.Columns, sameColumn) || was.View != now.View || slices.ContainsFunc(was.AllIndexes(), lacks)
	case Routine:
		was, _ := before.FunctionByOID(o.OID)
		now, _ := after.FunctionByOID(o.OID)
		return !slices.Equal(was.Params, now.Params) || was.Result != now.Result
	}
	return false
}
