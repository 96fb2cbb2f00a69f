package admin

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

const tenantLoad = "tenant_load"

// tenantLoadRows are one node's rows of helios.tenant_load.
func tenantLoadRows(v *NodeViews) (rows []types.Row) {
	cat := v.catalog()
	if cat == nil {
		return nil
	}
	milliseconds := func(d time.Duration) types.Value { return types.Float(float64(d.Microseconds()) / 1000) }
	for _, l := range shard.HeaviestTenants(v.DB, keysShown) {
		rel, ok := cat.ByOID(l.Table)
		if !ok {
			continue
		}
		key := types.Null
		if l.Keyed {
			key = types.Text(l.Key)
		}
		name, _ := tableName(cat, rel.OID)
		rows = append(rows, types.Row{
			types.Text(v.ID), types.Int(int64(v.Shard)), types.Text(cat.In(rel.Database).Database().Name), name, types.Int(int64(rel.OID)), key,
			types.Int(int64(math.Round(l.Statements))), milliseconds(l.Running), types.Int(int64(math.Round(l.Rows))), milliseconds(l.Queued),
		})
	}
	return rows
}

// readableLoads keeps the rows of helios.tenant_load whose keys a session may read, heaviest first.
func readableLoads(rows []types.Row, cat *catalog.Catalog, info *session.Info) []types.Row {
	const tableOID, timeMS = 4, 7
	slices.SortStableFunc(rows, func(a, b types.Row) int { return cmp.Compare(b[timeMS].AsFloat(), a[timeMS].AsFloat()) })
	if seesAllRows(cat, info) {
		return rows
	}
	role, cat := cat.RoleOID(info.User()), cat.In(info.DatabaseOID)
	return slices.DeleteFunc(rows, func(row types.Row) bool {
		rel, ok := cat.ByOID(types.OID(row[tableOID].AsInt()))
		return !ok || cat.In(rel.Database).Database().OID != cat.Database().OID || !mayReadKeys(cat, role, rel)
	})
}

// mayReadKeys reports whether a role may select the shard key of every row of a table.
func mayReadKeys(cat *catalog.Catalog, role types.OID, rel *catalog.Relation) bool {
	return cat.MayLookIn(role, []string{rel.Schema, rel.Name}) == nil && session.MayRead(cat, role, rel, rel.Placement.KeyColumns)
}
