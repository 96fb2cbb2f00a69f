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

// FillIndex fills an index on all shards while others write (shard/online.go), and puts it
// into use. The shards work at the same time.
func (r *Router) FillIndex(ctx context.Context, info *session.Info, index types.OID) error {
	m, err := r.clusterMap()
	if err != nil {
		return err
	}
	s := r.internal(0).s
	if info != nil { // so that pg_locks shows the waits as the session's
		s = r.session(info)
	}
	filling, stop := context.WithCancel(ctx)
	defer stop()
	var all sync.WaitGroup
	var once sync.Once
	var first error // what the others are stopped for says less
	for _, id := range serving(m) {
		all.Go(func() {
			if err := r.fillShard(filling, &s.names, id, index); err != nil {
				once.Do(func() { first = err })
				stop()
			}
		})
	}
	all.Wait()
	if first != nil {
		return public(first)
	}
	if err := buildGlobalIndex(ctx, &Placements{r: r}, info, index); err != nil {
		return public(err)
	}
	return public(r.until(ctx, func() error { return r.useIndex(ctx, s, index) }))
}

// fillShard has one shard write the index's entries, part by part.
func (r *Router) fillShard(ctx context.Context, names *lockNames, id cluster.ShardID, index types.OID) error {
	var from []byte
	for {
		var next []byte
		err := r.until(ctx, func() error {
			return r.o.Shards.Do(ctx, id, remote.Primary, func(c *remote.Conn) error {
				defer names.serves(backend(id, c.PID()))()
				rows, err := askOn(ctx, c, remote.Statement{SQL: shardproto.FillIndex, Result: remote.Binary, Params: []remote.Param{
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
		case bytes.Equal(next, from): // somebody has the row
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

// redefine has all shards change their catalogs by a function, and ends the transaction.
func (t *Tx) redefine(ctx context.Context, call string) error {
	err := t.onAll(ctx, shardproto.LockCatalog, true)
	if err == nil {
		err = t.onAll(ctx, "SELECT "+call, false)
	}
	if err != nil {
		return errors.Join(passingIfMoved(err), t.Rollback(ctx))
	}
	t.ddl, t.idempotent = true, true
	return passingIfMoved(t.Commit(ctx))
}

// SpreadKeys readies a cluster of one shard for a second one: unique keys that do not say where a row
// lies get their key tables, which are filled while others write. What was begun before, and cut
// short, is finished.
func (r *Router) SpreadKeys(ctx context.Context) error {
	if _, err := r.renew(ctx); err != nil {
		return public(err)
	}
	if r.Catalog().OneShard() {
		err := r.until(ctx, func() error { return r.internal(0).redefine(ctx, "helios.spread_keys()") })
		if err == nil {
			_, err = r.renew(ctx)
		}
		if err != nil {
			return public(err)
		}
		if r.Catalog().OneShard() { // it does not say yet what is to be filled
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
