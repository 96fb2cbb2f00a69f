package plan

import "slices"

// keyOrder is the order that Env.KeyOrder gives the rows of one FROM clause: by the primary keys of
// its tables, from left to right. It ends at the first item without a key, such as a subquery,
// whose rows have an order of their own.
type keyOrder []Expr

func keyOrderOf(s *scope, row []Col) (order keyOrder) {
	for _, t := range s.tables {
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
			order = append(order, &Column{i, row[i].Type, row[i].Name})
		}
	}
	return order
}

// sorted returns the rows in this order, so that aggregates, windows and LIMIT meet them in it.
func (o keyOrder) sorted(rows Node) Node {
	if len(o) == 0 {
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
	keys = slices.Clone(keys) // WITH TIES keeps the written ones
	for _, x := range o {
		keys = append(keys, SortKey{Expr: &Column{len(targets), x.Type(), columnName(x)}})
		targets = append(targets, target{name: columnName(x), expr: x, hidden: true})
	}
	return keys, targets
}
