package tablecodec

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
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
		if !ir.KeyPreserves(t.Types[k.Column-1]) {
			return false
		}
		left[k.Column-1] = false
	}
	return !slices.Contains(left, true)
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

// DecodeEntry sets the columns of row that need marks, from an entry of a B-tree that has them all.
func (t *Table) DecodeEntry(row types.Row, x *Index, entry []byte, need []bool) (err error) {
	rest := entry[IndexPrefixBytes:]
	read := func(k catalog.IndexKey, typ types.Type) {
		if k.Column != 0 && need[k.Column-1] {
			row[k.Column-1], rest, err = types.DecodeKey(rest, typ, k.Desc)
		} else {
			rest, err = types.SkipKey(rest, typ, k.Desc)
		}
	}
	for i, k := range x.Keys {
		if read(k, x.types[i]); err != nil {
			return err
		}
	}
	rest = rest[min(len(rest), UnitPrefixBytes-IndexPrefixBytes):]
	keys := t.Rel.PrimaryKey.Keys
	for len(keys) > 0 && !need[keys[len(keys)-1].Column-1] { // nothing follows them, so they need no skipping
		keys = keys[:len(keys)-1]
	}
	for _, k := range keys {
		if read(k, t.Types[k.Column-1]); err != nil {
			return err
		}
	}
	return nil
}
