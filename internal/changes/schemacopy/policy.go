package schemacopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// Restricts reports whether a database would be more open without a statement.
func Restricts(stmt sql.Statement) bool {
	switch s := stmt.(type) {
	case *sql.Policy:
		return s.Restrictive || s.Action == "alter"
	case *sql.Grant:
		return s.Revoke
	case *sql.DefaultPrivileges:
		return s.Grant.Revoke
	case *sql.AlterRoutine:
		return s.Owner != ""
	case *sql.AlterTable:
		return slices.ContainsFunc(s.Cmds, func(c sql.AlterCmd) bool {
			return c.Kind == "owner" || c.Kind == "enable row level security" || c.Kind == "force row level security"
		})
	}
	return false
}

// policy maps a policy's conditions. One that reads an excluded column admits no row.
func (w rewriter) policy(p *sql.Policy) {
	for _, condition := range []*sql.Expr{&p.Using, &p.Check} {
		if w.readsExcluded(*condition) || !w.expr(*condition) {
			*condition = &sql.Literal{Kind: 'b', Text: "false"}
		}
	}
}

// readsExcluded reports whether a condition names an excluded column of its own table, or of one in its subqueries.
func (w rewriter) readsExcluded(condition sql.Expr) bool {
	tables, columns := []pgclient.Name{w.table}, []string(nil)
	sql.Inspect(condition, func(node any) bool {
		if table, ok := node.(*sql.Table); ok {
			tables = append(tables, nameOf(table.Name))
		}
		if ref, ok := node.(*sql.ColumnRef); ok && len(ref.Parts) > 0 {
			columns = append(columns, ref.Parts[len(ref.Parts)-1])
		}
		return true
	})
	return slices.ContainsFunc(tables, func(table pgclient.Name) bool {
		return slices.ContainsFunc(columns, func(column string) bool { return w.Column(table, column) == "" })
	})
}

// closedPolicy returns the notice for a policy that Rewrite will close, or "".
func (r *Rules) closedPolicy(stmt sql.Statement) string {
	p, ok := stmt.(*sql.Policy)
	if !ok {
		return ""
	}
	w := rewriter{Rules: r, table: nameOf(p.Table)}
	if !w.readsExcluded(p.Using) && !w.readsExcluded(p.Check) {
		return ""
	}
	return fmt.Sprintf("policy %s of %s reads an excluded column, so it admits no row at the destination", sql.QuoteIdent(p.Name), w.table)
}

// CheckRowSecurity refuses an existing table of the destination that lacks the row-level security or a
// restrictive policy of the source's.
func CheckRowSecurity(ctx context.Context, from, to *pgclient.Conn, table pgclient.Name) error {
	const query = `SELECT 'row-level security' FROM pg_class WHERE oid = to_regclass($1) AND relrowsecurity
		UNION ALL SELECT 'the restrictive policy ' || quote_ident(polname) FROM pg_policy JOIN pg_class c ON c.oid = polrelid
			WHERE c.oid = to_regclass($1) AND relrowsecurity AND NOT polpermissive`
	want, err := pgclient.Values[string](ctx, from, query, table.String())
	if len(want) == 0 {
		return err
	}
	have, haveErr := pgclient.Values[string](ctx, to, query, table.String())
	if err = cmp.Or(err, haveErr); err != nil {
		return err
	}
	for _, rule := range want {
		if !slices.Contains(have, rule) {
			return fmt.Errorf("table %s of the destination lacks %s of the source: add it there, or drop the table", table, rule)
		}
	}
	return nil
}
