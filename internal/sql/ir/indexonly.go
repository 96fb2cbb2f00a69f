package ir

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// IndexOnly reports whether the entries of the scan's index have all its columns. An entry has the key
// columns, the row's unit and its primary key. A source still reads the row of an entry that may be stale.
func (s *Scan) IndexOnly() bool { return CoveredBy(s, s.Access) }

// CoveredBy reports whether the entries of an access path's index have all columns that a scan reads.
func CoveredBy(s *Scan, a *Access) bool {
	if a == nil || a.Inverted() || !UsableIndex(a.Index) || s.Nearest != nil || s.Rel.Local() || !keepsExactEntries(s.Rel) {
		return false
	}
	for _, attr := range s.Attrs {
		if attr == AttrSlot || attr == AttrTableOID {
			continue
		}
		isKey := func(k catalog.IndexKey) bool { return int(k.Column) == attr+1 }
		if attr < 0 || !KeyPreserves(s.Rel.Columns[attr].Type) || !slices.ContainsFunc(a.Index.Keys, isKey) && !slices.ContainsFunc(s.Rel.PrimaryKey.Keys, isKey) {
			return false
		}
	}
	return true
}

// keepsExactEntries reports whether a shard can tell which entries of a table may be stale. It can for
// slots, whose epochs show every move.
func keepsExactEntries(rel *catalog.Relation) bool {
	return rel.Placement.Strategy == catalog.Hash || rel.Placement.Strategy == catalog.Single
}

// KeyPreserves reports whether the key encoding of a type preserves the exact value. Others,
// such as numeric, preserve only a value that compares equal.
func KeyPreserves(t types.Type) bool {
	switch t.OID {
	case types.Int2OID, types.Int4OID, types.Int8OID, types.UUIDOID, types.TextOID, types.VarcharOID, types.ByteaOID,
		types.DateOID, types.TimestampOID, types.TimestampTZOID, types.BoolOID:
		return true
	}
	return false
}
