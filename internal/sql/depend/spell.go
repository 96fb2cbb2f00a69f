package depend

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// SpellOut writes the bare names of a bound tree with their items of FROM, or in GROUP BY as the numbers of
// select items, stars as their columns and NATURAL as USING. They then mean the same when relations get
// more columns.
func SpellOut[Tree any](tree Tree, m *binder.Meanings) {
	number := func(list []sql.Expr) {
		for i, e := range list {
			if ref, ok := e.(*sql.ColumnRef); ok && m.Groups[ref] > 0 {
				list[i] = &sql.Literal{Kind: 'i', Text: strconv.Itoa(m.Groups[ref]), At: -1}
			}
		}
	}
	sql.Inspect(tree, func(n any) bool {
		if list := targetsOf(n); list != nil {
			*list = expandTargets(*list, func(e sql.Expr) []sql.Expr { return starColumns(e, m) })
		}
		switch n := n.(type) {
		case *sql.Select:
			number(n.GroupBy)
		case *sql.GroupingSet:
			number(n.Items)
		case *sql.RowExpr:
			number(n.Fields)
		case *sql.ColumnRef:
			if item, ok := m.Columns[n]; ok {
				n.Parts = sql.Name{item, n.Parts[0]}
			}
		case *sql.Join:
			if columns, ok := m.Joins[n]; ok {
				spellJoin(n, columns)
			}
		}
		return true
	})
}

// targetsOf returns the select list or RETURNING list of a statement, and nil for another node.
func targetsOf(node any) *[]sql.Target {
	switch n := node.(type) {
	case *sql.Select:
		return &n.Targets
	case *sql.Insert:
		return &n.Returning
	case *sql.Update:
		return &n.Returning
	case *sql.Delete:
		return &n.Returning
	}
	return nil
}

// starColumns returns the columns of a star, and nil for another expression.
func starColumns(e sql.Expr, m *binder.Meanings) []sql.Expr {
	ref, _ := e.(*sql.ColumnRef)
	names, ok := m.Stars[ref]
	if !ok {
		return nil
	}
	columns := []sql.Expr{}
	for _, name := range names {
		columns = append(columns, &sql.ColumnRef{Parts: name, At: -1})
	}
	return columns
}

func expandTargets(targets []sql.Target, expand func(sql.Expr) []sql.Expr) (out []sql.Target) {
	for _, t := range targets {
		columns := expand(t.Expr)
		if columns == nil {
			out = append(out, t)
		}
		for _, e := range columns {
			out = append(out, sql.Target{Expr: e})
		}
	}
	return out
}

func spellJoin(j *sql.Join, columns []string) {
	j.Natural, j.Using = false, columns
	switch {
	case len(columns) > 0:
	case j.Kind == "inner":
		j.Kind = "cross"
	default:
		j.On = &sql.Literal{Kind: 'b', Text: "true", At: -1}
	}
}

// spelledOut returns a text in which no name can be captured by another column. Beyond SpellOut, it
// qualifies parameters and the columns of single tables, and expands the stars of rows.
func (g *Graph) spelledOut(t Text) Text {
	b := g.Bind(t)
	fields := map[sql.Expr][]sql.Expr{}
	for _, ref := range b.References {
		if ref.use == nil {
			continue
		}
		switch n := ref.use.node.(type) {
		case *sql.Field:
			if n.Star {
				fields[n] = append(fields[n], &sql.Field{Arg: sql.Clone(n.Arg), Name: ref.use.Name, At: -1})
			}
		case *sql.ColumnRef:
			_, noted := b.Meanings.Columns[n]
			if ref.use.Variable && n.Parts[0] == ref.use.Of {
				n.Parts = append(sql.Name{b.routine.Name}, n.Parts...)
			} else if !noted && !n.Star && len(n.Parts) == 1 && ref.use.Of != "" && !t.hasOwnRow() {
				n.Parts = sql.Name{ref.use.Of, n.Parts[0]}
			}
		}
	}
	SpellOut(b.Trees, b.Meanings)
	expand := func(e sql.Expr) []sql.Expr { return append(fields[e], starColumns(e, b.Meanings)...) }
	sql.Inspect(b.Trees, func(n any) bool {
		if list := targetsOf(n); list != nil {
			*list = expandTargets(*list, expand)
		} else if row, ok := n.(*sql.RowExpr); ok {
			var all []sql.Expr
			for _, e := range row.Fields {
				if columns := expand(e); columns != nil {
					all, row.Explicit = append(all, columns...), true
				} else {
					all = append(all, e)
				}
			}
			row.Fields = all
		}
		return true
	})
	return b.Printed()
}

// aliased returns a text that lists the columns of some relations behind their aliases, as in
// FROM t AS t(id, mail). It then goes on using these names.
func (g *Graph) aliased(t Text, relations map[types.OID]*catalog.Relation) Text {
	b := g.Bind(t)
	written := map[*sql.Table]bool{} // the targets of writes cannot have such a list
	sql.Inspect(b.Trees, func(node any) bool {
		switch n := node.(type) {
		case *sql.Insert:
			written[n.Table] = true
		case *sql.Update:
			written[n.Table] = true
		case *sql.Delete:
			written[n.Table] = true
		case *sql.Merge:
			written[n.Table] = true
		}
		return true
	})
	for _, table := range nodesOf[*sql.Table](b.Trees) {
		if r := b.Meanings.Trace.Tables[table]; r != nil && relations[r.OID] != nil && !written[table] {
			listColumns(table, r, r)
		}
	}
	for _, item := range nodesOf[*sql.FuncTable](b.Trees) {
		var names []string
		for _, shape := range b.Meanings.Trace.Functions[item] {
			names = append(names, shape.Names...)
		}
		reads := func(r Reference) bool { return r.use != nil && r.use.Item == item && relations[r.To.OID] != nil }
		if i := slices.IndexFunc(b.References, reads); i >= 0 {
			given := aliasColumns(item)
			item.Alias = &sql.Alias{Name: b.References[i].use.Of, Columns: append(given, names[min(len(given), len(names)):]...)}
		}
	}
	return b.Printed()
}

// listColumns lists all columns of a table behind its alias, by the names that the text has known them by
// in the relation before. It leaves out those that are dropped now, because the list counts by position.
func listColumns(t *sql.Table, before, now *catalog.Relation) {
	if t.Alias == nil {
		t.Alias = &sql.Alias{Name: before.Name}
	}
	known, given := t.Known, t.Alias.Columns
	if known == nil {
		for _, c := range before.Visible() {
			known = append(known, c.Num)
		}
	}
	t.Known, t.Alias.Columns = nil, nil
	for i, num := range known {
		name := before.Columns[num-1].Name
		if i < len(given) {
			name = given[i]
		}
		if !now.Columns[num-1].Dropped {
			t.Known, t.Alias.Columns = append(t.Known, num), append(t.Alias.Columns, name)
		}
	}
}

// resultNames returns the items of select lists whose names mean something, with these names: those of a
// subquery in FROM or WITH, and of a query that may sort or group by them.
func resultNames(b *Bound) map[*sql.Target]string {
	names := map[*sql.Target]string{}
	var keep func(sql.Statement)
	keep = func(stmt sql.Statement) {
		if q, ok := stmt.(*sql.Select); ok && q.SetOp != "" {
			keep(q.Left)
		} else if list := targetsOf(stmt); list != nil {
			for i, t := range *list {
				if t.Alias == "" {
					names[&(*list)[i]] = sql.TargetName(t.Expr)
				}
			}
		}
	}
	sql.Inspect(b.Trees, func(node any) bool {
		switch n := node.(type) {
		case *sql.Derived:
			keep(n.Query)
		case *sql.CTE:
			keep(n.Query)
		case *sql.Select:
			if len(n.OrderBy)+len(n.GroupBy)+len(n.DistinctOn) > 0 {
				keep(n)
			}
		}
		return true
	})
	return names
}

// functionAliases returns the functions in FROM that have no alias, with the names that stand for one.
func functionAliases(b *Bound) map[*sql.FuncTable]string {
	names := map[*sql.FuncTable]string{}
	for _, item := range nodesOf[*sql.FuncTable](b.Trees) {
		if item.Alias == nil {
			names[item] = sql.TargetName(item.Funcs[0])
		}
	}
	return names
}
