package binder

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// tableSampler binds TABLESAMPLE as a filter on a hash of the row's key and a seed. A row is therefore
// chosen alike on every shard and by every plan, and REPEATABLE survives a reshard.
type tableSampler struct{ *block }

// from binds a table with a TABLESAMPLE clause.
func (s tableSampler) from(t *sql.Table) (ir.Node, *scope, error) {
	rows, sc, err := s.fromTable(t)
	if err != nil {
		return nil, nil, err
	}
	table := sc.tables[0]
	if table.rel == nil || table.rel.Kind != catalog.KindTable || table.rel.Virtual {
		return nil, nil, errorAt(types.Errorf("0A000", "TABLESAMPLE clause can only be applied to tables and materialized views"), t.At)
	}
	args, err := s.arguments(t.Sample)
	if err != nil {
		return nil, nil, err
	}
	id, err := table.rowID()
	if err != nil {
		return nil, nil, err
	}
	chosen, err := s.callNamed("helios_sample", args[0], args[1], id.expr)
	return &ir.Filter{Input: rows, Cond: chosen}, sc, err
}

// arguments binds the percentage and the seed. Without REPEATABLE a subquery draws the seed, once for each run.
func (s tableSampler) arguments(clause *sql.Sample) (args [2]ir.Expr, err error) {
	switch method, system := bareName(clause.Method); {
	case !system || method != "bernoulli" && method != "system":
		return args, types.Errorf("42704", "tablesample method %s does not exist", clause.Method)
	case len(clause.Args) != 1:
		return args, types.Errorf("2202H", "tablesample method %s requires 1 argument, not %d", method, len(clause.Args))
	}
	seed := clause.Seed
	if seed == nil {
		random := &sql.FuncCall{Name: sql.Name{"pg_catalog", "random"}, At: -1}
		seed = &sql.Subquery{Kind: 's', Query: &sql.Select{Targets: []sql.Target{{Expr: random}}, At: -1}, At: -1}
	}
	in := s.inner()
	in.scope, in.clause = &scope{}, clauseFrom
	for i, e := range []sql.Expr{clause.Args[0], seed} {
		if args[i], err = in.expr(e); err != nil {
			return args, err
		}
		want := types.T([]types.OID{types.Float4OID, types.Float8OID}[i])
		if args[i], err = in.convert(args[i], want, "argument of TABLESAMPLE must be type "+want.String()+", not type %s", e.Pos()); err != nil {
			return args, err
		}
	}
	return args, nil
}
