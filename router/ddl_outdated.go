package router

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// rebuildWait bounds each wait for other transactions, so that a forgotten one does not hold up the indexes of other tables.
const rebuildWait = time.Minute

var errOpenTransaction = types.Errorf("55P03", "an open transaction holds a lock that the rebuild needs")

// RebuildOutdated makes the entries of an outdated index current on all shards and in its global index, while clients
// write, and puts the index into use. It returns 23505 if rows share a unique key, and is safe to repeat. The cluster
// must have reached protocol.IndexRebuilds.
func RebuildOutdated(ctx context.Context, r *Router, info *session.Info, index types.OID) error {
	began, err := r.clusterMap()
	if err != nil {
		return clientError(err)
	}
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
		m := &indexMender{repairs: repairs{&Placements{r: r}}, rel: rel, index: x, stepTimeout: rebuildWait}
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
	return clientError(r.retryTransient(ctx, func() error { return markRebuilt(ctx, r.internal(0), index, began) }))
}

// markRebuilt puts an index into use, unless a shard has had a new primary since the rebuild began, which may lack
// some of its commits. It compares the terms while it holds a lock on each primary.
func markRebuilt(ctx context.Context, tx *Tx, index types.OID, began *cluster.Map) error {
	locking, cancel := context.WithTimeoutCause(ctx, rebuildWait, errOpenTransaction)
	defer cancel()
	err := tx.onAll(locking, shardproto.LockCatalog, true)
	if err == nil {
		err = requireSameTerms(began, tx.r.o.Map())
	}
	if err != nil {
		return errors.Join(transientIfMoved(err), tx.Rollback(ctx))
	}
	return tx.redefine(ctx, shardproto.MarkRebuilt(index))
}

func requireSameTerms(began, now *cluster.Map) error {
	for _, id := range serving(now) {
		before, existed := began.Shard(id)
		after, _ := now.Shard(id)
		if !existed || before.Term != after.Term {
			return types.Errorf("55000", "shard %d has a new primary, so the rebuild begins again", id)
		}
	}
	return nil
}
