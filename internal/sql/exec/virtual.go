package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// virtualIndex holds the rows of a virtual relation by an OID column for one statement.
type virtualIndex map[int64][]types.Row

// openScan opens a scan. A correlated subquery that looks a system catalog up by an OID reads
// the catalog once and hashes it, because catalogs have no indexes and pg_dump runs such a
// subquery for every index of the database.
func (env *Env) openScan(n *ir.Scan) (Rows, error) {
	if shut, err := env.shut(n); err != nil {
		return nil, err
	} else if shut {
		return sliceRows(nil), nil
	}
	var column *ir.Column
	var outer *ir.Outer
	if n.Rel.Virtual && env.frame != nil {
		column, outer = outerOID(n.Filter)
	}
	if column == nil {
		return env.openTable(n)
	}
	filter, err := CompileFilter(env.run.ctx, n.Filter, env)
	if err != nil {
		return nil, err
	}
	index, err := env.virtualIndex(env.run.ctx, n, column.Index)
	key := env.frame[outer.Index]
	if err != nil || key.IsNull() {
		return SliceRows(nil), err
	}
	var out []types.Row
	for _, row := range index[key.AsInt()] {
		pass, err := filter(row)
		if err != nil {
			return nil, err
		}
		if pass {
			out = append(out, row)
		}
	}
	return SliceRows(out), nil
}

func (env *Env) openTable(n *ir.Scan) (Rows, error) {
	n, err := env.chooseAccess(n)
	if err != nil {
		return nil, err
	}
	if rows, err := env.openBulk(n, len(n.Attrs)); rows != nil || err != nil {
		return rows, err
	}
	return env.tables(n.Rel).Scan(env.run.ctx, env, n)
}

// virtualIndex returns the statement's hash table for a scan, building it on first use.
func (env *Env) virtualIndex(ctx context.Context, n *ir.Scan, column int) (virtualIndex, error) {
	if index, ok := env.run.virtual[n]; ok {
		return index, nil
	}
	whole := *n
	whole.Filter = nil
	in, err := env.Source.Scan(ctx, env, &whole)
	if err != nil {
		return nil, err
	}
	rows, err := ReadAll(ctx, in)
	if err != nil {
		return nil, err
	}
	index := virtualIndex{}
	for _, row := range rows {
		if key := row[column]; !key.IsNull() {
			index[key.AsInt()] = append(index[key.AsInt()], row)
		}
	}
	if env.run.virtual == nil {
		env.run.virtual = make(map[*ir.Scan]virtualIndex)
	}
	env.run.virtual[n] = index
	return index, nil
}

// outerOID finds a conjunct that equates an OID column with an OID of the outer row.
func outerOID(filter ir.Expr) (*ir.Column, *ir.Outer) {
	switch e := filter.(type) {
	case *ir.And:
		for _, arg := range e.Args {
			if column, outer := outerOID(arg); column != nil {
				return column, outer
			}
		}
	case *ir.Call:
		if e.Op != "=" || e.Args[0].Type().OID != types.OIDOID || e.Args[1].Type().OID != types.OIDOID {
			break
		}
		for i, arg := range e.Args {
			column, isColumn := arg.(*ir.Column)
			if outer, isOuter := e.Args[1-i].(*ir.Outer); isColumn && isOuter {
				return column, outer
			}
		}
	}
	return nil, nil
}
