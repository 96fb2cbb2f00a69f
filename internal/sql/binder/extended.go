package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// extended notes that an outer join may put NULLs in the place of an item's rows. Where the
// query takes the item's row as one value, that value is NULL then, unlike that of a row whose
// columns are: an item that has nothing to tell the two by gets a column for it.
func (k *block) extended(n ir.Node, sc *scope) ir.Node {
	mark := &ir.Column{Index: len(n.Cols()), Typ: ir.BoolType, Name: "present"}
	marked := false
	for _, t := range sc.tables {
		t.nullable = true
		oid, stored := t.system["tableoid"]
		switch {
		case t.present != nil || t.scalar:
		case stored:
			t.present = oid.expr
		case k.takesRow(t.name):
			t.present, marked = mark, true
		}
	}
	if !marked {
		return n
	}
	p, ok := n.(*ir.Project)
	if ok {
		p = &ir.Project{Input: p.Input, Exprs: slices.Clone(p.Exprs), Columns: slices.Clone(p.Columns)}
	} else {
		p = ir.PassThrough(n)
	}
	p.Exprs = append(p.Exprs, &ir.Const{Value: types.Bool(true), Typ: ir.BoolType})
	p.Columns = append(p.Columns, ir.Col{Name: mark.Name, Type: ir.BoolType})
	sc.width++
	return p
}

// takesRow tells whether the query around a FROM item may take the item's row as one value: it
// names the item, but for item.* in a select list.
func (k *block) takesRow(item string) bool {
	found := k.around == nil
	sql.Inspect(k.around, func(n any) bool {
		switch n := n.(type) {
		case *sql.Target:
			c, ok := n.Expr.(*sql.ColumnRef)
			return !found && !(ok && c.Star)
		case *sql.ColumnRef:
			found = found || len(n.Parts) > 0 && n.Parts[len(n.Parts)-1] == item && (n.Star || len(n.Parts) == 1)
		}
		return !found
	})
	return found
}
