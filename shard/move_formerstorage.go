package shard

import (
	"bytes"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Former storage is that of a dropped table, or the storage that a table had before a TRUNCATE or a change of
// its placement. Pins and older snapshots still read it.

// eachRelationVersion calls f with the committed versions of tables' definitions above a timestamp,
// the newest of each first. With former it includes those that were current at that timestamp, and leaves out
// those that are current now, which saves parsing the whole catalog.
func eachRelationVersion(store *storage.Store, above hlc.Timestamp, former bool, f func(rel *catalog.Relation)) error {
	lo := []byte{tablecodec.CatalogTag, catalog.RelationKey(0)[0]}
	it := store.Versions(storage.Export{Lo: lo, Hi: tablecodec.PrefixEnd(lo), Above: above, Base: former})
	defer it.Close()
	var key []byte
	for it.Next() {
		v := it.Version()
		current := !bytes.Equal(v.Key, key)
		if key = append(key[:0], v.Key...); !v.Tombstone && (!former || !current) {
			rel, err := catalog.ParseRelation(v.Key[1:], v.Value)
			if err != nil {
				return err
			}
			if rel != nil && rel.Kind == catalog.KindTable {
				f(rel)
			}
		}
	}
	return it.Err()
}

// formerTables returns the last definition of each former storage that somebody may still read. It
// leaves out dropped tables unless there is a pin.
func formerTables(s *Shard) (out []*catalog.Relation, err error) {
	state, err := pinState(s)
	cat := s.Catalog()
	if err != nil || cat == nil {
		return nil, err
	}
	seen := map[catalog.StorageID]bool{}
	err = eachRelationVersion(s.store(), s.store().Horizon(), true, func(rel *catalog.Relation) {
		id := rel.StorageID()
		if !seen[id] && cat.Released(id) && (len(state.Pins) > 0 || !cat.Dropped(rel.OID)) {
			seen[id], out = true, append(out, rel)
		}
	})
	if errors.Is(err, storage.ErrTooOld) { // the horizon advanced while the iterator was opened
		return formerTables(s)
	}
	return out, err
}

// tableStoredUnder returns the table whose rows are stored under a storage id, and the catalog that defines it.
// That is newest, with released 0, if the table still uses the id. Otherwise it is the last of catalogs, which must
// be in ascending order, in which the table used the id, and released is the version of the catalog after it. rel
// is nil if the table was dropped, or no catalog has the id.
func tableStoredUnder(newest *catalog.Catalog, catalogs []*catalog.Catalog, id catalog.StorageID) (_ *catalog.Catalog, rel *catalog.Relation, released hlc.Timestamp) {
	if rel, ok := newest.ByStorage(id); ok {
		return newest, rel, 0
	}
	for _, cat := range slices.Backward(catalogs) {
		if rel, ok := cat.ByStorage(id); ok && !newest.Dropped(rel.OID) {
			return cat, rel, released
		}
		released = hlc.Timestamp(cat.Version())
	}
	return nil, nil, 0
}

// tableOIDs maps the storage ids that have rows in a window of changes to the OIDs of user tables. A storage
// id belongs to at most one user table, though a hidden table may have it before or after.
type tableOIDs struct {
	start *catalog.Catalog                // the catalog at the beginning of the window
	later map[catalog.StorageID]types.OID // storage ids that definitions have assigned since
}

func newTableOIDs(store *storage.Store, start, newest *catalog.Catalog, after hlc.Timestamp) (tableOIDs, error) {
	t := tableOIDs{start, map[catalog.StorageID]types.OID{}}
	if hlc.Timestamp(newest.Version()) <= after {
		return t, nil
	}
	return t, eachRelationVersion(store, after, false, func(rel *catalog.Relation) {
		if !rel.Hidden {
			t.later[rel.StorageID()] = rel.OID
		}
	})
}

// of returns the OID of the user table with a storage id, or 0 if there is none.
func (t tableOIDs) of(id catalog.StorageID) types.OID {
	if rel, ok := t.start.ByStorage(id); ok && !rel.Hidden {
		return rel.OID
	}
	return t.later[id]
}
