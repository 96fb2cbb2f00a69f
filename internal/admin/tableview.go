package admin

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/autoplace"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// tableRows returns the rows of helios.tables for the catalog of one database. The sizes come from
// the statistics, so reading the view costs no request to a shard.
func tableRows(cat *catalog.Catalog) []types.Row {
	if cat == nil {
		return nil
	}
	var rows []types.Row
	for rel := range cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Local() || rel.Hidden || rel.RegionState() || rel.Partitioned() {
			continue
		}
		name, strategy := tableName(cat, rel.OID)
		group, count, bytes := types.Null, types.Null, types.Null
		if rel.Placement.Strategy == catalog.Hash {
			group = positive(rel.Placement.ColocationGroup())
		} else if rel.Placement.Group != "" {
			group = types.Int(int64(rel.Home()))
		}
		if s := cat.Statistics(rel.OID); s != nil {
			count, bytes = types.Int(int64(s.Rows)), types.Int(s.Bytes)
		}
		var global []string
		for _, index := range rel.AllIndexes() {
			if index.Global != 0 {
				global = append(global, sql.QuoteIdent(index.Name))
			}
		}
		slices.Sort(global)
		rows = append(rows, types.Row{name, strategy, text(shardKey(rel)), group, text(strings.Join(global, ", ")), count, bytes})
	}
	return rows
}

// shardKey lists the columns that decide a row's shard. It is empty if no visible column does.
func shardKey(rel *catalog.Relation) string {
	p := rel.Placement
	var numbers []int16
	switch p.Strategy {
	case catalog.Hash, catalog.Range:
		numbers = p.KeyColumns
	case catalog.Geo:
		numbers = append([]int16{p.ZoneColumn}, p.KeyColumns...)
	case catalog.Vector:
		numbers = []int16{p.VectorColumn}
	}
	var names []string
	for _, number := range numbers {
		for _, column := range rel.Visible() {
			if name := sql.QuoteIdent(column.Name); column.Num == number && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return strings.Join(names, ", ")
}

// groupRows returns the rows of helios.groups. m is nil on a standalone server.
func groupRows(m *cluster.Map, cat *catalog.Catalog) (rows []types.Row) {
	if cat == nil {
		return nil
	}
	for _, g := range autoplace.Groups(cat, m) {
		rows = append(rows, types.Row{
			types.Text(g.Database), text(g.Schema), types.Int(int64(g.Slot)), positive(g.Shard), types.Int(int64(len(g.Tables))), types.Int(g.Bytes),
		})
	}
	return rows
}
