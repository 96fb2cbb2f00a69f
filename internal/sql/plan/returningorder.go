package plan

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
)

// bindInKeyOrder is Bind under Env.KeyOrder.
func bindInKeyOrder(stmt sql.Statement, env binder.Env) (*Query, error) {
	q, err := bind(stmt, env)
	if err != nil {
		return nil, err
	}
	sorted := returningInKeyOrder(stmt, q)
	if sorted == nil {
		return q, nil
	}
	command := q.Kind
	if q, err = bind(sorted, env); err == nil {
		q.Command = command
	}
	return q, err
}

// returningInKeyOrder returns a query that sorts the rows that an UPDATE or DELETE returns by their
// primary key. It returns nil if they lack the key, or if the statement cannot stand in a WITH clause.
func returningInKeyOrder(stmt sql.Statement, q *Query) *sql.Select {
	update, _ := stmt.(*sql.Update)
	del, _ := stmt.(*sql.Delete)
	if (update == nil || update.With != nil) && (del == nil || del.With != nil) || q.Target == nil || q.Target.PrimaryKey == nil {
		return nil
	}
	sorted := &sql.Select{
		With:    &sql.With{CTEs: []sql.CTE{{Name: "returned", Query: stmt, At: -1}}},
		Targets: []sql.Target{{Expr: &sql.ColumnRef{Star: true, At: -1}}},
		From:    []sql.TableExpr{&sql.Table{Name: sql.Name{"returned"}, At: -1}}, At: -1,
	}
	key, _ := q.Target.PrimaryKey.Columns()
	for _, num := range key {
		i := slices.IndexFunc(q.Columns, func(c ResultColumn) bool { return c.Table == q.Target.OID && c.Num == num })
		if i < 0 {
			return nil
		}
		sorted.OrderBy = append(sorted.OrderBy, sql.SortItem{Expr: &sql.Literal{Kind: 'i', Text: strconv.Itoa(i + 1), At: -1}})
	}
	return sorted
}
