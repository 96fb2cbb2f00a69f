package shard

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/heliosdb/helios/internal/shard/purge"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// retiredPrefixes returns the key prefixes that a step of a definition abandons permanently, and whose keys
// therefore need no tombstones. It returns none if the storage stays in use.
func retiredPrefixes(before, after *catalog.Catalog, f ddl.Fill) [][]byte {
	switch f.Kind {
	case ddl.DropTable, ddl.FillEmpty:
		if rel, ok := before.ByOID(f.Table); ok && after.Released(rel.StorageID()) && (f.Kind == ddl.FillEmpty || after.Dropped(rel.OID)) {
			return storedPrefixes(rel)
		}
	case ddl.DropIndex:
		if index, ok := before.ByOID(f.Index); ok {
			if now, rebuilt := after.ByOID(f.Index); !rebuilt || now.StorageID() != index.StorageID() {
				return [][]byte{tablecodec.IndexPrefix(index.StorageID())}
			}
		}
	}
	return nil
}

// retire writes a purge marker for each prefix, so that the keys under it are removed in the background.
func retire(tx *txn.Tx, prefixes [][]byte) error {
	for _, prefix := range prefixes {
		if err := tx.Put(purge.MarkerKey(prefix), nil); err != nil {
			return err
		}
	}
	return nil
}

// releasedIn returns a predicate that reports whether a key prefix is unused by every table and index of cat,
// and of any later catalog.
func releasedIn(cat *catalog.Catalog) func(purge.Prefix) bool {
	used := sync.OnceValue(func() map[purge.Prefix]bool {
		used := map[purge.Prefix]bool{}
		for rel := range cat.Relations() {
			if rel.Kind == catalog.KindTable {
				for _, prefix := range storedPrefixes(rel) {
					used[purge.Prefix(prefix)] = true
				}
			}
		}
		return used
	})
	return func(prefix purge.Prefix) bool {
		return cat.Given(types.OID(binary.BigEndian.Uint32(prefix[1:]))) && !used()[prefix]
	}
}

// requireEntries returns 40001 for a read through an index that has been dropped or rebuilt since the
// snapshot, if units have arrived since then. A move writes entries only for the newest indexes.
func requireEntries(s *source, t *table, x *catalog.Index, units *ownedSet) error {
	if s.r.chosen && s.t.fixed == 0 || s.t.draft != nil {
		return nil
	}
	now, ok := s.e.Catalog().ByStorage(t.Rel.StorageID())
	if !ok || now == t.Rel || slices.ContainsFunc(now.StoredIndexes(), func(y *catalog.Index) bool { return y.StorageID() == x.StorageID() }) {
		return nil
	}
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	if slices.ContainsFunc(units.list, func(n uint32) bool { return s.e.mu.units.state[t.Unit(n)].Since > s.r.at }) {
		return types.Errorf("40001", "could not serialize access: index %q was replaced, and rows have moved since the snapshot", x.Name).
			WithHint("Run the transaction again.")
	}
	return nil
}
