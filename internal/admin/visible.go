package admin

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// spansDatabases has the views that list the tables of all databases, each with its databaseColumn.
var spansDatabases = map[string]bool{placementDecisions: true, groups: true, vectorIndexes: true, vectorOrders: true}

const databaseColumn = "database"

// visibleRows drops a view's rows about other databases than the session's, unless its role is a superuser.
// With a schema for each tenant, such rows would list another application's tenants. A router gets all
// rows of a node, and drops them for its own client.
func visibleRows(def *view, rows []types.Row, cat *catalog.Catalog, info *session.Info) []types.Row {
	if def.name == tenantLoad {
		return readableLoads(rows, cat, info)
	}
	if !spansDatabases[def.name] || seesAllRows(cat, info) {
		return rows
	}
	own := cat.In(info.DatabaseOID).Database().Name
	column := slices.IndexFunc(def.cols(), func(c catalog.Column) bool { return c.Name == databaseColumn })
	return slices.DeleteFunc(rows, func(row types.Row) bool { return row[column].IsNull() || row[column].AsText() != own })
}

// seesAllRows reports whether a superuser, a router or the process itself asks.
func seesAllRows(cat *catalog.Catalog, info *session.Info) bool {
	if info == nil || cat == nil || info.User() == session.RouterRole {
		return true
	}
	role, ok := cat.Role(info.User())
	return ok && role.Superuser
}
