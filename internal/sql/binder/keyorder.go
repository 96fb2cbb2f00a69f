package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// keyOrder is the order that Env.KeyOrder gives the rows of one FROM clause: by the primary keys of
// its tables, from left to right. It ends at the first item without a key, such as a subquery,
// whose rows have an order of their own.
type keyOrder []ir.Expr

// keyOrder returns the columns of the keys, or their sort keys.
func (c collator) keyOrder(rows ir.Node) (order keyOrder, _ error) {
	if !c.b.env.KeyOrder {
		return nil, nil
	}
	row := rows.Cols()
	for _, t := range c.scope.tables {
		slot, ok := t.system["helios_slot"].expr.(*ir.Column) // it follows the table's columns
		if !ok || t.rel == nil || t.rel.PrimaryKey == nil || t.rel.Virtual {
			break
		}
		nums, _ := t.rel.PrimaryKey.Columns()
		if id, hidden := t.rel.RowID(); hidden && t.rel.PrimaryKey.Hidden {
			nums = []int16{id.Num}
		}
		for _, num := range nums {
			i := slot.Index - len(t.rel.Columns) + int(num) - 1
			var key ir.Expr = &ir.Column{Index: i, Typ: row[i].Type, Name: row[i].Name}
			if isCollatable(row[i].Type) {
				var err error
				if key, err = c.compared(key, c.named(collationOf(c.declared(t.rel.Columns[num-1 : num])[0])), ordering); err != nil {
					return nil, err
				}
			}
			order = append(order, key)
		}
	}
	return order, nil
}

// sorted returns the rows in this order if it matters: to aggregates, windows, or LIMIT without ORDER BY.
func (o keyOrder) sorted(rows ir.Node, matters bool) ir.Node {
	if len(o) == 0 || !matters {
		return rows
	}
	s := &ir.Sort{Input: rows}
	for _, x := range o {
		s.Keys = append(s.Keys, ir.SortKey{Expr: x})
	}
	return s
}

// breakingTies extends the keys of an ORDER BY, and the select list by the hidden items that they read.
func (o keyOrder) breakingTies(keys []ir.SortKey, targets []target) ([]ir.SortKey, []target) {
	keys = slices.Clip(keys) // WITH TIES keeps the written ones
	for _, x := range o {
		keys = append(keys, ir.SortKey{Expr: &ir.Column{Index: len(targets), Typ: x.Type(), Name: ir.ColumnName(x)}})
		targets = append(targets, target{name: ir.ColumnName(x), expr: x, hidden: true})
	}
	return keys, targets
}
