package catalogcache

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Write lists the catalog rows that one commit has changed. LoadLocked takes an empty Write for an
// unknown change, and reads all rows.
type Write struct {
	keys [][]byte // of the store: rows of the catalog, and possibly MarkKey
}

// Empty reports whether the write lists no row.
func (w Write) Empty() bool { return len(w.keys) == 0 }

// WriteOfKeys collects the catalog's keys among those of a commit.
func WriteOfKeys(keys [][]byte) (w Write) {
	for _, key := range keys {
		if isCatalogKey(key) {
			w.keys = append(w.keys, slices.Clone(key))
		}
	}
	return w
}

// WriteOf returns what a batch does to the catalog. Versions that are copied from another shard keep
// their own commit times, so they count as an unknown change.
func WriteOf(b *storage.Batch) (w Write, touched bool) {
	for op := range b.Ops() {
		switch {
		case !Touches(op):
		case op.Kind == storage.OpVersion:
			return Write{}, true
		default:
			w.keys = append(w.keys, slices.Clone(op.Key))
		}
	}
	return w, !w.Empty()
}

// Touches reports whether an operation changes a row of the catalog or its mark.
func Touches(op storage.Op) bool {
	switch op.Kind {
	case storage.OpPut, storage.OpDelete, storage.OpVersion:
		return isCatalogKey(op.Key)
	}
	return false
}

func isCatalogKey(key []byte) bool {
	return len(key) > 0 && (key[0] == tablecodec.CatalogTag || bytes.Equal(key, MarkKey))
}

// apply returns the catalog of a snapshot, whose mark has this version, by reading only the rows
// that were written. It returns nil if the write is unknown, or does not directly follow old; the
// caller then reads all rows, which also reports whatever is damaged.
func (c *Cache) apply(w Write, old *catalog.Catalog, sn *storage.Snapshot, version hlc.Timestamp) *catalog.Catalog {
	if w.Empty() {
		return nil
	}
	if uint64(version) != old.Version() {
		earlier := c.snapshot(version - 1)
		defer earlier.Close()
		mark, _, err := earlier.Get(MarkKey)
		if err != nil || !w.HasMark() || uint64(mark.Time) != old.Version() {
			return nil
		}
	}
	var changes []catalog.Change
	slices.SortFunc(w.keys, slices.Compare)
	for _, key := range slices.CompactFunc(w.keys, slices.Equal) {
		if key[0] != tablecodec.CatalogTag {
			continue
		}
		row, found, err := sn.Get(key)
		if err != nil {
			return nil
		}
		change := catalog.Change{Key: key[1:]}
		if found {
			change.Value = slices.Clone(row.Value)
		}
		changes = append(changes, change)
	}
	next, _ := old.Apply(uint64(version), changes) // nil after an error
	return next
}

// touchesVectorIndex reports whether the write concerns a table that has a vector index in one of
// two catalogs. An unknown write may.
func (w Write) touchesVectorIndex(old, next *catalog.Catalog) bool {
	for _, key := range w.keys {
		if !catalog.IsRelation(key[1:]) {
			continue
		}
		oid := types.OID(binary.BigEndian.Uint32(key[2:]))
		for _, cat := range []*catalog.Catalog{old, next} {
			if rel, ok := cat.ByOID(oid); ok && slices.ContainsFunc(rel.Indexes, (*catalog.Index).IsVector) {
				return true
			}
		}
	}
	return w.Empty()
}
