package node

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/admin"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// functions returns the SQL functions that operators, routers and the reshard driver call on a
// shard node.
func (m *member) functions() []*builtin.Func {
	observers := shard.RouterFunction("observers", types.TextOID, nil, func(context.Context, []types.Value) (types.Value, error) {
		return types.Text(strings.Join(m.o.observers, ",")), nil
	})
	hostsStore := shard.RouterFunction("hosts_store", types.BoolOID, nil, func(context.Context, []types.Value) (types.Value, error) {
		return types.Bool(m.o.inPrimary), nil
	})
	debug := diagnostician{
		name: m.o.id, self: m.diagnostics, world: m.o.world, secret: m.o.secret, store: m.o.store, observers: m.o.observers, current: m.current.Load,
	}
	return slices.Concat(setFunctions(m.procedures().Functions()), []*builtin.Func{m.verifyFunction()}, m.copies.Functions(),
		[]*builtin.Func{hostsStore, observers, m.fitness.function(), m.routers.function(), wallClockFunction(m.o.world), debug.function()})
}

// setFunctions turns the operators' functions into functions of the executor.
func setFunctions(list []admin.Function) []*builtin.Func {
	var out []*builtin.Func
	for _, fn := range list {
		out = append(out, setFunction(fn))
	}
	return out
}

// setFunction wraps an administrative function as a set-returning function of the executor.
func setFunction(fn admin.Function) *builtin.Func {
	out := &builtin.Func{Name: fn.Name, Ret: types.RecordOID, Strict: true, Volatility: 'v', SRF: true, Kind: 'f'}
	for _, a := range fn.Args {
		out.Args = append(out.Args, a.Type.OID)
		out.ArgNames = append(out.ArgNames, a.Name)
	}
	for _, c := range fn.Columns {
		out.Columns = append(out.Columns, builtin.Column{Name: c.Name, Type: c.Type.OID})
	}
	out.EvalSet = func(c *builtin.Context, args []types.Value) (iter.Seq2[types.Row, error], error) {
		if on, _ := c.Settings("is_superuser"); fn.Superuser && on != "on" {
			return nil, types.Errorf("42501", "permission denied for function %s", fn.Name)
		}
		ctx := c.Ctx
		if ctx == nil {
			ctx = context.Background()
		}
		rows, err := fn.Rows(ctx, args)
		if err != nil {
			return nil, err
		}
		return func(yield func(types.Row, error) bool) {
			for _, r := range rows {
				if !yield(r, nil) {
					return
				}
			}
		}, nil
	}
	return out
}
