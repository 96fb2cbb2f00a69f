package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

func (a *applier) createSchema(s *sql.CreateSchema) error {
	owner := a.user.OID
	if s.Owner != "" {
		var err error
		if owner, err = a.newOwner(s.Owner); err != nil {
			return err
		}
	}
	d := a.cat().Database()
	if !a.cat().May(a.user.OID, d.Access(), "C") {
		return types.Errorf("42501", "permission denied for database %s", d.Name)
	}
	name := types.TruncateName(s.Name)
	if _, ok := a.cat().Schema(name); ok && s.IfNotExists {
		a.notice("42P06", "schema %q already exists, skipping", name)
		return nil
	}
	if err := checkSchemaName(a.cat(), name); err != nil {
		return err
	}
	role, _ := a.cat().RoleByOID(owner)
	a.edit.PutSchema(&catalog.Schema{OID: a.edit.NextOID(), Name: name, Owner: owner, ACL: a.cat().NewACL(role, catalog.SchemaObject, 0)})
	return nil
}

func checkSchemaName(cat *catalog.Catalog, name string) error {
	if strings.HasPrefix(name, "pg_") {
		return types.Errorf("42939", "unacceptable schema name %q", name).
			WithDetail("The prefix \"pg_\" is reserved for system schemas.")
	}
	if _, ok := cat.Schema(name); ok {
		return types.Errorf("42P06", "schema %q already exists", name)
	}
	return nil
}

// comment sets or, with NULL, removes a comment.
func (a *applier) comment(s *sql.Comment) error {
	text := ""
	if s.Text != nil {
		text = *s.Text
	}
	last := s.Name[len(s.Name)-1]
	switch s.Kind {
	case "schema":
		return a.commentSchema(last, text)
	case "database":
		return a.commentDatabase(last, text)
	case "role":
		return a.commentRole(last, text)
	case "subscription":
		return a.alterSubscription(last, func(s *catalog.Subscription) { s.Comment = text })
	case sql.SearchConfiguration, sql.SearchDictionary:
		return searchDefiner{a}.comment(s.Kind, s.Name, text)
	case "collation":
		return collationDefiner{a}.comment(s.Name, text)
	case "publication":
		return a.alterPublication(last, func(p *catalog.Publication) { p.Comment = text })
	case "column", "constraint":
		return a.commentPart(s, last, text)
	case "index":
		return a.commentIndex(s.Name, text)
	case "domain":
		d, err := a.domain(s.Name)
		if err != nil {
			return err
		}
		next := *d
		next.Comment = text
		a.edit.PutDomain(&next)
		return nil
	case "type":
		return a.commentType(s.Name, text)
	case "table", "view", "sequence", "materialized view":
		kind := map[string]byte{
			"materialized view": materialized, "table": catalog.KindTable, "view": catalog.KindView, "sequence": catalog.KindSequence,
		}[s.Kind]
		r, err := a.relation(s.Name, false, kind)
		if err != nil {
			return err
		}
		next := r.Clone()
		next.Comment = text
		return a.edit.ReplaceRelation(next)
	case "extension":
		if _, ok := a.cat().Extension(last); ok {
			return nil // pg_dump comments on extensions; their comment is fixed
		}
		return types.Errorf("42704", "extension %q does not exist", last)
	}
	return notYet("COMMENT ON "+strings.ToUpper(s.Kind), "Comment on tables, columns, indexes, views, sequences, constraints, schemas, roles and the database.")
}

func (a *applier) commentRole(name, text string) error {
	r, err := a.role(name)
	if err != nil {
		return err
	}
	if err := a.mayManage("alter", r.Superuser); err != nil {
		return err
	}
	next := *r
	next.Comment = text
	a.edit.PutRole(&next)
	return nil
}

func (a *applier) commentType(name sql.Name, text string) error {
	if types.LookupName(name[len(name)-1]) != nil {
		return notYet("COMMENT ON a built-in type", "Comment on enumerated and composite types.")
	}
	if found, err := a.onComposite(name, func(r *catalog.Relation) error {
		next := r.Clone()
		next.Comment = text
		return a.edit.ReplaceRelation(next)
	}); found {
		return err
	}
	e, err := a.enum(name)
	if err != nil {
		return err
	}
	next := *e
	next.Comment = text
	a.edit.PutEnum(&next)
	return nil
}

func (a *applier) commentDatabase(name, text string) error {
	d, err := a.ownDatabase(name)
	if types.CodeOf(err) == "3D000" {
		a.warning("3D000", "database %q does not exist", name)
		return nil
	}
	if err != nil {
		return err
	}
	d.Comment = text
	a.edit.PutDatabase(d)
	return nil
}

func (a *applier) commentSchema(name, text string) error {
	s, ok := a.cat().Schema(name)
	if !ok {
		return types.Errorf("3F000", "schema %q does not exist", name)
	}
	if err := a.owns(s.Owner, "schema", name); err != nil {
		return err
	}
	next := *s
	next.Comment = text
	a.edit.PutSchema(&next)
	return nil
}

// commentPart comments on a column or a constraint of a relation.
func (a *applier) commentPart(s *sql.Comment, part, text string) error {
	if len(s.Name) < 2 {
		return types.Errorf("42601", "column name must be qualified")
	}
	r, err := a.relation(s.Name[:len(s.Name)-1], false, catalog.KindTable, catalog.KindView, materialized, catalog.KindComposite)
	if err != nil {
		return err
	}
	next := r.Clone()
	if s.Kind == "column" {
		c, ok := next.Column(part)
		if !ok || c.Hidden {
			return types.Errorf("42703", "column %q of relation %q does not exist", part, r.Name)
		}
		c.Comment = text
		return a.edit.ReplaceRelation(next)
	}
	i := slices.IndexFunc(next.Constraints, func(k catalog.Constraint) bool { return k.Name == part })
	if i < 0 {
		return types.Errorf("42704", "constraint %q for table %q does not exist", part, r.Name)
	}
	next.Constraints[i].Comment = text
	return a.edit.ReplaceRelation(next)
}

func (a *applier) commentIndex(name sql.Name, text string) error {
	r, err := a.relation(name, false, catalog.KindIndex)
	if err != nil {
		return err
	}
	table, _ := a.cat().ByOID(r.Parent)
	next := table.Clone()
	for _, x := range next.AllIndexes() {
		if x.OID == r.OID {
			x.Comment = text
		}
	}
	return a.edit.ReplaceRelation(next)
}
