package branch

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A statement can do more in the parent than it did in the branch (CASCADE), or less (IF NOT
// EXISTS). These checks compare the parent's catalog after the replay with the branch's, and refuse
// the merge where they differ in such a way.

const repeatHint = "Create a new branch, and repeat the change there."

// checkRemoved refuses a replay that has removed something from the parent which the branch never had.
func (g *merge) checkRemoved() error {
	after := g.db.Catalog()
	altered := map[types.OID]bool{} // the parent's tables that the branch has altered or dropped; checkDefinitions has seen them
	for oid, t := range g.Tables {
		own, kept := g.cat.ByOID(oid)
		if base, ok := g.before.ByOID(t.Base); ok && !base.Hidden {
			altered[t.Base] = !kept || own.Fingerprint() != t.Fingerprint
		} else if base, ok := g.before.Relation(t.Name[0], t.Name[1]); ok && g.NextOID == 0 {
			altered[base.OID] = !kept || own.Fingerprint() != t.Fingerprint
		}
	}
	for rel := range g.before.Relations() {
		now, kept := after.ByOID(rel.OID)
		switch {
		case rel.Virtual, rel.Hidden, rel.Local(), rel.Kind == catalog.KindIndex, altered[rel.OID]:
		case kept:
			if part := removedPart(rel, now); part != "" && (rel.Kind == catalog.KindTable || g.younger(rel.OID)) {
				return errRemoves(part+" of table", rel.Name)
			}
		case rel.Kind == catalog.KindTable:
			return errRemoves("table", rel.Name)
		case g.younger(rel.OID):
			return errRemoves("relation", rel.Name)
		}
	}
	for _, f := range g.before.Functions() {
		if _, kept := after.FunctionByOID(f.OID); !kept && g.younger(f.OID) {
			return errRemoves("function", f.Name)
		}
	}
	for _, d := range g.before.Domains() {
		if _, kept := after.DomainByOID(d.OID); !kept && g.younger(d.OID) {
			return errRemoves("domain", d.Name)
		}
	}
	return nil
}

// younger reports whether the parent has created an object after the branch point.
func (g *merge) younger(oid types.OID) bool { return g.NextOID != 0 && oid >= g.NextOID }

// removedPart names a column, default, constraint, index or trigger that a relation has lost, or returns "".
func removedPart(was, now *catalog.Relation) string {
	for i, c := range was.Columns[:min(len(was.Columns), len(now.Columns))] {
		switch {
		case c.Dropped || c.Hidden:
		case now.Columns[i].Dropped:
			return "column " + c.Name
		case c.Default != "" && now.Columns[i].Default == "":
			return "the default of column " + c.Name
		}
	}
	for _, k := range was.Constraints {
		if !slices.ContainsFunc(now.Constraints, func(other catalog.Constraint) bool { return other.OID == k.OID || other.Name == k.Name }) {
			return "constraint " + k.Name
		}
	}
	for _, x := range was.Indexes {
		if !x.Hidden && !slices.ContainsFunc(now.Indexes, func(other *catalog.Index) bool { return other.OID == x.OID || other.Name == x.Name }) {
			return "index " + x.Name
		}
	}
	for _, t := range was.Triggers {
		if !slices.ContainsFunc(now.Triggers, func(other catalog.Trigger) bool { return other.OID == t.OID || other.Name == t.Name }) {
			return "trigger " + t.Name
		}
	}
	for _, p := range was.Policies {
		if !slices.ContainsFunc(now.Policies, func(other catalog.Policy) bool { return other.OID == p.OID || other.Name == p.Name }) {
			return "policy " + p.Name
		}
	}
	return ""
}

func errRemoves(kind, name string) error {
	return types.Errorf("55000", "the branch's schema changes would drop %s %q in the parent, which they did not drop in the branch", kind, name).WithHint(repeatHint)
}

// checkNamesakes refuses a table that both sides have created with different columns or keys. Rows
// are merged by column number.
func (g *merge) checkNamesakes() error {
	sameColumn := func(a, b catalog.Column) bool {
		name := func(cat *catalog.Catalog, c catalog.Column) string {
			return cat.TypeText(catalog.TypeRef{Type: c.Type}, nil)
		}
		return a.Name == b.Name && a.Dropped == b.Dropped && a.Type.Mod == b.Type.Mod && name(g.cat, a) == name(g.db.Catalog(), b)
	}
	for _, t := range g.tables {
		theirs, ok := g.db.Catalog().Relation(t.Rel.Schema, t.Rel.Name)
		if t.origin != nil || !ok || theirs.OID >= g.before.NextOID() {
			continue
		}
		if theirs.Kind != catalog.KindTable || theirs.View != t.Rel.View || !slices.EqualFunc(t.Rel.Columns, theirs.Columns, sameColumn) || !sameKeys(t.Rel.PrimaryKey, theirs.PrimaryKey) {
			return types.Errorf("55000", "both the branch and its parent have created table %q, with different definitions", t.Rel.Name).WithHint(repeatHint)
		}
	}
	return nil
}

// checkIndexes refuses a replay that has not built an index of the branch, because its name or its
// table was there already.
func (g *merge) checkIndexes() error {
	for _, t := range g.tables {
		theirs, ok := g.db.Catalog().Relation(t.Rel.Schema, t.Rel.Name)
		if !ok || t.origin != nil && t.Rel.Fingerprint() == g.Tables[t.Rel.OID].Fingerprint {
			continue
		}
		for _, x := range t.Rel.Indexes {
			if !slices.ContainsFunc(theirs.Indexes, func(other *catalog.Index) bool {
				return sameKeys(x, other) && x.Unique == other.Unique && x.Where == other.Where
			}) {
				return types.Errorf("55000", "the branch's schema changes would not create index %q in the parent", x.Name).WithHint(repeatHint)
			}
		}
	}
	return nil
}

func sameKeys(a, b *catalog.Index) bool {
	return slices.EqualFunc(a.Keys, b.Keys, func(x, y catalog.IndexKey) bool { return x.Column == y.Column && x.Expr == y.Expr })
}
