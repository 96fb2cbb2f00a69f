package ddl

import (
	"strings"

	"github.com/heliosdb/helios/internal/sql"
)

// Replayable reports whether the change stream carries a statement's text, for a copy of the
// database to run. It does not for roles and databases, which belong to the whole cluster and may
// hold secrets, nor for publications and subscriptions, nor for TRUNCATE,
// which is a change of rows.
func Replayable(stmt sql.Statement) bool {
	local := func(kind string) bool {
		return strings.Contains(" role database publication subscription ", " "+kind+" ")
	}
	switch s := stmt.(type) {
	case *sql.ImportCatalog, *sql.CreateRole, *sql.AlterRole, *sql.AlterSettings, *sql.CreateDatabase, *sql.AlterDatabase,
		*sql.DropOwned, *sql.ReassignOwned, *sql.Truncate, *sql.Publication, *sql.Subscription:
		return false
	case *sql.Drop:
		return !local(s.Kind)
	case *sql.Rename:
		return !local(s.Kind)
	case *sql.AlterTable:
		return !local(s.Kind)
	case *sql.Comment:
		return !local(s.Kind)
	case *sql.Grant:
		return !local(s.Kind)
	}
	return true
}
