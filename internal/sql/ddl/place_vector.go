package ddl

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// placesByVector reports whether a column's vectors decide the cells of a table's rows.
func placesByVector(rel *catalog.Relation, col *catalog.Column) bool {
	return rel.Placement.Strategy == catalog.Vector && rel.Placement.VectorColumn == col.Num
}

// untrain discards the cells of a table whose placing column is converted, as for another embedding
// model. The conversion puts all rows into the untrained cells.
func untrain(b *builder) (err error) {
	old := b.rel.Placement
	fresh := catalog.Placement{Strategy: old.Strategy, Chosen: old.Chosen, Copies: old.Copies}
	b.rel.Placement, err = b.vectorPlacement(fresh, []int16{old.VectorColumn}, catalog.PlacementOptions{NumCentroids: old.NumCentroids, Metric: old.Metric})
	return err
}

// unplaceByVector gives a table that loses its placing column the default placement.
func unplaceByVector(b *builder) error {
	reset := &sql.AlterCmd{Kind: "reset options"}
	for _, o := range b.rel.Options {
		if o.Namespace == "helios" {
			reset.Options = append(reset.Options, o)
		}
	}
	b.notice("00000", "table %q is no longer placed by vector; ALTER TABLE … SET (helios.shard_key = …) names another column", b.rel.Name)
	return b.tableOptions(reset)
}
