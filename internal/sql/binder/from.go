package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// from binds the items of FROM and sets the block's scope. Without items the input is
// one row without columns.
func (k *block) from(items []sql.TableExpr) (ir.Node, error) {
	if len(items) == 0 {
		k.scope = &scope{}
		return &ir.Values{Rows: [][]ir.Expr{{}}}, nil
	}
	node, sc, err := k.fromItem(items[0], nil)
	if err != nil {
		return nil, err
	}
	for _, item := range items[1:] {
		if node, sc, err = k.crossJoin(node, sc, item); err != nil {
			return nil, err
		}
	}
	k.scope, k.hidden = sc, nil
	return node, nil
}

// crossJoin adds one more FROM item; a lateral one sees what stands left of it.
func (k *block) crossJoin(left ir.Node, leftScope *scope, item sql.TableExpr) (ir.Node, *scope, error) {
	r, err := k.side(item, leftScope)
	if err != nil {
		return nil, nil, err
	}
	sc, err := leftScope.beside(r.scope)
	if err != nil {
		return nil, nil, err
	}
	return newJoin(ir.InnerJoin, left, r, nil), sc, nil
}

// side is a bound right side of a join.
type side struct {
	node  ir.Node
	scope *scope
	args  []ir.Expr // over the left row, when lateral
}

// side binds a FROM item that may refer to the items left of it.
func (k *block) side(item sql.TableExpr, left *scope) (side, error) {
	if !mayBeLateral(item) {
		hidden := k.hidden
		k.hidden = left
		n, sc, err := k.fromItem(item, nil)
		k.hidden = hidden
		return side{n, sc, nil}, err
	}
	in := k.framed(func(parts sql.Name) (*scopeCol, error) {
		c, err := left.find(parts)
		if err != nil || c != nil {
			return c, err
		}
		return k.frame.outer(parts)
	})
	in.locks, in.around = k.locks, k.around
	beside := *k
	beside.scope = left
	in.frame.knows = beside.knows
	in.frame.aggregate = func(e sql.Expr) (ir.Expr, error) {
		if k.frame.aggregate == nil || !beside.namesOthers(e) {
			return nil, errorAt(types.Errorf("42803", "aggregate functions are not allowed in FROM clause of their own query level"), sql.At(e.Pos()))
		}
		return k.outerAggregate(e)
	}
	n, sc, err := in.fromItem(item, left)
	if err != nil {
		return side{}, err
	}
	return side{n, sc, in.frame.args}, nil
}

// mayBeLateral tells whether an item can see the ones left of it: LATERAL is written,
// or it is a function, or a join that contains such an item.
func mayBeLateral(item sql.TableExpr) bool {
	switch t := item.(type) {
	case *sql.Derived:
		return t.Lateral
	case *sql.FuncTable:
		return true
	case *sql.Join:
		return mayBeLateral(t.Left) || mayBeLateral(t.Right)
	}
	return false
}

// newJoin makes a Join, lateral when the right side reads the left row.
func newJoin(kind ir.JoinKind, left ir.Node, right side, cond ir.Expr) *ir.Join {
	j := &ir.Join{Kind: kind, Left: left, Right: right.node, Cond: cond, Args: right.args, Lateral: len(right.args) > 0}
	j.Columns = slices.Concat(left.Cols(), right.node.Cols())
	return j
}

// fromItem binds one item. left is what a lateral item sees, nil otherwise.
func (k *block) fromItem(item sql.TableExpr, left *scope) (n ir.Node, sc *scope, err error) {
	if err := k.b.deeper(); err != nil {
		return nil, nil, err
	}
	defer func() {
		k.b.env.Meanings.tracing().item(item, sc)
		if k.b.depth--; err == nil && !k.b.budget.Hold(ir.ColumnBytes*len(n.Cols())) {
			err = k.b.budget.Err
		}
	}()
	switch t := item.(type) {
	case *sql.Table:
		if t.Sample != nil {
			return tableSampler{k}.from(t)
		}
		return k.fromTable(t)
	case *sql.Derived:
		return k.fromDerived(t)
	case *sql.FuncTable:
		return k.fromFunction(t)
	case *sql.Join:
		return k.fromJoin(t, left)
	}
	return nil, nil, types.Errorf("0A000", "FROM item is not supported")
}

// fromTable binds a table, view or common table expression.
func (k *block) fromTable(t *sql.Table) (ir.Node, *scope, error) {
	if len(t.Name) == 1 {
		if n, sc, err := k.fromCTE(t); n != nil || err != nil {
			return n, sc, err
		}
	}
	if len(t.Name) == 1 {
		if n, sc, err := transitionTable(k, t); n != nil || err != nil {
			return n, sc, err
		}
	}
	rel, err := k.b.relation(t.Name, t.At)
	if err != nil {
		return nil, nil, err
	}
	k.b.env.Meanings.tracing().table(t, rel)
	if rel.Kind == catalog.KindComposite {
		return nil, nil, types.Errorf("42809", "%q is a composite type", rel.Name)
	}
	alias := rel.Name
	if t.Alias != nil {
		alias = t.Alias.Name
	}
	need := k.b.needs(rel, "r")
	if rel.Kind == catalog.KindSequence {
		return k.fromSequence(rel, alias, t)
	}
	if rel.Kind == catalog.KindView && !rel.Virtual {
		locks := k.locksInside(alias)
		if len(locks) > 0 {
			need.add("w")
		}
		n, err := k.b.view(rel, locks)
		if err != nil {
			return nil, nil, err
		}
		sc := tableScope(alias, rel, n.Cols()).hideRowID().asked(need).asOf(t.Known)
		sc.tables[0].locked = len(locks) > 0
		if t.Alias == nil {
			sc.tables[0].schema = rel.Schema
		}
		return k.aliased(n, sc, rel, t.Alias)
	}
	if rel.Unfilled && !k.b.env.Defines && !k.b.env.Checked { // routers read it to index or move its rows
		return nil, nil, types.Errorf("55000", "materialized view %q has not been populated", rel.Name).
			WithHint("Use the REFRESH MATERIALIZED VIEW command.")
	}
	scan := ir.NewScan(rel, alias)
	sc := k.b.scanScope(rel, alias).withWritten(scan, k.b.env.Checked).asked(need).asOf(t.Known)
	if sc.tables[0].catalog = k.b.env.Catalog; t.Alias == nil {
		sc.tables[0].schema = rel.Schema
	}
	if rel.Virtual && rel.Schema == "pg_catalog" {
		sc.withCatalogXmin(k.b.env.Catalog)
	}
	rows, err := securedRows(k.b, scan, need, len(k.locksInside(alias)) > 0)
	if err != nil {
		return nil, nil, err
	}
	return k.aliased(onlyRows(rows, rel, t.Only), sc, rel, t.Alias)
}

// aliased gives the columns the names that the alias says.
func (k *block) aliased(n ir.Node, sc *scope, rel *catalog.Relation, alias *sql.Alias) (ir.Node, *scope, error) {
	if alias == nil || len(alias.Columns) == 0 {
		return n, sc, nil
	}
	t := sc.tables[0]
	t.cols = slices.Clone(t.cols)
	shown := 0
	for i := range t.cols {
		if t.cols[i].internal {
			continue
		}
		if shown < len(alias.Columns) {
			t.cols[i].name = alias.Columns[shown]
		}
		shown++
	}
	if len(alias.Columns) > shown {
		return nil, nil, types.Errorf("42P10", "table %q has %d columns available but %d columns specified",
			alias.Name, shown, len(alias.Columns))
	}
	sc.visible = shownCols(t.cols)
	return n, sc, nil
}

func shownCols(cols []scopeCol) []scopeCol {
	var out []scopeCol
	for _, c := range cols {
		if !c.internal {
			out = append(out, c)
		}
	}
	return out
}

// starCols are the columns that * stands for.
func starCols(cols []scopeCol) []scopeCol {
	return slices.DeleteFunc(shownCols(cols), func(c scopeCol) bool { return c.gone })
}

// relationScope is the scope of the row of ir.NewScan: columns in the order of the
// relation, then helios_slot and tableoid.
func relationScope(rel *catalog.Relation, alias string) *scope {
	t := &scopeTable{name: alias, rel: rel, system: make(map[string]scopeCol)}
	for i, c := range rel.Columns {
		if c.Dropped {
			continue
		}
		t.cols = append(t.cols, scopeCol{
			name: c.Name, internal: c.Hidden, expr: &ir.Column{Index: i, Typ: c.Type, Name: c.Name},
			from: ir.Col{Name: c.Name, Type: c.Type, Table: rel.OID, Num: c.Num, Collation: c.Collation, Domain: c.Domain}, of: alias,
		})
		if c.NotNull && !c.Hidden && rel.Kind == catalog.KindTable {
			t.present = &ir.Column{Index: i, Typ: c.Type, Name: c.Name}
		}
	}
	n := len(rel.Columns)
	slot, oid := types.T(types.Int4OID), types.T(types.OIDOID)
	t.system["helios_slot"] = scopeCol{name: "helios_slot", expr: &ir.Column{Index: n, Typ: slot, Name: "helios_slot"}}
	t.system["tableoid"] = scopeCol{name: "tableoid", expr: &ir.Column{Index: n + 1, Typ: oid, Name: "tableoid"}}
	if rel.PrimaryKey != nil && !rel.PrimaryKey.Hidden {
		if nums, ok := rel.PrimaryKey.Columns(); ok {
			for _, num := range nums {
				t.key = append(t.key, int(num)-1)
			}
		}
	}
	return &scope{tables: []*scopeTable{t}, visible: shownCols(t.cols), width: n + 2}
}

// rowScope names the columns of a new row, as CHECK and its like read it. There is no tableoid in
// such a row, but it is known.
func rowScope(rel *catalog.Relation) *scope {
	s := relationScope(rel, rel.Name)
	s.tables[0].system = map[string]scopeCol{"tableoid": {name: "tableoid", expr: oidOf(rel)}}
	return s
}

func oidOf(rel *catalog.Relation) ir.Expr {
	return &ir.Const{Value: types.Int(int64(rel.OID)), Typ: types.T(types.OIDOID)}
}

// overNewRow makes an expression over a row of relationScope one over a new row of the relation.
func overNewRow(e ir.Expr, rel *catalog.Relation) ir.Expr {
	return ir.Map(e, func(e ir.Expr) (ir.Expr, bool) {
		c, ok := e.(*ir.Column)
		if ok && c.Index == len(rel.Columns)+1 {
			return oidOf(rel), true
		}
		return e, ok
	})
}

// view binds the query of a view, with locking clauses, in a block that sees nothing around it.
func (b *binder) view(rel *catalog.Relation, locks []sql.Locking) (ir.Node, error) {
	if err := b.deeper(); err != nil {
		return nil, err
	}
	defer func() { b.depth-- }()
	q := rel.ViewQuery()
	if q == nil {
		return nil, types.Errorf("XX000", "view %q has no query", rel.Name)
	}
	if b.views++; b.views > viewsMax {
		return nil, ir.TooComplex("Its views expand to too many other views.")
	}
	around := b.as
	b.as = readsAs(rel)
	b.viewed++
	defer func() { b.as, b.viewed = around, b.viewed-1 }()
	defer b.ofCatalog()()
	n, err := b.topBlock().query(b.withRowID(q, locks), true)
	if err != nil {
		return nil, err
	}
	shown := rel.Visible()
	if len(shown) > len(n.Cols()) {
		return nil, types.Errorf("XX000", "view %q has more columns than its query", rel.Name)
	}
	if rel.SecurityBarrier() {
		n = b.secured(n)
	}
	p := ir.PassThrough(n)
	for i, c := range shown {
		own := p.Columns[i]
		domain := domainFinder{b.topBlock()}.ofColumn(own)
		p.Columns[i] = ir.Col{Name: c.Name, Type: own.Type, Table: rel.OID, Num: c.Num, Collation: own.Collation, Domain: domain}
	}
	return p, nil
}

func (k *block) fromDerived(t *sql.Derived) (ir.Node, *scope, error) {
	name := ""
	if t.Alias != nil {
		name = t.Alias.Name
	}
	var locks []sql.Locking
	if len(t.Query.Values) == 0 {
		locks = k.locksInside(name)
	}
	n, err := k.inner().query(k.b.withRowID(t.Query, locks), true)
	if err != nil {
		return nil, nil, err
	}
	sc := tableScope(name, nil, n.Cols()).hideRowID()
	sc.tables[0].locked = len(locks) > 0
	return k.aliased(n, sc, nil, t.Alias)
}

// fromJoin binds a join. outerLeft is what lateral items inside it see beyond it.
func (k *block) fromJoin(t *sql.Join, outerLeft *scope) (ir.Node, *scope, error) {
	left, leftScope, err := k.fromItem(t.Left, outerLeft)
	if err != nil {
		return nil, nil, err
	}
	r, err := k.side(t.Right, leftScope)
	if err != nil {
		return nil, nil, err
	}
	kind, err := joinKind(t.Kind)
	if err != nil {
		return nil, nil, err
	}
	if len(r.args) > 0 && (kind == ir.RightJoin || kind == ir.FullJoin) {
		return nil, nil, types.Errorf("42P10", "invalid reference to FROM-clause entry").
			WithDetail("The combining JOIN type must be INNER or LEFT for a LATERAL reference.")
	}
	if kind == ir.LeftJoin || kind == ir.FullJoin {
		r.node = k.extended(r.node, r.scope)
	}
	if kind == ir.RightJoin || kind == ir.FullJoin {
		left = k.extended(left, leftScope)
	}
	sc, err := leftScope.beside(r.scope)
	if err != nil {
		return nil, nil, err
	}
	cond, err := k.joinCond(t, kind, leftScope, r.scope, sc)
	if err != nil {
		return nil, nil, err
	}
	if t.UsingAlias != "" {
		if sc, err = aliasUsing(sc, t); err != nil {
			return nil, nil, err
		}
	}
	if t.Alias != nil {
		sc = aliasJoin(sc, t.Alias)
	}
	return newJoin(kind, left, r, cond), sc, nil
}

func joinKind(name string) (ir.JoinKind, error) {
	switch name {
	case "inner", "cross":
		return ir.InnerJoin, nil
	case "left":
		return ir.LeftJoin, nil
	case "right":
		return ir.RightJoin, nil
	case "full":
		return ir.FullJoin, nil
	}
	return 0, types.Errorf("0A000", "%s join is not supported", name)
}

// aliasJoin hides the tables of a join behind one name.
func aliasJoin(sc *scope, alias *sql.Alias) *scope {
	cols := slices.Clone(sc.visible)
	for i := range cols {
		cols[i].of = alias.Name
		if i < len(alias.Columns) {
			cols[i].name = alias.Columns[i]
		}
	}
	t := &scopeTable{name: alias.Name, cols: cols, present: &ir.Const{Value: types.Bool(true), Typ: ir.BoolType}} // its row is never NULL
	for _, joined := range sc.tables {
		for _, c := range joined.cols {
			if c.internal && slices.Contains([]string{traceOrder, traceMark, tracePath}, c.name) {
				t.cols = append(slices.Clip(t.cols), c)
			}
		}
	}
	return &scope{tables: []*scopeTable{t}, visible: cols, width: sc.width}
}

// aliasUsing gives the columns that USING has merged, which are the first, a name of their own.
func aliasUsing(sc *scope, t *sql.Join) (*scope, error) {
	out, err := sc.beside(&scope{tables: []*scopeTable{{name: t.UsingAlias, present: &ir.Const{Value: types.Bool(true), Typ: ir.BoolType}}}})
	if err == nil {
		out.tables[len(sc.tables)].cols = slices.Clone(sc.visible[:len(t.Using)])
	}
	return out, err
}

// joinCond binds ON, USING or NATURAL. For the latter two it merges the columns that
// a bare name finds in sc.
func (k *block) joinCond(t *sql.Join, kind ir.JoinKind, left, right, sc *scope) (ir.Expr, error) {
	using := t.Using
	if t.Natural {
		using = commonNames(left, right)
		k.b.env.Meanings.join(t, using)
	}
	if t.Natural || len(using) > 0 {
		k.b.env.Meanings.tracing().join(t, using, left, right)
		return k.joinUsing(using, kind, left, right, sc)
	}
	if t.On == nil {
		return nil, nil
	}
	saved, savedClause := k.scope, k.clause
	k.scope, k.clause = sc, clauseOn
	defer func() { k.scope, k.clause = saved, savedClause }()
	return k.condition(t.On, "JOIN/ON")
}

func commonNames(left, right *scope) []string {
	var names []string
	for _, c := range left.visible {
		if slices.ContainsFunc(right.visible, func(r scopeCol) bool { return r.name == c.name }) {
			names = append(names, c.name)
		}
	}
	return names
}

func (k *block) joinUsing(names []string, kind ir.JoinKind, left, right, sc *scope) (ir.Expr, error) {
	var conds []ir.Expr
	var merged, rest []scopeCol
	for _, name := range names {
		l, err := usingColumn(left, name, "left")
		if err != nil {
			return nil, err
		}
		r, err := usingColumn(right, name, "right")
		if err != nil {
			return nil, err
		}
		rc := r.shifted(left.width)
		collator{k}.noteColumn(l)
		collator{k}.noteColumn(&rc)
		eq, err := k.operator("=", "", l.expr, rc.expr)
		if err != nil {
			return nil, err
		}
		conds = append(conds, eq)
		m, err := k.mergedColumn(kind, *l, rc)
		if err != nil {
			return nil, err
		}
		merged = append(merged, m)
	}
	for _, c := range sc.visible {
		if !slices.Contains(names, c.name) {
			rest = append(rest, c)
		}
	}
	sc.visible = slices.Concat(merged, rest)
	return ir.Conjoin(conds), nil
}

func usingColumn(s *scope, name, which string) (*scopeCol, error) {
	var found *scopeCol
	for i, c := range s.visible {
		if c.name != name {
			continue
		}
		c.read()
		if found != nil {
			return nil, types.Errorf("42702", "common column name %q appears more than once in %s table", name, which)
		}
		found = &s.visible[i]
	}
	if found == nil {
		return nil, types.Errorf("42703", "column %q specified in USING clause does not exist in %s table", name, which)
	}
	return found, nil
}

// mergedColumn is the one column that USING leaves of two.
func (k *block) mergedColumn(kind ir.JoinKind, l, r scopeCol) (scopeCol, error) {
	args, typ, err := k.unify([]ir.Expr{l.expr, r.expr}, "JOIN/USING")
	if err != nil {
		return scopeCol{}, err
	}
	m := scopeCol{name: l.name, from: ir.Col{Name: l.name, Type: typ, Collation: collator{k}.of(args...).column()}}
	if finder := (domainFinder{k}); finder.ofColumn(l.from) == finder.ofColumn(r.from) {
		m.from.Domain = finder.ofColumn(l.from)
	}
	switch kind {
	case ir.RightJoin:
		if m.expr = args[1]; m.expr == r.expr {
			m.of = r.of
		}
	case ir.FullJoin:
		m.expr = &ir.Coalesce{Args: args, Typ: typ}
	default:
		m.expr = args[0]
		if args[0] == l.expr {
			m.from, m.of = l.from, l.of
		}
	}
	return m, nil
}

// secured puts a barrier above a plan.
func (b *binder) secured(n ir.Node) ir.Node {
	b.barriers = true
	return &ir.Barrier{Input: n}
}

// onlyRows applies ONLY: a partitioned table has no rows of its own.
func onlyRows(rows ir.Node, rel *catalog.Relation, only bool) ir.Node {
	if only && rel.Partitioned() {
		return &ir.Filter{Input: rows, Cond: &ir.Const{Value: types.Bool(false), Typ: ir.BoolType}}
	}
	return rows
}
