package plan

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/sql"
)

// keyOrder is the order that Env.KeyOrder gives the rows of one FROM clause: by the primary keys of
// its tables, from left to right. It ends at the first item without a key, such as a subquery,
// whose rows have an order of their own.
type keyOrder []Expr

// keyOrder returns the columns of the keys, or their sort keys.
func (c collator) keyOrder(rows Node) (order keyOrder, _ error) {
	if !c.b.env.KeyOrder {
		return nil, nil
	}
	row := rows.Cols()
	for _, t := range c.scope.tables {
		slot, ok := t.system["helios_slot"].expr.(*Column) // it follows the table's columns
		if !ok || t.rel == nil || t.rel.PrimaryKey == nil || t.rel.Virtual {
			break
		}
		nums, _ := t.rel.PrimaryKey.Columns()
		if id, hidden := t.rel.RowID(); hidden && t.rel.PrimaryKey.Hidden {
			nums = []int16{id.Num}
		}
		for _, num := range nums {
			i := slot.Index - len(t.rel.Columns) + int(num) - 1
			var key Expr = &Column{i, row[i].Type, row[i].Name}
			if isCollatable(row[i].Type) {
				var err error
				if key, err = c.compared(key, c.named(c.declared(t.rel.Columns[num-1 : num])[0].collation()), ordering); err != nil {
					return nil, err
				}
			}
			order = append(order, key)
		}
	}
	return order, nil
}

// sorted returns the rows in this order if it matters: to aggregates, windows, or LIMIT without ORDER BY.
func (o keyOrder) sorted(rows Node, matters bool) Node {
	if len(o) == 0 || !matters {
		return rows
	}
	s := &Sort{Input: rows}
	for _, x := range o {
		s.Keys = append(s.Keys, SortKey{Expr: x})
	}
	return s
}

// breakingTies extends the keys of an ORDER BY, and the select list by the hidden items that they read.
func (o keyOrder) breakingTies(keys []SortKey, targets []target) ([]SortKey, []target) {
	keys = slices.Clip(keys) // WITH TIES keeps the written ones
	for _, x := range o {
		keys = append(keys, SortKey{Expr: &Column{len(targets), x.Type(), columnName(x)}})
		targets = append(targets, target{name: columnName(x), expr: x, hidden: true})
	}
	return keys, targets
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

// bindInKeyOrder is Bind under Env.KeyOrder.
func bindInKeyOrder(stmt sql.Statement, env Env) (*Query, error) {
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
