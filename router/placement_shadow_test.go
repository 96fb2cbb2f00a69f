package router

import (
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// TestShadowDeletesOnlyVacatedKeys counts the statements that replace one row of a shadow.
func TestShadowDeletesOnlyVacatedKeys(t *testing.T) {
	rel := &catalog.Relation{
		Columns:    []catalog.Column{{Type: types.T(types.Int8OID)}, {Type: types.T(types.Int8OID)}},
		PrimaryKey: &catalog.Index{Keys: []catalog.IndexKey{{Column: 1}}},
	}
	row := func(unit uint32, id, value int64) []placed {
		return []placed{{row: types.Row{types.Int(id), types.Int(value)}, unit: placement.Unit{N: unit}, shards: []cluster.ShardID{1}}}
	}
	for name, c := range map[string]struct {
		written    []placed
		statements int
	}{
		"another value": {row(1, 1, 2), 1},
		"another key":   {row(1, 2, 1), 2},
		"another unit":  {row(2, 1, 1), 2},
		"deleted":       {nil, 1},
	} {
		w := new(statement).newBatch()
		if replaceShadowRows(w, rel, row(1, 1, 1), c.written); len(w.shards[1].requests) != c.statements {
			t.Errorf("%s: %d statements, want %d", name, len(w.shards[1].requests), c.statements)
		}
	}
}
