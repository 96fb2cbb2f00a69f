package admin

import (
	"context"

	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Branches creates and merges branches of databases.
type Branches interface {
	Create(ctx context.Context, info *session.Info, name string) error
	Merge(ctx context.Context, info *session.Info, name, onConflict string) error
}

// Regions changes and compares the regions of a multi-primary group.
type Regions interface {
	Add(ctx context.Context, name, endpoint string) error
	Remove(ctx context.Context, name string, force bool) error
	Promote(ctx context.Context) error
	Sync(ctx context.Context) error
	SetStrategy(ctx context.Context, strategy string) error
	Verify(ctx context.Context) ([]types.Row, error)
}

var nameParam = param{name: "name", typ: types.TextOID}

func branchProcedures() []procedure {
	of := func(name string, run func(context.Context, Branches, *session.Info, []types.Value) error, params ...param) procedure {
		return procedure{name: name, params: params, run: func(p *Procedures, ctx context.Context, info *session.Info, args []types.Value) (*Table, error) {
			if p.Branches == nil {
				return nil, oneShard("branching")
			}
			return nil, run(ctx, p.Branches, info, args)
		}}
	}
	return []procedure{
		of("helios.create_branch", func(ctx context.Context, b Branches, info *session.Info, args []types.Value) error {
			return b.Create(ctx, info, args[0].AsText())
		}, nameParam),
		of("helios.merge_branch", func(ctx context.Context, b Branches, info *session.Info, args []types.Value) error {
			return b.Merge(ctx, info, args[0].AsText(), args[1].AsText())
		}, nameParam, param{name: "on_conflict", typ: types.TextOID, optional: true, def: types.Text("fail")}),
	}
}

func errNoRegion() error {
	return types.Errorf("55000", "this process is not part of a region").WithHint("Start a router with --ha-region, or a server with --ha-mode multi-primary.")
}

func regionProcedures() []procedure {
	of := func(name string, run func(context.Context, Regions, []types.Value) error, params ...param) procedure {
		return procedure{name: name, params: params, run: func(p *Procedures, ctx context.Context, _ *session.Info, args []types.Value) (*Table, error) {
			if p.Regions == nil {
				return nil, errNoRegion()
			}
			return nil, run(ctx, p.Regions, args)
		}}
	}
	return []procedure{
		of("helios.add_region", func(ctx context.Context, r Regions, args []types.Value) error {
			return r.Add(ctx, args[0].AsText(), args[1].AsText())
		}, nameParam, param{name: "endpoint", typ: types.TextOID}),
		of("helios.remove_region", func(ctx context.Context, r Regions, args []types.Value) error {
			return r.Remove(ctx, args[0].AsText(), args[1].AsBool())
		}, nameParam, param{name: "force", typ: types.BoolOID, optional: true, def: types.Bool(false)}),
		of("helios.promote_region", func(ctx context.Context, r Regions, _ []types.Value) error { return r.Promote(ctx) }),
		of("helios.sync_regions", func(ctx context.Context, r Regions, _ []types.Value) error { return r.Sync(ctx) }),
		of("helios.set_conflict_strategy", func(ctx context.Context, r Regions, args []types.Value) error {
			return r.SetStrategy(ctx, args[0].AsText())
		}, param{name: "strategy", typ: types.TextOID}),
	}
}

func (p *Procedures) verifyRegionsFunction() Function {
	return Function{
		Name: "helios.verify_regions", Columns: columns("region text, table_name text, rows bigint, result text"), Superuser: true,
		Rows: func(ctx context.Context, _ []types.Value) ([]types.Row, error) {
			if p.Regions == nil {
				return nil, errNoRegion()
			}
			return p.Regions.Verify(ctx)
		},
	}
}
