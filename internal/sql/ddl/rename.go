package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

func (a *applier) rename(s *sql.Rename) error {
	a.change.Tag = "ALTER " + strings.ToUpper(s.Kind)
	to := types.TruncateName(s.NewName)
	switch s.Kind {
	case "schema":
		return a.renameSchema(s.Name[0], to)
	case "role":
		return a.renameRole(s.Name[0], to)
	case "database":
		return a.renameDatabase(s.Name[0], to)
	case "domain":
		if s.Constraint != "" {
			return a.renameDomainCheck(s.Name, s.Constraint, to)
		}
		return a.moveDomain(s.Name, "", to)
	case "subscription":
		return a.alterSubscription(s.Name[0], func(s *catalog.Subscription) { s.Name = to })
	case sql.SearchConfiguration, sql.SearchDictionary:
		return searchDefiner{a}.rename(s.Kind, s.Name, to)
	case "collation":
		return notYet("renaming a collation", "Create another with CREATE COLLATION … FROM.")
	case "publication":
		return a.alterPublication(s.Name[0], func(p *catalog.Publication) { p.Name = to })
	case "type":
		if found, err := a.onComposite(s.Name, func(r *catalog.Relation) error { return a.renameComposite(r, s.Column, to) }); found {
			return err
		}
		if s.Column != "" {
			return types.Errorf("42P01", "composite type %q does not exist", s.Name.String())
		}
		if _, ok := a.cat().Domain(a.env.SearchPath, s.Name); ok {
			return a.moveDomain(s.Name, "", to)
		}
		e, err := a.enum(s.Name)
		if err != nil {
			return err
		}
		return a.moveType(depend.Of(depend.Enum, e.OID), e.Schema, to)
	}
	r, err := a.altered(s.Kind, s.Name, s.IfExists)
	if err != nil || r == nil {
		return err
	}
	switch {
	case s.Column != "":
		return a.reshaping(r, s.Column, func() error { return a.renameColumn(r, s.Column, to) })
	case s.Constraint != "":
		return a.renaming(func() error { return renameConstraint(a.edit, r, s.Constraint, to) }, depend.OfRelation(r))
	case r.Kind == catalog.KindIndex:
		return a.renaming(func() error { return renameIndex(a.edit, r, to) }, depend.Of(depend.Relation, r.Parent))
	}
	a.keepWritersOut(r)
	return a.move(depend.OfRelation(r), r.Schema, to)
}

// keepWritersOut has the statement wait for transactions that have written to a table: their
// next statements shall still find what they know.
func (a *applier) keepWritersOut(r *catalog.Relation) {
	if r.Kind == catalog.KindTable && !r.Virtual && !r.Temp {
		a.fill(Fill{Kind: LockTable, Table: r.OID})
	}
}

// move gives a relation or a type another schema and name, which stored texts follow.
func (a *applier) move(o depend.Object, schema, name string) error {
	if err := a.mayCreateIn(schema, name); err != nil {
		return err
	}
	return a.renaming(func() error { return setName(a.edit, o, schema, name) }, o)
}

// setName stores a definition under another schema and name. Collations and text search objects have the OID
// of their schema, and their own statements.
func setName(edit *catalog.Edit, o depend.Object, schema, name string) error {
	switch cat := edit.Catalog(); o.Kind {
	case depend.Relation:
		r, _ := cat.ByOID(o.OID)
		next := r.Clone()
		next.Schema, next.Name = schema, name
		return edit.ReplaceRelation(next)
	case depend.Enum:
		e, _ := cat.EnumByOID(o.OID)
		next := *e
		next.Schema, next.Name = schema, name
		edit.PutEnum(&next)
	case depend.Domain:
		d, _ := cat.DomainByOID(o.OID)
		next := *d
		next.Schema, next.Name = schema, name
		edit.PutDomain(&next)
	case depend.Routine:
		f, _ := cat.FunctionByOID(o.OID)
		next := *f
		next.Schema, next.Name = schema, name
		edit.PutFunction(&next)
	case depend.Extension:
		x, _ := cat.Extension(name)
		next := *x
		next.Schema = schema
		edit.PutExtension(&next)
	}
	return nil
}

// renameColumn gives a column another name. The caller has the stored texts follow.
func (a *applier) renameColumn(r *catalog.Relation, from, to string) error {
	next := r.Clone()
	col, ok := next.Column(from)
	if !ok || col.Hidden {
		return types.Errorf("42703", "column %q does not exist", from)
	}
	if _, taken := next.Column(to); taken || isSystemColumn(to) {
		return types.Errorf("42701", "column %q of relation %q already exists", to, r.Name)
	}
	a.keepWritersOut(r)
	col.Name, next.Options = to, renameOption(next.Options, from, to)
	return a.edit.ReplaceRelation(next)
}

// renameOption follows a column's new name in helios.shard_key and helios.zone_column, so
// that a dump of the table still restores.
func renameOption(options []sql.Option, from, to string) []sql.Option {
	out := slices.Clone(options)
	for i, o := range out {
		if o.Name != "shard_key" && o.Name != "zone_column" || o.Value == nil {
			continue
		}
		p, err := catalog.ParsePlacement([]sql.Option{{Name: "shard_key", Value: o.Value}})
		if err != nil || !slices.Contains(p.ShardKey, from) {
			continue
		}
		var names []string
		for _, name := range p.ShardKey {
			if name == from {
				name = to
			}
			names = append(names, sql.QuoteIdent(name))
		}
		value := strings.Join(names, ", ")
		out[i].Value = &value
	}
	return out
}

func renameConstraint(edit *catalog.Edit, r *catalog.Relation, from, to string) error {
	next := r.Clone()
	i := slices.IndexFunc(next.Constraints, func(k catalog.Constraint) bool { return k.Name == from })
	if i < 0 {
		return types.Errorf("42704", "constraint %q for table %q does not exist", from, r.Name)
	}
	if slices.ContainsFunc(next.Constraints, func(k catalog.Constraint) bool { return k.Name == to }) {
		return types.Errorf("42710", "constraint %q for relation %q already exists", to, r.Name)
	}
	next.Constraints[i].Name = to
	for _, x := range next.AllIndexes() {
		if x.OID == next.Constraints[i].Index {
			x.Name = to
		}
	}
	return edit.ReplaceRelation(next)
}

func renameIndex(edit *catalog.Edit, r *catalog.Relation, to string) error {
	table, _ := edit.Catalog().ByOID(r.Parent)
	next := table.Clone()
	for _, x := range next.AllIndexes() {
		if x.OID == r.OID {
			x.Name = to
		}
	}
	for i := range next.Constraints {
		if k := &next.Constraints[i]; k.Index == r.OID && k.OwnsIndex() {
			k.Name = to
		}
	}
	return edit.ReplaceRelation(next)
}

func (a *applier) renameSchema(from, to string) error {
	s, ok := a.cat().Schema(from)
	if !ok {
		return types.Errorf("3F000", "schema %q does not exist", from)
	}
	if err := a.owns(s.Owner, "schema", from); err != nil {
		return err
	}
	if s.System {
		return types.Errorf("42501", "permission denied: %q is a system schema", from)
	}
	if err := checkSchemaName(a.cat(), to); err != nil {
		return err
	}
	members := depend.New(a.bind()).Members(from)
	return a.renaming(func() error {
		next := *s
		next.Name = to
		a.edit.PutSchema(&next)
		for _, o := range members {
			if err := setName(a.edit, o, to, depend.Name(a.cat(), o)[1]); err != nil {
				return err
			}
		}
		return nil
	}, append(members, depend.Of(depend.Schema, s.OID))...)
}

// moveSchema is SET SCHEMA; the sequences of a table go with it.
func (a *applier) moveSchema(r *catalog.Relation, schema string) error {
	if r.Schema == schema {
		return nil
	}
	if r.Kind == catalog.KindIndex {
		return types.Errorf("42809", "cannot change schema of index %q", r.Name).
			WithHint("Change the schema of the table instead.")
	}
	if _, ok := a.cat().Relation(schema, r.Name); ok {
		return types.Errorf("42P07", "relation %q already exists in schema %q", r.Name, schema)
	}
	if s := r.Sequence; s != nil && s.OwnerTable != 0 {
		t, _ := a.cat().ByOID(s.OwnerTable)
		return types.Errorf("0A000", "cannot move an owned sequence into another schema").
			WithDetail("Sequence %q is linked to table %q.", r.Name, t.Name)
	}
	for _, each := range append([]*catalog.Relation{r}, ownedSequences(a.cat(), r.OID, 0)...) {
		if err := a.move(depend.OfRelation(each), schema, each.Name); err != nil {
			return err
		}
	}
	return nil
}

// alterOwner is ALTER SCHEMA or DATABASE … OWNER TO.
func (a *applier) alterOwner(s *sql.AlterTable) error {
	to, err := a.newOwner(s.Cmds[0].Name)
	if err != nil {
		return err
	}
	if s.Kind == "database" {
		d, err := a.ownDatabase(s.Name[0])
		if err != nil {
			return err
		}
		if !a.user.Superuser && !a.user.CreateDB {
			return types.Errorf("42501", "permission denied to change owner of database")
		}
		d.ACL = catalog.Reowned(d.ACL, d.Owner, to)
		d.Owner = to
		a.edit.PutDatabase(d)
		return nil
	}
	schema, ok := a.cat().Schema(s.Name[0])
	if !ok {
		return types.Errorf("3F000", "schema %q does not exist", s.Name[0])
	}
	if err := a.owns(schema.Owner, "schema", schema.Name); err != nil {
		return err
	}
	if d := a.cat().Database(); !a.cat().May(a.user.OID, d.Access(), "C") {
		return types.Errorf("42501", "permission denied for database %s", d.Name)
	}
	giveSchema(a.edit, schema, to)
	return nil
}

// newOwner finds the role that is to own something; the user must be a member of it.
func (a *applier) newOwner(name string) (types.OID, error) {
	role, err := a.role(name)
	if err != nil {
		return 0, err
	}
	if !a.cat().MemberOf(a.user.OID, role.OID) {
		return 0, types.Errorf("42501", "must be member of role %q", role.Name)
	}
	return role.OID, nil
}

// changeOwner is ALTER TABLE … OWNER TO; the table's sequences and hidden tables follow.
func (a *applier) changeOwner(r *catalog.Relation, name string) error {
	to, err := a.newOwner(name)
	if err != nil {
		return err
	}
	if r.Kind == catalog.KindIndex {
		a.notice("00000", "cannot change owner of index %q", r.Name).Hint = "Change the ownership of the index's table instead."
		return nil
	}
	if to != r.Owner && !a.user.Superuser {
		if schema, ok := a.cat().Schema(r.Schema); ok && !a.cat().May(to, schema.Access(), "C") {
			return types.Errorf("42501", "permission denied for schema %s", r.Schema)
		}
	}
	return a.giveTo(r, to)
}
