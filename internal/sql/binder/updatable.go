package binder

import (
	"cmp"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// written is the table that a statement writes, under the names that the statement knows it
// by: its own or those of a simple view over it. The privileges of a view are the user's
// matter, those of what is behind it its owner's.
type written struct {
	catalog  *catalog.Catalog
	rel      *catalog.Relation
	typed    *catalog.Relation // rel with the collations of a view's columns; may be nil
	alias    string
	schema   string          // "" when the statement gives an alias
	need     *Permission     // on the table itself
	security *targetSecurity // nil without policies

	partitions *ir.Partitions // nil unless rel is partitioned
	only       bool
	view       *catalog.Relation          // nil for none
	cols       []scopeCol                 // the view's columns over the table's row
	conds      []viewCond                 // of the views, innermost first
	asked      map[*Permission][]scopeCol // views that are written through, with their columns
}

// viewCond is the condition of a view over the table's row. checked says that new rows must
// fulfil it: WITH CHECK OPTION.
type viewCond struct {
	view    string
	cond    ir.Expr
	checked bool
	barrier bool // a security barrier follows it
}

// scope is what the statement's expressions see of the table.
func (w *written) scope() *scope { return w.scopeAs(w.alias) }

func (w *written) scopeAs(alias string) *scope {
	sc := relationScope(cmp.Or(w.typed, w.rel), alias).asked(w.need)
	sc.tables[0].rel, sc.tables[0].schema, sc.tables[0].catalog = w.rel, w.schema, w.catalog
	if w.view != nil {
		t := *sc.tables[0]
		t.rel, t.cols = w.view, w.cols
		sc.tables[0], sc.visible = &t, w.cols
	}
	return sc
}

// conflictScope is what ON CONFLICT sees of the row that exists, or of the one that is excluded.
func (w *written) conflictScope(alias string) *scope {
	sc := w.scopeAs(alias)
	sc.width = len(w.rel.Columns)
	t := sc.tables[0]
	t.system, t.cols = nil, slices.Clone(t.cols)
	for i := range t.cols {
		t.cols[i].expr = overNewRow(t.cols[i].expr, w.rel)
	}
	sc.visible = shownCols(t.cols)
	return sc
}

// columns gives the table's names of columns that the statement names; none means all that
// the view has.
func (w *written) columns(names []string, verb string) ([]string, error) {
	if w.view == nil {
		return names, nil
	}
	if len(names) == 0 {
		for _, c := range w.cols {
			names = append(names, c.name)
		}
	}
	out := make([]string, len(names))
	for i, name := range names {
		at := slices.IndexFunc(w.cols, func(c scopeCol) bool { return c.name == name })
		if at < 0 {
			return nil, types.Errorf("42703", "column %q of relation %q does not exist", name, w.view.Name)
		}
		x, ok := w.cols[at].expr.(*ir.Column)
		if !ok || x.Index >= len(w.rel.Columns) {
			return nil, types.Errorf("0A000", "cannot %s column %q of view %q", verb, name, w.view.Name).
				WithDetail("View columns that are not columns of their base relation are not updatable.")
		}
		out[i] = w.rel.Columns[x.Index].Name
	}
	return out, nil
}

// writes notes which columns are written, for the table and for the views before it.
func (w *written) writes(attrs []int, note func(*Permission) *numSet) {
	for _, attr := range attrs {
		if c := &w.rel.Columns[attr]; c.Generated == 0 {
			mark(note(w.need), c.Num)
		}
		for need, cols := range w.asked {
			for _, c := range cols {
				if x, ok := c.expr.(*ir.Column); ok && x.Index == attr {
					mark(note(need), c.from.Num)
				}
			}
		}
	}
}

func inserted(p *Permission) *numSet { return &p.inserted }
func updated(p *Permission) *numSet  { return &p.updated }

// restrict puts the policies and the conditions of the views on the rows that are written.
func (w *written) restrict(b *binder, node ir.Node) ir.Node {
	node = w.security.restrict(onlyRows(node, w.rel, w.only))
	for _, c := range w.conds {
		if node = (&ir.Filter{Input: node, Cond: c.cond}); c.barrier {
			node = b.secured(node)
		}
	}
	return node
}

// checks are the conditions that new rows must fulfil for the views.
func (w *written) checks() []ir.Check {
	var out []ir.Check
	for _, c := range w.conds {
		if c.checked {
			out = append(out, ir.Check{Name: c.view, Attr: -1, Expr: overNewRow(c.cond, w.rel), View: true})
		}
	}
	return out
}

// IsRouterCheck tells whether shards cannot make a check: they do not know of views and policies, nor whose session
// it is.
func IsRouterCheck(c ir.Check) bool { return c.View || c.Policy || dependsOnSession(c) }

// toCheck leaves out what a router has checked.
func (k *block) toCheck(list []ir.Check) []ir.Check {
	if !k.b.env.Checked {
		return list
	}
	return slices.DeleteFunc(list, dependsOnSession)
}

// dependsOnSession tells whether a check may depend on the session and the moment, as with current_user
// and now().
func dependsOnSession(c ir.Check) bool {
	return c.Expr != nil && ir.AnyExpr(c.Expr, func(e ir.Expr) bool {
		if cast, ok := e.(*ir.Cast); ok && cast.Arg.Type().OID == types.RegclassOID {
			return true // the search path says how much of a name is shown
		}
		call, ok := e.(*ir.Call)
		return ok && (!call.Immutable() || call.Fn.Routine != nil && !ir.RoutineOf(call.Fn).OnShards)
	})
}

// through finds the table behind a view: 55000 if the view is not simple.
func (k *block) through(view *catalog.Relation, alias, verb, letter string) (*written, error) {
	if err := k.b.deeper(); err != nil {
		return nil, err
	}
	defer func() { k.b.depth-- }()
	defer k.b.ofCatalog()()
	need := k.b.needs(view, letter)
	q := view.ViewQuery()
	if why := cmp.Or(NotSimple(q), returnsUserAggregate(k.b.env.Catalog, q)); why != "" {
		return nil, notUpdatable(view, verb, why)
	}
	around := k.b.as
	defer func() { k.b.as = around }()
	k.b.as = readsAs(view)
	from := q.From[0].(*sql.Table)
	inner := ""
	if from.Alias != nil {
		inner = from.Alias.Name
	}
	w, err := k.behind(from, inner, verb, letter)
	if err != nil {
		return nil, err
	}
	in := k.b.topBlock()
	in.clause = clauseSelect
	if _, in.scope, err = k.aliased(nil, w.scope().asOf(from.Known), w.rel, from.Alias); err != nil {
		return nil, err
	}
	var cols []scopeCol
	for i, c := range view.Visible() {
		x, err := in.expr(q.Targets[i].Expr)
		if err != nil {
			return nil, err
		}
		x = in.settle(x)
		cols = append(cols, scopeCol{name: c.Name, expr: x, from: ir.Col{Name: c.Name, Type: x.Type(), Table: view.OID, Num: c.Num, Collation: collator{in}.of(x).column()}, asks: need})
	}
	option := view.CheckOption()
	if q.Where != nil {
		cond, err := in.condition(q.Where, "WHERE")
		if err != nil {
			return nil, err
		}
		w.conds = append(w.conds, viewCond{view: view.Name, cond: cond, checked: option != ""})
	}
	if view.SecurityBarrier() && len(w.conds) > 0 {
		w.conds[len(w.conds)-1].barrier = true
	}
	for i := range w.conds {
		c := &w.conds[i]
		if c.checked = c.checked || option == "cascaded"; c.checked && ir.HasSubPlan(c.cond) {
			return nil, types.Errorf("0A000", "cannot %s view %q", verb, view.Name).WithHint("%s", QueryUnchecked)
		}
	}
	if w.asked == nil {
		w.asked = make(map[*Permission][]scopeCol)
	}
	if w.asked[need] = cols; w.security != nil {
		w.security.named = need
	}
	w.view, w.cols, w.alias = view, cols, alias
	return w, nil
}

// NotSimple tells why a view cannot be written through, "" if it can.
func NotSimple(q *sql.Select) string {
	what := ""
	switch {
	case q.SetOp != "":
		what = "UNION, INTERSECT, or EXCEPT"
	case q.Distinct, len(q.DistinctOn) > 0:
		what = "DISTINCT"
	case len(q.GroupBy) > 0:
		what = "GROUP BY"
	case q.Having != nil:
		what = "HAVING"
	case q.With != nil:
		what = "WITH"
	case q.Limit != nil, q.Offset != nil:
		what = "LIMIT or OFFSET"
	}
	if what != "" {
		return "Views containing " + what + " are not automatically updatable."
	}
	if what = returned(q.Targets); what != "" {
		return "Views that return " + what + " are not automatically updatable."
	}
	if len(q.From) == 1 {
		if t, ok := q.From[0].(*sql.Table); ok && t.Sample != nil {
			return "Views containing TABLESAMPLE are not automatically updatable."
		} else if ok {
			return ""
		}
	}
	return "Views that do not select from a single table or view are not automatically updatable."
}

// returned tells what in a select list gives other rows than the table's, "" for nothing.
func returned(targets []sql.Target) string {
	var aggregates, windows, sets bool
	sql.Inspect(targets, func(n any) bool {
		if f, ok := n.(*sql.FuncCall); ok {
			name, _ := bareName(f.Name)
			windows = windows || f.Over != nil
			aggregates = aggregates || f.Over == nil && isAggregate(name)
			sets = sets || slices.ContainsFunc(builtin.FuncsByName(name), func(f *builtin.Func) bool { return f.SRF })
		}
		_, query := n.(*sql.Select)
		return !query
	})
	switch {
	case aggregates:
		return "aggregate functions"
	case windows:
		return "window functions"
	case sets:
		return "set-returning functions"
	}
	return ""
}

// HasQuery tells whether an expression has a subquery.
func HasQuery(e sql.Expr) (found bool) {
	sql.Inspect(e, func(n any) bool {
		_, is := n.(*sql.Select)
		found = found || is
		return !found
	})
	return found
}

// QueryUnchecked says what CHECK OPTION does not do.
const QueryUnchecked = "CHECK OPTION does not cover a WHERE with a subquery in Helios."

func notUpdatable(view *catalog.Relation, verb, why string) error {
	return types.Errorf("55000", "cannot %s view %q", verb, view.Name).WithDetail("%s", why).
		WithHint("Write to the table behind the view.")
}

// insertion gives an INSERT the table's names of its columns.
func (w *written) insertion(s *sql.Insert) (*sql.Insert, error) {
	if w.view == nil {
		return s, nil
	}
	if s.OnConflict != nil && s.OnConflict.DoUpdate && len(w.conds) > 0 { // the row may be one that the view does not show
		return nil, types.Errorf("0A000", "ON CONFLICT DO UPDATE through view %q, which has a condition, is not supported", w.view.Name).
			WithHint("Insert into the table behind the view.")
	}
	names := s.Columns
	if n := listWidth(s.Query); len(names) == 0 && n < len(w.cols) {
		for _, c := range w.cols[:n] {
			names = append(names, c.name)
		}
	}
	next := *s
	var err error
	if len(names) > 0 || s.Query != nil {
		next.Columns, err = w.columns(names, "insert into")
	}
	return &next, err
}

// listWidth is how many values VALUES gives; else more than any view has columns.
func listWidth(q *sql.Select) int {
	if q != nil && len(q.Values) > 0 {
		return len(q.Values[0])
	}
	return math.MaxInt
}

// assignments gives SET the table's names of its columns.
func (w *written) assignments(list []sql.Assign) ([]sql.Assign, error) {
	if w.view == nil {
		return list, nil
	}
	out := slices.Clone(list)
	for i := range out {
		var err error
		if out[i].Columns, err = w.columns(out[i].Columns, "update"); err != nil {
			return nil, errorAt(err, out[i].At)
		}
		if _, ok := out[i].Value.(*sql.Default); ok { // a view's column has none
			out[i].Value = &sql.Literal{Kind: 'n', At: out[i].At}
		}
	}
	return out, nil
}

// ChecksNeedSession tells whether a check of a table's new rows asks for the session, which only the router
// knows.
func ChecksNeedSession(env Env, rel *catalog.Relation) bool {
	env.Checked = false
	checks, err := newBinder(env).topBlock().checks(rel, nil)
	return err != nil || slices.ContainsFunc(checks, dependsOnSession)
}
