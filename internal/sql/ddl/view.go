package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

func (a *applier) createView(s *sql.CreateView) error {
	if err := checkViewOptions(s.Options, s.Query, false); err != nil {
		return err
	}
	full := a.tempName(s.Name, s.Temp)
	schema, name, err := a.cat().ResolveNew(a.env.SearchPath, full)
	if err == nil {
		err = mayBeTemp(a.cat(), schema, s.Temp)
	}
	if err != nil {
		return err
	}
	old, exists := a.cat().Relation(schema, types.TruncateName(name))
	if exists && s.Replace {
		if err := a.mayCreateIn(schema, name); err != nil {
			return err
		}
	} else {
		if schema, name, _, err = a.newName(full, false); err != nil {
			return err
		}
	}
	v := &catalog.Relation{
		Schema: schema, Name: name, Kind: catalog.KindView, Owner: a.user.OID, Options: s.Options,
		ACL: a.newACL(catalog.TableObject, schema), Temp: a.cat().IsTemp(schema),
	}
	if err := a.defineView(v, s); err != nil {
		return err
	}
	if exists {
		return a.replaceView(old, v)
	}
	v.OID, v.RowType = a.edit.NextOID(), a.edit.NextOID()
	return a.edit.AddRelation(v)
}

// checkViewOptions refuses options that views do not have, and to check rows that nobody can
// write through the view. RESET gives no values.
func checkViewOptions(options []sql.Option, q *sql.Select, reset bool) error {
	for _, o := range options {
		switch {
		case o.Namespace != "":
			return types.Errorf("22023", "unrecognized parameter %q", o.Name)
		case o.Name == "check_option" && reset:
			continue
		case o.Name == "security_barrier", o.Name == "security_invoker":
			if o.Value != nil && !isBool(*o.Value) {
				return types.Errorf("22023", "invalid value for boolean option %q: %s", o.Name, *o.Value)
			}
			continue
		case o.Name != "check_option":
			return types.Errorf("22023", "unrecognized parameter %q", o.Name)
		}
		value := "true"
		if o.Value != nil {
			value = *o.Value
		}
		if value != "local" && value != "cascaded" {
			return types.Errorf("22023", "invalid value for enum option \"check_option\": %s", value).
				WithDetail("Valid values are \"local\" and \"cascaded\".")
		}
		why := binder.NotSimple(q)
		if why == "" && !slices.ContainsFunc(q.Targets, isColumn) {
			why = "Views that have no updatable columns are not automatically updatable."
		}
		if why == "" && q.Where != nil && binder.HasQuery(q.Where) {
			why = binder.QueryUnchecked
		}
		if why != "" {
			return types.Errorf("0A000", "WITH CHECK OPTION is supported only on automatically updatable views").WithHint("%s", why)
		}
	}
	return nil
}

func isBool(text string) bool {
	_, err := types.ParseText(types.T(types.BoolOID), text, nil)
	return err == nil
}

// isColumn tells a target that is one of the table's own columns, or all of them.
func isColumn(t sql.Target) bool {
	c, ok := t.Expr.(*sql.ColumnRef)
	return ok && (c.Star || !isSystemColumn(c.Parts[len(c.Parts)-1]))
}

// viewOptions is ALTER VIEW … SET (…) and RESET (…).
func viewOptions(edit *catalog.Edit, v *catalog.Relation, c *sql.AlterCmd) error {
	reset := c.Kind == "reset options"
	if err := checkViewOptions(c.Options, v.ViewQuery(), reset); err != nil {
		return err
	}
	next := v.Clone()
	next.Options = slices.DeleteFunc(slices.Clone(v.Options), func(o sql.Option) bool {
		return slices.ContainsFunc(c.Options, func(n sql.Option) bool { return n.Name == o.Name })
	})
	if !reset {
		next.Options = append(next.Options, c.Options...)
	}
	return edit.ReplaceRelation(next)
}

// defineView binds the query for the view's columns and keeps its text, names in it
// qualified and * written out, so that it means the same whatever comes later.
func (a *applier) defineView(v *catalog.Relation, s *sql.CreateView) error {
	env := a.bind()
	env.Describes = true
	q, err := plan.Bind(s.Query, env)
	if err != nil {
		return err
	}
	if len(s.Columns) > len(q.Columns) {
		return types.Errorf("42601", "CREATE VIEW specifies more column names than columns")
	}
	for i, c := range q.Columns {
		name := c.Name
		if i < len(s.Columns) {
			name = s.Columns[i]
		}
		if _, ok := v.Column(name); ok {
			return types.Errorf("42701", "column %q specified more than once", name)
		}
		t := c.Type
		if t.OID == types.UnknownOID {
			t = types.T(types.TextOID)
		}
		v.Columns = append(v.Columns, catalog.Column{Num: int16(i + 1), Name: name, Type: t})
	}
	text := sql.Clone(s.Query)
	if err := (&expander{a}).query(text, nil); err != nil {
		return err
	}
	if err := a.spellOut(text); err != nil {
		return err
	}
	v.View = sql.Print(applied(text, a.dropExtensionSchema))
	return a.cat().KnowColumns(v)
}

// spellOut writes bare names with the items of FROM that they are of, or in GROUP BY as the numbers
// of select items, stars as their columns and NATURAL as USING: they mean the same when these get
// more columns.
func (a *applier) spellOut(q *sql.Select) error {
	env := a.bind()
	env.Meanings, env.Describes = &binder.Meanings{}, true
	if _, err := plan.Bind(q, env); err != nil {
		return err
	}
	qualifyCalls(q, env.Meanings)
	depend.SpellOut(q, env.Meanings)
	return storedValues{a}.fixConstants(q, env.Meanings)
}

// replaceView is CREATE OR REPLACE VIEW: columns may only be added at the end.
func (a *applier) replaceView(old, v *catalog.Relation) error {
	if old.Kind != catalog.KindView {
		return types.Errorf("42809", "%q is not a view", old.Name)
	}
	if err := a.owns(old.Owner, "view", old.Name); err != nil {
		return err
	}
	if len(v.Columns) < len(old.Columns) {
		return types.Errorf("42P16", "cannot drop columns from view")
	}
	for i, c := range old.Columns {
		switch now := v.Columns[i]; {
		case now.Name != c.Name:
			return types.Errorf("42P16", "cannot change name of view column %q to %q", c.Name, now.Name).
				WithHint("Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead.")
		case now.Type != c.Type && !losesLength(c.Type, now.Type):
			return types.Errorf("42P16", "cannot change data type of view column %q from %s to %s", c.Name, types.FormatType(c.Type), types.FormatType(now.Type))
		}
	}
	v.Triggers = slices.Clone(old.Triggers)
	v.OID, v.Database, v.RowType, v.Owner, v.ACL, v.Comment = old.OID, old.Database, old.RowType, old.Owner, old.ACL, old.Comment
	if len(v.Columns) == len(old.Columns) {
		return a.edit.ReplaceRelation(v)
	}
	return a.reshaping(old, "", func() error { return a.edit.ReplaceRelation(v) })
}

// expander qualifies the names of a view's query.
type expander struct{ *applier }

// query expands one query; ctes are those of WITH around it, whose names hide relations.
func (e *expander) query(q *sql.Select, ctes []sql.CTE) error {
	if q == nil {
		return nil
	}
	with := q.With
	if with != nil {
		if with.Recursive {
			ctes = slices.Concat(ctes, with.CTEs)
		}
		for i := range with.CTEs {
			inner, ok := with.CTEs[i].Query.(*sql.Select)
			if !ok {
				return types.Errorf("0A000", "views must not contain data-modifying statements in WITH")
			}
			if err := e.query(inner, ctes); err != nil {
				return err
			}
			ctes = append(slices.Clone(ctes), with.CTEs[i])
		}
	}
	if q.SetOp != "" {
		if err := e.query(q.Left, ctes); err != nil {
			return err
		}
		return e.query(q.Right, ctes)
	}
	for _, item := range q.From {
		if err := e.fromItem(item, ctes); err != nil {
			return err
		}
	}
	return e.subqueries(q, ctes)
}

// subqueries expands the queries inside the expressions of a query, and qualifies the
// relations that expressions name by text.
func (e *expander) subqueries(q *sql.Select, ctes []sql.CTE) (err error) {
	shell := *q
	shell.With, shell.From = nil, nil
	visit := func(n any) bool {
		switch n := n.(type) {
		case *sql.Select:
			if n == &shell {
				return true
			}
			if err == nil {
				err = e.query(n, ctes)
			}
			return false
		case *sql.ColumnRef: // every table has an alias now, which hides its schema
			keep := 2
			if n.Star {
				keep = 1
			}
			n.Parts = n.Parts[max(0, len(n.Parts)-keep):]
		case *sql.Cast:
			n.Type = e.qualifyType(n.Type)
		}
		if err == nil {
			qualifyRegclass(n, func(lit *sql.Literal) *sql.Literal { return e.qualifyText(lit, &err) })
		}
		return err == nil
	}
	sql.Inspect(&shell, visit)
	for _, item := range q.From {
		eachExpr(item, func(x sql.Expr) { sql.Inspect(x, visit) })
	}
	return err
}

// eachExpr visits the expressions of a FROM item that are no queries in FROM.
func eachExpr(t sql.TableExpr, f func(sql.Expr)) {
	switch t := t.(type) {
	case *sql.Join:
		eachExpr(t.Left, f)
		eachExpr(t.Right, f)
		if t.On != nil {
			f(t.On)
		}
	case *sql.FuncTable:
		for _, x := range t.Funcs {
			f(x)
		}
	}
}

func (e *expander) fromItem(t sql.TableExpr, ctes []sql.CTE) error {
	switch t := t.(type) {
	case *sql.Table:
		if len(t.Name) == 1 && slices.ContainsFunc(ctes, func(c sql.CTE) bool { return c.Name == t.Name[0] }) {
			return nil
		}
		r, err := e.cat().Resolve(e.env.SearchPath, t.Name)
		if err != nil {
			return err
		}
		if t.Alias == nil && r.Name != t.Name[len(t.Name)-1] {
			return types.Errorf("XX000", "relation %q is found as %q", t.Name, r.Name)
		}
		if t.Alias == nil {
			t.Alias = &sql.Alias{Name: r.Name}
		}
		t.Name = sql.Name{r.Schema, r.Name}
	case *sql.Join:
		if err := e.fromItem(t.Left, ctes); err != nil {
			return err
		}
		return e.fromItem(t.Right, ctes)
	case *sql.Derived:
		return e.query(t.Query, ctes)
	case *sql.FuncTable:
		for i := range t.Columns {
			t.Columns[i].Type = e.qualifyType(t.Columns[i].Type)
		}
	}
	return nil
}

// losesLength reports whether a character(n) becomes a bpchar. Release 0.6.0 gave a view's column the former type
// where a literal stands beside such a value.
func losesLength(old, now types.Type) bool {
	return now == types.T(old.OID) && (old.OID == types.BPCharOID || types.ElemOf(old.OID) == types.BPCharOID)
}
