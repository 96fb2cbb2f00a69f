package admin

import (
	"slices"

	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// databaseColumn gives, for the views that list the tables of all databases, the position of the column
// that names the database.
var databaseColumn = map[string]int{placementDecisions: 1, groups: 0}

// visibleRows drops a view's rows about other databases than the session's, unless its role is a superuser.
// With a schema for each tenant, such rows would list another application's tenants.
func visibleRows(view string, rows []types.Row, cat *catalog.Catalog, info *session.Info) []types.Row {
	column, spansDatabases := databaseColumn[view]
	if !spansDatabases || info == nil || cat == nil {
		return rows
	}
	if role, ok := cat.Role(info.User()); ok && role.Superuser {
		return rows
	}
	own := cat.In(info.DatabaseOID).Database().Name
	return slices.DeleteFunc(rows, func(row types.Row) bool { return row[column].AsText() != own })
}
