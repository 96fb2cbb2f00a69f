package router

import (
	"context"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// RebuildOutdated makes the entries of an outdated index current on all shards and in its global index, while clients
// write, and puts the index into use. It returns 23505 if rows share a unique key, and is safe to repeat. The cluster
// must have reached protocol.IndexRebuilds.
func RebuildOutdated(ctx context.Context, r *Router, info *session.Info, index types.OID) error {
	if err := fillShards(ctx, r, r.session(info), shardproto.RebuildIndex, index); err != nil {
		return clientError(err)
	}
	if _, err := r.refreshCatalog(ctx); err != nil {
		return clientError(err)
	}
	rel, x, ok := r.Catalog().TableOfIndex(index)
	if !ok {
		return errIndexDropped()
	}
	if x.Gathered() && !x.FixedRounding { // no read relies on it, so it need not be marked as damaged
		m := &indexMender{repairs: repairs{&Placements{r: r}}, rel: rel, index: x}
		checks, err := m.check(ctx, rel)
		if err == nil {
			err = m.mend(ctx, checks)
		}
		if err != nil {
			return clientError(err)
		}
		if m.first != nil {
			return m.first
		}
	}
	return clientError(r.retryTransient(ctx, func() error { return r.internal(0).redefine(ctx, shardproto.MarkRebuilt(index)) }))
}
