package ddl

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// Qualified returns a copy of a definition in which the relations that it creates, changes or
// refers to by a foreign key name their schema, unless that is public. A consumer of the change
// stream can then filter statements by table without the catalog before them.
func Qualified(stmt sql.Statement, before *catalog.Catalog, path []string) sql.Statement {
	created := func(name *sql.Name) {
		if schema, bare, err := before.ResolveNew(path, *name); err == nil && schema != "public" {
			*name = sql.Name{schema, bare}
		}
	}
	existing := func(name *sql.Name) {
		if r, err := before.Resolve(path, *name); err != nil {
			created(name)
		} else if r.Schema != "public" {
			*name = sql.Name{r.Schema, r.Name}
		}
	}
	stmt = sql.Clone(stmt)
	sql.Inspect(stmt, func(node any) bool {
		switch s := node.(type) {
		case *sql.CreateTable:
			created(&s.Name)
		case *sql.CreateIndex:
			existing(&s.Table)
		case *sql.CreateTrigger:
			existing(&s.Table)
		case *sql.Partition:
			existing(&s.Table)
		case *sql.Policy:
			existing(&s.Table)
		case *sql.Constraint:
			if s.RefTable != nil {
				existing(&s.RefTable)
			}
		case *sql.AlterTable:
			if r, err := before.Resolve(path, s.Name); err == nil {
				requireNewColumns(s, r)
			}
			if s.Kind == "table" {
				existing(&s.Name)
			}
		case *sql.Rename:
			if s.Kind == "table" {
				existing(&s.Name)
			}
		case *sql.Drop:
			for i := 0; i < len(s.Names) && (s.Kind == "table" || s.Kind == "index"); i++ {
				existing(&s.Names[i])
			}
		}
		return true
	})
	return stmt
}

// requireNewColumns removes IF NOT EXISTS where it had no effect, so that a consumer does not take a
// column of its own for the new one.
func requireNewColumns(s *sql.AlterTable, r *catalog.Relation) {
	added := map[string]bool{}
	for i, c := range s.Cmds {
		if c.Kind == "add column" {
			_, exists := r.Column(c.Column.Name)
			s.Cmds[i].IfExists = c.IfExists && (exists || added[c.Column.Name])
			added[c.Column.Name] = true
		}
	}
}
