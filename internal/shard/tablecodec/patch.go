package tablecodec

import (
	"bytes"
	"slices"
	"unsafe"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Splitter has the rows of some tables written as patches if their large vectors are unchanged. It implements
// storage.Splitter. The store compares bytes, so a definition that is older than a row cannot change its value.
type Splitter map[catalog.StorageID]*Table

func (s Splitter) tableOf(key []byte) *Table {
	if len(key) < UnitPrefixBytes || key[0] != RowTag {
		return nil
	}
	return s[TableOfRowKey(key)]
}

// LargeParts appends the places of a row's large vectors.
func (s Splitter) LargeParts(dst []storage.Extent, key, value []byte) ([]storage.Extent, storage.Layout) {
	t, parts := s.tableOf(key), dst
	if t == nil {
		return dst, 0
	}
	err := types.EachStored(value, summarized(t.Types), func(column, from, to int) {
		if isLargeVector(t.Types[column]) {
			parts = append(parts, storage.Extent{From: from, To: to})
		}
	})
	if err != nil {
		return dst, 0
	}
	return parts, t.layout
}

// Overwrites reports whether a row replaces a value of variable length, such as a text or a document.
func (s Splitter) Overwrites(key, former, value []byte) (overwrites bool) {
	t := s.tableOf(key)
	now := make([]storage.Extent, len(t.Types))
	if types.EachStored(value, t.Types, func(column, from, to int) { now[column] = storage.Extent{From: from, To: to} }) != nil {
		return true
	}
	err := types.EachStored(former, t.Types, func(column, from, to int) {
		if typ := t.Types[column]; types.ColumnKind(typ) == types.KindRecord && !isLargeVector(typ) {
			overwrites = overwrites || !bytes.Equal(former[from:to], value[now[column].From:now[column].To])
		}
	})
	return overwrites || err != nil
}

// KeepsLargeVectors reports whether a row has large vectors, and an update leaves them all as they are.
func (t *Table) KeepsLargeVectors(old, row types.Row) (keeps bool) {
	if t.layout == 0 {
		return false
	}
	for i, typ := range t.Types {
		if !isLargeVector(typ) || old[i].IsNull() && row[i].IsNull() {
			continue
		}
		if keeps = !old[i].IsNull() && !row[i].IsNull() && sameBits(old[i].AsVector(), row[i].AsVector()); !keeps {
			return false
		}
	}
	return keeps
}

// KeepsVector reports whether an update leaves a row in a vector index, with the same vector or still without one.
func (x *Index) KeepsVector(old, row types.Row) bool {
	before, was, err := x.VectorOf(old)
	if err != nil || !was {
		return false
	}
	if x.Keys[0].Column == 0 { // an expression may reuse its result
		before = slices.Clone(before)
	}
	after, is, err := x.VectorOf(row)
	return err == nil && is && sameBits(before, after)
}

// KeepsStoredVector is KeepsVector for two stored versions of a row, which may be summaries. patched says that the second
// is a patch, and so has the large vectors of the first. If it cannot tell, it returns false.
func (t *Table) KeepsStoredVector(x *Index, former, value []byte, patched bool) bool {
	old, failed := t.DecodeInPlace(former, nil)
	row, err := t.DecodeInPlace(value, nil)
	if failed != nil || err != nil {
		return false
	}
	switch column := int(x.Keys[0].Column) - 1; {
	case x.Reads == nil: // an expression or a predicate may use any column
		return !t.IsSummary(old) && !t.IsSummary(row) && x.KeepsVector(old, row)
	case !t.Omits(old, column) && !t.Omits(row, column):
		return x.KeepsVector(old, row)
	}
	for i, typ := range t.Types {
		if isLargeVector(typ) && old[i].IsNull() != row[i].IsNull() { // a patch may give a vector to another column
			return false
		}
	}
	return patched
}

// sameBits tells 0 from -0, unlike a comparison of the numbers.
func sameBits(a, b []float32) bool {
	raw := func(v []float32) []byte { return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(v))), 4*len(v)) }
	return bytes.Equal(raw(a), raw(b))
}
