package admin

import (
	"context"
	"math"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// placementProcedures change the placement or the ranges of one table. Its owner may call them.
// Only a superuser may set the policy of automatic placement.
func placementProcedures() []procedure {
	table := param{name: "table_name", typ: types.TextOID}
	value := param{name: "value", typ: types.TextOID}
	wait := param{name: "wait", typ: types.BoolOID, optional: true, def: types.Bool(true)}
	rate := param{name: "rows_per_second", typ: types.Int8OID, optional: true, def: types.Int(-1), high: math.MaxInt32}
	dryRun := param{name: "dry_run", typ: types.BoolOID, optional: true, def: types.Bool(false)}
	copying := func(a []types.Value) router.ChangeOptions {
		return router.ChangeOptions{Wait: a[2].AsBool(), RowsPerSecond: max(0, a[3].AsInt())}
	}
	return []procedure{
		autoPlacementProcedure(),
		placementProcedure("alter_placement", []param{table, {name: "options", typ: types.TextOID}, wait, rate, dryRun},
			func(p *router.Placements, ctx context.Context, info *session.Info, a []types.Value) error {
				o := copying(a)
				o.DryRun = a[4].AsBool()
				return p.Alter(ctx, info, a[0].AsText(), a[1].AsText(), o)
			}),
		placementProcedure("placement_pause", []param{table},
			func(p *router.Placements, ctx context.Context, info *session.Info, a []types.Value) error {
				return p.Pause(ctx, info, a[0].AsText())
			}),
		placementProcedure("placement_resume", []param{table, rate},
			func(p *router.Placements, ctx context.Context, info *session.Info, a []types.Value) error {
				return p.Resume(ctx, info, a[0].AsText(), a[1].AsInt())
			}),
		placementProcedure("placement_abort", []param{table},
			func(p *router.Placements, ctx context.Context, info *session.Info, a []types.Value) error {
				return p.Abort(ctx, info, a[0].AsText())
			}),
		placementProcedure("split_range", []param{table, value, wait, rate},
			func(p *router.Placements, ctx context.Context, info *session.Info, a []types.Value) error {
				return p.SplitRange(ctx, info, a[0].AsText(), a[1].AsText(), copying(a))
			}),
		placementProcedure("merge_ranges", []param{table, value, wait, rate},
			func(p *router.Placements, ctx context.Context, info *session.Info, a []types.Value) error {
				return p.MergeRanges(ctx, info, a[0].AsText(), a[1].AsText(), copying(a))
			}),
		placementProcedure("drop_range", []param{table, {name: "upper_bound", typ: types.TextOID}},
			func(p *router.Placements, ctx context.Context, info *session.Info, a []types.Value) error {
				return p.DropRange(ctx, info, a[0].AsText(), a[1].AsText())
			}),
		placementProcedure("maintain_ranges", []param{table},
			func(p *router.Placements, ctx context.Context, info *session.Info, a []types.Value) error {
				return p.MaintainRanges(ctx, info, a[0].AsText())
			}),
	}
}

func placementProcedure(name string, params []param, run func(*router.Placements, context.Context, *session.Info, []types.Value) error) procedure {
	return procedure{
		name: "helios." + name, params: params, owner: true,
		run: func(p *Procedures, ctx context.Context, info *session.Info, args []types.Value) (*Table, error) {
			if p.Placements == nil {
				return nil, oneShard("helios." + name)
			}
			return nil, run(p.Placements(), ctx, info, args)
		},
	}
}

// rangeRows are the rows of helios.ranges.
func rangeRows(m *cluster.Map, cat *catalog.Catalog) []types.Row {
	if cat == nil {
		return nil
	}
	var rows []types.Row
	for rel := range cat.Relations() {
		if rel.Placement.Strategy != catalog.Range || rel.Hidden {
			continue
		}
		name, _ := tableName(cat, rel.OID)
		for i := range len(rel.Placement.SplitAt) + 1 {
			unit := rel.Placement.RangeUnit(i)
			var owner cluster.Owner
			if m != nil { // a standalone server has no map
				owner, _ = m.Cell(rel.Space(), unit)
			}
			lower, upper := rel.Placement.RangeBounds(i)
			rows = append(rows, types.Row{name, types.Int(int64(i + 1)), text(lower), text(upper), types.Int(int64(unit)), positive(owner.Shard)})
		}
	}
	return rows
}

// changeRows are the rows of helios.placement_changes.
func changeRows(cat *catalog.Catalog) []types.Row {
	if cat == nil {
		return nil
	}
	var rows []types.Row
	for rel := range cat.Relations() {
		t := rel.Transition
		if t == nil || rel.Retired() {
			continue
		}
		state, total, rate := "copying", types.Null, types.Null
		if t.Paused {
			state = "paused"
		}
		if s := cat.Statistics(t.Source); s != nil {
			total = types.Int(int64(s.Rows))
		}
		if t.RowsPerSecond > 0 {
			rate = types.Int(t.RowsPerSecond)
		}
		name, _ := tableName(cat, t.Source)
		rows = append(rows, types.Row{name, text(string(rel.Placement.StrategyOption())), types.Text(state), types.Int(t.Rows), total, rate})
	}
	return rows
}

// isHidden reports whether a table is a shadow or retired, and so not the user's.
func isHidden(cat *catalog.Catalog, oid types.OID) bool {
	rel, ok := cat.ByOID(oid)
	return ok && rel.Hidden
}
