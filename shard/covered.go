package shard

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// covers tells whether a vector index has all of these columns of a row: its entries lie by the
// primary key, and it keeps the vectors in memory while there is room. A search that wants nothing
// else, as for the ids of the nearest rows, need not read them.
func (x *index) covers(t *table, need []bool) bool {
	left := slices.Clone(need)
	for _, k := range t.rel.PrimaryKey.Keys {
		if !readFromKey(t.types[k.Column-1]) {
			return false
		}
		left[k.Column-1] = false
	}
	if column := x.Keys[0].Column; column != 0 {
		left[column-1] = false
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

// rowOf gives the columns that an index covers, of what follows the prefix of an entry's key and of
// the vector.
func (x *index) rowOf(t *table, key string, vector []float32) (row types.Row, err error) {
	row = make(types.Row, len(t.types))
	rest := []byte(key[unitPrefixBytes-indexPrefixBytes:])
	for _, k := range t.rel.PrimaryKey.Keys {
		if row[k.Column-1], rest, err = types.DecodeKey(rest, t.types[k.Column-1], k.Desc); err != nil {
			return nil, err
		}
	}
	if column := x.Keys[0].Column; column != 0 {
		row[column-1] = types.Vector(vector)
	}
	return row, nil
}
