package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/wal"
)

// A read at a timestamp waits for the records in flight (appended but not yet applied) at or below it (T3),
// and for the clock's ceiling to reach it (T2). Both normally take one log write. While commits wait for an
// unresponsive standby, the functions here keep a read from waiting for more than it needs.

// readSet holds the relations that a statement reads. An empty one stands for the whole store.
type readSet []*catalog.Relation

// readSetOf returns the relations of a query that only reads their rows and index entries. For any other
// query it returns nil, which stands for the whole store.
func readSetOf(q *plan.Query) readSet {
	if !q.ReadOnly || q.Volatile || slices.ContainsFunc(q.Relations, (*catalog.Relation).Local) {
		return nil
	}
	return q.Relations
}

// awaitConflictingRecords waits until no unapplied record below end could change what reads sees. It first
// waits briefly for all of them, and then only for those that conflict.
func awaitConflictingRecords(ctx context.Context, s *Shard, end wal.LSN, reads readSet) error {
	if end == 0 {
		return s.pipeline.WaitApplied(ctx, end) // returns an error if the shard has failed
	}
	brief, cancel := context.WithTimeoutCause(ctx, commit.Patience, errSlowCommit)
	defer cancel()
	if err := s.pipeline.WaitApplied(brief, end); !errors.Is(err, errSlowCommit) {
		return err
	}
	return s.pipeline.WaitApplied(ctx, reads.lastConflict(s.log, s.Applied(), end))
}

var errSlowCommit = errors.New("records in flight are slow to commit")

// lastConflict returns the end of the last record between from and end that conflicts with the
// reads, 0 if there is none. It returns end if the log cannot be read, as after a change of role.
func (reads readSet) lastConflict(log *wal.Log, from, end wal.LSN) (last wal.LSN) {
	r, err := log.ReadFrom(from)
	if err != nil {
		return end
	}
	defer r.Close()
	for from < end {
		rec, ok, err := r.TryNext()
		if !ok || err != nil {
			return end
		}
		if from = rec.End(); reads.conflicts(rec) {
			last = from
		}
	}
	return last
}

// conflicts reports whether applying a record may change what the reads see. It returns true when in doubt.
func (reads readSet) conflicts(rec wal.Record) bool {
	encoded, err := rec.Payload, error(nil)
	switch rec.Type {
	case wal.TypeHeartbeat, wal.TypeSyncSet, wal.TypeSeqMark:
		return false
	case wal.TypeResolve: // its intents stand in for it (T4)
		return false
	case wal.TypeTxn, wal.TypeDrop:
	case wal.TypePrepare:
		var p record.Prepared
		p, err = record.DecodePrepared(rec.Payload)
		encoded = p.Batch
	case wal.TypeDecision: // a reader that meets its intents waits for it then (T8)
		var d record.Decision
		d, err = record.DecodeDecision(rec.Payload)
		encoded = d.Batch
	default:
		return true
	}
	if err != nil {
		return true
	}
	batch, err := storage.DecodeBatch(encoded)
	if err != nil {
		return true
	}
	for op := range batch.Ops() {
		if reads.dependsOn(op) {
			return true
		}
	}
	return false
}

// dependsOn reports whether op may change a key that the reads depend on.
func (reads readSet) dependsOn(op storage.Op) bool {
	switch {
	case op.Kind == storage.OpPutMeta, op.Kind == storage.OpDeleteMeta, op.Kind == storage.OpLock:
		return false
	case len(reads) == 0, op.Kind == storage.OpDeleteRange:
		return true
	case bytes.HasPrefix(op.Key, []byte{tablecodec.CatalogTag, catalog.StatisticsKey}):
		return false // automatic ANALYZE changes plans, never results
	case bytes.HasPrefix(op.Key, []byte(tablecodec.EventPrefix)):
		return false
	case len(op.Key) < tablecodec.IndexPrefixBytes || op.Key[0] != tablecodec.RowTag && op.Key[0] != tablecodec.IndexTag:
		return true // the catalog
	}
	id := catalog.StorageID(binary.BigEndian.Uint32(op.Key[1:]))
	return slices.ContainsFunc(reads, func(rel *catalog.Relation) bool {
		return rel.StorageID() == id || slices.ContainsFunc(rel.StoredIndexes(), func(x *catalog.Index) bool { return x.StorageID() == id })
	})
}
