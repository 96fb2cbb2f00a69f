package plan

import (
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// CopyInto plans what COPY FROM does with a row of these columns (their numbers, in the
// order in which values come): INSERT INTO rel (…) VALUES ($1, …), with defaults and
// checks; where, if not nil, says which rows are inserted. WithRows puts rows into it.
func CopyInto(rel *catalog.Relation, cols []int16, where sql.Expr, env Env) (*Query, error) {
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
func filterCopy(q *Query, rel *catalog.Relation, where sql.Expr, env Env) (*Query, error) {
	cond, err := bindCopyCondition(where, rel, env)
	if err != nil {
		return nil, err
	}
	next, insert := *q, *q.Root.(*Insert)
	insert.Source = &Filter{insert.Source, cond}
	next.Root = &insert
	next.Nests = nests(next.Root)
	return &next, nil
}

// WithRows gives a CopyInto plan that inserts these rows, which must not change. Their values
// are of the columns' types, lengths and precisions applied.
func WithRows(q *Query, rows []types.Row) *Query {
	next := *q
	insert := *q.Root.(*Insert)
	insert.Source = putRows(insert.Source, rows)
	next.Root, next.ParamTypes, next.distributed = &insert, nil, nil
	return &next
}

// putRows replaces the one row of parameters at the bottom of a source. A projection that
// would give the rows as they are falls away.
func putRows(n Node, rows []types.Row) Node {
	switch n := n.(type) {
	case *Filter:
		return &Filter{putRows(n.Input, rows), n.Cond}
	case *Project:
		c := *n
		c.Input = putRows(n.Input, rows)
		if _, bottom := c.Input.(*Values); bottom && isIdentity(&c) {
			return c.Input
		}
		return &c
	}
	return &Values{Columns: n.Cols(), Given: rows}
}

// isIdentity tells whether a projection gives each row of its input as it is.
func isIdentity(p *Project) bool {
	if len(p.Exprs) != len(p.Input.Cols()) {
		return false
	}
	for i, e := range p.Exprs {
		if c, ok := e.(*Column); !ok || c.Index != i {
			return false
		}
	}
	return true
}
