package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// The type of a row does not tell the collations of its fields. The binder finds them where the row
// comes from: a relation, a function's result, a column or a constructor.

func holdsRows(t types.Type) bool {
	return types.IsRow(t.OID) || types.IsRow(types.ElemOf(t.OID))
}

// declared returns the columns of a row type with their collations.
func (c collator) declared(columns []catalog.Column) (cols []ir.Col) {
	for _, column := range columns {
		col := ir.Col{Name: column.Name, Type: column.Type, Collation: column.Collation}
		if column.Domain != 0 && col.Collation == "" {
			if d, ok := c.b.env.Catalog.DomainByOID(column.Domain); ok {
				col.Collation = d.Collation
			}
		}
		cols = append(cols, col)
	}
	return cols
}

func (c collator) ofRelation(rel *catalog.Relation) []ir.Col {
	return c.declared(c.b.env.Catalog.RowColumns(catalog.TypeRef{Type: types.T(types.RecordOID), Row: rel.OID}))
}

// origin returns the fields of a row, or of the rows in an array, with their collations; nil if unknown.
func (c collator) origin(x ir.Expr) []ir.Col {
	if x == nil || c.b.env.Catalog == nil || !holdsRows(x.Type()) {
		return nil
	}
	if rel, ok := c.composite(x.Type()); ok {
		return c.ofRelation(rel)
	}
	if cols, ok := c.b.collations.rows[x]; ok {
		return cols
	}
	var sources []ir.Expr
	switch x := x.(type) {
	case *ir.Row:
		cols := rowFields(x)
		for i := range cols {
			cols[i].Collation, cols[i].Fields = c.of(x.Fields[i]).column(), c.origin(x.Fields[i])
		}
		return cols
	case *ir.Call:
		if r := ir.RoutineOf(x.Fn); r != nil {
			if rel, ok := r.Catalog.ByOID(r.Returns.Row); ok {
				return c.ofRelation(rel)
			}
			return c.declared(r.Columns)
		}
		sources = x.Args
	case *ir.SetRef:
		if x.Index < len(c.sets) {
			return c.origin(c.sets[x.Index])
		}
	case *ir.Subscript:
		sources = []ir.Expr{x.Arg}
	case *ir.ArrayExpr:
		sources = x.Elems
	case *ir.Coalesce:
		sources = x.Args
	case *ir.MinMax:
		sources = x.Args
	case *ir.Case:
		for _, w := range x.Whens {
			sources = append(sources, w.Result)
		}
		sources = append(sources, x.Else)
	}
	for _, source := range sources {
		if cols := c.origin(source); cols != nil {
			return cols
		}
	}
	return nil
}

// ofElements returns the fields of the rows in an array, if one of them is not compared by its bytes; else nil.
func (c collator) ofElements(x ir.Expr) []ir.Col {
	if !c.b.collations.linguistic || !types.IsArray(x.Type().OID) {
		return nil
	}
	fields := c.origin(x)
	if _, needed := c.orderingOf(ir.Col{Type: x.Type(), Fields: fields}); !needed {
		return nil
	}
	return fields
}

// equalByKey reports whether a nondeterministic collation within some rows, or arrays of rows, decides their equality.
func (c collator) equalByKey(list ...ir.Expr) bool {
	return c.b.collations.linguistic && slices.ContainsFunc(list, func(x ir.Expr) bool { return c.hasNondeterministic(c.origin(x)) })
}

// collated returns the fields of a row with the collations of its origin.
func (c collator) collated(fields []ir.Col, row ir.Expr) []ir.Col {
	origin := c.origin(row)
	if len(origin) != len(fields) {
		return fields
	}
	fields = slices.Clone(fields)
	for i := range fields {
		if fields[i].Collation == "" && isCollatable(fields[i].Type) {
			fields[i].Collation = origin[i].Collation
		}
		if fields[i].Fields == nil && c.hasNondeterministic(origin[i].Fields) {
			fields[i].Fields = origin[i].Fields
		}
	}
	return fields
}

// selectField is fieldOf for a field that has the collation of col.
func (c collator) selectField(row ir.Expr, i int, col ir.Col) ir.Expr {
	x := fieldOf(row, i, col)
	if !isCollatable(col.Type) {
		c.noteFields(x, col.Fields)
		return x
	}
	_, declared := c.b.collations.rows[row]
	if _, built := row.(*ir.Row); built && !declared && !types.IsComposite(row.Type().OID) {
		return x
	}
	if d := c.named(collationOf(col)); col.Collation != "" || c.b.collations.linguistic {
		return c.noteCopy(x, d)
	}
	return x
}

// noteFields records the fields of a row that the expression does not tell.
func (c collator) noteFields(row ir.Expr, fields []ir.Col) {
	if len(fields) == 0 {
		return
	}
	for _, f := range fields {
		if f.Collation != "" {
			c.named(f.Collation) // it may be the statement's first linguistic one
		}
	}
	if c.b.collations.rows == nil {
		c.b.collations.rows = map[ir.Expr][]ir.Col{}
	}
	c.b.collations.rows[row] = fields
}

// noteRow records the collations of the rows that a cast or a call yields, and that a value sorts by a key.
func (c collator) noteRow(e sql.Expr, x ir.Expr) {
	c.b.collations.heed(x.Type())
	if c.b.env.Catalog == nil || !holdsRows(x.Type()) {
		return
	}
	switch e := e.(type) {
	case *sql.Cast:
		if rel, ok := c.composite(x.Type()); ok {
			c.noteFields(x, c.ofRelation(rel))
		} else if rel, err := c.b.env.Catalog.Resolve(c.b.env.SearchPath, e.Type.Name); err == nil {
			c.noteFields(x, c.ofRelation(rel))
		}
	case *sql.FuncCall:
		c.noteFields(x, c.origin(x))
	}
}
