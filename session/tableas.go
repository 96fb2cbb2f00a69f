package session

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// createTableAs is CREATE TABLE AS: the table, then its rows, in one transaction.
func (s *Session) createTableAs(ctx context.Context, x *sql.CreateTable, po *portal) (string, error) {
	if err := s.mayWrite("CREATE TABLE AS"); err != nil {
		return "", err
	}
	if x.IfNotExists {
		name, err := s.newTable(x)
		if _, there := s.catalog().Relation(name[0], name[1]); err == nil && there {
			e := types.Errorf("42P07", "relation \"%s\" already exists, skipping", x.Name[len(x.Name)-1])
			e.Severity = "NOTICE"
			s.info.Notice(e)
			if x.Materialized {
				return "CREATE MATERIALIZED VIEW", nil
			}
			return "CREATE TABLE AS", nil
		}
	}
	if name, _ := s.newTable(x); name[0] != "" && !x.Temp && !s.catalog().IsTemp(name[0]) {
		if forwarded, err := forwardToTrunk(ctx, s, x); forwarded || err != nil {
			return commandOf(x), err
		}
	}
	env := s.bindEnv(po.statement.params)
	env.Defines = x.NoData
	po.statement.bindIn(&env)
	q, err := plan.Bind(x.Query, env)
	if err != nil {
		return "", positioned(err, po.statement.parsed, po.statement.text)
	}
	table := *x
	if !x.Materialized {
		table.Query, table.NoData = nil, false
		if table.Columns, err = columnsFor(env, x, q); err != nil {
			return "", err
		}
	}
	tag, err := s.ddl(ctx, &table, po)
	switch {
	case err != nil:
		return "", err
	case x.NoData && !x.Materialized:
		return "CREATE TABLE AS", nil
	case x.NoData:
		return tag, nil
	}
	name, err := s.newTable(x)
	if err != nil {
		return "", err
	}
	var n int64
	fill := func() (err error) {
		n, err = s.fillTable(ctx, name, x.Query, false, po)
		return err
	}
	if x.Materialized { // what REFRESH would refuse fails at once
		err = s.restrictor.run(s.roleOID(s.catalog()), fill)
	} else {
		err = refusedNull(fill(), q)
	}
	return tagCount("SELECT", n), err
}

// newTable is the full name of the table that CREATE TABLE AS makes: the same name may find
// another one first.
func (s *Session) newTable(x *sql.CreateTable) (sql.Name, error) {
	cat, name := s.catalog(), x.Name
	if x.Temp && len(name) == 1 {
		name = sql.Name{catalog.TempSchema, name[0]}
	}
	schema, bare, err := cat.ResolveNew(cat.UsablePath(s.roleOID(cat), s.info.SearchPath()), name)
	return sql.Name{schema, types.TruncateName(bare)}, err
}

// fillTable inserts what a query gives, one that the catalog has kept or a new one, and tells how many
// rows that was.
func (s *Session) fillTable(ctx context.Context, table sql.Name, query *sql.Select, kept bool, po *portal) (int64, error) {
	fill := &prepared{variables: po.statement.variables, text: po.statement.text, fromSQL: true, fills: true, renewed: kept, declared: po.statement.params, parsed: sql.Parsed{
		Statement: &sql.Insert{Table: &sql.Table{Name: table, At: -1}, Query: query},
		Text:      po.statement.parsed.Text, Offset: po.statement.parsed.Offset,
	}}
	inner := &portal{statement: fill, params: po.params, internal: true}
	if err := s.open(ctx, inner); err != nil {
		return 0, err
	}
	err := s.drain(ctx, inner)
	return inner.result.Count(), s.finish(inner, err)
}

// refreshView is REFRESH MATERIALIZED VIEW: its rows go and come again, in one transaction.
func (s *Session) refreshView(ctx context.Context, x *sql.Refresh, po *portal) (string, error) {
	if forwarded, err := forwardToTrunk(ctx, s, x); forwarded || err != nil {
		return commandOf(x), err
	}
	tag, err := s.ddl(ctx, x, po)
	if err != nil || x.NoData {
		return tag, err
	}
	rel, err := s.relation(s.catalog(), x.Name)
	if err != nil {
		return "", err
	}
	return tag, s.restrictor.run(rel.Owner, func() error {
		_, err := s.fillTable(ctx, sql.Name{rel.Schema, rel.Name}, rel.ViewQuery(), true, po)
		return err
	})
}

// drain reads a portal's rows and forgets them.
func (s *Session) drain(ctx context.Context, po *portal) error {
	for {
		_, ok, err := po.rows.next(ctx)
		if err != nil || !ok {
			return err
		}
	}
}

// columnsFor makes the columns of CREATE TABLE AS: the query's types under its names or
// those that were given.
func columnsFor(env binder.Env, x *sql.CreateTable, q *plan.Query) ([]sql.ColumnDef, error) {
	cat, names := env.Catalog, x.Columns
	if len(names) > len(q.Columns) {
		return nil, types.Errorf("42601", "too many column names were specified")
	}
	out := make([]sql.ColumnDef, len(q.Columns))
	for i, c := range q.Columns {
		name := c.Name
		if i < len(names) {
			name = names[i].Name
		}
		t, err := typeNameOf(cat, c.Type)
		if err != nil {
			return nil, err
		}
		declared := binder.ResultDomain(c.Table, c.Num, c.Domain, env)
		if err := binder.RefuseDomainArray(cat, name, declared); err != nil {
			return nil, err
		}
		if d, ok := cat.DomainByOID(declared); ok && d.Type.OID == c.Type.OID {
			t = sql.TypeName{Name: sql.Name{d.Schema, d.Name}, At: -1}
		}
		out[i] = sql.ColumnDef{Name: name, Type: t, At: -1}
		if c.Collation != "" {
			out[i].Collation = sql.Name{c.Collation}
		}
	}
	return out, nil
}

// refusedNull explains the error of CREATE TABLE AS for a NULL that has a NOT NULL domain without a cast, as after an outer
// join. PostgreSQL stores it, but a backup of such a table could not be restored. It returns any other error unchanged.
func refusedNull(err error, q *plan.Query) error {
	if types.CodeOf(err) != "23502" || types.AsError(err).DataType == "" || types.AsError(err).Where != "" || checksDomains(q) {
		return err
	}
	return types.Errorf("0A000", "storing NULL in a column of domain %s is not supported", types.AsError(err).DataType).
		WithHint("Cast the column to the domain's base type in the query.")
}

// checksDomains reports whether a query may refuse a value of a domain outside the bodies of routines.
func checksDomains(q *plan.Query) (found bool) {
	ir.EachNode(q.Root, func(n ir.Node) bool {
		ir.EachExpr(n, func(e ir.Expr) {
			found = found || ir.AnyExpr(e, checksDomain)
		})
		return !found
	})
	return found
}

func checksDomain(x ir.Expr) bool {
	call, ok := x.(*ir.Call)
	if !ok {
		return false
	}
	if r := ir.RoutineOf(call.Fn); r != nil {
		return r.Verifies != nil || slices.ContainsFunc(r.Inputs(), func(p catalog.Parameter) bool { return p.Domain != 0 })
	}
	return call.Fn.Name == "helios.domain_value"
}

// typeNameOf writes a type as the parser would have read it.
func typeNameOf(cat *catalog.Catalog, t types.Type) (sql.TypeName, error) {
	if t.OID == types.UnknownOID {
		t = types.T(types.TextOID)
	}
	if schema, name, ok := cat.UserTypeName(t.OID); ok {
		return sql.TypeName{Name: sql.Name{schema, name}, Dims: int(t.OID & 1), At: -1}, nil
	}
	e, err := sql.ParseExpr("NULL::" + types.FormatType(t))
	if cast, ok := e.(*sql.Cast); ok && err == nil {
		return cast.Type, nil
	}
	return sql.TypeName{}, types.Errorf("42P16", "column of type %s cannot be created", types.FormatType(t))
}
