package ddl

import (
	"cmp"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// drop applies DROP. It finds all the objects that the statement names before it removes any, so that
// they may depend on each other.
func (a *applier) drop(s *sql.Drop) error {
	a.change.Tag = "DROP " + strings.ToUpper(s.Kind)
	if s.Concurrently && len(s.Names) > 1 {
		return types.Errorf("0A000", "DROP INDEX CONCURRENTLY does not support dropping multiple objects")
	}
	if s.Concurrently && s.Cascade {
		return types.Errorf("0A000", "DROP INDEX CONCURRENTLY does not support CASCADE")
	}
	var targets []depend.Object
	for _, name := range s.Names {
		target, err := a.dropTarget(name, s)
		if err != nil {
			return err
		}
		if target.Kind != 0 {
			targets = append(targets, target)
		}
	}
	err := a.dropObjects(s.Cascade, targets...)
	for i := range a.change.Fills {
		a.change.Fills[i].Online = a.change.Fills[i].Online || s.Concurrently
	}
	return err
}

// dropTarget finds what a name in DROP means, and checks that the user may drop it. It returns the zero
// Object for what IF EXISTS skips, and for the kinds outside the dependency graph, which it drops itself.
func (a *applier) dropTarget(name sql.Name, s *sql.Drop) (none depend.Object, err error) {
	switch s.Kind {
	case "table":
		return a.droppedRelation(name, s, catalog.KindTable)
	case "view":
		return a.droppedRelation(name, s, catalog.KindView)
	case "materialized view":
		return a.droppedRelation(name, s, materialized)
	case "sequence":
		return a.droppedRelation(name, s, catalog.KindSequence)
	case "index":
		return a.droppedIndex(name, s)
	case "schema":
		return a.droppedSchema(name[0], s)
	case "type":
		return a.droppedType(name, s)
	case "domain":
		return a.droppedDomain(name, s)
	case sql.SearchConfiguration, sql.SearchDictionary:
		d, err := searchDefiner{a}.owned(s.Kind, name)
		if types.CodeOf(err) == "42704" {
			return none, a.missing(s.Kind, name.String(), s.IfExists, "42704")
		}
		return depend.Of(depend.TextSearch, d.OID), err
	case "collation":
		return collationDefiner{a}.dropped(name, s)
	case "extension":
		return a.droppedExtension(name[0], s)
	case "role":
		return none, a.dropRole(name[0], s.IfExists)
	case "publication":
		return none, a.dropPublication(name[0], s.IfExists)
	case "database":
		return none, a.dropDatabase(name[0], s.IfExists)
	}
	return none, notYet("DROP "+strings.ToUpper(s.Kind), "There is no such object.")
}

// renewed gives a relation as it is by now.
func (a *applier) renewed(r *catalog.Relation) *catalog.Relation {
	if now, ok := a.cat().ByOID(r.OID); ok {
		return now.Clone()
	}
	return r
}

// missing is the error or, with IF EXISTS, the notice for what is to be dropped.
func (a *applier) missing(kind string, name string, ifExists bool, code string) error {
	if ifExists {
		a.notice("00000", "%s %q does not exist, skipping", kind, name)
		return nil
	}
	return types.Errorf(code, "%s %q does not exist", kind, name)
}

func (a *applier) droppedRelation(name sql.Name, s *sql.Drop, kind byte) (none depend.Object, err error) {
	r, err := a.resolve(name)
	if types.CodeOf(err) == "42P01" {
		return none, a.missing(words[kind], strings.Join(name, "."), s.IfExists, "42P01")
	}
	if err != nil {
		return none, err
	}
	if is := kindOf(r); is != kind {
		e := types.Errorf("42809", "%q is not a %s", r.Name, words[kind])
		if is != catalog.KindSequence {
			e = e.WithHint("Use DROP %s to remove %s.", strings.ToUpper(words[is]), article(words[is]))
		}
		return none, e
	}
	if r.Virtual || r.Hidden {
		return none, types.Errorf("42501", "permission denied: %q is a system catalog", r.Name)
	}
	return depend.OfRelation(r), cmp.Or(a.mayDrop(r), checkNoIdentity(a.cat(), r))
}

// checkNoIdentity refuses to drop the sequence of an identity column.
func checkNoIdentity(cat *catalog.Catalog, r *catalog.Relation) error {
	if r.Sequence == nil || !r.Sequence.Identity {
		return nil
	}
	t, _ := cat.ByOID(r.Sequence.OwnerTable)
	column := t.Columns[r.Sequence.OwnerColumn-1].Name
	return types.Errorf("2BP01", "cannot drop sequence %s because column %s of table %s requires it", r.Name, column, t.Name).
		WithHint("You can drop column %s of table %s instead.", column, t.Name)
}

// mayDrop holds that the user owns a relation or its schema.
func (a *applier) mayDrop(r *catalog.Relation) error {
	if s, ok := a.cat().Schema(r.Schema); ok && a.cat().Acts(a.user.OID, s.Owner) {
		return nil
	}
	return a.owns(r.Owner, words[r.Kind], r.Name)
}

func (a *applier) droppedIndex(name sql.Name, s *sql.Drop) (none depend.Object, err error) {
	r, err := a.resolve(name)
	if types.CodeOf(err) == "42P01" {
		return none, a.missing("index", strings.Join(name, "."), s.IfExists, "42704")
	}
	if err != nil {
		return none, err
	}
	if r.Kind != catalog.KindIndex {
		return none, types.Errorf("42809", "%q is not an index", r.Name)
	}
	table, _ := a.cat().ByOID(r.Parent)
	if r.Hidden || table.Virtual {
		return none, types.Errorf("42501", "permission denied: %q is a system catalog", r.Name)
	}
	if err := a.mayDrop(r); err != nil {
		return none, err
	}
	if x, _ := table.IndexByOID(r.OID); x.Constraint {
		return none, types.Errorf("2BP01", "cannot drop index %s because constraint %s on table %s requires it", x.Name, x.Name, table.Name).
			WithHint("You can drop constraint %s on table %s instead.", x.Name, table.Name)
	}
	return depend.OfRelation(r), nil
}

func (a *applier) droppedSchema(name string, s *sql.Drop) (none depend.Object, err error) {
	schema, ok := a.cat().Schema(name)
	if !ok {
		return none, a.missing("schema", name, s.IfExists, "3F000")
	}
	if schema.System {
		return none, types.Errorf("2BP01", "cannot drop schema %s because it is required by the database system", name)
	}
	return depend.Of(depend.Schema, schema.OID), a.owns(schema.Owner, "schema", name)
}

// dropColumn is ALTER TABLE … DROP COLUMN, which drops the column of the table's partitions too.
func (a *applier) dropColumn(rel *catalog.Relation, c *sql.AlterCmd) error {
	col, ok := rel.Column(c.Name)
	if !ok || col.Hidden {
		if c.IfExists {
			a.notice("00000", "column %q of relation %q does not exist, skipping", c.Name, rel.Name)
			return nil
		}
		return types.Errorf("42703", "column %q of relation %q does not exist", c.Name, rel.Name)
	}
	targets := []depend.Object{depend.ColumnOf(rel.OID, col.Num)}
	for _, child := range a.cat().Descendants(rel) {
		own, _ := child.Column(c.Name)
		if a.partitions.only == rel.OID {
			return errOnly("a column")
		}
		if err := checkNotInPartitionKey(child, own, "drop"); err != nil {
			return err
		}
		if err := unlistColumn(a.edit, child, own); err != nil {
			return err
		}
		targets = append(targets, depend.ColumnOf(child.OID, own.Num))
	}
	if err := unlistColumn(a.edit, rel, col); err != nil {
		return err
	}
	return a.dropObjects(c.Cascade, targets...)
}
