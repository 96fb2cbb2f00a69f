package shard

import (
	"encoding/binary"
	"slices"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// The parts of a large transaction are packed, which package storage calls staged: each node stores a part as
// one value instead of as intents, and writes its keys only once, when the transaction has committed. See
// docs/internals/storage.md.

// afterRows is the first key after all rows and index entries, and before the locks of tables and unique
// values. Those locks go into parts that are not packed, and so are resolved last: a new primary then has the
// locks for as long as any packed part is unresolved.
var afterRows = []byte{tablecodec.RowTag + 1}

// partPacker chooses which parts of a large transaction are packed into one value instead of written as
// intents.
type partPacker struct {
	// vectors are the storage ids of tables with a vector index or large vectors, and of their indexes.
	// A vector index follows intents, and an intent's out-of-line value is written only once anyway.
	vectors map[catalog.StorageID]bool
}

func newPartPacker(cat *catalog.Catalog) partPacker {
	s := partPacker{vectors: map[catalog.StorageID]bool{}}
	for rel := range cat.Relations() {
		if !slices.ContainsFunc(rel.Indexes, (*catalog.Index).IsVector) && !tablecodec.HasLargeVectors(rel) {
			continue
		}
		s.vectors[rel.StorageID()] = true
		for _, x := range rel.StoredIndexes() {
			s.vectors[x.StorageID()] = true
		}
	}
	return s
}

// canPack reports whether a part can be packed: it has at least one
// write, but none in s.vectors or at or after afterRows.
func (s partPacker) canPack(part *storage.Batch) (writes bool) {
	for op := range part.Ops() {
		if op.Kind == storage.OpLock {
			continue
		}
		stored := len(op.Key) >= tablecodec.IndexPrefixBytes && (op.Key[0] == tablecodec.RowTag || op.Key[0] == tablecodec.IndexTag)
		if op.Kind == storage.OpPatch {
			return false
		}
		if stored && s.vectors[catalog.StorageID(binary.BigEndian.Uint32(op.Key[1:]))] || string(op.Key) >= string(afterRows) {
			return false
		}
		writes = true
	}
	return writes
}
