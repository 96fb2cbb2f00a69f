package plan

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// CopyInto plans what COPY FROM does with a row of these columns (their numbers, in the
// order in which values come): INSERT INTO rel (…) VALUES ($1, …), with defaults and
// checks; where, if not nil, says which rows are inserted. WithRows puts rows into it.
func CopyInto(rel *catalog.Relation, cols []int16, where sql.Expr, env binder.Env) (*Query, error) {
	in := &sql.Insert{
		Table: &sql.Table{Name: sql.Name{rel.Schema, rel.Name}, At: -1}, Overriding: "system",
		Query: &sql.Select{Values: [][]sql.Expr{nil}},
	}
	env.ParamTypes = nil
	for i, num := range cols {
		c := rel.Columns[num-1]
		in.Columns = append(in.Columns, c.Name)
		in.Query.Values[0] = append(in.Query.Values[0], &sql.Param{N: i + 1, At: -1})
		env.ParamTypes = append(env.ParamTypes, c.Type.OID)
	}
	if len(cols) == 0 {
		in.Query = nil
	}
	q, err := Bind(in, env)
	if err != nil || where == nil {
		return q, err
	}
	return filterCopy(q, rel, where, env)
}

// filterCopy puts the WHERE of COPY over the rows, defaults filled in.
func filterCopy(q *Query, rel *catalog.Relation, where sql.Expr, env binder.Env) (*Query, error) {
	cond, err := binder.BindCopyCondition(where, rel, env)
	if err != nil {
		return nil, err
	}
	next, insert := *q, *q.Root.(*ir.Insert)
	insert.Source = &ir.Filter{Input: insert.Source, Cond: cond}
	next.Root, next.memos = &insert, nil
	next.Nests = ir.NestsStatements(next.Root)
	return &next, nil
}

// WithRows gives a CopyInto plan that inserts these rows, which must not change. Their values
// are of the columns' types, lengths and precisions applied.
func WithRows(q *Query, rows []types.Row) *Query {
	next := *q
	insert := *q.Root.(*ir.Insert)
	insert.Source = putRows(insert.Source, rows)
	next.Root, next.ParamTypes, next.distributed, next.subject, next.memos = &insert, nil, nil, nil, nil
	return &next
}

// putRows replaces the one row of parameters at the bottom of a source. A projection that
// would give the rows as they are falls away.
func putRows(n ir.Node, rows []types.Row) ir.Node {
	switch n := n.(type) {
	case *ir.Filter:
		return &ir.Filter{Input: putRows(n.Input, rows), Cond: n.Cond}
	case *ir.Project:
		c := *n
		c.Input = putRows(n.Input, rows)
		if _, bottom := c.Input.(*ir.Values); bottom && isIdentity(&c) {
			return c.Input
		}
		return &c
	}
	return &ir.Values{Columns: n.Cols(), Given: rows}
}

// isIdentity tells whether a projection gives each row of its input as it is.
func isIdentity(p *ir.Project) bool {
	if len(p.Exprs) != len(p.Input.Cols()) {
		return false
	}
	for i, e := range p.Exprs {
		if c, ok := e.(*ir.Column); !ok || c.Index != i {
			return false
		}
	}
	return true
}
