package driver

import (
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/autoplace"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// Prepare joins the new shards of a job, marks those that leave, and plans the moves. It is
// idempotent: a driver that resumes the job keeps the stored plan.
func (v *mover) Prepare(ctx context.Context, job *reshard.Job) error {
	if err := v.editShards(ctx, func(s *cluster.Shard) {
		s.Yielding = false // left by a driver that failed
		if s.State == cluster.Active && slices.Contains(job.Goal.Remove, s.ID) {
			s.State = cluster.Draining
		}
	}); err != nil {
		return err
	}
	if len(job.Shards) > 1 {
		if err := v.rehash(ctx, job); err != nil {
			return err
		}
		if err := v.o.SpreadKeys(ctx); types.CodeOf(err) == "0A000" {
			return fmt.Errorf("%w: %w", reshard.ErrRefused, err)
		} else if err != nil {
			return err
		}
	}
	m := v.o.Map()
	for _, id := range job.Shards {
		if s, ok := m.Shard(id); !ok || s.State == cluster.Joining {
			if err := v.unlessPaused(ctx, job, func() error { return v.join(ctx, job, id) }); err != nil {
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
	job.Moves, err = v.plan(ctx, now, job)
	return err
}

// Plan returns the moves that a job for target shards would make. It changes nothing.
func (d *Driver) Plan(ctx context.Context, target int) ([]reshard.Move, error) {
	return d.planRequest(ctx, reshard.Request{Shards: target})
}

// Preview returns the moves that Submit would plan, each with the size of its rows in Bytes. It
// changes nothing.
func (d *Driver) Preview(ctx context.Context, r reshard.Request) ([]reshard.Move, error) {
	moves, err := d.planRequest(ctx, r)
	if err != nil || len(moves) == 0 {
		return nil, err
	}
	sizes, err := d.measure(ctx, reshard.ByBytes)
	for i := range moves {
		moves[i].Bytes = sizes.Sum(moves[i].Units)
	}
	return moves, err
}

func (d *Driver) planRequest(ctx context.Context, r reshard.Request) ([]reshard.Move, error) {
	job, m, err := d.resolve(ctx, r)
	if err != nil {
		return nil, err
	}
	if m, err = d.withNewShards(ctx, m, job.Shards); err != nil {
		return nil, err
	}
	return d.plan(ctx, m, &job)
}

// plan surveys the cluster and returns the moves that reach a job's goal on map m.
func (d *Driver) plan(ctx context.Context, m *cluster.Map, job *reshard.Job) (moves []reshard.Move, err error) {
	goal := job.Goal
	if err := d.o.Renew(ctx); err != nil {
		return nil, err
	}
	survey := reshard.Survey{Zones: d.zones(m), Groups: groupSizes(d.o.Catalog(), m)}
	switch {
	case goal.By != "":
		survey.Cost, err = d.measure(ctx, goal.By)
	case len(goal.Units) == 0 || goal.Isolate:
		if survey.Rows, err = d.weights(ctx); err == nil {
			survey.Neighbours, err = neighbours(d.o.Catalog(), m)
		}
	}
	if err != nil {
		return nil, err
	}
	if moves, err = goal.Plan(m, survey); err != nil {
		return nil, fmt.Errorf("%w: %w", reshard.ErrRefused, err)
	}
	bytes, err := d.perUnit(ctx, "SELECT helios.unit_bytes()")
	if err != nil {
		return nil, err
	}
	moves = reshard.Cut(moves, bytes)
	if job.Parallel { // an earlier release refuses the field
		for i := range moves {
			moves[i].Size = bytes.Sum(moves[i].Units)
		}
	}
	return moves, nil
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
			if !s.Serves() {
				continue
			}
			n, ok := s.PrimaryNode()
			if !ok {
				return nil, types.Errorf("57P03", "shard %d has no primary", s.ID)
			}
			rows, err := d.o.QueryRows(ctx, n.SQL, rel.Database, text)
			if err != nil {
				return nil, err
			}
			for _, r := range rows {
				out[reshard.Unit{Space: rel.Space(), N: uint32(r[0].AsInt())}] += r[1].AsInt()
			}
		}
	}
	return out, nil
}

// groupSizes returns the bytes of the slots that hold groups, by the tables' statistics. A group without any counts too.
func groupSizes(cat *catalog.Catalog, m *cluster.Map) reshard.Weights {
	out := reshard.Weights{}
	for _, g := range autoplace.Groups(cat, m) {
		out[reshard.Unit{N: g.Slot}] += max(1, g.Bytes)
	}
	return out
}

// zones returns the zone of each unit of the tables that are placed by zone.
func (d *Driver) zones(m *cluster.Map) reshard.Zones {
	out := reshard.Zones{}
	for rel := range d.o.Catalog().Relations() {
		if rel.Placement.Strategy != catalog.Geo {
			continue
		}
		for _, c := range m.CellSets[rel.Space()].Cells {
			if zone := placement.ZoneOf(c.Cell); zone < len(rel.Placement.Zones) {
				out[reshard.Unit{Space: rel.Space(), N: c.Cell}] = rel.Placement.Zones[zone].Name
			}
		}
	}
	return out
}

// neighbours returns the nearest cells of each trained cell.
func neighbours(cat *catalog.Catalog, m *cluster.Map) (map[reshard.Unit][]uint32, error) {
	out := map[reshard.Unit][]uint32{}
	for rel := range cat.Relations() {
		if rel.Placement.Strategy != catalog.Vector {
			continue
		}
		p, err := placement.For(rel, m.SlotCount())
		if err != nil {
			return nil, err
		}
		for cell, near := range p.Neighbours() {
			out[reshard.Unit{Space: rel.Space(), N: cell}] = near
		}
	}
	return out, nil
}
