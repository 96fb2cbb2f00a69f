package catalogcopy

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/tsearch"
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
// other tables, which it removes too. The objects must come from Export.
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
	n := o.needsOf(table)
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
		for _, t := range table.Texts() {
			*t.SQL = strings.ReplaceAll(*t.SQL, old, constant())
		}
	}
	return renamed
}

// isSupport reports whether a relation is one that a table's definition can depend on.
func isSupport(r *catalog.Relation) bool {
	return r.Kind == catalog.KindSequence || r.Kind == catalog.KindComposite
}

// needs is what a table's copy must come with.
type needs struct {
	oids    map[types.OID]bool // of definitions
	schemas map[string]bool
}

// needsOf follows the edges of the dependency graph from a table. It stops at other tables and views, and at the
// routines that take or return their rows.
func (o *Objects) needsOf(table *catalog.Relation) needs {
	n, g := needs{map[types.OID]bool{}, map[string]bool{}}, depend.New(binder.Env{Catalog: o.source})
	foreign := func(oid types.OID) bool {
		r, ok := o.source.ByOID(oid)
		return ok && oid != table.OID && !isSupport(r)
	}
	for queue := []depend.Object{depend.OfRelation(table)}; len(queue) > 0; queue = queue[1:] {
		next := queue[0]
		f, isRoutine := o.source.FunctionByOID(next.OID)
		if n.oids[next.OID] || foreign(next.OID) || isRoutine && f.Uses(func(t catalog.TypeRef) bool { return foreign(t.Row) }) {
			continue
		}
		if n.oids[next.OID] = true; next.Kind == depend.Schema {
			n.schemas[depend.Name(o.source, next)[0]] = true
		}
		for _, e := range g.Edges(next) {
			queue = append(queue, e.To.Definition())
		}
		queue = append(queue, o.createdWith(next)...)
		if isRoutine && f.Standard == "" {
			queue = append(queue, o.namedIn(g, f.Source)...)
		}
	}
	return n
}

// createdWith returns the sequences of a table's columns, and the constructors of a range type.
func (o *Objects) createdWith(d depend.Object) (found []depend.Object) {
	for _, s := range o.source.OwnedSequences(d.OID) {
		found = append(found, depend.OfRelation(s))
	}
	for _, f := range o.source.FunctionsMentioning(catalog.Mention{OID: d.OID}) {
		if f.Constructs == d.OID {
			found = append(found, depend.Of(depend.Routine, f.OID))
		}
	}
	return found
}

// namedIn returns the definitions whose names occur in a quoted body, which has no edges.
func (o *Objects) namedIn(g *depend.Graph, body string) []depend.Object {
	return slices.DeleteFunc(g.Definitions(), func(d depend.Object) bool {
		name := depend.Name(o.source, d)
		return !hasWord(body, sql.QuoteIdent(name[len(name)-1]))
	})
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
