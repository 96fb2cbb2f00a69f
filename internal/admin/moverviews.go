package admin

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/reshard"
	"github.com/heliosdb/helios/types"
)

// keysShown is the number of rows of helios.hot_keys() and helios.heavy_keys().
const keysShown = 100

// moverFunctions returns the plan of each operation, and the functions that show sizes and load. They
// are for superusers, because they read data and show key values.
func (p *Procedures) moverFunctions() []Function {
	function := func(name string, args []catalog.Column, result string, rows func(*Mover, context.Context, []types.Value) ([]types.Row, error)) Function {
		return Function{Name: name, Args: args, Columns: columns(result), Superuser: true, Rows: func(ctx context.Context, args []types.Value) ([]types.Row, error) {
			if p.Mover == nil {
				return nil, oneShard("resharding")
			}
			return rows(p.Mover, ctx, args)
		}}
	}
	list := []Function{
		function("helios.shard_usage", nil, "shard integer, weight integer, bytes bigint, accesses_per_minute bigint, pinned_slots text", (*Mover).usageRows),
		function("helios.hot_keys", nil, "table_name text, key text, unit bigint, shard integer, accesses_per_minute bigint", (*Mover).hotRows),
		function("helios.heavy_keys", columns("table_name regclass"), "table_name text, key text, unit bigint, shard integer, rows bigint", (*Mover).heavyRows),
		function("helios.rehash_plan", nil, "database text, table_name text", (*Mover).rehashRows),
		function("helios.balancer", nil, "measure text, interval_seconds integer, max_mb_per_second integer, adaptive boolean", (*Mover).balancerRows),
	}
	for _, o := range operations {
		list = append(list, function(o.name+"_plan", o.planArgs(), "move integer, from_shard integer, to_shard integer, slots integer, cells integer, bytes bigint", o.planRows))
	}
	return list
}

func (o operation) planArgs() []catalog.Column {
	var list []string
	for _, p := range o.params {
		switch {
		case p.name == tableParam.name:
			list = append(list, p.name+" regclass")
		case p.typ == types.TextOID:
			list = append(list, p.name+" text")
		default:
			list = append(list, p.name+" bigint")
		}
	}
	return columns(strings.Join(list, ", "))
}

func (o operation) planRows(v *Mover, ctx context.Context, args []types.Value) (_ []types.Row, err error) {
	var table *catalog.Relation
	for i, p := range o.params {
		if p.name == tableParam.name {
			table, err = v.relation(args[i])
		} else if p.typ == types.Int8OID {
			err = inRange(p.name, args[i].AsInt(), p.low, p.high)
		}
		if err != nil {
			return nil, err
		}
	}
	goal, err := o.goal(v.Map(), table, args)
	if err != nil {
		return nil, err
	}
	moves, err := v.Jobs.Preview(ctx, reshard.Request{Goal: goal})
	rows := planRows(moves)
	for i, m := range moves {
		rows[i] = append(rows[i], types.Int(m.Bytes))
	}
	return rows, err
}

func (v *Mover) relation(oid types.Value) (*catalog.Relation, error) {
	rel, ok := v.Catalog().ByOID(types.OID(oid.AsInt()))
	if !ok {
		return nil, types.Errorf("42P01", "relation with OID %d does not exist", oid.AsInt())
	}
	return rel, nil
}

func (v *Mover) rehashRows(context.Context, []types.Value) (rows []types.Row, err error) {
	cat := v.Catalog()
	for _, rel := range cat.ToRehash() {
		name, _ := tableName(cat, rel.OID)
		rows = append(rows, types.Row{types.Text(cat.In(rel.Database).Database().Name), name})
	}
	return rows, nil
}

func (v *Mover) usageRows(ctx context.Context, _ []types.Value) (rows []types.Row, err error) {
	bytes, err := v.Jobs.Measure(ctx, reshard.ByBytes)
	if err != nil {
		return nil, err
	}
	load, err := v.Jobs.Measure(ctx, reshard.ByLoad)
	m := v.Map()
	owned := reshard.Owned(m)
	for _, s := range m.Shards {
		var pinned []string
		for _, n := range s.Pinned {
			pinned = append(pinned, strconv.Itoa(int(n)))
		}
		rows = append(rows, types.Row{
			positive(s.ID), types.Int(int64(s.Weight)), types.Int(bytes.Sum(owned[s.ID])), types.Int(load.Sum(owned[s.ID])), text(strings.Join(pinned, ", ")),
		})
	}
	return rows, err
}

func (v *Mover) hotRows(ctx context.Context, _ []types.Value) ([]types.Row, error) {
	keys, err := v.Jobs.HotKeys(ctx)
	cat := v.Catalog()
	keys = slices.DeleteFunc(keys, func(k reshard.KeyUsage) bool {
		_, exists := cat.ByOID(types.OID(k.Table))
		return !exists
	})
	return v.keyRows(keys[:min(keysShown, len(keys))]), err
}

func (v *Mover) heavyRows(ctx context.Context, args []types.Value) ([]types.Row, error) {
	rel, err := v.relation(args[0])
	if err != nil {
		return nil, err
	}
	if !hasShardKey(rel) {
		return nil, types.Errorf("42809", "%q is not a table placed by hash or range of a shard key", rel.Name).
			WithHint("helios.cells shows the rows of each cell and zone.")
	}
	keys, err := v.Jobs.HeavyKeys(ctx, rel, keysShown)
	return v.keyRows(keys), err
}

func (v *Mover) keyRows(keys []reshard.KeyUsage) (rows []types.Row) {
	m, cat := v.Map(), v.Catalog()
	for _, k := range keys {
		name, _ := tableName(cat, types.OID(k.Table))
		rows = append(rows, types.Row{name, text(k.Key), types.Int(int64(k.Unit.N)), positive(reshard.Owner(m, k.Unit)), types.Int(k.Count)})
	}
	return rows
}

func (v *Mover) balancerRows(ctx context.Context, _ []types.Value) ([]types.Row, error) {
	b, err := v.Jobs.Balancer(ctx)
	if b.By == "" {
		return []types.Row{{types.Text("off"), types.Null, types.Null, types.Null}}, err
	}
	return []types.Row{{types.Text(string(b.By)), types.Int(int64(b.IntervalSeconds)), types.Int(int64(max(0, b.Limit))), types.Bool(b.Limit == 0)}}, err
}
