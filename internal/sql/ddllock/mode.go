package ddllock

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/tablelock"
)

// TableMode returns the mode in which PostgreSQL locks the tables that a definition changes, and
// whether it locks them at all.
func TableMode(stmt sql.Statement) (tablelock.Mode, bool) {
	unless := func(gentle bool, mode tablelock.Mode) (tablelock.Mode, bool) {
		if gentle {
			return tablelock.ShareUpdateExclusive, true
		}
		return mode, true
	}
	switch s := stmt.(type) {
	case *sql.AlterTable:
		mode := tablelock.ShareUpdateExclusive
		for _, c := range s.Cmds {
			mode = max(mode, commandMode(c))
		}
		return mode, true
	case *sql.CreateIndex:
		return unless(s.Concurrently, tablelock.Share)
	case *sql.Reindex:
		return unless(s.Concurrently, tablelock.Share)
	case *sql.Drop:
		return unless(s.Concurrently, tablelock.AccessExclusive)
	case *sql.Rename:
		return unless(s.Kind == "index", tablelock.AccessExclusive)
	case *sql.Refresh:
		if s.Concurrently {
			return tablelock.Exclusive, true
		}
		return tablelock.AccessExclusive, true
	case *sql.Comment:
		return tablelock.ShareUpdateExclusive, true
	case *sql.CreateTable, *sql.CreateTrigger: // a new table changes those that it references
		return tablelock.ShareRowExclusive, true
	case *sql.Truncate, *sql.CreateView, *sql.DropTrigger, *sql.RenameTrigger, *sql.Policy:
		return tablelock.AccessExclusive, true
	}
	return tablelock.AccessShare, false
}

func commandMode(c sql.AlterCmd) tablelock.Mode {
	switch {
	case c.Kind == "validate constraint", c.Kind == "set options", c.Kind == "reset options":
		return tablelock.ShareUpdateExclusive
	case c.SwitchesTriggers(), c.Kind == "add constraint" && c.Constraint.Kind == "foreign key":
		return tablelock.ShareRowExclusive
	}
	return tablelock.AccessExclusive
}
