package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// An outdated index is rebuilt in place, by two passes of an online backfill. The first adds the entries that rows lack,
// and the second deletes those that no row has. No query reads the index meanwhile, and writers store only current
// entries, so a rebuild that is interrupted can simply begin again.

// rebuildWait bounds each wait for other transactions, so that a forgotten one does not hold up the indexes of other tables.
const rebuildWait = time.Minute

var errOpenTransaction = types.Errorf("55P03", "an open transaction has written or locked rows of the table")

// RebuildOutdated makes the entries of an outdated index current while others write, and puts the index into use. It
// returns 23505 if rows share a unique key. The shard must be the whole cluster.
func RebuildOutdated(ctx context.Context, e *Engine, info *session.Info, index types.OID) error {
	part := func(t *Tx, from []byte) ([]byte, error) { return rebuildPart(ctx, t, index, from) }
	return runBackfill(ctx, e, info, part, func(t *Tx) error { return markRebuilt(ctx, t, index) })
}

// rebuildPart is Tx.backfillPart for an outdated index. from is the key of a row, or of an entry in the second pass,
// possibly as a blockedKey.
func rebuildPart(ctx context.Context, t *Tx, index types.OID, from []byte) ([]byte, error) {
	if len(from) == 0 { // a transaction that an earlier release has prepared can still commit outdated entries
		return []byte{tablecodec.RowTag}, awaitWriters(ctx, t.e, index)
	}
	from, blockedSince := cutBlockedKey(from)
	if time.Since(blockedSince) > rebuildWait {
		return nil, errOpenTransaction
	}
	ofRows := bytes.HasPrefix(from, []byte{tablecodec.RowTag})
	pass := func(_ context.Context, s *source, tb *table, _ types.OID) ([]byte, backfillStep, error) {
		r := indexRebuild{s, tb, tb.Index(index)}
		switch {
		case r.x == nil || r.x.IsVector() || !r.x.Outdated:
			return nil, nil, nil
		case ofRows:
			return tablecodec.TablePrefix(tb.Rel.StorageID()), r.addMissing, nil
		}
		return tablecodec.IndexPrefix(r.x.StorageID()), r.deleteIfStale, nil
	}
	next, err := t.backfillPart(ctx, index, from, pass)
	switch {
	case ofRows && next == nil:
		next = []byte{tablecodec.IndexTag}
	case bytes.Equal(next, from):
		next = blockedKey(from, blockedSince)
	}
	return next, err
}

func awaitWriters(ctx context.Context, e *Engine, index types.OID) error {
	rel, err := e.awaitIndexedTable(ctx, index)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, rebuildWait, errOpenTransaction)
	defer cancel()
	return e.WaitWriters(ctx, rel.OID)
}

const blockedTag, blockedHeaderBytes = 'b', 9

// blockedKey adds to a key since when another transaction's lock has kept the rebuild there. The caller passes it
// back, so the shard needs no state between two parts.
func blockedKey(key []byte, since time.Time) []byte {
	header := binary.BigEndian.AppendUint64([]byte{blockedTag}, uint64(since.UnixMilli()))
	return append(header, key...)
}

// cutBlockedKey undoes blockedKey. Any other key has not been blocked before now.
func cutBlockedKey(from []byte) (key []byte, since time.Time) {
	if from[0] != blockedTag || len(from) < blockedHeaderBytes {
		return from, time.Now()
	}
	return from[blockedHeaderBytes:], time.UnixMilli(int64(binary.BigEndian.Uint64(from[1:])))
}

// indexRebuild has the steps of the two passes. They lock only the rows whose entries are wrong.
type indexRebuild struct {
	s *source
	t *table
	x *tablecodec.Index
}

// addMissing writes the entries of a row unless it has them all, and its unique value alone.
func (r indexRebuild) addMissing(ctx context.Context, key []byte) (free bool, err error) {
	entries, err := r.entriesOf(key)
	if err != nil {
		return r.s.backfillRow(ctx, r.t, r.x, key) // which knows the errors that do not count
	}
	for _, e := range entries {
		value, there, err := r.s.t.tx.Newest(e.Key)
		if err != nil {
			return false, err
		}
		if !there || !bytes.Equal(value, e.Value) || r.mayBeShared(e) {
			return r.s.backfillRow(ctx, r.t, r.x, key)
		}
	}
	return true, nil
}

// mayBeShared reports whether another row may have an entry's unique value, as after a reshard, which computes entries
// without a check. backfillRow decides under locks, and meets any error again.
func (r indexRebuild) mayBeShared(e tablecodec.Entry) bool {
	if !e.Distinct() {
		return false
	}
	other, err := r.s.findValueHolder(r.t, e, nil, refusePrepared)
	return other != nil || err != nil
}

// deleteIfStale deletes an entry unless the newest version of its row has it.
func (r indexRebuild) deleteIfStale(ctx context.Context, entry []byte) (free bool, err error) {
	key, err := r.rowKeyOf(entry)
	if err != nil {
		return false, err
	}
	if !r.s.e.ownsUnit(r.t, tablecodec.UnitOfRowKey(key)) { // a deletion could hide a version that is still arriving
		return true, nil
	}
	if current, err := r.hasEntry(key, entry); current || err != nil {
		return true, err
	}
	if _, free, err := r.s.tryLockRow(ctx, r.t, key, r.x.Summaries); !free || err != nil {
		return false, err
	}
	if current, err := r.hasEntry(key, entry); current || err != nil {
		return true, err
	}
	return true, r.s.t.tx.Delete(entry)
}

func (r indexRebuild) rowKeyOf(entry []byte) ([]byte, error) {
	if !r.x.Inverted {
		key, _, err := r.x.RowKeyOf(r.t.Rel.StorageID(), entry)
		return key, err
	}
	key := append(tablecodec.TablePrefix(r.t.Rel.StorageID()), tablecodec.PostingRow(entry)...)
	if len(key) < tablecodec.UnitPrefixBytes {
		return nil, types.Errorf("XX001", "index %q has a damaged entry", r.x.Name)
	}
	return key, nil
}

func (r indexRebuild) hasEntry(key, entry []byte) (bool, error) {
	entries, err := r.entriesOf(key)
	return slices.ContainsFunc(entries, func(e tablecodec.Entry) bool { return bytes.Equal(e.Key, entry) }), err
}

// entriesOf returns the entries that the newest version of a row should have.
func (r indexRebuild) entriesOf(key []byte) ([]tablecodec.Entry, error) {
	value, exists, err := r.s.t.tx.NewestSummary(key, r.x.Summaries)
	if err != nil || !exists {
		return nil, err
	}
	row, err := r.t.Decode(value, nil)
	if err != nil {
		return nil, err
	}
	return r.t.AppendEntries(nil, r.x, tablecodec.UnitOfRowKey(key), row)
}

// markRebuilt records in the catalog that an index has only current entries. A vector index gets empty storage
// instead, which each shard fills in the background like that of a new one.
func markRebuilt(ctx context.Context, t *Tx, index types.OID) error {
	if !t.e.seesWholeCluster(t.o.Info) {
		return errNeedsRouter("rebuilding an index")
	}
	if err := t.lockCatalog(ctx); err != nil {
		return err
	}
	before := t.Catalog()
	rel, old, ok := before.TableOfIndex(index)
	if !ok {
		return errIndexDropped
	}
	if old.FixedRounding {
		return nil
	}
	t.e.unindexed.forget(old.StorageID())
	change, next := ddl.Change{Edit: catalog.NewEdit(before)}, rel.Clone()
	x, _ := next.IndexByOID(index)
	x.FixedRounding = true
	if x.IsVector() {
		x.Storage = catalog.StorageID(change.Edit.NextOID())
		change.Fills = []ddl.Fill{{Kind: ddl.DropIndex, Table: rel.OID, Index: index, Online: true}}
	}
	if err := change.Edit.ReplaceRelation(next); err != nil {
		return err
	}
	return t.alter(ctx, before, change)
}

// outdatedFunctions returns the SQL functions with which a router enforces and rebuilds an outdated index.
func outdatedFunctions() []*builtin.Func {
	oid, raw := types.OIDOID, types.ByteaOID
	return []*builtin.Func{
		txFunction("may_have_keys", types.BoolOID, []types.OID{oid, types.ArrayOf(raw)}, mayHaveKeys),
		txFunction("rebuild_index", raw, []types.OID{oid, raw}, func(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
			next, err := rebuildPart(ctx, t, types.OID(a[0].AsInt()), a[1].AsBytes())
			return types.Bytes(next), err
		}),
		txFunction("mark_rebuilt", types.VoidOID, []types.OID{oid}, func(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
			return types.Text(""), markRebuilt(ctx, t, types.OID(a[0].AsInt()))
		}),
	}
}
