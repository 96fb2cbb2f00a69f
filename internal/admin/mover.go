package admin

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Mover connects the procedures that drain, weight and rebalance shards to a router.
type Mover struct {
	Jobs    Jobs
	Map     func() *cluster.Map
	Catalog func() *catalog.Catalog
	// Table resolves a table name as the session would.
	Table func(info *session.Info, name string) (*catalog.Relation, error)
}

// Jobs starts and steers reshard jobs. driver.Driver implements it, and documents the methods.
type Jobs interface {
	Submit(context.Context, reshard.Request) (job uint64, err error)
	Preview(context.Context, reshard.Request) ([]reshard.Move, error)
	SetPaused(ctx context.Context, paused bool) error
	SetLimit(context.Context, reshard.Rate) error
	Balancer(context.Context) (reshard.Balancer, error)
	SetBalancer(context.Context, reshard.Balancer) error
	Measure(context.Context, reshard.Measure) (reshard.Weights, error)
	HotKeys(ctx context.Context) ([]reshard.KeyUsage, error)
	HeavyKeys(ctx context.Context, rel *catalog.Relation, limit int) ([]reshard.KeyUsage, error)
}

const (
	shardIDMax = 1<<16 - 1
	weightMax  = 10_000
	rateMax    = 1 << 20 // MB per second
)

var (
	streamsParam = param{name: "parallel_streams", typ: types.Int8OID, optional: true, def: types.Int(streamsDefault), low: 1, high: streamsMax}
	limitParam   = param{name: "max_mb_per_second", typ: types.Int8OID, optional: true, def: types.Null, high: rateMax}
	tableParam   = param{name: "table_name", typ: types.TextOID}
	shardParam   = param{name: "shard", typ: types.Int8OID, low: 1, high: shardIDMax}
	measureParam = param{name: "measure", typ: types.TextOID}
)

// operation is a kind of job. It has a procedure that starts it, and a function with the suffix _plan
// and the same parameters.
type operation struct {
	name   string
	params []param
	// goal interprets the arguments. table is nil unless the first parameter is tableParam.
	goal func(m *cluster.Map, table *catalog.Relation, args []types.Value) (reshard.Goal, error)
}

var operations = []operation{
	{"helios.drain_shard", []param{shardParam}, func(_ *cluster.Map, _ *catalog.Relation, a []types.Value) (reshard.Goal, error) {
		return reshard.Goal{Remove: []cluster.ShardID{shardID(a[0])}}, nil
	}},
	{"helios.set_weight", []param{shardParam, {name: "weight", typ: types.Int8OID, high: weightMax}}, func(_ *cluster.Map, _ *catalog.Relation, a []types.Value) (reshard.Goal, error) {
		return reshard.Goal{Weights: map[cluster.ShardID]int{shardID(a[0]): int(a[1].AsInt())}}, nil
	}},
	{"helios.rebalance", []param{measureParam}, func(_ *cluster.Map, _ *catalog.Relation, a []types.Value) (reshard.Goal, error) {
		by, err := parseMeasure(a[0].AsText())
		return reshard.Goal{By: by}, err
	}},
	{"helios.move_slot", []param{{name: "slot", typ: types.Int8OID, high: 1<<16 - 1}, shardParam}, func(_ *cluster.Map, _ *catalog.Relation, a []types.Value) (reshard.Goal, error) {
		return reshard.Goal{Units: []reshard.Unit{{N: uint32(a[0].AsInt())}}, To: shardID(a[1])}, nil
	}},
	{"helios.move_cell", []param{tableParam, {name: "cell", typ: types.Int8OID, high: 1<<31 - 1}, shardParam}, moveCellGoal},
	{"helios.isolate_tenant", []param{tableParam, {name: "key", typ: types.TextOID}, shardParam}, isolateGoal},
}

func shardID(v types.Value) cluster.ShardID { return cluster.ShardID(v.AsInt()) }

func parseMeasure(text string) (reshard.Measure, error) {
	if by := reshard.Measure(text); by == reshard.ByBytes || by == reshard.ByLoad {
		return by, nil
	}
	return "", types.Errorf("22023", "measure must be 'bytes' or 'load', not %q", text)
}

func moveCellGoal(_ *cluster.Map, table *catalog.Relation, args []types.Value) (reshard.Goal, error) {
	if s := table.Placement.Strategy; s != catalog.Range && s != catalog.Geo && s != catalog.Vector {
		return reshard.Goal{}, types.Errorf("42809", "%q is not a table placed by range, zone or vector", table.Name).
			WithHint("helios.move_slot moves the rows of hash-placed and single tables.")
	}
	return reshard.Goal{Units: []reshard.Unit{{Space: table.Space(), N: uint32(args[1].AsInt())}}, To: shardID(args[2])}, nil
}

func isolateGoal(m *cluster.Map, table *catalog.Relation, args []types.Value) (reshard.Goal, error) {
	key := table.Placement.KeyColumns
	if table.Placement.Strategy != catalog.Hash || len(key) != 1 || !hasShardKey(table) {
		return reshard.Goal{}, types.Errorf("42809", "%q is not a table placed by a hash of one column", table.Name)
	}
	value, err := types.ParseText(table.Columns[key[0]-1].Type, args[1].AsText(), nil)
	if err != nil {
		return reshard.Goal{}, err
	}
	placer, err := placement.For(table, m.SlotCount())
	if err != nil {
		return reshard.Goal{}, err
	}
	slot, _ := placer.Key([]types.Value{value})
	return reshard.Goal{Units: []reshard.Unit{{N: slot.N}}, To: shardID(args[2]), Isolate: true}, nil
}

// hasShardKey reports whether columns that users can name decide the unit of a table's rows.
func hasShardKey(rel *catalog.Relation) bool {
	p := rel.Placement
	return rel.Kind == catalog.KindTable && !rel.Virtual && (p.Strategy == catalog.Hash || p.Strategy == catalog.Range) &&
		len(p.KeyColumns) > 0 && !rel.Columns[p.KeyColumns[0]-1].Hidden
}

// rateOf converts the argument max_mb_per_second: NULL names no limit, so that the rate adapts, and 0 is
// unlimited.
func rateOf(v types.Value) reshard.Rate {
	switch {
	case v.IsNull():
		return 0
	case v.AsInt() == 0:
		return reshard.Unlimited
	}
	return reshard.Rate(v.AsInt())
}

func (p *Procedures) submit(ctx context.Context, r reshard.Request, streams, limit types.Value) (*Table, error) {
	if p.Mover == nil {
		return nil, oneShard("resharding")
	}
	r.Streams, r.Limit = int(streams.AsInt()), rateOf(limit)
	job, err := p.Mover.Jobs.Submit(ctx, r)
	if err != nil {
		return nil, err
	}
	return &Table{Columns: columns("job bigint"), Rows: []types.Row{{lsn(job)}}}, nil
}

func (o operation) run(p *Procedures, ctx context.Context, info *session.Info, args []types.Value) (_ *Table, err error) {
	if p.Mover == nil {
		return nil, oneShard("resharding")
	}
	var table *catalog.Relation
	if o.params[0].name == tableParam.name {
		if table, err = p.Mover.Table(info, args[0].AsText()); err != nil {
			return nil, err
		}
	}
	goal, err := o.goal(p.Mover.Map(), table, args)
	if err != nil {
		return nil, err
	}
	return p.submit(ctx, reshard.Request{Goal: goal}, args[len(o.params)], args[len(o.params)+1])
}

func moverProcedures() []procedure {
	steer := func(name string, params []param, run func(context.Context, Jobs, []types.Value) error) procedure {
		return procedure{name: name, params: params, run: func(p *Procedures, ctx context.Context, _ *session.Info, args []types.Value) (*Table, error) {
			if p.Mover == nil {
				return nil, oneShard("resharding")
			}
			return nil, run(ctx, p.Mover.Jobs, args)
		}}
	}
	requiredLimit := limitParam
	requiredLimit.optional, requiredLimit.nullable = false, true
	interval := param{name: "interval_seconds", typ: types.Int8OID, optional: true, def: types.Int(300), low: 1, high: 1 << 20}
	list := []procedure{
		steer("helios.reshard_pause", nil, func(ctx context.Context, j Jobs, _ []types.Value) error { return j.SetPaused(ctx, true) }),
		steer("helios.reshard_resume", nil, func(ctx context.Context, j Jobs, _ []types.Value) error { return j.SetPaused(ctx, false) }),
		steer("helios.reshard_limit", []param{requiredLimit}, func(ctx context.Context, j Jobs, a []types.Value) error { return j.SetLimit(ctx, rateOf(a[0])) }),
		steer("helios.set_balancer", []param{measureParam, interval, limitParam}, setBalancer),
	}
	for _, o := range operations {
		list = append(list, procedure{name: o.name, params: slices.Concat(o.params, []param{streamsParam, limitParam}), run: o.run})
	}
	return list
}

func setBalancer(ctx context.Context, jobs Jobs, args []types.Value) error {
	if args[0].AsText() == "off" {
		return jobs.SetBalancer(ctx, reshard.Balancer{})
	}
	by, err := parseMeasure(args[0].AsText())
	if err != nil {
		return types.AsError(err).WithHint("'off' turns the balancer off.")
	}
	return jobs.SetBalancer(ctx, reshard.Balancer{By: by, IntervalSeconds: int(args[1].AsInt()), Limit: rateOf(args[2])})
}
