package shard

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"iter"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/types"
)

// catalogWrite describes what one commit has done to the catalog's rows. The zero value stands
// for an unknown change, after which all rows are read.
type catalogWrite struct {
	keys [][]byte // of the store: rows of the catalog, and possibly catalogMark
}

// catalogKeys collects the keys of the catalog among those of a commit.
func catalogKeys(keys iter.Seq[[]byte]) (w catalogWrite) {
	for key := range keys {
		if isCatalogKey(key) {
			w.keys = append(w.keys, slices.Clone(key))
		}
	}
	return w
}

func isCatalogKey(key []byte) bool {
	return len(key) > 0 && (key[0] == tablecodec.CatalogTag || string(key) == string(catalogMark))
}

// catalogWriteOf returns what a batch does to the catalog. Versions that are copied from another
// shard keep their own commit times, so they count as an unknown change.
func catalogWriteOf(b *storage.Batch) (w catalogWrite, touched bool) {
	for op := range b.Ops() {
		switch {
		case !touchesCatalog(op):
		case op.Kind == storage.OpVersion:
			return catalogWrite{}, true
		default:
			w.keys = append(w.keys, slices.Clone(op.Key))
		}
	}
	return w, len(w.keys) > 0
}

// applyTo returns the catalog of a snapshot, whose mark has this version, by reading only the rows
// that were written. It returns nil if the write is unknown, or does not directly follow old; the
// caller then reads all rows, which also reports whatever is damaged.
func (w catalogWrite) applyTo(old *catalog.Catalog, store *storage.Store, sn *storage.Snapshot, version hlc.Timestamp) *catalog.Catalog {
	if len(w.keys) == 0 {
		return nil
	}
	if uint64(version) != old.Version() {
		earlier := store.Snapshot(version-1, skipIntents)
		defer earlier.Close()
		mark, _, err := earlier.Get(catalogMark)
		marked := slices.ContainsFunc(w.keys, func(key []byte) bool { return key[0] == catalogMark[0] })
		if err != nil || !marked || uint64(mark.Time) != old.Version() {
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
func (w catalogWrite) touchesVectorIndex(old, next *catalog.Catalog) bool {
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
	return len(w.keys) == 0
}

// catalogChanges is helios.catalog_changes(revisions): a catalog.Delta from one of the revisions,
// both as JSON.
func (e *Engine) catalogChanges(_ context.Context, _ *conn, args []types.Value) (types.Value, error) {
	var known []catalog.Revision
	if err := json.Unmarshal([]byte(args[0].AsText()), &known); err != nil {
		return types.Null, types.Errorf("22023", "helios.catalog_changes takes a JSON array of revisions: %w", err)
	}
	delta, err := e.Catalog().Changes(known)
	if err != nil {
		return types.Null, err
	}
	text, err := json.Marshal(delta)
	return types.Text(string(text)), err
}
