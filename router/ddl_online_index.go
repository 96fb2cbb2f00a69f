package router

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// FillIndex backfills an index on all shards in parallel while clients write, then its global index if it has
// one, and marks it as valid. info may be nil.
func (r *Router) FillIndex(ctx context.Context, info *session.Info, index types.OID) error {
	s := r.internal(0).s
	if info != nil { // so that pg_locks shows the waits as the session's
		s = r.session(info)
	}
	if err := fillShards(ctx, r, s, shardproto.FillIndex, index); err != nil {
		return clientError(err)
	}
	if err := buildGlobalIndex(ctx, &Placements{r: r}, info, index); err != nil {
		return clientError(err)
	}
	return clientError(r.retryTransient(ctx, func() error { return r.useIndex(ctx, s, index) }))
}

// fillShards runs fillShard on all shards in parallel.
func fillShards(ctx context.Context, r *Router, s *sessionState, call string, index types.OID) error {
	m, err := r.clusterMap()
	if err != nil {
		return err
	}
	filling, stop := context.WithCancel(ctx)
	defer stop()
	var all sync.WaitGroup
	var once sync.Once
	var first error // the other shards' errors only follow from it
	for _, id := range serving(m) {
		all.Go(func() {
			if err := r.fillShard(filling, &s.names, id, call, index); err != nil {
				once.Do(func() { first = err })
				stop()
			}
		})
	}
	all.Wait()
	return first
}

// fillShard backfills an index on one shard, one batch for each request of call.
func (r *Router) fillShard(ctx context.Context, names *lockNames, id cluster.ShardID, call string, index types.OID) error {
	var from []byte
	for {
		var next []byte
		err := r.retryTransient(ctx, func() error {
			return r.o.Shards.Do(ctx, id, remote.Primary, func(c *remote.Conn) error {
				defer names.addBackend(backend(id, c.PID()))()
				rows, err := queryOn(ctx, c, remote.Statement{SQL: call, Result: remote.Binary, Params: []remote.Param{
					param(types.T(types.OIDOID), types.Int(int64(index))), param(types.T(types.ByteaOID), types.Bytes(append([]byte{}, from...))),
				}})
				if err == nil {
					next = rows[len(rows)-1][0]
				}
				return err
			})
		})
		switch {
		case err != nil:
			return err
		case len(next) == 0:
			return nil
		case bytes.Equal(next, from): // another transaction has locked the next row
			if err := sleep(ctx, 5*time.Millisecond); err != nil {
				return err
			}
		}
		from = bytes.Clone(next)
	}
}

// useIndex marks the index as valid in the catalog of all shards.
func (r *Router) useIndex(ctx context.Context, s *sessionState, index types.OID) error {
	tx := r.internal(0)
	tx.s = s
	return tx.redefine(ctx, "helios.use_index("+strconv.Itoa(int(index))+")")
}

// redefine calls a catalog-changing SQL function on all shards under the catalog lock, and then commits, or
// rolls back after an error.
func (t *Tx) redefine(ctx context.Context, call string) error {
	err := t.onAll(ctx, shardproto.LockCatalog, true)
	if err == nil {
		err = t.onAll(ctx, "SELECT "+call, false)
	}
	if err != nil {
		return errors.Join(transientIfMoved(err), t.Rollback(ctx))
	}
	t.ddl, t.idempotent = true, true
	return transientIfMoved(t.Commit(ctx))
}

// SpreadKeys prepares a cluster of one shard for a second one. It creates a global unique index for each
// unique key that does not determine its row's unit, and backfills these while clients write. It also
// finishes an interrupted earlier call.
func (r *Router) SpreadKeys(ctx context.Context) error {
	if _, err := r.refreshCatalog(ctx); err != nil {
		return clientError(err)
	}
	if r.Catalog().OneShard() {
		err := r.retryTransient(ctx, func() error { return r.internal(0).redefine(ctx, "helios.spread_keys()") })
		if err == nil {
			_, err = r.refreshCatalog(ctx)
		}
		if err != nil {
			return clientError(err)
		}
		if r.Catalog().OneShard() { // this catalog does not list the indexes to backfill yet
			return types.Errorf("57P03", "the new catalog has not arrived yet")
		}
	}
	for rel := range r.Catalog().Relations() {
		for _, x := range rel.AllIndexes() {
			if !x.GlobalFilling {
				continue
			}
			err := r.FillIndex(ctx, nil, x.OID)
			if _, there := r.Catalog().ByOID(x.OID); err != nil && there {
				return err
			}
		}
	}
	return nil
}
