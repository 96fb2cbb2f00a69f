package router

import (
	"context"
	"math"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// target is a shard to ask and the cells to read there; nil cells means all that it owns.
type target struct {
	shard cluster.ShardID
	cells shardproto.Cells
}

// targets returns the shards, and where known the cells, on which a Gather's fragment must run.
func (s *statement) targets(ctx context.Context, env *exec.Env, g *ir.Gather) ([]target, error) {
	if s.known != nil {
		known := s.known
		s.known = nil
		return known, nil
	}
	switch {
	case g.Relayed:
		return s.relayTarget(ctx)
	case g.Everywhere:
		return s.everywhere(), nil
	case g.One || len(g.Rels) == 0:
		return s.anywhere(ctx)
	case g.KNN != nil:
		search, err := s.nearTargets(ctx, env, g, false)
		return search.near, err
	}
	if u, ok := uniqueLookupOf(s, g); ok {
		return u.targets(ctx, env)
	}
	var found targetSet
	for _, route := range g.Rels {
		if err := s.routeTargets(ctx, env, g, route, &found); err != nil {
			return nil, err
		}
	}
	return found.list(), s.checkFanout(len(found.shards))
}

// everywhere returns all serving shards as targets, for writes to reference tables.
func (s *statement) everywhere() []target {
	var out []target
	for _, id := range serving(s.m) {
		out = append(out, target{shard: id})
	}
	return out
}

// anywhere picks one shard for a read that any can answer. It prefers one that the transaction has written
// on, which has its changes, and otherwise rotates among those that are up.
func (s *statement) anywhere(ctx context.Context) ([]target, error) {
	s.mu.Lock()
	own := slices.Clone(s.t.order)
	s.mu.Unlock()
	if len(own) > 0 {
		return []target{{shard: own[0]}}, nil
	}
	ids := serving(s.m)
	if len(ids) == 0 {
		return nil, types.Errorf("57P03", "the cluster has no active shard")
	}
	return []target{{shard: firstReachable(ctx, &s.r.o, ids, int(s.r.turn.Add(1)))}}, nil
}

// checkFanout fails with 54000 if n shards exceed Limits.FanoutMax.
func (s *statement) checkFanout(n int) error {
	if most := s.r.o.Limits.FanoutMax; most > 0 && n > most {
		return types.Errorf("54000", "the statement needs %d shards, at most %d are allowed", n, most).
			WithHint("Give a value for the shard key, or raise the router's limit max_fanout.")
	}
	return nil
}

// targetSet collects shards and, where a statement names them, cells.
type targetSet struct {
	shards map[cluster.ShardID]shardproto.Cells
}

func (t *targetSet) add(id cluster.ShardID) {
	if t.shards == nil {
		t.shards = map[cluster.ShardID]shardproto.Cells{}
	}
	if _, ok := t.shards[id]; !ok {
		t.shards[id] = nil
	}
}

func (t *targetSet) addCell(id cluster.ShardID, table types.OID, cell uint32) {
	t.add(id)
	if t.shards[id] == nil {
		t.shards[id] = shardproto.Cells{}
	}
	if !slices.Contains(t.shards[id][table], cell) {
		t.shards[id][table] = append(t.shards[id][table], cell)
	}
}

// cells counts the cells of a table in the set.
func (t *targetSet) cells(table types.OID) (n int) {
	for _, c := range t.shards {
		n += len(c[table])
	}
	return n
}

func (t *targetSet) list() []target {
	out := make([]target, 0, len(t.shards))
	for id, cells := range t.shards {
		out = append(out, target{id, cells})
	}
	slices.SortFunc(out, func(a, b target) int { return int(a.shard) - int(b.shard) })
	return out
}

// routeTargets adds to found the shards that may hold a relation's rows, given the conditions of its route.
func (s *statement) routeTargets(ctx context.Context, env *exec.Env, g *ir.Gather, route ir.Route, found *targetSet) error {
	p, err := s.r.placer(s.m, route.Rel)
	if err != nil {
		return err
	}
	if route.Rel.Placement.Strategy == catalog.Vector {
		done, err := s.cellTargets(ctx, env, g, route.Rel, found)
		if done || err != nil {
			return err
		}
	}
	if route.Rel.Placement.Strategy == catalog.Single {
		u, _ := p.Key(nil)
		id, err := s.owner(u)
		found.add(id)
		return err
	}
	if route.Rel.Placement.Strategy == catalog.Geo {
		return s.zoneTargets(ctx, env, p, route, found)
	}
	if route.Low != nil || route.High != nil {
		return s.rangeTargets(ctx, env, p, route, found)
	}
	keys, fixed, err := keyValues(ctx, env, route)
	if err != nil {
		return err
	}
	if !fixed {
		return s.allOwners(p, route.Rel, found)
	}
	var units []placement.Unit
	for _, key := range keys {
		u, ok := p.Key(key)
		if !ok {
			return s.allOwners(p, route.Rel, found)
		}
		units = append(units, u)
	}
	return s.addUnits(p, route.Rel, units, found)
}

// rangeTargets adds to found the shards of a range-placed relation's rows between the route's bounds.
func (s *statement) rangeTargets(ctx context.Context, env *exec.Env, p *placement.Placer, route ir.Route, found *targetSet) error {
	var ends [2]*types.Value
	for i, b := range []*ir.Bound{route.Low, route.High} {
		if b == nil {
			continue
		}
		v, err := exec.EvalConst(ctx, b.Value, env)
		if err != nil {
			return err
		}
		if v.IsNull() { // no row is above or below NULL
			return s.addAnyOwner(p, route.Rel, found)
		}
		ends[i] = &v
	}
	return s.addUnits(p, route.Rel, p.Between(ends[0], ends[1]), found)
}

// zoneTargets adds to found the shards of a geo-placed relation's rows, narrowed by the route's primary keys
// or zones if it has any.
func (s *statement) zoneTargets(ctx context.Context, env *exec.Env, p *placement.Placer, route ir.Route, found *targetSet) error {
	keys, fixed, err := keyValues(ctx, env, route)
	if err != nil {
		return err
	}
	var units []placement.Unit
	switch {
	case fixed && keyHas(route.Rel, route.Rel.Placement.ZoneColumn):
		for _, key := range keys {
			units = append(units, p.ZoneKey(key)...)
		}
	case route.Zone != nil:
		zones, _, err := exec.KeyCombinations(ctx, env, []ir.KeyCond{*route.Zone}, math.MaxInt)
		if err != nil {
			return err
		}
		for _, zone := range zones {
			units = append(units, p.ZoneUnits(zone[0])...)
		}
	default:
		return s.allOwners(p, route.Rel, found)
	}
	return s.addUnits(p, route.Rel, units, found)
}

// keyHas reports whether a column is in a relation's primary key.
func keyHas(rel *catalog.Relation, num int16) bool {
	return slices.ContainsFunc(rel.PrimaryKey.Keys, func(k catalog.IndexKey) bool { return k.Column == num })
}

// addUnits adds the owners of units to found. If found stays empty because no value can match, it adds one
// shard, which will return no rows.
func (s *statement) addUnits(p *placement.Placer, rel *catalog.Relation, units []placement.Unit, found *targetSet) error {
	for _, u := range units {
		id, err := s.owner(u)
		if err != nil {
			return err
		}
		found.add(id)
	}
	if len(found.shards) == 0 {
		return s.addAnyOwner(p, rel, found)
	}
	return nil
}

// combinationsMax bounds the key combinations that are expanded from IN lists. With more, all shards are
// asked.
var combinationsMax = threshold.Of("router.combinationsMax", 4096, 2, 32)

// keyValues evaluates the combinations of key values that a route selects, omitting NULLs, which match
// nothing. fixed is false if the route does not fix the key.
func keyValues(ctx context.Context, env *exec.Env, route ir.Route) (keys [][]types.Value, fixed bool, err error) {
	if len(route.Keys) == 0 {
		return nil, false, nil
	}
	return exec.KeyCombinations(ctx, env, route.Keys, combinationsMax)
}

// owner returns the shard that owns a unit in the statement's map, or a stale-map error.
func (s *statement) owner(u placement.Unit) (cluster.ShardID, error) { return ownerOf(s.m, u) }

func ownerOf(m *cluster.Map, u placement.Unit) (cluster.ShardID, error) {
	var o cluster.Owner
	if u.Space == 0 {
		if int(u.N) < len(m.Slots) {
			o = m.Slots[u.N]
		}
	} else {
		o, _ = m.Cell(u.Space, u.N)
	}
	if o.Shard == cluster.None {
		return cluster.None, staleUnit(m, u)
	}
	return o.Shard, nil
}

// staleUnit returns the stale-map error for a unit that has no owner in m, since a newer map may name one.
func staleUnit(m *cluster.Map, u placement.Unit) error {
	return types.Errorf(shardproto.StaleMap, "%s has no owner in version %d of the cluster map", u, m.Version)
}

// allOwners adds to found every shard that owns a unit of a relation.
func (s *statement) allOwners(p *placement.Placer, rel *catalog.Relation, found *targetSet) error {
	if !p.Own() {
		var added [64]cluster.ShardID // a small cache that spares most slots a lookup in the set
		for _, o := range s.m.Slots {
			if last := &added[int(o.Shard)%len(added)]; o.Shard != cluster.None && o.Shard != *last {
				*last = o.Shard
				found.add(o.Shard)
			}
		}
		return nil
	}
	set := s.m.CellSets[rel.Space()]
	if len(set.Cells) == 0 {
		return staleUnit(s.m, placement.Unit{Space: rel.Space()})
	}
	for _, c := range set.Cells {
		if c.Shard != cluster.None {
			found.add(c.Shard)
		}
	}
	return nil
}

// addAnyOwner adds to found one of the shards that own rows of a relation.
func (s *statement) addAnyOwner(p *placement.Placer, rel *catalog.Relation, found *targetSet) error {
	var all targetSet
	if err := s.allOwners(p, rel, &all); err != nil {
		return err
	}
	if list := all.list(); len(list) > 0 {
		found.add(list[0].shard)
	}
	return nil
}

// ownedPartitioner is a table's partitioner for one version of the owners in the cluster map.
type ownedPartitioner struct {
	part      *vectorpart.Partitioner
	ownership uint64
}

// partitioner returns the cached search router of a table: its trained cells with their owners in m.
func (r *Router) partitioner(m *cluster.Map, rel *catalog.Relation, p *placement.Placer) (*vectorpart.Partitioner, error) {
	if entry, ok := r.catalogs.partitioners.Load(rel); ok {
		if cached := entry.(ownedPartitioner); cached.ownership == m.Ownership {
			return cached.part, nil
		}
	}
	part, err := p.Partitioner(m.CellSets[rel.Space()])
	if err != nil {
		return nil, types.Errorf(shardproto.StaleMap, "cells of table %q: %w", rel.Name, err)
	}
	r.catalogs.partitioners.Store(rel, ownedPartitioner{part, m.Ownership})
	return part, nil
}
