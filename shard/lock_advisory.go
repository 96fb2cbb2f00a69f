package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Advisory locks are kept in the shard's lock table next to row locks, under an ID that stands for the
// holding session. Sessions of routers take theirs on the lowest-numbered shard, over a connection that the
// session keeps for as long as it holds one.

// advisoryOwner records the advisory locks that one session holds.
type advisoryOwner struct {
	id   txn.ID // 0 before its first lock
	term uint32 // of the first lock; all locks are lost when that term ends
	keys map[session.AdvisoryKey]bool
}

// lost reports whether the session held locks in a term that has ended.
func (o *advisoryOwner) lost(term uint32, leading bool) bool {
	return len(o.keys) > 0 && (!leading || o.term != term)
}

// advisoryKey returns the key of an advisory lock in the lock table.
func advisoryKey(k session.AdvisoryKey) string {
	b := []byte{'a', 1}
	if k.Two {
		b[1] = 2
	}
	b = binary.BigEndian.AppendUint32(b, k.Class)
	b = binary.BigEndian.AppendUint32(b, k.Object)
	return string(binary.BigEndian.AppendUint32(b, uint32(k.Database)))
}

// AdvisoryLock acquires an advisory lock for a session. Without wait, it returns false if another session
// holds a conflicting lock.
func (e *Engine) AdvisoryLock(ctx context.Context, info *session.Info, key session.AdvisoryKey, exclusive, wait bool) (bool, error) {
	return e.advisoryLock(ctx, e.conn(info), key, exclusive, wait, info.LockTimeout())
}

func (e *Engine) advisoryLock(ctx context.Context, c *conn, key session.AdvisoryKey, exclusive, wait bool, limit time.Duration) (bool, error) {
	id, err := e.advisoryID(c)
	if err == nil {
		err = e.pipeline.Serving()
	}
	if err != nil {
		return false, err
	}
	mode, how := txn.Share, txn.Skip
	if exclusive {
		mode = txn.Update
	}
	if wait {
		how = txn.Block
	}
	err = e.locks.Acquire(ctx, id, advisoryKey(key), mode, how, limit)
	if errors.Is(err, txn.ErrSkipped) {
		return false, nil
	}
	if err != nil {
		return false, sqlError(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.locks.keys == nil {
		c.mu.locks.keys = map[session.AdvisoryKey]bool{}
	}
	c.mu.locks.keys[key] = true
	return true, nil
}

// advisoryID returns the ID under which a session holds advisory locks, and allocates one if needed. The ID
// is joined with that of the session's transaction, so the lock table treats both as one owner.
func (e *Engine) advisoryID(c *conn) (txn.ID, error) {
	term, leading := e.Leading()
	c.mu.Lock()
	defer c.mu.Unlock()
	o := &c.mu.locks
	switch {
	case o.lost(term, leading):
		return 0, errLostAdvisory()
	case o.id == 0 || o.term != term:
		*o = advisoryOwner{id: txn.ID(e.txids.Add(1)), term: term}
		if c.mu.tx != nil && !c.mu.tx.over {
			e.locks.Join(c.mu.tx.tx.ID, o.id)
		}
	}
	return o.id, nil
}

func errLostAdvisory() error {
	return types.Errorf("40001", "advisory locks were lost: the primary that had them has changed").
		WithHint("Take them again, and run the transaction again.")
}

// AdvisoryUnlock releases a session's advisory lock or, with keepShared, downgrades it to a shared lock.
func (e *Engine) AdvisoryUnlock(_ context.Context, info *session.Info, key session.AdvisoryKey, keepShared bool) error {
	return e.advisoryUnlock(e.conn(info), key, keepShared)
}

func (e *Engine) advisoryUnlock(c *conn, key session.AdvisoryKey, keepShared bool) error {
	term, leading := e.Leading()
	c.mu.Lock()
	id, lost := c.mu.locks.id, c.mu.locks.lost(term, leading)
	if !keepShared {
		delete(c.mu.locks.keys, key)
	}
	c.mu.Unlock()
	switch {
	case lost:
		return errLostAdvisory()
	case keepShared:
		e.locks.Weaken(id, advisoryKey(key), txn.Share)
	default:
		e.locks.ReleaseKey(id, advisoryKey(key))
	}
	return nil
}

// AdvisoryCheck returns 40001 if the session's advisory locks were lost in a change of primary.
func (e *Engine) AdvisoryCheck(_ context.Context, info *session.Info) error {
	return e.advisoryCheck(e.conn(info))
}

func (e *Engine) advisoryCheck(c *conn) error {
	term, leading := e.Leading()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.locks.lost(term, leading) {
		c.mu.locks = advisoryOwner{}
		return errLostAdvisory()
	}
	return nil
}

// forgetAdvisory releases all advisory locks of a session that is ending.
func (e *Engine) forgetAdvisory(c *conn) {
	c.mu.Lock()
	id := c.mu.locks.id
	c.mu.locks = advisoryOwner{}
	c.mu.Unlock()
	if id != 0 {
		e.locks.Release(id)
		e.setLockLabel(id, "")
	}
}

// setLockLabel records a router's name for the session that holds locks under id. An empty name removes it.
func (e *Engine) setLockLabel(id txn.ID, name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if name == "" {
		delete(e.mu.labels, id)
		return
	}
	e.mu.labels[id] = name
}

// advisoryFunctions returns the SQL functions with which routers manage their sessions' advisory locks, and
// read the shard's locks, scan counts and row counts.
func (e *Engine) advisoryFunctions() []*builtin.Func {
	text, boolean := types.TextOID, types.BoolOID
	return []*builtin.Func{
		function("advisory_check", types.VoidOID, nil, func(_ context.Context, c *conn, _ []types.Value) (types.Value, error) {
			return types.Text(""), e.advisoryCheck(c)
		}),
		function("advisory_lock", boolean, []types.OID{text, text, boolean, boolean, types.Int8OID}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			key, err := session.ParseAdvisoryKey(a[1].AsText())
			if err != nil {
				return types.Null, err
			}
			done, err := admitAdvisory(e, c)
			if err != nil {
				return types.Null, err
			}
			defer done()
			id, err := e.advisoryID(c)
			if err != nil {
				return types.Null, err
			}
			e.setLockLabel(id, a[0].AsText())
			ok, err := e.advisoryLock(ctx, c, key, a[2].AsBool(), a[3].AsBool(), time.Duration(a[4].AsInt())*time.Millisecond)
			return types.Bool(ok), err
		}),
		function("advisory_unlock", types.VoidOID, []types.OID{text, boolean}, func(_ context.Context, c *conn, a []types.Value) (types.Value, error) {
			key, err := session.ParseAdvisoryKey(a[0].AsText())
			if err == nil {
				err = e.advisoryUnlock(c, key, a[1].AsBool())
			}
			return types.Text(""), err
		}),
		function("scans", text, nil, func(ctx context.Context, _ *conn, _ []types.Value) (types.Value, error) {
			var b []byte
			counts, err := e.Scans(ctx)
			for oid, n := range counts {
				b = shardproto.ScanCount{Relation: oid, Scans: n.Scans, Rows: n.Rows}.Append(b)
			}
			return types.Text(string(b)), err
		}),
		primaryQuery("unit_rows", text, nil, func(ctx context.Context, _ *conn, _ []types.Value) (types.Value, error) {
			return types.Text(e.UnitRows(ctx)), nil
		}),
		primaryQuery("locks", text, nil, func(context.Context, *conn, []types.Value) (types.Value, error) {
			var b strings.Builder
			name := e.lockNames()
			for _, l := range append(e.lockList(), turnWaits(e)...) {
				b.WriteString(l.Text(name(txn.ID(l.Owner))))
			}
			return types.Text(b.String()), nil
		}),
	}
}

// Locks returns the locks held and awaited on this shard, for pg_locks.
func (e *Engine) Locks(context.Context) ([][]session.Lock, error) {
	return [][]session.Lock{e.lockList()}, e.pipeline.Serving()
}

// lockList returns the table, row and advisory locks as pg_locks shows them. As in PostgreSQL, a row lock
// appears only as a lock on its holder's transaction, for which others wait.
func (e *Engine) lockList() []session.Lock {
	pids := e.lockPIDs()
	var out []session.Lock
	shown := map[txn.ID]bool{}
	blockers := map[txn.ID][]txn.ID{}
	for _, edge := range e.locks.Edges() {
		blockers[edge.Waiter] = append(blockers[edge.Waiter], edge.Holder)
	}
	for _, h := range e.locks.List() {
		l := session.Lock{Owner: uint64(h.ID), PID: pids[h.ID], Granted: h.Granted, Since: h.Since}
		switch h.Key[0] {
		case 't', declaredTag, gateTag:
			l.Relation, l.Mode = types.OID(binary.BigEndian.Uint32([]byte(h.Key[1:5]))), h.Mode.Table().String()
			if rel, ok := e.Catalog().ByStorage(catalog.StorageID(l.Relation)); ok && h.Key[0] == 't' {
				l.Relation = rel.OID
			}
		case 'a':
			l.Advisory = &session.AdvisoryKey{
				Two: h.Key[1] == 2, Class: binary.BigEndian.Uint32([]byte(h.Key[2:6])), Object: binary.BigEndian.Uint32([]byte(h.Key[6:10])),
				Database: types.OID(binary.BigEndian.Uint32([]byte(h.Key[10:14]))),
			}
			if l.Mode = "ShareLock"; h.Mode == txn.Update {
				l.Mode = "ExclusiveLock"
			}
		default: // a lock on a row, a unique value or the catalog
			if !h.Granted {
				for _, id := range blockers[h.ID] {
					l.Transaction, l.Mode = uint64(id), "ShareLock"
					out = append(out, l)
				}
			}
			if !h.Granted || shown[h.ID] {
				continue
			}
			shown[h.ID] = true
			l.Transaction, l.Mode = uint64(h.ID), "ExclusiveLock"
		}
		out = append(out, l)
	}
	return e.builds.appendWaits(out, pids)
}

// lockPIDs maps the lock table IDs of local sessions and their transactions to the sessions' process IDs.
func (e *Engine) lockPIDs() map[txn.ID]uint32 {
	e.held.Lock()
	defer e.held.Unlock()
	out := map[txn.ID]uint32{}
	for info, c := range e.held.conns {
		c.mu.Lock()
		if c.mu.txid != 0 {
			out[c.mu.txid] = info.PID
		}
		if c.mu.locks.id != 0 {
			out[c.mu.locks.id] = info.PID
		}
		c.mu.Unlock()
	}
	return out
}
