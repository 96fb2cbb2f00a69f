package pgcatalog

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// dumpedQuery returns a copy of a view's query, nil for a table, that means the same when it is
// read anew: a stored query sees each table with the columns that it had when the view was
// created, whereas a restore sees the present ones.
func (v *View) dumpedQuery(view *catalog.Relation) *sql.Select {
	query := sql.Clone(view.ViewQuery())
	v.qualifyObjects(query, view.Schema)
	bare := map[string]bool{} // the column names that the query uses without a table
	sql.Inspect(query, func(node any) bool {
		switch n := node.(type) {
		case *sql.ColumnRef:
			if len(n.Parts) == 1 {
				bare[n.Parts[0]] = true
			}
		case *sql.Join:
			for _, name := range n.Using {
				bare[name] = true
			}
			if n.Alias != nil && len(n.Alias.Columns) > 0 {
				v.withFormerColumns(n)
			}
		}
		return true
	})
	sql.Inspect(query, func(node any) bool {
		if t, ok := node.(*sql.Table); ok {
			v.renameAddedColumns(t, bare)
			t.Known = nil
		}
		return true
	})
	return query
}

// tableOf returns the relation of a FROM item that remembers its former columns.
func (v *View) tableOf(t *sql.Table) (*catalog.Relation, bool) {
	if t.Known == nil || t.Alias == nil || len(t.Name) != 2 {
		return nil, false
	}
	return v.cat.Relation(t.Name[0], t.Name[1])
}

// withFormerColumns replaces each table of a join that has gained or lost columns with a
// subquery of its former shape, because the join's alias names columns by position.
func (v *View) withFormerColumns(item sql.TableExpr) sql.TableExpr {
	switch t := item.(type) {
	case *sql.Join:
		t.Left, t.Right = v.withFormerColumns(t.Left), v.withFormerColumns(t.Right)
	case *sql.Table:
		r, ok := v.tableOf(t)
		if !ok || slices.EqualFunc(r.Visible(), t.Known, func(c *catalog.Column, num int16) bool { return c.Num == num }) {
			break
		}
		former := &sql.Select{From: []sql.TableExpr{&sql.Table{Name: t.Name, At: -1}}, At: -1}
		for _, num := range t.Known {
			c := &r.Columns[num-1]
			target := sql.Target{Expr: &sql.ColumnRef{Parts: sql.Name{c.Name}, At: -1}}
			if c.Dropped {
				target = sql.Target{Expr: &sql.Literal{Kind: 'n', At: -1}, Alias: c.Name}
			}
			former.Targets = append(former.Targets, target)
		}
		return &sql.Derived{Query: former, Alias: t.Alias}
	}
	return item
}

// renameAddedColumns gives other names, in the table's alias, to the columns added since the
// view was created that would capture a name of the query or make it ambiguous.
func (v *View) renameAddedColumns(t *sql.Table, bare map[string]bool) {
	r, ok := v.tableOf(t)
	if !ok {
		return
	}
	names, renamed := slices.Clone(t.Alias.Columns), false
	for _, c := range r.Visible()[min(len(names), len(r.Visible())):] {
		name := c.Name
		for !slices.Contains(t.Known, c.Num) && (bare[name] || slices.Contains(names, name)) {
			name, renamed = "_"+name, true
		}
		names = append(names, name)
	}
	if renamed {
		t.Alias.Columns = names
	}
}

// qualifyObjects adds the schemas that the catalog does not always store, and that a restore
// with its empty search path needs: of a relation passed to a function by name, as in
// pg_table_size('t'), of the type in 'mood'::regtype, and of the row type in NULL::t. It looks
// in the schema of the definition, then in public.
func (v *View) qualifyObjects(node interface{ Pos() int }, schema string) {
	path := []string{schema, "public"}
	sql.Inspect(node, func(node any) bool {
		switch n := node.(type) {
		case *sql.Cast:
			if r, err := v.cat.Resolve(path, n.Type.Name); err == nil && r.RowType != 0 && types.LookupName(r.Name) == nil {
				n.Type.Name = sql.Name{r.Schema, r.Name}
			}
			if literal, ok := n.Arg.(*sql.Literal); ok && n.Type.Name[len(n.Type.Name)-1] == "regtype" {
				literal.Text = v.qualifiedType(literal.Text, path)
			}
		case *sql.FuncCall:
			if len(n.Args) == 0 || !takesRelation(n.Name[len(n.Name)-1]) {
				break
			}
			literal, ok := n.Args[0].(*sql.Literal)
			if !ok {
				break
			}
			name, _ := splitName(literal.Text) // Resolve refuses what does not split
			if r, err := v.cat.Resolve(path, name); err == nil {
				literal.Text = sql.Name{r.Schema, r.Name}.String()
				n.Args[0] = &sql.Cast{Arg: literal, Type: sql.TypeName{Name: sql.Name{"regclass"}, At: -1}, At: -1}
			}
		}
		return true
	})
}

// qualifiedText applies qualifyObjects to a stored expression, which may be nil.
func (v *View) qualifiedText(e sql.Expr, schema string) string {
	if e == nil {
		return ""
	}
	e = sql.Clone(e)
	v.qualifyObjects(e, schema)
	return sql.PrintExpr(e)
}

// qualifiedType returns the text of a regtype constant with the schema of its type.
func (v *View) qualifiedType(text string, path []string) string {
	name, _ := splitName(text) // a text that does not split names none of the types below
	if e, ok := v.cat.Enum(path, name); ok {
		return sql.Name{e.Schema, e.Name}.String()
	}
	if d, ok := v.cat.Domain(path, name); ok {
		return sql.Name{d.Schema, d.Name}.String()
	}
	if t, err := types.ParseTypeName(text); err == nil {
		return v.memberName(t.OID, text, nil)
	}
	return text
}

// takesRelation reports whether the first argument of a function is a regclass in every overload.
func takesRelation(function string) bool {
	overloads := builtin.FuncsByName(function)
	return len(overloads) > 0 && !slices.ContainsFunc(overloads, func(f *builtin.Func) bool {
		return len(f.Args) == 0 || f.Args[0] != types.RegclassOID
	})
}

// withoutStar spells out the star of a query that withNames has wrapped, so that printing the
// view does not wrap it again and bury the placement.
func withoutStar(q *sql.Select, view *catalog.Relation) *sql.Select {
	if len(q.Targets) == 1 && isStar(q.Targets[0].Expr) {
		q.Targets = nil
		for _, c := range view.Visible() {
			q.Targets = append(q.Targets, sql.Target{Expr: &sql.ColumnRef{Parts: sql.Name{c.Name}, At: -1}})
		}
	}
	return q
}

// copyOrigins gives the columns of a view the domains and collations of the table columns that
// they show. pg_dump breaks a dependency cycle with a placeholder view, which PostgreSQL replaces
// only by a view whose columns have the same of both.
func (v *View) copyOrigins(view *catalog.Relation, query *sql.Select) {
	bound, err := plan.Bind(query, v.bindEnv())
	if err != nil || len(bound.Columns) != len(view.Columns) {
		return
	}
	for i, c := range bound.Columns {
		if from, ok := v.cat.ByOID(c.Table); ok && c.Num > 0 && int(c.Num) <= len(from.Columns) {
			view.Columns[i].Domain, view.Columns[i].Collation = from.Columns[c.Num-1].Domain, from.Columns[c.Num-1].Collation
		}
	}
}
