package shard

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// storedRows is a history.Cursor over this shard's rows of one table at a timestamp.
type storedRows struct {
	e *Engine
	r history.Request // Start advances with each chunk
}

// Next implements history.Cursor.
func (c *storedRows) Next(ctx context.Context) (chunk []byte, more bool, err error) {
	chunk, more, err = c.fill(ctx)
	return chunk, more, historyError(err)
}

func (c *storedRows) fill(ctx context.Context) (chunk []byte, more bool, err error) {
	if err := c.e.syncOwnership(ctx, routedBy(c.r.Ownership)); err != nil {
		return nil, false, err
	}
	if err := c.e.pipeline.Serving(); err != nil {
		return nil, false, err
	}
	r, err := c.e.openPrimarySnapshot(ctx, c.r.Until, &restartState{}, true)
	if err != nil {
		return nil, false, err
	}
	defer r.close()
	_, rel, err := c.table(ctx)
	if err != nil {
		return nil, false, err
	}
	prefix := tablecodec.TablePrefix(rel.StorageID())
	it := r.snap.Scan(slices.Concat(prefix, c.r.Start), tablecodec.PrefixEnd(tablecodec.UnitPrefix(rel.StorageID(), c.r.LastUnit)), false)
	defer it.Close()
	owned, err := ownedUnits(c.e, c.r.Ownership)
	if err != nil {
		return nil, false, err
	}
	var key []byte
	for n := 0; it.Next(); n++ {
		v := it.Version()
		if len(chunk) >= windowChunkBytes || n == windowChunkKeys {
			c.r.Start = bytes.Clone(v.Key[len(prefix):])
			return chunk, true, nil
		}
		if reportsUnit(owned, c.r.Common, rel, tablecodec.UnitOfRowKey(v.Key)) {
			key = append(history.AppendHead(key[:0], 0, history.KindStored), v.Key[len(prefix):]...)
			chunk = history.AppendItem(chunk, history.Item{Key: key, New: v.Value})
		}
	}
	return chunk, false, it.Err()
}

// table returns the shard's units, and the table as it was at the requested timestamp.
func (c *storedRows) table(ctx context.Context) (unitSet, *catalog.Relation, error) {
	owned, err := ownedUnits(c.e, c.r.Ownership)
	if err != nil {
		return nil, nil, err
	}
	if err := resolveUpTo(ctx, c.e.Shard, c.r.Until, c.r.Until); err != nil { // the catalog may be prepared
		return nil, nil, err
	}
	cat := c.e.catalogs.At(c.r.Until)
	if cat == nil {
		return nil, nil, storage.ErrTooOld
	}
	rel, ok := cat.ByOID(c.r.Table)
	if !ok || rel.Kind != catalog.KindTable || rel.Virtual {
		return nil, nil, types.Errorf("42P01", "table with OID %d does not exist at timestamp %d", c.r.Table, uint64(c.r.Until))
	}
	if now, ok := c.e.Catalog().ByStorage(rel.StorageID()); ok && unitClass(now) != unitClass(rel) {
		err = checkRelocations(c.e.Shard, history.Request{After: c.r.Until, Ownership: c.r.Ownership})
	}
	return owned, rel, err
}

// Close implements history.Cursor.
func (c *storedRows) Close() {}
