package shard

import (
	"context"
	"encoding/binary"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddllock"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// A table has three keys in the lock table, all with PostgreSQL's modes (T28). The first is tablecodec.TableLock,
// which writers lock, as does whoever must keep them out. The other two consist of one of these tags and the
// table's OID.
const (
	// declaredTag marks the lock that LOCK TABLE and definitions take. It is separate from the writers' lock,
	// because many definitions need not wait for writers.
	declaredTag = 'L'
	// gateTag marks the lock that a LOCK TABLE holds to block statements, and that new statements wait for.
	gateTag = 'G'
)

func relationLock(tag byte, table types.OID) []byte {
	return binary.BigEndian.AppendUint32([]byte{tag}, uint32(table))
}

// Lock implements LOCK TABLE. words is the SQL name of the mode.
func (t *Tx) Lock(ctx context.Context, rel *catalog.Relation, words string, noWait bool) error {
	if m := t.c.takeContext(); m.GID != "" {
		t.e.enlist(t, m.GID)
	}
	mode, ok := tablelock.Parse(words)
	if !ok {
		return types.Errorf("22023", "unknown lock mode %q", words)
	}
	t.tx.SetLockTimeout(t.o.Info.LockTimeout())
	wait, alone := txn.Block, !t.tx.Dirty()
	if noWait {
		wait = txn.NoWait
	}
	if err := t.lock(ctx, relationLock(declaredTag, rel.OID), txn.OfTable(mode), wait, 0); err != nil {
		return t.failoverError(err, alone)
	}
	for {
		if err := t.lock(ctx, tablecodec.TableLock(rel.StorageID()), txn.OfTable(mode), wait, 0); err != nil {
			return t.failoverError(err, alone)
		}
		switch now, exists := t.e.Catalog().ByOID(rel.OID); {
		case t.defines(rel):
			return nil
		case !exists:
			return types.Errorf("42P01", "relation %q does not exist", rel.Name)
		case now.StorageID() == rel.StorageID():
			return nil
		default:
			rel = now // the lock goes with the storage, which the last holder has replaced
		}
	}
}

// Gate implements session.Gatekeeper. Depending on action, it holds the table's gate lock for a LOCK TABLE
// that blocks statements, or only waits until a new statement may pass it.
func (t *Tx) Gate(ctx context.Context, table types.OID, mode tablelock.Mode, action tablelock.Action) error {
	key, alone := relationLock(gateTag, table), !t.tx.Dirty()
	switch t.tx.SetLockTimeout(t.o.Info.LockTimeout()); action {
	case tablelock.Hold:
		return t.failoverError(t.lock(ctx, key, txn.OfTable(mode), txn.Block, 0), alone)
	case tablelock.TryHold:
		return t.failoverError(t.lock(ctx, key, txn.OfTable(mode), txn.NoWait, 0), alone)
	}
	err := t.lockUncounted(ctx, string(key), txn.OfTable(mode))
	if err == nil {
		t.e.locks.ReleaseKey(t.tx.ID, string(key))
	}
	return err
}

// gateFunction returns the SQL function helios.table_gate(table, mode, action), which calls Tx.Gate.
func gateFunction() *builtin.Func {
	return function("table_gate", types.VoidOID, []types.OID{types.OIDOID, types.TextOID, types.TextOID}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
		t := c.tx()
		mode, ok := tablelock.Parse(a[1].AsText())
		if t == nil || !ok {
			return types.Null, types.Errorf("22023", "helios.table_gate needs a transaction and a lock mode")
		}
		return types.Text(""), t.Gate(ctx, types.OID(a[0].AsInt()), mode, tablelock.Action(a[2].AsText()))
	})
}

// declareLocks takes a definition's locks, in PostgreSQL's mode, on the relations that it changes.
func (t *Tx) declareLocks(ctx context.Context, stmt sql.Statement, before *catalog.Catalog, edit *catalog.Edit) error {
	mode, locks := ddllock.TableMode(stmt)
	if !locks {
		return nil
	}
	t.defining.mode = mode
	rows, err := edit.Rows()
	for i := 0; i < len(rows) && err == nil; i++ {
		if key := rows[i].Key; catalog.IsRelation(key) {
			if rel, old := before.ByOID(types.OID(binary.BigEndian.Uint32(key[1:]))); old && !rel.Hidden {
				err = t.lockUncounted(ctx, string(relationLock(declaredTag, rel.OID)), txn.OfTable(mode))
			}
		}
	}
	return err
}

// excludeWriters locks out a table's writers, for a definition that works on its rows.
func (t *Tx) excludeWriters(ctx context.Context, cat *catalog.Catalog, table types.OID) error {
	mode := t.defining.mode
	if !mode.BlocksWriters() {
		mode = tablelock.Exclusive
	}
	return t.tx.Lock(ctx, tableLock(cat, table), txn.OfTable(mode), txn.Block, 0)
}
