package session

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// queryColumns gives a query's columns, nil when it gives no rows.
func queryColumns(q *plan.Query) []pgwire.Column {
	if q.Columns == nil {
		return nil
	}
	out := make([]pgwire.Column, 0, len(q.Columns))
	for _, c := range q.Columns {
		out = append(out, pgwire.Column{Name: c.Name, Type: c.Type, Table: c.Table, Attr: attNum(q, c)})
	}
	return out
}

func sameColumns(a, b []pgwire.Column) bool {
	return slices.EqualFunc(a, b, func(x, y pgwire.Column) bool { return x.Name == y.Name && x.Type == y.Type })
}

// describe fills in a prepared statement's parameters and columns, without running it. The
// types of the parameters stay, whatever their columns become: a later plan converts them.
func (s *Session) describe(st *prepared) error {
	err := s.describeNow(st)
	if err == nil {
		st.declared = st.params
	}
	return err
}

func (s *Session) describeNow(st *prepared) error {
	stmt := st.parsed.Statement
	if stmt == nil {
		st.fixed = true
		return nil
	}
	if _, ok := engineSetting(stmt); ok {
		st.params, st.columns, st.fixed = []types.OID{types.TextOID}, textColumns("ctx"), true
		return nil
	}
	if isQuery(stmt) {
		q, err := s.planned(st)
		if err != nil {
			return err
		}
		st.params, st.columns, st.fixed = q.ParamTypes, queryColumns(q), true
		return nil
	}
	if x, ok := stmt.(*sql.Call); ok {
		if call, err := bindProcedure(s, x, st); err != nil {
			return err
		} else if call != nil {
			st.params, st.columns, st.fixed = call.ParamTypes, procedureColumns(call), true
			return nil
		}
	}
	columns, err := s.utilityColumns(stmt)
	if err != nil {
		return err
	}
	st.params, st.columns, st.fixed = st.declared, columns, true
	if query := innerQuery(stmt); query != nil {
		inner := &prepared{text: st.text, declared: st.declared, parsed: st.parsed}
		inner.parsed.Statement = query
		switch x := stmt.(type) {
		case *sql.Call:
			inner.declared = s.callTypes(x, st.declared)
		case *sql.CreateTable:
			if x.Materialized && s.inner() { // it has no parameters, and is not qualified as fragments are
				return nil
			}
			inner.kept = x.NoData
		}
		q, err := s.planned(inner)
		if err != nil {
			return err
		}
		st.params = q.ParamTypes
	}
	return nil
}

// innerQuery gives the query in a statement that is none itself but takes its parameters;
// nil if there is none.
func innerQuery(stmt sql.Statement) sql.Statement {
	switch x := stmt.(type) {
	case *sql.Explain:
		if isQuery(x.Statement) {
			return x.Statement
		}
		return innerQuery(x.Statement)
	case *sql.DeclareCursor:
		return x.Query
	case *sql.Select:
		if call, ok := citusCall(x); ok {
			return innerQuery(&sql.Call{Func: call})
		}
	case *sql.CreateTable:
		if x.Query != nil {
			return x.Query
		}
	case *sql.Call:
		if len(x.Func.Args) == 0 {
			return nil
		}
		arguments := &sql.Select{}
		for _, a := range x.Func.Args {
			arguments.Targets = append(arguments.Targets, sql.Target{Expr: a})
		}
		return arguments
	}
	return nil
}

// textColumns makes result columns of type text.
func textColumns(names ...string) []pgwire.Column {
	out := make([]pgwire.Column, len(names))
	for i, n := range names {
		out[i] = pgwire.Column{Name: n, Type: types.T(types.TextOID)}
	}
	return out
}

// utilityColumns gives the result columns of a statement that is no query, nil for none.
func (s *Session) utilityColumns(stmt sql.Statement) ([]pgwire.Column, error) {
	switch x := stmt.(type) {
	case *sql.Select:
		if call, ok := citusCall(x); ok {
			return citusColumns(x, call), nil
		}
	case *sql.Show:
		if x.Name == "all" {
			return textColumns("name", "setting", "description"), nil
		}
		return textColumns(s.settingName(x.Name)), nil
	case *sql.Explain:
		return explainColumns(x), nil
	case *sql.Execute:
		st, err := s.statements.use(x.Name)
		if err != nil {
			return nil, err
		}
		return st.columns, nil
	case *sql.Fetch:
		po, ok := s.portals.byName[x.Cursor]
		if x.Move || !ok || po.columns == nil {
			return nil, nil
		}
		columns := slices.Clone(po.columns)
		for i := range columns {
			columns[i].Format = 0
		}
		return columns, nil
	}
	return nil, nil
}

// attNum returns the attnum of the column that a result column shows.
func attNum(q *plan.Query, c plan.ResultColumn) int16 {
	for _, r := range q.Relations {
		if r.OID == c.Table {
			return r.AttNum(c.Num)
		}
	}
	return c.Num
}
