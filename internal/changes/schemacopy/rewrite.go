package schemacopy

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/portable"
)

// nameOf completes a name. Dumps qualify all names, and the change stream those outside public.
func nameOf(n sql.Name) pgclient.Name {
	if len(n) == 1 {
		return pgclient.Name{Schema: "public", Name: n[0]}
	}
	return pgclient.Name{Schema: n[len(n)-2], Name: n[len(n)-1]}
}

// TableOf returns the table that a statement defines, or of which it defines a part.
func TableOf(stmt sql.Statement) (table pgclient.Name, ok bool) {
	switch s := stmt.(type) {
	case *sql.CreateTable:
		return nameOf(s.Name), !s.Materialized
	case *sql.CreateIndex:
		return nameOf(s.Table), true
	case *sql.AlterTable:
		return nameOf(s.Name), s.Kind == "table"
	case *sql.Rename:
		return nameOf(s.Name), s.Kind == "table"
	case *sql.CreateTrigger:
		return nameOf(s.Table), true
	case *sql.Policy:
		return nameOf(s.Table), true
	case *sql.Comment:
		if s.Kind == "column" && len(s.Name) > 1 {
			return nameOf(s.Name[:len(s.Name)-1]), true
		}
		return nameOf(s.Name), s.Kind == "table"
	}
	return table, false
}

// Rewrite changes a definition into the one that the destination runs, and reports whether any of
// it remains. It removes owners and privileges, whatever depends on an excluded table or column,
// and for PostgreSQL the placement. If the statement renames something, the rules follow it.
func (r *Rules) Rewrite(stmt sql.Statement, forHelios bool) bool {
	table, ok := TableOf(stmt)
	if isFence(stmt) || ok && !r.Includes(table) {
		return false
	} else if !ok { // no column rule applies to a view, a type or a sequence
		table = pgclient.Name{}
	}
	w := rewriter{r, table, forHelios}
	switch s := stmt.(type) {
	case *sql.Grant, *sql.DefaultPrivileges, *sql.Reindex:
		return false
	case *sql.CreateRoutine:
		return s.Name[0] != catalog.ReplicationSchema
	case *sql.DropRoutine:
		return s.Routines[0].Name[0] != catalog.ReplicationSchema
	case *sql.AlterRoutine:
		return s.Owner == ""
	case *sql.CreateSchema:
		if s.Name == catalog.ReplicationSchema {
			return false
		}
		if s.Name == "" {
			s.Name = s.Owner
		}
		s.Owner = ""
	case *sql.CreateTable:
		s.Columns, s.Constraints = keep(s.Columns, w.columnDef), keep(s.Constraints, w.constraint)
		s.Options = keep(catalog.NormalOptions(s.Options), w.option)
	case *sql.CreateIndex:
		s.Concurrently, s.Options, s.Include = false, keep(s.Options, w.option), keep(s.Include, w.column)
		return w.expr(s.Where) && all(s.Keys, func(k *sql.IndexKey) bool { return w.column(&k.Column) && w.expr(k.Expr) })
	case *sql.CreateTrigger:
		return all(s.Columns, w.column) && w.expr(s.When)
	case *sql.Policy:
		w.policy(s)
	case *sql.CreateSequence:
		s.Options = keep(s.Options, w.option)
	case *sql.AlterTable:
		s.Cmds = keep(s.Cmds, w.command)
		return len(s.Cmds) > 0
	case *sql.Rename:
		return w.rename(s)
	case *sql.Comment:
		return s.Kind != "column" || w.column(&s.Name[len(s.Name)-1])
	case *sql.Drop:
		s.Concurrently = false
		s.Names = keep(s.Names, func(n *sql.Name) bool {
			return (*n)[0] != catalog.ReplicationSchema && (s.Kind != "table" || r.Includes(nameOf(*n)))
		})
		if r.Tables != nil && s.Kind == "schema" { // the destination's own tables may be in it
			return slices.ContainsFunc(r.Tables, func(t pgclient.Name) bool {
				return slices.ContainsFunc(s.Names, func(n sql.Name) bool { return n[0] == t.Schema })
			})
		}
		s.IfExists = s.IfExists || r.Partial()
		return len(s.Names) > 0
	}
	return true
}

// hideRenamed turns the rename of a copied column to an excluded name into the drop of that column.
func (r *Rules) hideRenamed(stmt sql.Statement) sql.Statement {
	s, ok := stmt.(*sql.Rename)
	if !ok || s.Kind != "table" || s.Column == "" || r.Column(nameOf(s.Name), s.NewName) != "" {
		return stmt
	}
	if r.Column(nameOf(s.Name), s.Column) == "" {
		return stmt
	}
	return &sql.AlterTable{Kind: s.Kind, Name: s.Name, Cmds: []sql.AlterCmd{{Kind: "drop column", Name: s.Column}}}
}

// keep lets f change each element, and returns those that it accepts.
func keep[T any](list []T, f func(*T) bool) (kept []T) {
	for i := range list {
		if f(&list[i]) {
			kept = append(kept, list[i])
		}
	}
	return kept
}

func all[T any](list []T, f func(*T) bool) bool { return len(keep(list, f)) == len(list) }

// rewriter maps the parts of a statement about one table in place. Its methods return false for a
// part that the destination does not get.
type rewriter struct {
	*Rules
	table     pgclient.Name
	forHelios bool
}

func (w rewriter) column(name *string) bool {
	if *name == "" {
		return true
	}
	*name = w.Column(w.table, *name)
	return *name != ""
}

func (w rewriter) expr(e sql.Expr) bool {
	ok := true
	sql.Inspect(e, func(node any) bool {
		if ref, is := node.(*sql.ColumnRef); is && len(ref.Parts) > 0 {
			ok = w.column(&ref.Parts[len(ref.Parts)-1]) && ok
		}
		return true
	})
	return ok
}

func (w rewriter) columnDef(c *sql.ColumnDef) bool {
	derived := false
	c.Constraints = keep(c.Constraints, func(k *sql.Constraint) bool {
		ok := w.constraint(k)
		derived = derived || !ok && k.Kind == "generated"
		return ok
	})
	if derived {
		w.Columns = append(w.Columns, ColumnRule{Table: w.table, From: c.Name})
	}
	return w.column(&c.Name) && !derived
}

func (w rewriter) constraint(c *sql.Constraint) bool {
	if c.Kind == "check" && strings.TrimRight(c.Name, "_") == portable.Name {
		return w.forHelios && w.placement(c.Expr)
	}
	if c.RefTable != nil {
		parent := rewriter{w.Rules, nameOf(c.RefTable), w.forHelios}
		if !w.Includes(parent.table) || !all(c.RefColumns, parent.column) {
			return false
		}
	}
	if x := c.Exclusion; x != nil && !all(x.Keys, func(k *sql.IndexKey) bool {
		return k.Expr != nil && w.expr(k.Expr) || k.Expr == nil && w.column(&k.Column)
	}) {
		return false
	}
	c.Include = keep(c.Include, w.column)
	return all(c.Columns, w.column) && all(c.SetColumns, w.column) && w.expr(c.Expr)
}

// placement maps the name=value items in which a dump carries a table's placement.
func (w rewriter) placement(e sql.Expr) bool {
	ok := true
	sql.Inspect(e, func(node any) bool {
		if item, is := node.(*sql.Literal); is {
			if name, value, found := strings.Cut(item.Text, "="); found {
				ok = w.placementOption(strings.TrimPrefix(name, "helios."), &value) && ok
				item.Text = name + "=" + value
			}
		}
		return true
	})
	return ok
}

func (w rewriter) placementOption(name string, value *string) bool {
	if name != "key" && name != "shard_key" && name != "zone_column" {
		return true
	}
	columns := strings.Split(*value, ",")
	ok := all(columns, func(c *string) bool {
		plain := strings.Trim(*c, ` "`)
		mapped := w.Column(w.table, plain)
		*c = strings.Replace(*c, plain, mapped, 1)
		return mapped != ""
	})
	*value = strings.Join(columns, ",")
	return ok
}

func (w rewriter) option(o *sql.Option) bool {
	if n := len(o.List); o.Name == "owned_by" && n > 1 {
		w.table = nameOf(o.List[:n-1])
		return w.Includes(w.table) && w.column(&o.List[n-1])
	}
	return o.Namespace != "helios" || w.forHelios && (o.Value == nil || w.placementOption(o.Name, o.Value))
}

func (w rewriter) command(c *sql.AlterCmd) bool {
	switch c.Kind {
	case "owner":
		return false
	case "add column":
		return w.columnDef(c.Column)
	case "add constraint":
		return w.constraint(c.Constraint)
	case "drop constraint":
		c.IfExists = c.IfExists || w.Partial()
	case "set options", "reset options":
		c.Options = keep(catalog.NormalOptions(c.Options), w.option)
		return len(c.Options) > 0
	case "set schema":
		w.followTable(w.table, pgclient.Name{Schema: c.Name, Name: w.table.Name})
	case "alter type":
		if !w.expr(c.Expr) {
			c.Expr = &sql.Literal{Kind: 'n'} // the rewritten rows follow in the stream
		}
		return w.column(&c.Name)
	case "drop column", "set default", "drop default", "set not null", "drop not null",
		"add identity", "set identity", "drop identity", "drop expression":
		return w.column(&c.Name)
	case "unsupported": // the parser has kept too little of it to map it
		return !slices.ContainsFunc(w.Columns, func(r ColumnRule) bool { return r.Table == w.table })
	}
	return true
}

func (w rewriter) rename(s *sql.Rename) bool {
	switch {
	case s.Kind == "schema":
		w.follow(func(t pgclient.Name) pgclient.Name {
			if t.Schema == s.Name[0] {
				t.Schema = s.NewName
			}
			return t
		})
	case s.Column != "" && w.Column(w.table, s.Column) != s.Column:
		w.followColumn(w.table, s.Column, s.NewName)
		return false
	case s.Column != "":
		if mapped := w.Column(w.table, s.NewName); mapped != "" {
			s.NewName = mapped
		}
	case s.Kind == "table" && s.Constraint == "":
		w.followTable(w.table, pgclient.Name{Schema: w.table.Schema, Name: s.NewName})
	}
	return true
}
