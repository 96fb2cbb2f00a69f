package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
)

// An update that leaves a row's vectors as they are neither logs nor codes them again. See docs/internals/storage.md.

// patches turns such updates into patches when their transaction is logged. Until then the transaction holds whole
// rows, unless a summaryUpdate has written them. The zero value has noted none.
type patches struct{ tables tablecodec.Splitter }

// note records that a statement updates a row of t from old to row.
func (p *patches) note(s *source, t *table, old, row types.Row) {
	// A shard that joins may be sent a reference table's rows again, whole, which would end a reference without a lock.
	if p.tables[t.Rel.StorageID()] == t.Table || !t.Placer.Spread() || !t.KeepsLargeVectors(old, row) {
		return
	}
	if p.tables == nil {
		p.tables = tablecodec.Splitter{}
	}
	p.tables[t.Rel.StorageID()] = t.Table
}

// of returns a batch of the transaction's writes as it is to be logged. The row locks keep the anchors, and
// mayCommit refuses the batch if one of its units has been away, since a move copies no anchors.
func (p *patches) of(store *storage.Store, b *storage.Batch) *storage.Batch {
	if p.tables == nil {
		return b
	}
	if patched, err := store.Patched(b, p.tables); err == nil { // whole rows are right too
		return patched
	}
	return b
}

// replaceVectorEntry writes the entry of a vector index for the new version of a row. If the vector is unchanged, it
// renews the entry that the row has.
func replaceVectorEntry(ctx context.Context, s *source, t *table, key []byte, e tablecodec.Entry, old, row types.Row) error {
	if e.Index.KeepsVector(old, row) {
		takes := func(entry []byte) bool { return s.e.vectors.Takes(e.Index, entry) }
		if done, err := s.t.tx.Renew(e.Key, s.r.at, takes); done || err != nil {
			return err
		}
	}
	row, err := s.withVectors(t, key, row)
	if err != nil {
		return err
	}
	return s.putEntry(ctx, e, row)
}
