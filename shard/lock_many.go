package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// isRowOrValueLock reports whether a key is of a kind that a transaction can lock for each row. Many of those
// overflow to files; see txn.Overflow.
func isRowOrValueLock(key string) bool { return key[0] == tablecodec.RowTag || isValueLock(key) }

func isValueLock(key string) bool { return key[0] == 'u' }

// rewritesAlone reports whether t has redefined a table, and no other transaction can lock its rows: either the
// table's storage is not committed yet, or the table's lock is held in a mode that excludes ROW SHARE. t must hold
// the table's lock.
func rewritesAlone(t *Tx, rel *catalog.Relation) bool {
	if !t.defines(rel) {
		return false
	}
	const anyone txn.ID = 0
	_, committed := t.e.Catalog().ByStorage(rel.StorageID())
	return !committed || t.e.locks.HeldByOther(anyone, string(tablecodec.TableLock(rel.StorageID())), txn.OfTable(tablelock.RowShare))
}

// coverTable tries, without waiting, to lock a table exclusively. If that succeeds, the table lock replaces the
// transaction's locks on the table's rows and unique values, which saves taking and logging them. If another
// transaction holds the table, it does nothing and returns nil.
func coverTable(ctx context.Context, t *Tx, rel *catalog.Relation) error {
	all := [][]byte{tablecodec.TablePrefix(rel.StorageID())}
	for _, x := range rel.AllIndexes() {
		all = append(all, append([]byte{'u'}, tablecodec.IndexPrefix(x.StorageID())...))
	}
	if t.tx.Covers(all...) {
		return nil
	}
	alone := tablecodec.TableLock(rel.StorageID())
	err := t.tx.Lock(ctx, alone, txn.Update, txn.NoWait, 0)
	if err == nil {
		t.tx.Cover(alone, all...)
	} else if types.CodeOf(err) != "55P03" {
		return err
	}
	return nil
}
