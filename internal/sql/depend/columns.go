package depend

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// columnUse is what a rewrite must know of a name that means a column or a variable.
type columnUse struct {
	node sql.Expr // nil unless it is an expression
	binder.ColumnUse
	// fixed reports that the text has the column's name where it cannot be changed: in USING, or as a
	// name of the result that a star gives.
	fixed bool
	// open reports a star in a routine that returns the rows of a table, and so must give all the
	// columns that the table has.
	open bool
}

func (c *collector) visitColumns(node any) {
	switch n := node.(type) {
	case *sql.ColumnRef:
		c.columnRef(n)
	case *sql.Field:
		c.field(n, n.Arg, &n.Name)
	case *sql.Join:
		for _, use := range c.trace.Joins[n] {
			c.column(columnUse{ColumnUse: use, fixed: true}, nil)
		}
	case *sql.Insert:
		if r := c.relationOf(n.Table); r != nil {
			c.inserted(r, n.Table)
			if c.targets(r, n.Columns, n.Places); n.OnConflict != nil {
				c.assigned(r, n.OnConflict.Set)
				c.arbiter(r, n.OnConflict)
				c.excluded(r, n.OnConflict)
			}
		}
	case *sql.Update:
		if r := c.relationOf(n.Table); r != nil {
			c.assigned(r, n.Set)
		}
	case *sql.Merge:
		if r := c.relationOf(n.Table); r != nil {
			c.inserted(r, n.Table)
			for _, when := range n.Whens {
				c.assigned(r, when.Set)
				c.targets(r, when.Columns, when.Places)
			}
		}
	}
}

func writeTo(name *string) func(sql.Name, *catalog.Catalog) {
	return func(now sql.Name, _ *catalog.Catalog) { *name = now[len(now)-1] }
}

func (c *collector) columnRef(ref *sql.ColumnRef) {
	uses, bound := c.trace.Columns[ref]
	if !bound && c.Err != nil && !ref.Star {
		c.guess(&ref.Parts[len(ref.Parts)-1])
	}
	for _, use := range uses {
		switch {
		case use.Variable:
			c.variable(ref, use)
		case ref.Star:
			c.column(columnUse{node: ref, ColumnUse: use, fixed: true}, nil)
		default:
			c.column(columnUse{node: ref, ColumnUse: use}, &ref.Parts[len(ref.Parts)-1])
		}
	}
	if len(uses) > 0 && !uses[0].Variable {
		c.qualifier(ref, uses[0])
	}
}

// hasOwnRow reports whether the text is an expression over a row of its table, which it calls by the table's name.
func (t Text) hasOwnRow() bool {
	return slices.Contains([]catalog.TextKind{
		catalog.GeneratedText, catalog.CheckText, catalog.IndexText, catalog.PartitionKeyText, catalog.FilterText,
	}, t.Kind)
}

// qualifier adds the table in a column reference, unless an alias stands for it.
func (c *collector) qualifier(ref *sql.ColumnRef, use binder.ColumnUse) {
	last := len(ref.Parts) - 1
	if !ref.Star && !use.Whole {
		last--
	}
	if last >= 0 && c.hasOwnRow() {
		c.add(Reference{To: c.Owner.Definition(), Form: Qualifier, write: func(now sql.Name, _ *catalog.Catalog) {
			ref.Parts = slices.Concat(now[1:], ref.Parts[last+1:])
		}})
	} else if last >= 1 {
		if r, ok := c.cat.Relation(ref.Parts[last-1], ref.Parts[last]); ok { // a rename gives it an alias, which has no schema
			c.add(Reference{To: OfRelation(r), Form: Qualifier, write: func(sql.Name, *catalog.Catalog) { ref.Parts = ref.Parts[last:] }})
		}
	}
}

// column adds a use of a column of FROM. name is where the text has its name, if anywhere.
func (c *collector) column(use columnUse, name *string) {
	ref := Reference{Form: AsColumn, use: &use}
	use.open = use.fixed && use.node != nil && c.returnsRows()
	if item, ok := use.Item.(*sql.FuncTable); ok {
		ref.To, ref.Form = c.functionColumn(item, use.Position), AsField
	} else if use.Num > 0 && (use.Direct || c.hasOwnRow() || c.Kind == catalog.TriggerText) {
		if r, ok := c.cat.ByOID(use.Table); ok && !r.Virtual && !r.Columns[use.Num-1].Hidden {
			ref.To = ColumnOf(use.Table, use.Num)
		}
	}
	if _, isField := use.node.(*sql.Field); isField {
		ref.Form = AsField
	}
	if ref.To.Kind == 0 || use.Position < len(aliasColumns(use.Item)) || Name(c.cat, ref.To)[0] != use.Name {
		use.fixed = false // the text knows it by another name
	} else if name != nil {
		ref.write = writeTo(name)
	}
	c.add(ref)
}

func (c *collector) returnsRows() bool {
	return c.Kind == catalog.BodyText && c.routine.Result.Row != 0
}

func aliasColumns(item sql.TableExpr) []string {
	switch t := item.(type) {
	case *sql.Table:
		if t.Alias != nil {
			return t.Alias.Columns
		}
	case *sql.FuncTable:
		if t.Alias != nil {
			return t.Alias.Columns
		}
	}
	return nil
}

// functionColumn returns the column behind a column of a function in FROM that returns a row type, or the zero Object.
func (c *collector) functionColumn(item *sql.FuncTable, position int) Object {
	for _, shape := range c.trace.Functions[item] {
		if position >= len(shape.Names) {
			position -= len(shape.Names)
		} else if r := c.rowType(shape, item); r != nil && len(item.Columns) == 0 {
			return ColumnOf(r.OID, r.Visible()[position].Num)
		} else {
			break
		}
	}
	return Object{}
}

// field adds the selection of a field from a row. name is that of the field, or empty for all of them.
func (c *collector) field(e, arg sql.Expr, name *string) {
	for _, use := range c.trace.Columns[e] {
		if *name == "" {
			c.column(columnUse{node: e, ColumnUse: use, fixed: true}, nil)
		} else {
			c.column(columnUse{node: e, ColumnUse: use}, name)
		}
	}
	shape, ok := c.trace.Rows[e]
	if !ok {
		return
	}
	r := c.rowType(shape, arg)
	for i, field := range shape.Names {
		if *name != "" && *name != field {
			continue
		}
		use := &columnUse{node: e, ColumnUse: binder.ColumnUse{Name: field}, open: *name == "" && c.returnsRows()}
		ref := Reference{Form: AsField, use: use}
		if r != nil {
			if ref.To, use.fixed = ColumnOf(r.OID, r.Visible()[i].Num), *name == ""; !use.fixed {
				ref.write = writeTo(name)
			}
		}
		c.add(ref)
	}
}

// rowType returns the relation whose row type a value has, or nil. The binder gives all rows of tables the
// type record, so the relation is the one with these columns that the value's expression names, or else
// the rest of the text.
func (c *collector) rowType(shape binder.RowShape, source any) *catalog.Relation {
	if r, ok := c.cat.CompositeByOID(shape.Type); ok && types.IsComposite(shape.Type) {
		return r
	}
	if !types.IsRow(shape.Type) {
		return nil
	}
	matches := func(r *catalog.Relation) bool {
		return !r.Virtual && slices.EqualFunc(r.Visible(), shape.Names, func(c *catalog.Column, name string) bool { return c.Name == name })
	}
	for _, tree := range []any{source, c.Trees} {
		if r, ok := find(c.rowTypesIn(tree), matches); ok {
			return r
		}
	}
	return nil
}

// rowTypesIn returns the relations whose rows a tree may have as values.
func (c *collector) rowTypesIn(tree any) (found []*catalog.Relation) {
	add := func(oid types.OID) {
		if r, ok := c.cat.ByOID(oid); ok && !slices.Contains(found, r) {
			found = append(found, r)
		}
	}
	visit := func(node any) bool {
		switch n := node.(type) {
		case *sql.TypeName:
			t, _ := c.declared(*n)
			add(t.Row)
		case *sql.FuncCall:
			for _, f := range c.cat.Overloads(nil, n.Name) {
				add(f.Result.Row)
			}
		case *sql.Table:
			if r := c.relationOf(n); r != nil {
				add(r.OID)
			}
		case *sql.Param:
			if c.routine != nil && n.N >= 1 && n.N <= len(c.routine.Inputs()) {
				add(c.routine.Inputs()[n.N-1].Row)
			}
		case *sql.ColumnRef:
			if p, _, ok := c.parameter(n); ok {
				add(p.Row)
			}
		}
		return true
	}
	sql.Inspect(tree, visit)
	for i := 0; i < len(found); i++ {
		if c.passesRows(Of(Relation, found[i].OID)) {
			sql.Inspect(found[i].ViewQuery(), visit)
		}
	}
	return found
}

// parameter returns the parameter of the text's routine that a reference begins with, and its position in the
// reference, which is 1 after the routine's name.
func (c *collector) parameter(ref *sql.ColumnRef) (p catalog.Parameter, at int, ok bool) {
	if c.routine == nil || len(ref.Parts) == 0 {
		return p, 0, false
	}
	if len(ref.Parts) > 1 && ref.Parts[0] == c.routine.Name {
		if p, ok = find(c.routine.Params, func(p catalog.Parameter) bool { return p.Name == ref.Parts[1] }); ok {
			return p, 1, true
		}
	}
	p, ok = find(c.routine.Params, func(p catalog.Parameter) bool { return p.Name == ref.Parts[0] })
	return p, 0, ok
}

// variable adds a parameter of the text's routine, or a field of one.
func (c *collector) variable(ref *sql.ColumnRef, use binder.ColumnUse) {
	p, at, _ := c.parameter(ref)
	if at == 1 {
		c.add(Reference{To: c.Owner, Form: Qualifier, write: writeTo(&ref.Parts[0])})
	}
	use.Of = p.Name
	found := Reference{Form: AsField, use: &columnUse{node: ref, ColumnUse: use}}
	if r, ok := c.cat.ByOID(p.Row); ok && at+1 < len(ref.Parts) {
		if column, ok := r.Column(ref.Parts[at+1]); ok {
			found.To, found.write = ColumnOf(r.OID, column.Num), writeTo(&ref.Parts[at+1])
		}
	}
	c.add(found)
}

// guess adds the columns of a name in all relations that a text which does not bind has in scope.
func (c *collector) guess(name *string) {
	scope := c.rowTypesIn(c.Trees)
	if c.hasOwnRow() {
		scope = []*catalog.Relation{c.relation}
	} else if c.Kind == catalog.TriggerText || c.Kind == catalog.PolicyText {
		scope = append(scope, c.relation)
	}
	for _, r := range scope {
		if column, ok := r.Column(*name); ok {
			c.add(Reference{To: ColumnOf(r.OID, column.Num), Form: AsColumn, write: writeTo(name)})
		}
	}
}

// inserted adds the columns that an INSERT without a column list fills.
func (c *collector) inserted(r *catalog.Relation, t *sql.Table) {
	for _, column := range r.Visible()[:min(c.trace.Inserted[t], len(r.Visible()))] {
		c.add(Reference{To: ColumnOf(r.OID, column.Num), Form: Implied, use: &columnUse{}})
	}
}

// excluded adds all columns for ON CONFLICT DO UPDATE, as PostgreSQL does for the row EXCLUDED.
func (c *collector) excluded(r *catalog.Relation, o *sql.OnConflict) {
	for _, column := range r.Visible() {
		if o.DoUpdate {
			c.add(Reference{To: ColumnOf(r.OID, column.Num), Form: Implied})
		}
	}
}

func (c *collector) assigned(r *catalog.Relation, list []sql.Assign) {
	for _, a := range list {
		c.targets(r, a.Columns, a.Places)
	}
}

// targets adds the columns that a statement writes. A place repeats its column's name.
func (c *collector) targets(r *catalog.Relation, names []string, places []sql.Expr) {
	for i, name := range names {
		column, ok := r.Column(name)
		if !ok {
			continue
		}
		write := func(now sql.Name, _ *catalog.Catalog) {
			if names[i] = now[0]; places != nil && places[i] != nil {
				nodesOf[*sql.ColumnRef](places[i])[0].Parts = now
			}
		}
		c.add(Reference{To: ColumnOf(r.OID, column.Num), Form: AsColumn, write: write, use: &columnUse{}})
	}
}
