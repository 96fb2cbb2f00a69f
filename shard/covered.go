package shard

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// A vector index has some columns of a row: its entries lie by the primary key, and it keeps the
// vectors in memory while there is room. A search that wants nothing else, as for the ids of the
// nearest rows, need not read them.

// beside gives those of some columns that are not the index's vector.
func (x *index) beside(need []bool) []bool {
	left := slices.Clone(need)
	if column := x.Keys[0].Column; column != 0 {
		left[column-1] = false
	}
	return left
}

// keyHas tells whether all of these columns can be read from a row's key.
func (t *table) keyHas(need []bool) bool {
	left := slices.Clone(need)
	for _, k := range t.rel.PrimaryKey.Keys {
		if !readFromKey(t.types[k.Column-1]) {
			return false
		}
		left[k.Column-1] = false
	}
	return !slices.Contains(left, true)
}

// readFromKey tells whether a key has the very value of a type, not just an equal one.
func readFromKey(t types.Type) bool {
	switch t.OID {
	case types.Int2OID, types.Int4OID, types.Int8OID, types.UUIDOID, types.TextOID, types.VarcharOID, types.ByteaOID,
		types.DateOID, types.TimestampOID, types.TimestampTZOID:
		return true
	}
	return false
}

// decodeKey fills in the primary key of a row, from what follows the table's prefix in its key.
func (t *table) decodeKey(row types.Row, key string) (err error) {
	rest := []byte(key[unitPrefixBytes-indexPrefixBytes:])
	for _, k := range t.rel.PrimaryKey.Keys {
		if row[k.Column-1], rest, err = types.DecodeKey(rest, t.types[k.Column-1], k.Desc); err != nil {
			return err
		}
	}
	return nil
}
