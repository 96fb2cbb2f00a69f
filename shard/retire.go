package shard

import (
	"encoding/binary"
	"sync"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/shard/purge"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// retiredPrefixes returns the key prefixes that a step of a definition gives up for good, which need
// no tombstones. It returns none if the storage stays in use, as after REINDEX, or if a node of the
// cluster might not know the markers of package purge.
func retiredPrefixes(before, after *catalog.Catalog, f ddl.Fill, version protocol.Version) [][]byte {
	if version < protocol.Identity {
		return nil
	}
	switch f.Kind {
	case ddl.DropTable:
		if rel, ok := before.ByOID(f.Table); ok && after.Dropped(rel.OID) && after.Released(rel.StorageID()) {
			return storedPrefixes(rel)
		}
	case ddl.DropIndex:
		if index, ok := before.ByOID(f.Index); ok {
			if _, rebuilt := after.ByOID(f.Index); !rebuilt {
				return [][]byte{tablecodec.IndexPrefix(index.StorageID())}
			}
		}
	}
	return nil
}

// releasedIn returns a function that reports whether no table or index of a catalog, or of a later
// one, has a key prefix.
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
		return types.OID(binary.BigEndian.Uint32(prefix[1:])) < cat.NextOID() && !used()[prefix]
	}
}
