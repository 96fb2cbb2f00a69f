package node

import (
	"context"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// Renew waits until the replica has the catalog that the session must see, and a while for the
// primary's newest, if this node forwards: without a primary the one that is here has to do. Who
// routes statements here asks another node then.
func (r *routed) Renew(ctx context.Context, info *session.Info) (changed bool, err error) {
	if _, leading := r.m.shard.Leading(); leading || info != nil && info.Login == shard.RouterRole {
		return r.Engine.Renew(ctx, info)
	}
	before := r.Engine.Catalog().Version()
	if !r.m.unsure() {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, standbyWait)
		defer cancel()
	}
	if err := r.m.shard.WaitVisible(ctx, r.least(info)); err != nil {
		return false, errLate()
	}
	if r.m.forwards(info) {
		if err := r.newestCatalog(ctx, info); err != nil {
			r.m.log.Debug("could not get the primary's catalog version", "err", err)
		}
	}
	if r.m.unsure() {
		return false, types.Errorf("57P03", "this standby does not know yet how much of its log is committed").
			WithHint("It was started while the shard has no primary. Try again later.")
	}
	return r.Engine.Catalog().Version() > before, nil
}

// unsure tells that this node has not heard from a primary since its start, and that its log may
// have more than it shows: also what clients have seen here before.
func (m *member) unsure() bool {
	p, follows := m.ha.Primary()
	return follows && p.LastHeartbeat.IsZero() && m.shard.Applied() < p.LocalLSN
}

// newestCatalog waits until the replica has the primary's catalog.
func (r *routed) newestCatalog(ctx context.Context, info *session.Info) error {
	f, err := r.m.forwardEngine(ctx, info)
	if err != nil {
		return err
	}
	if _, err := f.Renew(ctx, info); err != nil {
		return err
	}
	return r.m.shard.WaitVisible(ctx, hlc.Timestamp(f.Catalog().Version()))
}
