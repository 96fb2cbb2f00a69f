package admin

import (
	"context"
	"slices"
	"strings"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Procedures are what operators CALL and the functions beside them. A nil function answers
// 0A000: the cluster is one shard, there is nothing to move.
type Procedures struct {
	// Superuser tells whether a session may call procedures; Train asks for the owner itself.
	Superuser func(info *session.Info) bool
	// Switchover hands the role of primary to a node, the best standby if it is "".
	Switchover func(ctx context.Context, node string) error
	// Failover makes a node, or the best standby, primary in the place of one that is gone.
	Failover func(ctx context.Context, node string, allowLoss bool) error
	// Remove takes a node that is gone for good out of its shard.
	Remove func(ctx context.Context, node string) error
	// Verify compares standbys with their primaries.
	Verify func(ctx context.Context) ([]Verified, error)
	// Check compares tables with their indexes.
	Check func(ctx context.Context) ([]Checked, error)
	// Reshard starts a job that spreads the data over target shards.
	Reshard func(ctx context.Context, target, streams int) (job uint64, err error)
	// Abort asks the running job to undo what it has not finished.
	Abort func(ctx context.Context) error
	// Train makes cells for a vector-placed table, as named in the statement; cells 0 lets
	// it choose their number. It reports progress by notices.
	Train func(ctx context.Context, info *session.Info, table string, cells int) error
	// Placements returns what changes the placement and the ranges of tables.
	Placements func() *router.Placements
	// AutoPlacement is the control store, in which the policy of automatic placement is kept.
	AutoPlacement consensus.Store
	// Observers changes the control store's members.
	Observers Observers
	// Drill switches the shard of a standby, or every shard if it is "", over and back.
	Drill func(ctx context.Context, standby string) ([]DrillStep, error)
	// Plan gives the moves that Reshard would make.
	Plan func(ctx context.Context, target int) ([]reshard.Move, error)
	// Mover runs the other operations that move data.
	Mover *Mover
	// Repairer returns what reconciles and restores shards.
	Repairer func() *repair.Repairer
	// Branches and Regions serve the procedures of their names.
	Branches Branches
	Regions  Regions
}

// Table is what a procedure returns.
type Table struct {
	Columns []catalog.Column
	Rows    []types.Row
}

// Function is a set-returning function of schema helios.
type Function struct {
	Name    string           // with its schema
	Args    []catalog.Column // names and types; none may be NULL
	Columns []catalog.Column // of its rows
	// Superuser says that nobody else may call it.
	Superuser bool
	Rows      func(ctx context.Context, args []types.Value) ([]types.Row, error)
}

// Limits of arguments.
const (
	shardsMax      = 1024
	streamsMax     = 64
	streamsDefault = 4
	cellsMax       = 1 << 20
)

// procedure is one signature.
type procedure struct {
	name   string
	params []param
	run    func(p *Procedures, ctx context.Context, info *session.Info, args []types.Value) (*Table, error)
	owner  bool // for the owner of what it works on, too: run checks
}

// param is a parameter; one with a default may be left out or NULL.
type param struct {
	name      string
	typ       types.OID // bigint, boolean or text
	def       types.Value
	optional  bool
	nullable  bool  // it must be given, and NULL stands for def
	low, high int64 // of a bigint
}

var procedures = append([]procedure{
	{"helios.switchover", []param{
		{name: "node", typ: types.TextOID, optional: true, def: types.Text("")},
	}, (*Procedures).switchover, false},
	{"helios.failover", []param{
		{name: "node", typ: types.TextOID, optional: true, def: types.Text("")},
		{name: "allow_data_loss", typ: types.BoolOID, optional: true, def: types.Bool(false)},
	}, (*Procedures).failover, false},
	{"helios.remove_node", []param{{name: "node", typ: types.TextOID}}, (*Procedures).remove, false},
	{"helios.reshard", []param{
		{name: "target_shards", typ: types.Int8OID, low: 1, high: shardsMax},
		streamsParam, limitParam,
	}, (*Procedures).reshard, false},
	{"helios.reshard_abort", nil, (*Procedures).abort, false},
	{"helios.train", []param{
		{name: "table_name", typ: types.TextOID},
		{name: "cells", typ: types.Int8OID, optional: true, def: types.Int(0), low: 1, high: cellsMax},
	}, (*Procedures).train, true},
}, slices.Concat(moverProcedures(), placementProcedures(), observerProcedures, branchProcedures(), regionProcedures(), repairProcedures)...)

// Names lists the procedures, with their schema.
func (p *Procedures) Names() []string {
	var out []string
	for _, proc := range procedures {
		out = append(out, proc.name)
	}
	return out
}

// Signature tells the parameters of a procedure by its name with schema, nil if there is none.
func Signature(name string) []session.Arg {
	for _, proc := range procedures {
		if proc.name != name {
			continue
		}
		out := make([]session.Arg, len(proc.params))
		for i, param := range proc.params {
			out[i] = session.Arg{Name: param.name, Type: types.T(param.typ)}
		}
		return out
	}
	return nil
}

// Call runs a procedure by its name with schema; the table is nil if it returns nothing.
// Errors: 42883 for no such procedure or arguments that do not fit, 42601, 22023, 22004
// and 22P02 for arguments that cannot be, 42501 unless the session is a superuser's, 0A000
// where the cluster is one shard.
func (p *Procedures) Call(ctx context.Context, info *session.Info, name string, args []session.Arg) (*Table, error) {
	for i := range procedures {
		proc := &procedures[i]
		if proc.name != name {
			continue
		}
		bound, err := proc.bind(args)
		if err != nil {
			return nil, err
		}
		if !proc.owner && !p.Superuser(info) {
			_, bare, _ := strings.Cut(name, ".")
			return nil, types.Errorf("42501", "permission denied for procedure %s", bare)
		}
		return proc.run(p, ctx, info, bound)
	}
	return nil, noProcedure(name, args)
}

func (p *Procedures) switchover(ctx context.Context, _ *session.Info, args []types.Value) (*Table, error) {
	if p.Switchover == nil {
		return nil, noStandby()
	}
	return nil, p.Switchover(ctx, args[0].AsText())
}

func (p *Procedures) failover(ctx context.Context, _ *session.Info, args []types.Value) (*Table, error) {
	if p.Failover == nil {
		return nil, noStandby()
	}
	return nil, p.Failover(ctx, args[0].AsText(), args[1].AsBool())
}

func (p *Procedures) remove(ctx context.Context, _ *session.Info, args []types.Value) (*Table, error) {
	if p.Remove == nil {
		return nil, noStandby()
	}
	return nil, p.Remove(ctx, args[0].AsText())
}

func noStandby() error {
	return types.Errorf("0A000", "this server has no standby").WithHint("A standalone server cannot have standbys. Restart it with --ha-mode primary --convert-standalone, then start them.")
}

func (p *Procedures) reshard(ctx context.Context, _ *session.Info, args []types.Value) (*Table, error) {
	if !args[2].IsNull() {
		return p.submit(ctx, reshard.Request{Shards: int(args[0].AsInt())}, args[1], args[2])
	}
	if p.Reshard == nil {
		return nil, oneShard("resharding")
	}
	job, err := p.Reshard(ctx, int(args[0].AsInt()), int(args[1].AsInt()))
	if err != nil {
		return nil, err
	}
	return &Table{Columns: columns("job bigint"), Rows: []types.Row{{lsn(job)}}}, nil
}

func (p *Procedures) abort(ctx context.Context, _ *session.Info, _ []types.Value) (*Table, error) {
	if p.Abort == nil {
		return nil, oneShard("resharding")
	}
	return nil, p.Abort(ctx)
}

func (p *Procedures) train(ctx context.Context, info *session.Info, args []types.Value) (*Table, error) {
	if p.Train == nil {
		return nil, oneShard("training cells")
	}
	return nil, p.Train(ctx, info, args[0].AsText(), int(args[1].AsInt()))
}

func oneShard(what string) error {
	return types.Errorf("0A000", "%s is not possible here", what).
		WithHint("This server is a single node or one shard of a cluster. Connect to a router.")
}

// Functions are the set-returning functions of schema helios.
func (p *Procedures) Functions() []Function {
	return append([]Function{p.planFunction(), p.verifyFunction(), p.checkFunction(), p.observerListFunction(), p.drillFunction(), p.verifyRegionsFunction(), p.autoPlacementFunction()},
		slices.Concat(p.moverFunctions(), p.repairFunctions())...)
}

// planFunction is helios.reshard_plan: it shows what a reshard would move.
func (p *Procedures) planFunction() Function {
	return Function{
		Name: "helios.reshard_plan", Args: columns("target_shards integer"),
		Columns: columns("move integer, from_shard integer, to_shard integer, slots integer, cells integer"),
		Rows: func(ctx context.Context, args []types.Value) ([]types.Row, error) {
			target := args[0].AsInt()
			if err := inRange("target_shards", target, 1, shardsMax); err != nil {
				return nil, err
			}
			if p.Plan == nil {
				return nil, oneShard("resharding")
			}
			moves, err := p.Plan(ctx, int(target))
			if err != nil {
				return nil, err
			}
			return planRows(moves), nil
		},
	}
}
