package catalogcopy

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// KeepUsedRoles removes the roles that neither own an object nor have a privilege or a setting in
// the database, so that copying one database does not bring back unrelated logins.
func (o *Objects) KeepUsedRoles() {
	roles := o.Roles
	o.Roles = nil
	used := mentioned(o)
	for _, r := range roles {
		maps.Copy(used, mentioned(&r.Defaults))
		if len(r.Defaults) > 0 || slices.ContainsFunc(r.Settings, func(s catalog.Setting) bool { return s.Database != 0 }) {
			used[r.OID] = true
		}
	}
	o.Roles = slices.DeleteFunc(roles, func(r *catalog.Role) bool { return !used[r.OID] && r.OID >= types.FirstUserOID })
	for _, r := range o.Roles {
		r.MemberOf = slices.DeleteFunc(r.MemberOf, func(m catalog.Membership) bool { return !used[m.Role] && m.Role >= types.FirstUserOID })
	}
}

// KeepTable reduces the objects to one table with the schemas, extensions, types, sequences and
// functions that it needs. It removes the table from publications, and returns the foreign keys to
// other tables, which it removes too.
func (o *Objects) KeepTable(oid types.OID) (foreign []catalog.Constraint) {
	table := o.Relations[slices.IndexFunc(o.Relations, func(r *catalog.Relation) bool { return r.OID == oid })]
	table.Published = nil
	table.Detach()
	table.Referenced = slices.DeleteFunc(table.Referenced, func(r catalog.ForeignRef) bool { return r.Table != oid })
	table.Constraints = slices.DeleteFunc(table.Constraints, func(c catalog.Constraint) bool {
		other := c.Kind == 'f' && c.RefTable != oid
		if other {
			foreign = append(foreign, c)
		}
		return other
	})
	for i := range table.Triggers {
		table.Triggers[i].From = 0
	}
	n := needs{oids: map[types.OID]bool{}, schemas: map[string]bool{}}
	n.addRelation(table)
	for before := 0; before < len(n.oids); {
		before = len(n.oids)
		n.grow(o, table)
	}
	o.Database = catalog.Database{OID: o.Database.OID, Name: o.Database.Name, Locale: o.Database.Locale, Corrected: o.Database.Corrected}
	o.Relations = slices.DeleteFunc(o.Relations, func(r *catalog.Relation) bool { return r != table && !(n.oids[r.OID] && isSupport(r)) })
	o.Enums = slices.DeleteFunc(o.Enums, func(e *catalog.Enum) bool { return !n.oids[e.OID] })
	o.Domains = slices.DeleteFunc(o.Domains, func(d *catalog.Domain) bool { return !n.oids[d.OID] })
	o.Functions = slices.DeleteFunc(o.Functions, func(f *catalog.Function) bool { return !n.oids[f.OID] })
	for _, x := range o.Extensions {
		n.schemas[x.Schema] = true
	}
	for _, s := range o.Schemas { // all text search objects stay, since a column of type regconfig may name any
		n.schemas[s.Name] = n.schemas[s.Name] || slices.ContainsFunc(o.TextSearch.All(), func(d tsearch.Definition) bool { return d.Schema == s.OID }) ||
			slices.ContainsFunc(o.Collations, func(c catalog.Collation) bool { return c.Schema == s.OID })
	}
	o.Schemas = slices.DeleteFunc(o.Schemas, func(s *catalog.Schema) bool { return !n.schemas[s.Name] })
	for _, r := range o.Relations {
		if s := r.Sequence; s != nil && s.OwnerTable != oid {
			s.OwnerTable, s.OwnerColumn, s.Identity = 0, 0, false
		}
	}
	for _, r := range o.Roles {
		r.Defaults, r.Settings = nil, slices.DeleteFunc(r.Settings, func(s catalog.Setting) bool { return s.Database != 0 })
	}
	return foreign
}

// RenameTaken gives new names to a table's indexes and own sequences where taken reports that the
// target uses theirs, as it does for those of a table that was renamed. The objects must have passed
// KeepTable. It returns the old and the new name of each.
func (o *Objects) RenameTaken(oid types.OID, taken func(schema, name string) bool) (renamed [][2]string) {
	table := o.Relations[slices.IndexFunc(o.Relations, func(r *catalog.Relation) bool { return r.OID == oid })]
	used := map[string]bool{}
	for _, r := range o.Relations {
		used[r.Name] = true
	}
	for _, x := range table.AllIndexes() {
		used[x.Name] = true
	}
	free := func(schema, name string) string {
		next := name
		for n := 1; taken(schema, next) || next != name && used[next]; n++ {
			suffix := strconv.Itoa(n)
			next = strings.ToValidUTF8(name[:min(len(name), 63-len(suffix))], "") + suffix
		}
		if used[next] = true; next != name {
			renamed = append(renamed, [2]string{name, next})
		}
		return next
	}
	for _, x := range table.AllIndexes() {
		if !x.Hidden {
			x.Name = free(table.Schema, x.Name)
		}
		for i, c := range table.Constraints {
			if c.OwnsIndex() && c.Index == x.OID {
				table.Constraints[i].Name = x.Name
			}
		}
	}
	for _, r := range o.Relations {
		if r.Sequence == nil || r.Sequence.OwnerTable != oid {
			continue
		}
		constant := func() string { return sql.QuoteLiteral(sql.Name{r.Schema, r.Name}.String()) + "::regclass" }
		old := constant()
		r.Name = free(r.Schema, r.Name)
		for i, c := range table.Columns {
			table.Columns[i].Default = strings.ReplaceAll(c.Default, old, constant())
		}
	}
	return renamed
}

// isSupport reports whether a relation is one that a table's definition can depend on.
func isSupport(r *catalog.Relation) bool {
	return r.Kind == catalog.KindSequence || r.Kind == catalog.KindComposite
}

// needs collects the dependencies of a table. The catalog stores expressions as text, so an object
// counts as needed if its name occurs in one.
type needs struct {
	oids    map[types.OID]bool
	schemas map[string]bool
	texts   []string
}

func (n *needs) addRelation(r *catalog.Relation) {
	maps.Copy(n.oids, mentioned(r))
	n.schemas[r.Schema] = true
	for _, c := range r.Columns {
		n.texts = append(n.texts, c.Default)
	}
	for _, c := range r.Constraints {
		n.texts = append(n.texts, c.Expr)
	}
	for _, t := range r.Triggers {
		n.texts = append(n.texts, t.When)
	}
	for _, p := range r.Policies {
		n.texts = append(n.texts, p.Using, p.Check)
	}
	for _, x := range r.Indexes {
		n.texts = append(n.texts, x.Where)
		for _, k := range x.Keys {
			n.texts = append(n.texts, k.Expr)
		}
	}
}

// wants reports whether an object is needed, and then notes its schema.
func (n *needs) wants(oid types.OID, schema, name string) bool {
	named := func(text string) bool { return hasWord(text, sql.QuoteIdent(name)) }
	if n.oids[oid] || types.IsUserDefined(oid) && n.oids[oid+1] || slices.ContainsFunc(n.texts, named) {
		n.oids[oid], n.schemas[schema] = true, true
	}
	return n.oids[oid]
}

// grow adds the objects that those found so far need.
func (n *needs) grow(o *Objects, table *catalog.Relation) {
	for _, r := range o.Relations {
		owned := r.Sequence != nil && r.Sequence.OwnerTable == table.OID
		if isSupport(r) && (owned || types.IsComposite(r.RowType) && n.wants(r.RowType, r.Schema, r.Name) || n.wants(r.OID, r.Schema, r.Name)) {
			n.addRelation(r)
		}
	}
	for _, e := range o.Enums {
		if n.wants(e.OID, e.Schema, e.Name) {
			maps.Copy(n.oids, mentioned(&e.Difference))
		}
	}
	for _, d := range o.Domains {
		if n.wants(d.OID, d.Schema, d.Name) {
			maps.Copy(n.oids, mentioned(d))
			n.texts = append(n.texts, d.Default)
			for _, c := range d.Checks {
				n.texts = append(n.texts, c.Expr)
			}
		}
	}
	for _, f := range o.Functions {
		if n.oids[f.Constructs] {
			n.oids[f.OID] = true
		}
		takesOtherTable := f.Uses(func(t catalog.TypeRef) bool {
			return slices.ContainsFunc(o.Relations, func(r *catalog.Relation) bool { return r.OID == t.Row && r != table && !isSupport(r) })
		})
		if !takesOtherTable && n.wants(f.OID, f.Schema, f.Name) {
			maps.Copy(n.oids, mentioned(f))
			n.texts = append(n.texts, f.Source)
		}
	}
}

// hasWord reports whether word occurs in text other than as a part of a longer identifier.
func hasWord(text, word string) bool {
	inName := func(i int) bool {
		return i >= 0 && i < len(text) && (text[i] == '_' || text[i] >= '0' && text[i] <= '9' || text[i]|0x20 >= 'a' && text[i]|0x20 <= 'z')
	}
	for from := 0; ; from++ {
		i := strings.Index(text[from:], word)
		if i < 0 {
			return false
		}
		if from += i; !inName(from-1) && !inName(from+len(word)) {
			return true
		}
	}
}
