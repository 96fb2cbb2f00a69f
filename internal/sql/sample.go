package sql

import pg "github.com/pganalyze/pg_query_go/v6"

// Sample is the TABLESAMPLE clause of a table in FROM.
type Sample struct {
	Method Name
	Args   []Expr
	Seed   Expr // of REPEATABLE
}

func (c *converter) sampledTable(x *pg.RangeTableSample) *Table {
	t := c.table(x.Relation.GetRangeVar())
	t.Sample = &Sample{Method: strs(x.Method), Args: c.exprs(x.Args), Seed: c.expr(x.Repeatable)}
	return t
}

func (p *Printer) sample(s *Sample) {
	if s == nil {
		return
	}
	p.w(" TABLESAMPLE ", s.Method.String(), " (")
	p.list(len(s.Args), func(i int) { p.expr(s.Args[i], 0) })
	if s.Seed != nil {
		p.clause(") REPEATABLE (", s.Seed)
	}
	p.w(")")
}
