package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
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
		return domainMover{a}.move(s.Name, "", to)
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
			return domainMover{a}.move(s.Name, "", to)
		}
		return a.renameEnum(s.Name, to)
	}
	r, err := a.altered(s.Kind, s.Name, s.IfExists)
	if err != nil || r == nil {
		return err
	}
	switch {
	case s.Column != "":
		return a.renameColumn(r, s.Column, to)
	case s.Constraint != "":
		return a.renameConstraint(r, s.Constraint, to)
	case r.Kind == catalog.KindIndex:
		return a.renameIndex(r, to)
	}
	a.keepWritersOut(r)
	return a.move(r, sql.Name{r.Schema, to})
}

// keepWritersOut has the statement wait for transactions that have written to a table: their
// next statements shall still find what they know.
func (a *applier) keepWritersOut(r *catalog.Relation) {
	if r.Kind == catalog.KindTable && !r.Virtual && !r.Temp {
		a.fill(Fill{Kind: LockTable, Table: r.OID})
	}
}

// move gives a relation another schema and name, and follows it in the views and
// defaults that name it.
func (a *applier) move(r *catalog.Relation, to sql.Name) error {
	from := sql.Name{r.Schema, r.Name}
	if err := a.mayCreateIn(to[0], to[1]); err != nil {
		return err
	}
	next := r.Clone()
	next.Schema, next.Name = to[0], to[1]
	if err := a.edit.ReplaceRelation(next); err != nil {
		return err
	}
	if r.Kind == catalog.KindComposite {
		if err := a.followType(from, to); err != nil {
			return err
		}
	}
	if err := (nameUsers{a}).followRelation(from, to); err != nil {
		return err
	}
	var changed []*catalog.Relation
	for _, other := range a.cat().Mentioning(from) {
		if twin := retarget(other, from, to); twin != nil {
			changed = append(changed, twin)
		}
	}
	for _, twin := range changed {
		if err := a.edit.ReplaceRelation(twin); err != nil {
			return err
		}
	}
	return nil
}

// retarget gives a copy of a relation whose texts name to where they named from, nil if
// they did not.
func retarget(r *catalog.Relation, from, to sql.Name) *catalog.Relation {
	return rewritten(r, relationRenamer(from, to))
}

// renameColumn follows the new name in the table's own texts; views keep the old one.
func (a *applier) renameColumn(r *catalog.Relation, from, to string) error {
	next := r.Clone()
	col, ok := next.Column(from)
	if !ok || col.Hidden {
		return types.Errorf("42703", "column %q does not exist", from)
	}
	if _, taken := next.Column(to); taken || isSystemColumn(to) {
		return types.Errorf("42701", "column %q of relation %q already exists", to, r.Name)
	}
	if err := a.keepNames(a.viewsOf(r, col.Num), r, func(*sql.Table) bool { return true }); err != nil {
		return err
	}
	a.keepWritersOut(r)
	storePolicies := policies{a}.renamingColumn(r, *col, to)
	col.Name = to
	follow := func(e sql.Expr, text *string) {
		if e != nil {
			*text = sql.PrintExpr(sql.Rewrite(e, func(e sql.Expr) sql.Expr {
				if ref, ok := e.(*sql.ColumnRef); ok && len(ref.Parts) == 1 && ref.Parts[0] == from {
					ref.Parts = sql.Name{to}
				}
				return e
			}))
		}
	}
	for i := range next.Columns {
		if c := &next.Columns[i]; c.Generated != 0 {
			follow(c.DefaultExpr(), &c.Default)
		}
	}
	followRules(next, follow)
	renameInTriggers(next, from, to)
	next.Options = renameOption(next.Options, from, to)
	if err := a.edit.ReplaceRelation(next); err != nil {
		return err
	}
	return storePolicies()
}

// keepNames has views list all columns of a relation behind its alias, where it is chosen, by the
// names that they know them by: FROM t AS t(id, mail). Columns that are gone are left out, so that
// the text also fits a table that is restored from a dump.
func (a *applier) keepNames(views []*catalog.Relation, r *catalog.Relation, chosen func(*sql.Table) bool) error {
	for _, v := range views {
		next, q := v.Clone(), sql.Clone(v.ViewQuery())
		next.Known = nil
		sql.Inspect(q, func(n any) bool {
			if t, ok := n.(*sql.Table); ok {
				if slices.Equal(t.Name, sql.Name{r.Schema, r.Name}) && chosen(t) {
					listColumns(t, r)
				}
				next.Known = append(next.Known, t.Known)
			}
			return true
		})
		next.View = sql.Print(q)
		if err := a.edit.ReplaceRelation(next); err != nil {
			return err
		}
	}
	return nil
}

func listColumns(t *sql.Table, r *catalog.Relation) {
	known, given := t.Known, t.Alias.Columns
	if known == nil {
		for _, c := range r.Visible() {
			known = append(known, c.Num)
		}
	}
	t.Known, t.Alias.Columns = nil, nil
	for i, num := range known {
		c := r.Columns[num-1]
		if i < len(given) {
			c.Name = given[i]
		}
		if !c.Dropped {
			t.Known, t.Alias.Columns = append(t.Known, num), append(t.Alias.Columns, c.Name)
		}
	}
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

func (a *applier) renameConstraint(r *catalog.Relation, from, to string) error {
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
	return a.edit.ReplaceRelation(next)
}

func (a *applier) renameIndex(r *catalog.Relation, to string) error {
	table, _ := a.cat().ByOID(r.Parent)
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
	return a.edit.ReplaceRelation(next)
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
	if err := a.checkSchemaName(to); err != nil {
		return err
	}
	next := *s
	next.Name = to
	if err := (searchDefiner{a}).renameSchema(s.OID, to, func() { a.edit.PutSchema(&next) }); err != nil {
		return err
	}
	var inside []*catalog.Relation
	for r := range a.cat().Relations() {
		if r.Schema == from && r.Kind != catalog.KindIndex {
			inside = append(inside, r)
		}
	}
	for _, r := range inside {
		now, _ := a.cat().ByOID(r.OID) // an earlier move may have changed its texts
		if err := a.move(now, sql.Name{to, r.Name}); err != nil {
			return err
		}
	}
	if err := a.moveRoutines(from, to); err != nil {
		return err
	}
	for _, x := range a.extensionsOf(from) {
		a.putExtensionIn(x, to)
	}
	for _, e := range a.enumsOf(from) {
		if err := a.nameEnum(e, sql.Name{to, e.Name}); err != nil {
			return err
		}
	}
	for _, d := range a.domainsOf(from) {
		now, _ := a.cat().DomainByOID(d.OID)
		if err := (domainMover{a}).name(now, to, d.Name); err != nil {
			return err
		}
	}
	return nil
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
	owned := a.ownedSequences(r.OID, 0)
	if err := a.move(r, sql.Name{schema, r.Name}); err != nil {
		return err
	}
	for _, s := range owned {
		if err := a.move(s, sql.Name{schema, s.Name}); err != nil {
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
	a.giveSchema(schema, to)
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
