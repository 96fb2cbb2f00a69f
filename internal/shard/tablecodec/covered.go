package tablecodec

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// A vector index covers some columns: its entry keys contain the primary key, and it caches the
// vectors within its budget. A search that needs no other column, such as one for the IDs of the
// nearest rows, does not have to read the rows.

// WithoutVector returns a copy of the column set need without the indexed vector column.
func (x *Index) WithoutVector(need []bool) []bool {
	left := slices.Clone(need)
	if column := x.Keys[0].Column; column != 0 {
		left[column-1] = false
	}
	return left
}

// KeyCovers reports whether DecodeKey can supply all columns that need marks.
func (t *Table) KeyCovers(need []bool) bool {
	left := slices.Clone(need)
	for _, k := range t.Rel.PrimaryKey.Keys {
		if !decodableFromKey(t.Types[k.Column-1]) {
			return false
		}
		left[k.Column-1] = false
	}
	return !slices.Contains(left, true)
}

// decodableFromKey reports whether the key encoding of a type preserves the exact value. Others,
// such as numeric, preserve only a value that compares equal.
func decodableFromKey(t types.Type) bool {
	switch t.OID {
	case types.Int2OID, types.Int4OID, types.Int8OID, types.UUIDOID, types.TextOID, types.VarcharOID, types.ByteaOID,
		types.DateOID, types.TimestampOID, types.TimestampTZOID:
		return true
	}
	return false
}

// DecodeKey sets the primary key columns of row. key is a row key without its TablePrefix.
func (t *Table) DecodeKey(row types.Row, key string) (err error) {
	rest := []byte(key[UnitPrefixBytes-IndexPrefixBytes:])
	for _, k := range t.Rel.PrimaryKey.Keys {
		if row[k.Column-1], rest, err = types.DecodeKey(rest, t.Types[k.Column-1], k.Desc); err != nil {
			return err
		}
	}
	return nil
}
