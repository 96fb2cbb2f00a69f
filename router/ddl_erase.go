package router

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// vacuumFull has every node take the deleted rows of some tables out of its files, and warns of what keeps any. The shards
// work side by side.
func vacuumFull(ctx context.Context, t *Tx, x *sql.Analyze) error {
	info := t.o.Info
	tables, err := ddl.Erased(t.Catalog(), x, info.User(), info.SearchPath(), info.Notice)
	if err != nil || len(tables) == 0 {
		return err
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	ids, e := serving(m), eraser{t.r.o.Shards, t.r.clusterMap, t.r.log}
	warnings := make([][]*types.Error, len(ids))
	g, ctx := errgroup.WithContext(ctx)
	for i, id := range ids {
		g.Go(func() (err error) {
			warnings[i], err = e.onShard(ctx, id, shardproto.Erasure{Tables: tables, Deleted: t.r.Heard()})
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for _, w := range slices.Concat(warnings...) {
		info.Notice(w)
	}
	return nil
}

// eraser sends the requests of a VACUUM FULL.
type eraser struct {
	shards     *remote.Shards
	clusterMap func() (*cluster.Map, error)
	log        *slog.Logger
}

// onShard asks a shard's primary, and then its other nodes one by one, since their garbage horizons follow its own.
func (e eraser) onShard(ctx context.Context, id cluster.ShardID, request shardproto.Erasure) (warnings []*types.Error, _ error) {
	var done shardproto.Erased
	var primary string
	err := e.shards.Do(ctx, id, remote.Primary, func(c *remote.Conn) (err error) {
		primary = c.Addr()
		done, err = eraseOn(ctx, c, request)
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, k := range done.Keepers {
		warnings = append(warnings, k.Warning(fmt.Sprint("the files of shard ", id)))
	}
	m, err := e.clusterMap()
	if err != nil {
		return nil, err
	}
	shard, ok := m.Shard(id)
	if !ok {
		return warnings, nil
	}
	request.Follows, request.Horizon = true, done.Horizon
	for _, n := range shard.Nodes {
		if n.SQL == primary {
			continue
		}
		for _, k := range e.onStandby(ctx, n, request) {
			warnings = append(warnings, k.Warning("the files of node "+n.ID))
		}
	}
	return warnings, context.Cause(ctx)
}

// onStandby returns what keeps deleted rows on a node, which may be its failure.
func (e eraser) onStandby(ctx context.Context, n cluster.Node, request shardproto.Erasure) []shardproto.Keeper {
	var done shardproto.Erased
	c, err := e.shards.At(ctx, n.SQL)
	if err == nil {
		defer c.Release()
		done, err = eraseOn(ctx, c, request)
	}
	if err != nil {
		e.log.Warn("VACUUM FULL failed on a standby", "node", n.ID, "err", err)
		name := fmt.Sprintf("its failure to answer (SQLSTATE %s)", types.CodeOf(err))
		return []shardproto.Keeper{{Name: name, Remedy: "Bring the node back or remove it"}}
	}
	return done.Keepers
}

func eraseOn(ctx context.Context, c *remote.Conn, request shardproto.Erasure) (done shardproto.Erased, _ error) {
	text, err := json.Marshal(request)
	if err != nil {
		return done, err
	}
	rows, err := queryOn(ctx, c, remote.Statement{SQL: shardproto.Erase, Params: []remote.Param{textParam(string(text))}})
	if err != nil {
		return done, err
	}
	err = json.Unmarshal(rows[0][0], &done)
	return done, err
}
