package router

import (
	"context"
	"time"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// SplitRange adds a split point to a range-placed table.
func (p *Placements) SplitRange(ctx context.Context, info *session.Info, table, value string, o ChangeOptions) error {
	return p.changeBound(ctx, info, ddl.SplitRange, table, value, o)
}

// MergeRanges removes a split point from a range-placed table.
func (p *Placements) MergeRanges(ctx context.Context, info *session.Info, table, value string, o ChangeOptions) error {
	return p.changeBound(ctx, info, ddl.MergeRanges, table, value, o)
}

// changeBound adds or removes a split point of a range-placed table. If one side of it has no rows, only the
// catalog changes. Otherwise it starts an online placement change.
func (p *Placements) changeBound(ctx context.Context, info *session.Info, kind ddl.StepKind, table, value string, o ChangeOptions) error {
	rel, at, err := p.resolveRange(ctx, info, table, value)
	if err != nil {
		return err
	}
	step := ddl.Step{Kind: kind, Table: rel.OID, Value: at.Value}
	planned, err := p.simulate(p.r.Catalog(), step, nil)
	if err != nil {
		return err
	}
	if done, err := p.withoutMoving(ctx, step, info.LockTimeout()); done || err != nil {
		return err
	}
	next, _ := planned.Edit.Catalog().ByOID(rel.OID)
	begin := ddl.Step{Options: ddl.RangeOptions(next.Placement.SplitAt)}
	if len(next.Placement.SplitAt) == 0 {
		begin = ddl.Step{Options: []sql.Option{{Name: "split_at"}}, Reset: true}
	}
	return p.change(ctx, info, rel, begin, o)
}

// withoutMoving tries a split or merge that moves no rows, assuming first that all rows are below the split
// point and then that all are above it. done is false if both sides have rows.
func (p *Placements) withoutMoving(ctx context.Context, step ddl.Step, limit time.Duration) (done bool, err error) {
	for _, step.KeepUpper = range []bool{false, true} {
		if _, err := p.apply(ctx, step, limit); types.CodeOf(err) != "23514" {
			return err == nil, err
		}
	}
	return false, nil
}

// DropRange removes the range whose upper bound is value, with its rows. The rows are invisible when
// it returns; Run deletes them later. The bound goes with the range, so a call that is repeated
// after a lost reply fails instead of dropping the next range.
func (p *Placements) DropRange(ctx context.Context, info *session.Info, table, value string) error {
	rel, at, err := p.resolveRange(ctx, info, table, value)
	if err != nil {
		return err
	}
	if !at.IsBound {
		return types.Errorf("42704", "no range of table %q ends at %s", rel.Name, at.Value).
			WithHint("Name the range by its upper_bound in helios.ranges.")
	}
	return p.dropRange(ctx, rel, at.Index-1, info.LockTimeout())
}

// dropRange drops the range at position index of rel, and fails if its bounds have changed since rel was
// read.
func (p *Placements) dropRange(ctx context.Context, rel *catalog.Relation, index int, limit time.Duration) error {
	lower, upper := rel.Placement.RangeBounds(index)
	_, err := p.apply(ctx, ddl.Step{Kind: ddl.DropRange, Table: rel.OID, Value: upper, Bounds: [2]string{lower, upper}}, limit)
	return err
}

func (p *Placements) resolveRange(ctx context.Context, info *session.Info, table, value string) (*catalog.Relation, placement.RangePosition, error) {
	rel, err := p.resolve(ctx, info, table)
	if err != nil {
		return nil, placement.RangePosition{}, err
	}
	at, err := placement.FindRange(rel, value, inputSettings(info))
	return rel, at, err
}

// MaintainRanges applies a table's range policy at once.
func (p *Placements) MaintainRanges(ctx context.Context, info *session.Info, table string) error {
	rel, err := p.resolve(ctx, info, table)
	if err != nil {
		return err
	}
	if rel.RangePolicy().IsZero() {
		return types.Errorf("55000", "table %q has neither helios.range_interval nor helios.retention", rel.Name)
	}
	return p.applyPolicy(ctx, rel, info.LockTimeout())
}

// applyPolicy creates the ranges that a table lacks and drops those that have expired.
func (p *Placements) applyPolicy(ctx context.Context, rel *catalog.Relation, limit time.Duration) error {
	policy, now := rel.RangePolicy(), p.now()
	find := func(t time.Time) (placement.RangePosition, error) {
		if newest, ok := p.r.Catalog().ByOID(rel.OID); ok {
			rel = newest
		}
		return placement.FindRange(rel, t.Format("2006-01-02 15:04:05+00"), nil)
	}
	for _, bound := range policy.Bounds(now) {
		at, err := find(bound)
		if err == nil && !at.IsBound { // with rows on both sides the bound is left out, and the range is wider
			_, err = p.withoutMoving(ctx, ddl.Step{Kind: ddl.SplitRange, Table: rel.OID, Value: at.Value}, limit)
		}
		if err != nil && types.CodeOf(err) != "42710" { // another router was first
			return err
		}
	}
	for cutoff, ok := policy.Cutoff(now); ok; {
		at, err := find(cutoff)
		if err != nil || at.Index == 0 || rel.RangePolicy() != policy {
			return err
		}
		if err := p.dropRange(ctx, rel, 0, limit); err != nil && types.CodeOf(err) != "55000" {
			return err
		}
	}
	return nil
}
