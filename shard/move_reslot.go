package shard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Limits of one transaction of reslot.
var (
	reslotRows  = threshold.Of("shard.reslotRows", 4096, 8, 128)
	reslotBytes = 4 * batchBytes
)

// reslot implements helios.reslot(), which returns the number of slots.
//
// A standalone server keeps all rows of hash-placed and single tables in slot 0. Once it is opened with a
// cluster's number of slots, reslot moves each such row to its proper slot, in transactions of its own. It
// can be repeated after a crash. No client may be connected.
func reslot(ctx context.Context, e *Engine, info *session.Info) error {
	if !e.o.Alone {
		return types.Errorf("55000", "helios.reslot applies only to a standalone server")
	}
	for _, d := range e.Catalog().Databases() {
		if d.Branch != nil {
			return types.Errorf("55000", "the server has the branch %q", d.Name).WithHint("Start it as a standalone server, and drop its branches.")
		}
	}
	err := e.store().Prepared(func(storage.Prepared) error {
		return types.Errorf("55000", "the server has prepared transactions").
			WithHint("Start it as a standalone server, and commit or roll back what pg_prepared_xacts lists.")
	})
	if err != nil {
		return err
	}
	for rel := range e.Catalog().Relations() {
		if !usesSlots(rel) {
			continue
		}
		for from := tablecodec.UnitPrefix(rel.StorageID(), 0); from != nil; {
			tx, err := e.Begin(ctx, session.TxOptions{Info: info, Implicit: true})
			if err != nil {
				return err
			}
			if from, err = reslotSome(ctx, tx.(*Tx), rel, from); err != nil {
				return errors.Join(err, tx.Rollback(ctx))
			}
			if err := tx.Commit(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// usesSlots reports whether the number of slots decides where a relation's rows are stored.
func usesSlots(rel *catalog.Relation) bool {
	p := rel.Placement
	return !rel.Virtual && !p.OneSlot && (p.Strategy == catalog.Hash || p.Strategy == catalog.Single)
}

// deferReslot implements helios.defer_reslot(). It marks large tables as staying in slot 0, so that the
// duration of reslot does not depend on their size. Routers rehash them online when the cluster grows.
func deferReslot(ctx context.Context, t *Tx, _ []types.Value) (types.Value, error) {
	if !t.e.o.Alone || t.e.opts.Slots == 1 {
		return types.Null, types.Errorf("55000", "helios.defer_reslot applies only to a standalone server that is being converted")
	}
	if err := t.lockCatalog(ctx); err != nil {
		return types.Null, err
	}
	s, err := t.newestSource(ctx)
	if err != nil {
		return types.Null, err
	}
	defer s.r.close()
	before := t.Catalog()
	edit := catalog.NewEdit(before)
	groups := map[types.OID][]*catalog.Relation{} // single tables that share a slot must keep doing so
	for rel := range t.e.Catalog().Relations() {  // of all databases
		if home := cmp.Or(rel.Home(), types.OID(rel.StorageID())); usesSlots(rel) {
			groups[home] = append(groups[home], rel)
		}
	}
	for _, tables := range groups {
		large, err := largeInOneSlot(s, tables)
		for i := 0; err == nil && large && i < len(tables); i++ {
			next := tables[i].Clone()
			next.Placement.OneSlot = true
			err = edit.ReplaceRelation(next)
		}
		if err != nil {
			return types.Null, err
		}
	}
	return types.Text(""), t.alter(ctx, before, ddl.Change{Edit: edit})
}

// largeInOneSlot reports whether one of the tables is too large for one transaction of reslot, and none has a
// row that an interrupted reslot has already moved. Such rows come first in a backward scan.
func largeInOneSlot(s *source, tables []*catalog.Relation) (large bool, err error) {
	for _, rel := range tables {
		prefix := tablecodec.TablePrefix(rel.StorageID())
		it := s.view().Scan(prefix, tablecodec.PrefixEnd(prefix), true)
		moved := false
		for n, size := 0, 0; !moved && it.Next(); n++ {
			moved = tablecodec.UnitOfRowKey(it.Row().Key) != 0
			if size += len(it.Row().Value); n == reslotRows || size > reslotBytes {
				large = true
				break
			}
		}
		if err := cmp.Or(it.Err(), it.Close()); err != nil || moved {
			return false, err
		}
	}
	return large, nil
}

// reslotSome moves a batch of rows from slot 0 to their proper slots, starting at key from. It returns the
// key at which to continue, or nil at the end.
func reslotSome(ctx context.Context, t *Tx, rel *catalog.Relation, from []byte) ([]byte, error) {
	tb, err := t.e.table(ctx, t.e.Catalog(), rel)
	if err != nil {
		return nil, err
	}
	if err := t.admitWrite(); err != nil {
		return nil, err
	}
	s, err := t.newestSource(ctx)
	if err != nil {
		return nil, err
	}
	defer s.r.close()
	it := s.view().Scan(from, tablecodec.PrefixEnd(tablecodec.UnitPrefix(rel.StorageID(), 0)), false)
	defer it.Close()
	for n, size := 0, 0; it.Next(); n++ {
		key := slices.Clone(it.Row().Key)
		if size += len(it.Row().Value); n == reslotRows || n > 0 && size > reslotBytes {
			return key, nil
		}
		row, err := tb.Decode(it.Row().Value, nil)
		if err != nil {
			return nil, err
		}
		slot, err := tb.Placer.Row(row)
		if err != nil {
			return nil, err
		}
		if bytes.Equal(key, tablecodec.RowKey(rel, slot.N, row)) {
			continue
		}
		if err := t.tx.Lock(ctx, key, txn.Update, txn.Block, 0); err != nil {
			return nil, err
		}
		if err := s.erase(tb, key); err != nil {
			return nil, err
		}
		if err := s.writeShadowRow(ctx, tb, row, false); err != nil {
			return nil, err
		}
		if err := t.tx.KeepWriteTime(tablecodec.RowKey(rel, slot.N, row), it.Row().Written); err != nil {
			return nil, err
		}
	}
	return nil, it.Err()
}
