package depend

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// Kind is the kind of an Object.
type Kind uint8

// Definitions, and then the parts of relations and domains.
const (
	Schema Kind = iota + 1
	Extension
	Collation
	TextSearch // a configuration or dictionary
	Enum       // or a range type
	Domain
	Routine
	Relation // a table, view, sequence or composite type, with its row type

	Column
	Default
	Constraint
	Index
	Trigger
	Policy
	Membership // of a table in a publication
	DomainCheck
)

// Object identifies a definition or a part of one.
type Object struct {
	Kind   Kind
	OID    types.OID // of the definition
	Part   types.OID // 0 for a definition, a column or a default
	Column int16
}

// Of returns the object that is a definition.
func Of(kind Kind, oid types.OID) Object { return Object{Kind: kind, OID: oid} }

// PartOf returns the object that is a constraint, index, trigger, policy or membership.
func PartOf(kind Kind, definition, part types.OID) Object {
	return Object{Kind: kind, OID: definition, Part: part}
}

// ColumnOf returns the object that is a column of a relation.
func ColumnOf(relation types.OID, num int16) Object {
	return Object{Kind: Column, OID: relation, Column: num}
}

// OfRelation returns the object that a row of pg_class stands for, which may be an index.
func OfRelation(r *catalog.Relation) Object {
	if r.Kind == catalog.KindIndex {
		return PartOf(Index, r.Parent, r.OID)
	}
	return Of(Relation, r.OID)
}

// Definition returns the definition that the object is or belongs to.
func (o Object) Definition() Object {
	switch {
	case o.Kind == DomainCheck:
		return Of(Domain, o.OID)
	case o.Kind > Relation:
		return Of(Relation, o.OID)
	}
	return o
}

// MayPrecede reports whether an object may be older than a definition. Columns and defaults have no OID, so they count
// as old as their relation.
func (o Object) MayPrecede(definition Object) bool { return compareObjects(o, definition) < 0 }

// compareObjects orders objects roughly by age.
func compareObjects(a, b Object) int {
	return cmp.Or(cmp.Compare(cmp.Or(a.Part, a.OID), cmp.Or(b.Part, b.OID)), cmp.Compare(a.Column, b.Column), cmp.Compare(a.Kind, b.Kind))
}

func find[T any](list []T, is func(T) bool) (found T, ok bool) {
	if i := slices.IndexFunc(list, is); i >= 0 {
		return list[i], true
	}
	return found, false
}

func schemaName(cat *catalog.Catalog, oid types.OID) (string, bool) {
	if s, ok := find(cat.Schemas(), func(s *catalog.Schema) bool { return s.OID == oid }); ok {
		return s.Name, true
	}
	return "", false
}

func collationByOID(cat *catalog.Catalog, oid types.OID) (catalog.Collation, bool) {
	return find(cat.Database().Collations, func(c catalog.Collation) bool { return c.OID == oid })
}

func extensionByOID(cat *catalog.Catalog, oid types.OID) (*catalog.Extension, bool) {
	return find(cat.Extensions(), func(x *catalog.Extension) bool { return x.OID == oid })
}

// Name returns an object's name, with its schema if it is in one. It returns nil if there is no such object.
func Name(cat *catalog.Catalog, o Object) sql.Name {
	switch o.Kind {
	case Schema:
		if name, ok := schemaName(cat, o.OID); ok {
			return sql.Name{name}
		}
	case Extension:
		if x, ok := extensionByOID(cat, o.OID); ok {
			return sql.Name{x.Schema, x.Name}
		}
	case Collation:
		if c, ok := collationByOID(cat, o.OID); ok {
			schema, _ := schemaName(cat, c.Schema)
			return sql.Name{schema, c.Name}
		}
	case TextSearch:
		if d, ok := cat.TextSearch().ByOID(o.OID); ok {
			return cat.TextSearchName(d)
		}
	case Enum:
		if e, ok := cat.EnumByOID(o.OID); ok {
			return sql.Name{e.Schema, e.Name}
		}
	case Domain, DomainCheck:
		if d, ok := cat.DomainByOID(o.OID); ok && o.Kind == Domain {
			return sql.Name{d.Schema, d.Name}
		} else if ok {
			return constraintName(d.Checks, o.Part)
		}
	case Routine:
		if f, ok := cat.FunctionByOID(o.OID); ok {
			return sql.Name{f.Schema, f.Name}
		}
	default:
		if r, ok := cat.ByOID(o.OID); ok {
			return nameIn(cat, r, o)
		}
	}
	return nil
}

// nameIn is Name of a relation or one of its parts.
func nameIn(cat *catalog.Catalog, r *catalog.Relation, o Object) sql.Name {
	switch o.Kind {
	case Relation:
		return sql.Name{r.Schema, r.Name}
	case Column, Default:
		if int(o.Column) <= len(r.Columns) && !r.Columns[o.Column-1].Dropped {
			return sql.Name{r.Columns[o.Column-1].Name}
		}
	case Constraint:
		return constraintName(r.Constraints, o.Part)
	case Index:
		if x, ok := r.IndexByOID(o.Part); ok {
			return sql.Name{r.Schema, x.Name}
		}
	case Trigger:
		if t, ok := find(r.Triggers, func(t catalog.Trigger) bool { return t.OID == o.Part }); ok {
			return sql.Name{t.Name}
		}
	case Policy:
		if p, ok := find(r.Policies, func(p catalog.Policy) bool { return p.OID == o.Part }); ok {
			return sql.Name{p.Name}
		}
	case Membership:
		m, _ := find(r.Published, func(m catalog.PublishedTable) bool { return m.OID == o.Part })
		if p, ok := find(cat.Database().Publications, func(p catalog.Publication) bool { return p.OID == m.Publication }); ok {
			return sql.Name{p.Name}
		}
	}
	return nil
}

func constraintName(list []catalog.Constraint, oid types.OID) sql.Name {
	if c, ok := find(list, func(c catalog.Constraint) bool { return c.OID == oid }); ok {
		return sql.Name{c.Name}
	}
	return nil
}

// Describe words an object as PostgreSQL's messages do, such as "column a of table t". A name has its
// schema only if the search path does not lead to it.
func Describe(cat *catalog.Catalog, path []string, o Object) string {
	name := Name(cat, o)
	if name == nil {
		return "a dropped object"
	}
	bare, visible := name[len(name)-1], name
	if len(name) == 2 && slices.Contains(path, name[0]) {
		visible = name[1:]
	}
	of := func() string { return Describe(cat, path, o.Definition()) }
	switch o.Kind {
	case Schema:
		return "schema " + bare
	case Extension:
		return "extension " + bare
	case Collation:
		return "collation " + visible.String()
	case TextSearch:
		d, _ := cat.TextSearch().ByOID(o.OID)
		return tsearch.Kind(d.RegType()) + " " + visible.String()
	case Enum, Domain:
		return "type " + visible.String()
	case Routine:
		f, _ := cat.FunctionByOID(o.OID)
		return "function " + cat.Signature(f, path)
	case Column:
		return "column " + bare + " of " + of()
	case Default:
		return "default value for column " + bare + " of " + of()
	case Constraint:
		return "constraint " + bare + " on " + of()
	case Trigger:
		return "trigger " + bare + " on " + of()
	case Policy:
		return "policy " + bare + " on " + of()
	case Membership:
		return "publication of " + of() + " in publication " + bare
	case DomainCheck:
		return "constraint " + bare
	}
	r, _ := cat.ByOID(cmp.Or(o.Part, o.OID))
	if seen, err := cat.Resolve(path, name[1:]); err == nil && seen.OID == r.OID {
		name = name[1:]
	}
	if r.Materialized() {
		return "materialized view " + name.String()
	}
	return relationWords[r.Kind] + " " + name.String()
}

var relationWords = map[byte]string{
	catalog.KindTable: "table", catalog.KindIndex: "index", catalog.KindSequence: "sequence", catalog.KindView: "view",
	catalog.KindComposite: "type",
}
