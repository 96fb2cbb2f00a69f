package shard

import (
	"cmp"
	"context"
	"encoding/binary"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// diffCursor is a history.Cursor over this shard's rows of one table that were written since a branch point.
// Like window, it first sorts the keys, and then looks up the rows chunk by chunk.
type diffCursor struct {
	e       *Engine
	r       history.Request
	keys    keySorter
	storage catalog.StorageID // the table's storage id at r.Until
}

func openDiff(ctx context.Context, e *Engine, r history.Request) (history.Cursor, error) {
	c := &diffCursor{e: e, r: r, keys: newKeySorter(e.spill, e.opts.TxMemory)}
	if err := c.collect(ctx); err != nil {
		c.Close()
		return nil, historyError(err)
	}
	return c, nil
}

func (c *diffCursor) collect(ctx context.Context) error {
	if err := c.e.syncOwnership(ctx, routedBy(c.r.Ownership)); err != nil {
		return err
	}
	owned, rel, err := (&storedRows{e: c.e, r: c.r}).table(ctx)
	if err != nil {
		return err
	}
	sn := c.e.store().Snapshot(c.r.Until, skipIntents)
	defer sn.Close()
	c.storage = rel.StorageID()
	prefix := tablecodec.TablePrefix(c.storage)
	it := sn.ScanOwn(prefix, tablecodec.PrefixEnd(prefix))
	defer it.Close()
	it.Heed(ctx)
	var key []byte
	for it.Next() && !it.Interrupted() {
		if v := it.Version(); v.Time > c.r.After && reportsUnit(owned, c.r.Common, rel, tablecodec.UnitOfRowKey(v.Key)) {
			key = appendRowItemKey(key[:0], 0, history.KindRow, rel.OID, v.Key)
			if err := c.keys.add(key); err != nil {
				return err
			}
		}
	}
	return cmp.Or(it.Err(), c.keys.finish())
}

// Next implements history.Cursor.
func (c *diffCursor) Next(context.Context) (chunk []byte, more bool, err error) {
	rows, err := c.e.store().Lookup()
	if err != nil {
		return nil, false, historyError(err)
	}
	defer rows.Close()
	if c.r.Until < c.e.store().Horizon() {
		return nil, false, historyError(storage.ErrTooOld)
	}
	if _, err := ownedUnits(c.e, c.r.Ownership); err != nil {
		return nil, false, err
	}
	for c.keys.current() != nil && len(chunk) < windowChunkBytes {
		item := history.Item{Key: c.keys.current()}
		_, primaryKey, unit := item.Row()
		key := append(tablecodec.UnitPrefix(c.storage, unit), primaryKey...)
		v, _, err := rows.At(key, c.r.Until)
		if err != nil {
			return nil, false, err
		}
		item.New = append(binary.BigEndian.AppendUint64(nil, uint64(v.WriteTime)), v.Value...)
		if v, _, err = rows.At(key, c.r.After); len(v.Value) > 0 {
			item.Old = v.Value
		}
		chunk = history.AppendItem(chunk, item)
		if err := cmp.Or(err, c.keys.advance()); err != nil {
			return nil, false, err
		}
	}
	return chunk, c.keys.current() != nil, nil
}

// Close implements history.Cursor.
func (c *diffCursor) Close() { c.keys.close() }
