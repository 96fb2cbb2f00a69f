package ddl

import (
	"cmp"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/types"
)

// follow makes a change of names or columns, and has the texts that it concerns keep their meaning.
func (a *applier) follow(users *depend.Users, change func() error) error {
	if err := change(); err != nil {
		return err
	}
	revisions, err := users.Follow(a.edit)
	for _, r := range revisions {
		if err != nil {
			break
		}
		if d, ok := a.cat().DomainByOID(r.Owner.OID); ok {
			err = a.renewDomain(d, Fill{})
		}
		if table, ok := a.cat().ByOID(r.Owner.OID); ok && table.Partitioned() {
			a.partitions.followed(a.before, table, r.TextID)
		}
	}
	return err
}

// renaming is follow for a change of the names or schemas of some definitions or of their parts.
func (a *applier) renaming(change func() error, definitions ...depend.Object) error {
	return a.follow(depend.New(a.bind()).Users(definitions...), change)
}

// reshaping is follow for a change of the columns of a relation, which its partitions then get too.
func (a *applier) reshaping(r *catalog.Relation, renamed string, change func() error) error {
	how := depend.ColumnChange{Renamed: renamed}
	users := depend.New(a.bind()).ColumnUsers(how, append([]*catalog.Relation{r}, a.cat().Descendants(r)...)...)
	return a.follow(users, func() error {
		if err := change(); err != nil {
			return err
		}
		return partitioner{a}.sync(r.OID)
	})
}

// checkTexts qualifies the texts that a statement has stored, and refuses the statement if it leaves one
// that cannot be bound. An import or a copy of a database brings its texts as they are.
func (a *applier) checkTexts(stmt sql.Statement) error {
	switch stmt.(type) {
	case *sql.ImportCatalog, *sql.CreateDatabase:
		return nil
	}
	env := a.bind()
	env.Catalog = a.before
	before := depend.New(env)
	for _, t := range before.NewTexts(a.edit) {
		g := depend.New(a.bind())
		if qualified, changed := g.Qualify(t, a.env.SearchPath); changed || g.Err() != nil {
			if err := cmp.Or(g.Err(), depend.Store(a.edit, qualified)); err != nil {
				return err
			}
		}
	}
	fault, broken := before.Broken(a.edit, a.env.SearchPath)
	if err := before.Err(); err != nil || !broken {
		return err
	}
	return types.Errorf("2BP01", "%s would not be valid afterwards", depend.Describe(a.cat(), a.env.SearchPath, fault.Owner)).
		WithDetail("Its definition would fail: %s.", types.AsError(fault.Err).Message).WithHint("Drop or replace it first.")
}

// described names a relation as the user can: with its schema only if the search path does not lead to it.
func (a *applier) described(r *catalog.Relation) string {
	return depend.Describe(a.cat(), a.env.SearchPath, depend.OfRelation(r))
}

// storeText stores a rewritten text. The tables that have a domain then compile its rules again.
func (a *applier) storeText(t depend.Text) error {
	err := depend.Store(a.edit, t)
	if d, ok := a.cat().DomainByOID(t.Owner.OID); ok && err == nil {
		return a.renewDomain(d, Fill{})
	}
	return err
}
