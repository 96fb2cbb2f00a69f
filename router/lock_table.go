package router

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// Gate performs an action at a table's gate: a lock on the lowest shard at which new statements queue behind a
// LOCK TABLE. The action tablelock.Pass only waits at the gate, and leaves the transaction as it was. Gate
// implements session.Gatekeeper.
func (t *Tx) Gate(ctx context.Context, table types.OID, mode tablelock.Mode, action tablelock.Action) error {
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	id, err := lowestOf(m)
	if err != nil {
		return err
	}
	// A statement that has yet to run may need only one shard, and must still be able to use it.
	scope, serial := t.scope, t.serial
	if t.scope = cluster.None; action == tablelock.Pass {
		t.serial = nil
	}
	defer func() { t.scope, t.serial = scope, serial }()
	s := &statement{t: t, r: t.r, m: m, settings: t.settings()}
	watched, done := s.watched(ctx)
	defer done()
	defer t.releaseMarks()
	w := s.newBatch()
	w.add(id, remote.Statement{SQL: shardproto.TableGate, Params: []remote.Param{
		param(types.T(types.OIDOID), types.Int(int64(table))), textParam(mode.String()), textParam(string(action)),
	}}, nil, nil)
	err = deadlocked(watched, w.run(watched, false))
	switch {
	case err == nil && action != tablelock.Pass:
		return nil
	case !s.undo(ctx, false) && isTransient(err):
		return errLostSession(id)
	case action == tablelock.Pass && isTransient(err): // a shard that is down must not stop the reads of others
		return nil
	}
	return clientError(err)
}
