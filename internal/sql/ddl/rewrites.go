package ddl

import (
	"maps"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// recordRewrites marks the tables whose rows a statement replaces in a way that their definitions would not show:
// by a conversion, whose column may keep its type, or by a TRUNCATE that keeps the storage id. The restore of a
// shard compares these marks with those in the backup.
func recordRewrites(before *catalog.Catalog, edit *catalog.Edit, fills []Fill) error {
	for _, f := range fills {
		old, existed := before.ByOID(f.Table)
		rel, exists := edit.Catalog().ByOID(f.Table)
		if !existed || !exists || rel.Local() || rel.Hidden {
			continue
		}
		marks := rel.Rewrites
		switch {
		case f.Kind == FillEmpty && rel.Emptied == old.Emptied:
			marks.Emptied = edit.NextOID()
		case f.Kind == FillConvert && len(f.Convert) > 0:
			marks.Columns = map[int16]types.OID{}
			maps.Copy(marks.Columns, rel.Rewrites.Columns)
			mark := edit.NextOID()
			for _, x := range f.Convert {
				marks.Columns[x.Column] = mark
			}
		default:
			continue
		}
		next := rel.Clone()
		next.Rewrites = marks
		if err := edit.ReplaceRelation(next); err != nil {
			return err
		}
	}
	return nil
}
