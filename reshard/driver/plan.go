package driver

import (
	"context"
	"fmt"
	"strings"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/hashring"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Prepare joins the new shards of a job and plans its moves. It is idempotent: a driver that resumes
// the job keeps the stored plan.
func (v *mover) Prepare(ctx context.Context, job *reshard.Job) error {
	if len(job.Shards) > 1 {
		if err := v.o.SpreadKeys(ctx); types.CodeOf(err) == "0A000" {
			return fmt.Errorf("%w: %w", reshard.ErrRefused, err)
		} else if err != nil {
			return err
		}
	}
	m := v.o.Map()
	for _, id := range job.Shards {
		if s, ok := m.Shard(id); !ok || s.State == cluster.Joining {
			if err := v.join(ctx, job, id); err != nil {
				return fmt.Errorf("shard %d: %w", id, err)
			}
		}
	}
	if len(job.Moves) > 0 {
		return nil
	}
	now, _, err := consensus.ClusterMap(v.o.Store).Load(ctx)
	if err != nil {
		return err
	}
	var shards []hashring.Shard
	for _, s := range now.Shards {
		shards = append(shards, hashring.Shard{ID: s.ID, Weight: s.Weight})
	}
	weights, err := v.weights(ctx)
	if err != nil {
		return err
	}
	moves, err := reshard.Plan(now, shards, weights, v.zones(now))
	if err != nil {
		return fmt.Errorf("%w: %w", reshard.ErrRefused, err)
	}
	bytes, err := v.unitBytes(ctx)
	if err != nil {
		return err
	}
	job.Moves = reshard.Cut(moves, bytes)
	return nil
}

// Plan returns the moves that a job for target shards would make. It changes nothing.
func (d *Driver) Plan(ctx context.Context, target int) ([]reshard.Move, error) {
	m := d.o.Map()
	nodes, err := d.o.Registered(ctx)
	if err != nil {
		return nil, err
	}
	var shards []hashring.Shard
	for _, s := range m.Shards {
		shards = append(shards, hashring.Shard{ID: s.ID, Weight: s.Weight})
	}
	if target < len(shards) {
		return nil, types.Errorf("0A000", "reducing the number of shards is not supported")
	}
	for next := cluster.ShardID(1); len(shards) < target; next++ {
		if _, ok := m.Shard(next); ok {
			continue
		}
		s := d.newShard(nodes, next)
		shards = append(shards, hashring.Shard{ID: next, Weight: s.Weight})
		if len(s.Nodes) > 0 { // a plan may include shards that are not started yet
			if m, err = m.WithShard(s); err != nil {
				return nil, err
			}
		}
	}
	weights, err := d.weights(ctx)
	if err != nil {
		return nil, err
	}
	moves, err := reshard.Plan(m, shards, weights, d.zones(m))
	if err != nil {
		return nil, err
	}
	bytes, err := d.unitBytes(ctx)
	if err != nil {
		return nil, err
	}
	return reshard.Cut(moves, bytes), nil
}

// weights counts the rows in each unit of the tables that are placed by vector, range or zone.
func (d *Driver) weights(ctx context.Context) (reshard.Weights, error) {
	out := reshard.Weights{}
	for rel := range d.o.Catalog().Relations() {
		p := rel.Placement.Strategy
		if rel.Virtual || rel.Kind != catalog.KindTable || p != catalog.Vector && p != catalog.Range && p != catalog.Geo {
			continue
		}
		text := fmt.Sprintf("SELECT helios_slot, count(*) FROM %s GROUP BY helios_slot", sql.Name{rel.Schema, rel.Name})
		for _, s := range d.o.Map().Shards {
			n, ok := s.PrimaryNode()
			if !ok {
				return nil, types.Errorf("57P03", "shard %d has no primary", s.ID)
			}
			rows, err := d.o.QueryRows(ctx, n.SQL, rel.Database, text)
			if err != nil {
				return nil, err
			}
			for _, r := range rows {
				out[reshard.Unit{Space: uint32(rel.OID), N: uint32(r[0].AsInt())}] += r[1].AsInt()
			}
		}
	}
	return out, nil
}

// zones returns the zone of each unit of the tables that are placed by zone.
func (d *Driver) zones(m *cluster.Map) reshard.Zones {
	out := reshard.Zones{}
	for rel := range d.o.Catalog().Relations() {
		if rel.Placement.Strategy != catalog.Geo {
			continue
		}
		for _, c := range m.CellSets[uint32(rel.OID)].Cells {
			if zone := placement.ZoneOf(c.Cell); zone < len(rel.Placement.Zones) {
				out[reshard.Unit{Space: uint32(rel.OID), N: c.Cell}] = rel.Placement.Zones[zone].Name
			}
		}
	}
	return out
}

// unitBytes returns the estimated size of each unit in the cluster.
func (d *Driver) unitBytes(ctx context.Context) (reshard.Weights, error) {
	out := reshard.Weights{}
	for _, s := range d.o.Map().Shards {
		if s.State == cluster.Joining {
			continue
		}
		text, err := d.o.Query(ctx, s.ID, "SELECT helios.unit_bytes()")
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(text) {
			var u reshard.Unit
			var bytes int64
			if _, err := fmt.Sscan(line, &u.Space, &u.N, &bytes); err != nil {
				return nil, fmt.Errorf("parse the size of a unit: %w", err)
			}
			out[u] = bytes
		}
	}
	return out, nil
}
