package tablecodec

import (
	"encoding/binary"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// The first byte of a storage key tells its kind. docs/format/keys.md specifies the layouts:
//
//	'c' relative catalog key                               a catalog row
//	'i' storage id u32, key columns, unit u32, primary key  an index entry
//	'r' storage id u32, unit u32, primary key               a row
//
// Integers are big-endian and columns use the order-preserving encoding of package types, so that
// byte order is key order.
const (
	CatalogTag = 'c'
	IndexTag   = 'i'
	RowTag     = 'r'
)

// The lengths of the fixed parts of keys.
const (
	IndexPrefixBytes = 5 // of IndexPrefix, and of TablePrefix
	UnitPrefixBytes  = 9 // of UnitPrefix
)

// TablePrefix returns the prefix of all row keys of a table.
func TablePrefix(table catalog.StorageID) []byte {
	return binary.BigEndian.AppendUint32([]byte{RowTag}, uint32(table))
}

// UnitPrefix returns the prefix of the keys of a table's rows in one unit.
func UnitPrefix(table catalog.StorageID, unit uint32) []byte {
	return binary.BigEndian.AppendUint32(TablePrefix(table), unit)
}

// PutUnitPrefix overwrites the first UnitPrefixBytes of key, so that a caller can probe several
// units with one buffer.
func PutUnitPrefix(key []byte, table catalog.StorageID, unit uint32) {
	key[0] = RowTag
	binary.BigEndian.PutUint32(key[1:], uint32(table))
	binary.BigEndian.PutUint32(key[5:], unit)
}

// UnitRange returns the half-open key range of a table's rows in one unit.
func UnitRange(table catalog.StorageID, u placement.Unit) (lo, hi []byte) {
	lo = UnitPrefix(table, u.N)
	return lo, PrefixEnd(lo)
}

// PrefixEnd returns the smallest key above all keys that begin with prefix, or nil if there is none.
func PrefixEnd(prefix []byte) []byte { return exec.PrefixEnd(prefix) }

// RowKey returns the key of a row in a unit.
func RowKey(rel *catalog.Relation, unit uint32, row types.Row) []byte {
	const usualBytes = 24
	return AppendRowKey(make([]byte, 0, usualBytes), rel, unit, row)
}

// AppendRowKey appends the key of a row in a unit to dst.
func AppendRowKey(dst []byte, rel *catalog.Relation, unit uint32, row types.Row) []byte {
	at := len(dst)
	dst = append(dst, make([]byte, UnitPrefixBytes)...)
	PutUnitPrefix(dst[at:], rel.StorageID(), unit)
	return AppendPrimaryKey(dst, rel, row)
}

// AppendPrimaryKey appends the primary key columns of a row to dst.
func AppendPrimaryKey(dst []byte, rel *catalog.Relation, row types.Row) []byte {
	for _, k := range rel.PrimaryKey.Keys {
		dst = types.AppendKey(dst, row[k.Column-1], k.Desc, k.NullsFirst)
	}
	return dst
}

// UnitOfRowKey returns the unit in a row key.
func UnitOfRowKey(key []byte) uint32 { return binary.BigEndian.Uint32(key[5:9]) }

// TableOfRowKey returns the table in a row key.
func TableOfRowKey(key []byte) catalog.StorageID {
	return catalog.StorageID(binary.BigEndian.Uint32(key[1:5]))
}

// IndexPrefix returns the prefix of all entry keys of an index.
func IndexPrefix(index catalog.StorageID) []byte {
	return binary.BigEndian.AppendUint32([]byte{IndexTag}, uint32(index))
}

// IndexOfKey returns the index that a key belongs to, or false if it is not an index entry's key.
func IndexOfKey(key []byte) (catalog.StorageID, bool) {
	if len(key) < IndexPrefixBytes || key[0] != IndexTag {
		return 0, false
	}
	return catalog.StorageID(binary.BigEndian.Uint32(key[1:])), true
}

// TableLock returns the lock key of a table. Writers share the lock; DDL takes it exclusively.
func TableLock(table catalog.StorageID) []byte { return append([]byte{'t'}, TablePrefix(table)[1:]...) }

// TableOfLock is the inverse of TableLock. It returns false for any other lock key.
func TableOfLock(key []byte) (catalog.StorageID, bool) {
	if len(key) != 5 || key[0] != 't' {
		return 0, false
	}
	return TableOfRowKey(key), true
}
