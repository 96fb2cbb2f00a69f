package stream

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/shard"
)

// copyCatalog replaces this shard's catalog with that of another shard, on which the caller must
// hold the catalog lock. It returns once the copy would survive a failover.
//
// The result lists the units of the reference tables to copy next: those that are new or whose
// definition changed. If restart is set, copyCatalog first drops the rows of all reference tables
// and lists them all.
func (t *Target) copyCatalog(ctx context.Context, from cluster.ShardID, restart bool) ([]placement.Unit, error) {
	conn, fence, err := t.dial(from)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	before, err := t.o.Shard.ReferenceTables()
	if err != nil {
		return nil, err
	}
	if restart {
		if err := t.o.Shard.DropUnits(ctx, slices.Collect(maps.Keys(before))); err != nil {
			return nil, fmt.Errorf("drop reference tables of an earlier attempt: %w", err)
		}
		before = nil
	}
	client := rpc.NewReshardClient(conn)
	c := &copier{target: t, from: from, keys: map[string]struct{}{}}
	rows, mark := shard.CatalogRanges()
	if err := c.fetch(ctx, client, fence, piecesOfRanges(rows), 1); err != nil {
		return nil, err
	}
	if err := t.o.Shard.KeepCatalog(ctx, c.keys); err != nil {
		return nil, err
	}
	c.keys = nil
	if err := c.fetch(ctx, client, fence, piecesOfRanges(mark), 1); err != nil {
		return nil, err
	}
	if err := t.awaitDurable(ctx); err != nil {
		return nil, err
	}
	after, err := t.o.Shard.ReferenceTables()
	maps.DeleteFunc(after, func(u placement.Unit, at hlc.Timestamp) bool { return before[u] == at })
	return slices.Collect(maps.Keys(after)), err
}
