package node

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// locksTimeout bounds the question for the locks that this node's sessions have at the primary. If
// that does not answer, they are about to be lost with it.
const locksTimeout = time.Second

// Locks are the shard's locks. They lie at the primary: a standby asks there, once any of its
// sessions had something forwarded.
func (r *routed) Locks(ctx context.Context) ([][]session.Lock, error) {
	f := r.m.forwarding.Load()
	if _, leading := r.m.shard.Leading(); leading || f == nil {
		return r.Engine.Locks(ctx)
	}
	return f.Locks(ctx)
}

// viewRows are the rows of the views that this node provides. On a standby pg_locks shows what its
// own sessions hold or wait for at the primary.
func (m *member) viewRows(ctx context.Context, info *session.Info, rel *catalog.Relation) ([]types.Row, bool, error) {
	if rel.OID != shard.LocksOID {
		return m.views.Rows(ctx, info, rel)
	}
	f := m.forwarding.Load()
	if _, leading := m.shard.Leading(); leading || f == nil {
		return nil, false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, locksTimeout)
	defer cancel()
	all, _ := f.Locks(ctx)
	var own []session.Lock
	for _, locks := range all {
		for _, l := range locks {
			if l.PID != 0 {
				own = append(own, l)
			}
		}
	}
	return session.LockRows(info.DatabaseOID, [][]session.Lock{own}), true, nil
}
