package router

import (
	"context"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// uniqueLookupShards is the least number of shards at which a lookup in a global unique index, followed by a
// read on one shard, takes fewer requests than asking all.
var uniqueLookupShards = threshold.Of("router.uniqueLookupShards", 3, 2, 2)

// uniqueLookup finds the slot of the only row that a Gather reads through a global unique index.
type uniqueLookup struct {
	s      *statement
	rel    *catalog.Relation
	access *ir.Access
}

// uniqueLookupOf returns the lookup for a Gather that selects one row by the key of a global unique index. It
// returns false for any other Gather, in a statement that writes, in a proxy, and below uniqueLookupShards
// shards.
func uniqueLookupOf(s *statement, g *ir.Gather) (uniqueLookup, bool) {
	if len(g.Rels) != 1 || g.Rels[0].Unique == nil || s.q == nil || !s.q.ReadOnly || s.r.o.Reads != nil || len(s.m.Shards) < uniqueLookupShards {
		return uniqueLookup{}, false
	}
	return uniqueLookup{s, g.Rels[0].Rel, g.Rels[0].Unique}, true
}

// targets returns the shard and slot of the row at the statement's snapshot, or any shard if there is none.
func (u uniqueLookup) targets(ctx context.Context, env *exec.Env) ([]target, error) {
	s := u.s
	keys, _, err := keyValues(ctx, env, ir.Route{Keys: u.access.Prefix})
	if err != nil {
		return nil, err
	}
	slots, err := s.readCells(ctx, u.rel, u.access.Index, keys)
	if err != nil {
		return nil, err
	}
	if len(slots) == 0 {
		slots = []uint32{0} // which has no such row either
	}
	var found targetSet
	id, err := s.owner(placement.Unit{N: slots[0]})
	found.addCell(id, u.rel.OID, slots[0])
	return found.list(), err
}

// mayAskMoreShards reports whether a Gather may need other shards after its first ones: it depends on an
// outer row, looks up a global index, or is a search that may make a second pass.
func mayAskMoreShards(g *ir.Gather) bool {
	return ir.ReadsOuter(g) || len(g.Rels) == 1 && g.Rels[0].Unique != nil || g.KNN != nil && g.Rels[0].Rel.Placement.Strategy == catalog.Vector
}
