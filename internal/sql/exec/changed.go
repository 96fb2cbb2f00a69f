package exec

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// changeCounter is told in how many rows an update has given a column another value. Automatic placement prices
// a shard key by that.
type changeCounter interface {
	CountChanges(table types.OID, column int16, rows int)
}

// countChanges reports the columns of SET whose values differ between the old and the new rows.
func (env *Env) countChanges(rel *catalog.Relation, set []ir.Assign, changes []Change) {
	if env.Changes == nil || rel.Local() || rel.Hidden {
		return
	}
	for _, a := range set {
		rows := 0
		for _, c := range changes {
			if c.New != nil && changesKey(c.Old[a.Attr], c.New[a.Attr]) {
				rows++
			}
		}
		if rows > 0 {
			env.Changes.CountChanges(rel.OID, rel.Columns[a.Attr].Num, rows)
		}
	}
}

// changesKey reports whether two values of a column would place a row differently. It compares documents by
// their text, which spares parsing them.
func changesKey(old, fresh types.Value) bool {
	switch {
	case old.IsNull() || fresh.IsNull():
		return old.IsNull() != fresh.IsNull()
	case old.Kind() == types.KindVector:
		return !slices.Equal(old.AsVector(), fresh.AsVector())
	case old.Kind() == types.KindJSONB:
		return old.AsText() != fresh.AsText()
	}
	return types.Compare(old, fresh) != 0
}
