package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// maxTargets is PostgreSQL's limit of a select list.
const maxTargets = 1664

// query binds a SELECT, VALUES or set operation with its WITH clause. settle gives
// columns of unknown type the type text; without it the caller decides.
func (k *block) query(q *sql.Select, settle bool) (ir.Node, error) {
	if err := k.b.deeper(); err != nil {
		return nil, err
	}
	defer func() { k.b.depth-- }()
	n, err := k.with(q.With, func() (ir.Node, error) {
		switch {
		case q.SetOp != "":
			return k.setOp(q)
		case len(q.Values) > 0:
			return k.valuesQuery(q)
		}
		return k.selectBlock(q)
	})
	if err != nil || !settle {
		return n, err
	}
	return k.settleOutput(n)
}

// target is an item of a select list, stars expanded.
type target struct {
	name   string
	expr   ir.Expr
	from   ir.Col
	hidden bool // only ORDER BY or a lock needs it
}

// selectBlock binds one SELECT … FROM … in PostgreSQL's order: FROM, the select list, WHERE,
// HAVING, ORDER BY, GROUP BY, DISTINCT ON, OFFSET, LIMIT and the windows. The order decides the
// types of parameters. It then stacks the operators.
func (k *block) selectBlock(q *sql.Select) (ir.Node, error) {
	if err := k.nameWindows(q.Windows); err != nil {
		return nil, err
	}
	k.locks, k.around = q.Locking, q
	node, err := k.from(q.From)
	if err != nil {
		return nil, err
	}
	targets, err := k.targets(q.Targets, clauseSelect)
	if err != nil {
		return nil, err
	}
	if node, err = k.where(node, q.Where); err != nil {
		return nil, err
	}
	shown := len(targets)
	having, err := k.having(q.Having)
	if err != nil {
		return nil, err
	}
	keys, targets, err := k.orderBy(q, targets)
	if err != nil {
		return nil, err
	}
	by, err := k.groupBy(q, targets[:shown:shown]) // what it appends must not replace the items of ORDER BY
	if err != nil {
		return nil, err
	}
	on, targets, err := k.distinctOn(q, targets, keys)
	if err != nil {
		return nil, err
	}
	limit, err := k.limit(q, keys)
	if err != nil {
		return nil, err
	}
	if err := bindWindows(k); err != nil {
		return nil, err
	}
	grouped := len(q.GroupBy) > 0 || len(k.aggs) > 0 || having != nil
	order, err := collator{k}.keyOrder(node)
	if err != nil {
		return nil, err
	}
	ties := len(keys) > 0 && !grouped && (!q.Distinct || len(on) > 0) && len(on) <= len(keys)
	if ties {
		keys, targets = order.breakingTies(keys, targets)
	}
	node = order.sorted(node, !ties || len(k.windows) > 0)
	locks, targets, err := k.locking(q, targets, grouped)
	if err != nil {
		return nil, err
	}
	if rowForRow := !grouped && !q.Distinct && len(on)+len(k.windows)+len(k.sets) == 0; rowForRow {
		node, locks, targets = withInnerLocks(q, limit, node, locks, targets)
	}
	if grouped {
		if node, targets, err = k.aggregate(node, by, having, targets); err != nil {
			return nil, err
		}
	}
	if node, targets, err = k.windowed(node, targets); err != nil {
		return nil, err
	}
	if node, targets, err = k.projectSets(node, targets, expandsAfterDistinct(targets, keys, on)); err != nil {
		return nil, err
	}
	return k.finish(q, projectTargets(node, targets), shown, keys, on, locks, limit)
}

// withInnerLocks lifts the locks of a query's FROM items into the query, which returns one row for each of theirs.
func withInnerLocks(q *sql.Select, limit *ir.Limit, from ir.Node, locks []*ir.Lock, targets []target) (ir.Node, []*ir.Lock, []target) {
	lifter := lockLifter{outer: len(q.Locking) > 0, written: q.Limit != nil && len(q.OrderBy) == 0}
	from, locks, targets = lifter.liftInto(from, locks, targets)
	if lifter.written && !readsAll(limit, from) {
		lockOnDemand(from)
	}
	return from, locks, targets
}

// where binds a condition over the block's input.
func (k *block) where(node ir.Node, where sql.Expr) (ir.Node, error) {
	if where == nil {
		return node, nil
	}
	k.clause = clauseWhere
	cond, err := k.condition(where, "WHERE")
	if err != nil {
		return nil, err
	}
	return &ir.Filter{Input: node, Cond: cond}, nil
}

func (k *block) having(e sql.Expr) (ir.Expr, error) {
	if e == nil {
		return nil, nil
	}
	k.clause = clauseHaving
	return k.condition(e, "HAVING")
}

func projectTargets(node ir.Node, targets []target) *ir.Project {
	p := &ir.Project{Input: node}
	for _, t := range targets {
		p.Exprs = append(p.Exprs, t.expr)
		c := t.from
		c.Name, c.Type = t.name, t.expr.Type()
		if c.Fields == nil {
			c.Fields = rowFields(t.expr)
		}
		p.Columns = append(p.Columns, c)
	}
	return p
}

// finish puts DISTINCT, ORDER BY, locks and LIMIT over the projected rows, computes what has to
// wait for that, and drops the hidden columns again.
func (k *block) finish(q *sql.Select, p *ir.Project, shown int, keys []ir.SortKey, on []ir.Expr, locks []*ir.Lock, limit *ir.Limit) (ir.Node, error) {
	hidden := len(p.Exprs) > shown
	var late map[int]ir.Expr
	if len(on) > 0 && len(keys) > 0 {
		late = postpone(p, shown, sortedOn(keys, on), k.sets, false)
	}
	p, err := collator{k}.sorted(p, keys, on)
	if err != nil {
		return nil, err
	}
	var node ir.Node = p
	if q.Distinct && len(q.DistinctOn) == 0 {
		if hidden {
			return nil, types.Errorf("42P10", "for SELECT DISTINCT, ORDER BY expressions must appear in select list")
		}
		for _, c := range p.Columns {
			if err := Distinguishable(c.Type); err != nil {
				return nil, err
			}
		}
		if node, err = (collator{k}).distinct(p); err != nil {
			return nil, err
		} else if node == nil {
			node = &ir.Distinct{Input: p}
		}
	}
	if late == nil && !q.Distinct && (len(keys) > 0 || q.Limit != nil || q.Offset != nil) {
		late = postpone(p, shown, sortedOn(keys, on), nil, k.b.env.Cursor && k.enclosing == nil && len(k.sets) == 0)
	}
	if sorted := sortedOn(keys, on); len(sorted) > 0 {
		node = &ir.Sort{Input: node, Keys: sorted}
	}
	if len(on) > 0 {
		node = &ir.Distinct{Input: node, On: on}
	}
	node, where := k.runSets(node, func(int) bool { return true })
	for _, l := range locks {
		l.Input = node
		node = l
	}
	limit, offset := withSkippedRows(limit, late)
	node = ir.LimitOver(limit, node)
	if len(node.Cols()) > shown || len(late) > 0 {
		trim := ir.PassThrough(node)
		trim.Exprs, trim.Columns = trim.Exprs[:shown], trim.Columns[:shown]
		for i, e := range late {
			trim.Exprs[i] = k.resolveSets(e, where)
		}
		node = trim
	}
	return ir.LimitOver(offset, node), nil
}

// sortedOn adds what DISTINCT ON compares to the order, so that equal rows are neighbours.
func sortedOn(keys []ir.SortKey, on []ir.Expr) []ir.SortKey {
	out := slices.Clone(keys)
	for _, e := range on {
		if !slices.ContainsFunc(keys, func(k ir.SortKey) bool { return k.Expr.(*ir.Column).Index == e.(*ir.Column).Index }) {
			out = append(out, ir.SortKey{Expr: e})
		}
	}
	return out
}

// limit binds OFFSET, LIMIT and WITH TIES to a Limit without an input; nil if the query has none.
func (k *block) limit(q *sql.Select, keys []ir.SortKey) (*ir.Limit, error) {
	if q.Limit == nil && q.Offset == nil {
		return nil, nil
	}
	l := &ir.Limit{}
	var err error
	if l.Offset, err = k.rowCount(q.Offset, clauseOffset); err != nil {
		return nil, err
	}
	if l.Count, err = k.rowCount(q.Limit, clauseLimit); err != nil {
		return nil, err
	}
	if q.WithTies {
		if len(keys) == 0 {
			return nil, types.Errorf("42601", "WITH TIES cannot be specified without ORDER BY clause")
		}
		l.Ties = keys
	}
	return l, nil
}

// rowCount binds an argument of LIMIT or OFFSET; nil means none.
func (k *block) rowCount(e sql.Expr, c clause) (ir.Expr, error) {
	if e == nil {
		return nil, nil
	}
	x, err := k.rowless(e, c)
	if lit, ok := x.(*ir.Const); ok && lit.Value.IsNull() {
		return nil, err
	}
	return x, err
}

// rowless binds an argument of LIMIT, OFFSET, ROWS or GROUPS: a bigint that reads no row.
func (k *block) rowless(e sql.Expr, c clause) (ir.Expr, error) {
	var x ir.Expr
	err := k.withoutRow(c, e, func() (err error) {
		if x, err = k.expr(e); err == nil {
			if canCast(x.Type().OID, types.Int8OID, 'a') && x.Type().OID != types.UnknownOID {
				x, err = k.assign(x, types.T(types.Int8OID), "")
				return err
			}
			x, err = k.convert(x, types.T(types.Int8OID), "argument of "+string(c)+" must be type bigint, not type %s", e.Pos())
		}
		return err
	})
	return x, err
}

// withoutRow binds an expression of a clause in which no column can be named.
func (k *block) withoutRow(c clause, e sql.Expr, bind func() error) error {
	scoped, was := k.scope, k.clause
	k.scope, k.clause = &scope{}, c
	defer func() { k.scope, k.clause = scoped, was }()
	err := bind()
	if code := types.CodeOf(err); err != nil && (code == "42703" || code == "42P01") {
		return types.Errorf("42P10", "argument of %s must not contain variables", c).At(e.Pos() + 1)
	}
	return err
}

// targets binds a select list or RETURNING, stars expanded.
func (k *block) targets(list []sql.Target, c clause) ([]target, error) {
	k.clause = c
	var out []target
	for _, t := range list {
		if ref, ok := t.Expr.(*sql.ColumnRef); ok && ref.Star {
			cols, err := k.star(ref)
			if err != nil {
				return nil, errorAt(err, ref.At)
			}
			out = append(out, cols...)
			continue
		}
		if f, ok := t.Expr.(*sql.Field); ok && f.Star {
			cols, err := k.fieldStar(f)
			if err != nil {
				return nil, errorAt(err, f.At)
			}
			out = append(out, cols...)
			continue
		}
		one, err := k.target(t)
		if err != nil {
			return nil, err
		}
		out = append(out, one)
	}
	if len(out) > maxTargets {
		return nil, types.Errorf("54011", "target lists can have at most %d entries", maxTargets)
	}
	return out, nil
}

func (k *block) target(t sql.Target) (target, error) {
	name := t.Alias
	if name == "" {
		name = sql.TargetName(t.Expr)
	}
	if ref, ok := t.Expr.(*sql.ColumnRef); ok {
		c, err := k.columnRef(ref)
		if err != nil {
			return target{}, err
		}
		from := c.from
		if from.Fields == nil {
			from.Fields = collator{k}.collated(rowFields(c.expr), c.expr)
		}
		if from.Type.OID == 0 && from.Domain == 0 {
			from.Domain = domainFinder{k}.of(ref)
		}
		if isCollatable(c.expr.Type()) && from.Type.OID == 0 { // a variable
			from.Collation = collator{k}.of(c.expr).column()
		}
		return target{name: name, expr: c.expr, from: from}, nil
	}
	x, err := k.selected(t.Expr)
	if err != nil {
		return target{}, err
	}
	from := ir.Col{Collation: collator{k}.of(x).column(), Fields: k.fieldsOf(t.Expr, x), Domain: domainFinder{k}.of(t.Expr)}
	if from.Fields == nil {
		from.Fields = collator{k}.ofElements(x)
	}
	return target{name: name, expr: x, from: from}, nil
}

// selected binds an expression of a select list, which may return sets, or of RETURNING.
func (k *block) selected(e sql.Expr) (ir.Expr, error) {
	k.setOK = k.clause == clauseSelect
	defer func() { k.setOK = false }()
	return k.exprAllowingSet(e)
}

// star expands * or t.*.
func (k *block) star(ref *sql.ColumnRef) ([]target, error) {
	cols := k.scope.visible
	if len(ref.Parts) > 0 {
		t, err := k.scope.table(ref.Parts)
		if err != nil {
			return nil, err
		}
		if t == nil {
			return k.outerStar(ref)
		}
		cols = starCols(t.cols)
	} else if len(k.scope.tables) == 0 {
		return nil, types.Errorf("42601", "SELECT * with no tables specified is not valid")
	}
	return k.starTargets(ref, cols), nil
}

// starTargets are the columns of a star as items of the select list.
func (k *block) starTargets(ref *sql.ColumnRef, cols []scopeCol) (out []target) {
	k.meanStar(ref, cols)
	for _, c := range cols {
		c.read()
		out = append(out, target{name: c.name, expr: c.expr, from: c.from})
	}
	return out
}

// fieldStar expands (row).*.
func (k *block) fieldStar(f *sql.Field) ([]target, error) {
	arg, err := k.selected(f.Arg)
	if err != nil {
		return nil, err
	}
	fields := k.fieldsOf(f.Arg, arg)
	if len(fields) == 0 {
		return nil, types.Errorf("42809", "type %s is not composite", arg.Type().OID.Name())
	}
	k.b.env.Meanings.tracing().field(f, f.Arg, "", arg, fields)
	var out []target
	for i, c := range fields {
		out = append(out, target{name: c.Name, expr: collator{k}.selectField(arg, i, c), from: ir.Col{Fields: c.Fields, Collation: c.Collation, Domain: c.Domain}})
	}
	return out, nil
}

// fieldOf reads a field, directly when the row is built in place.
func fieldOf(arg ir.Expr, i int, c ir.Col) ir.Expr {
	if row, ok := arg.(*ir.Row); ok {
		return row.Fields[i]
	}
	return &ir.Field{Arg: arg, Index: i, Name: c.Name, Typ: c.Type}
}

// orderBy binds ORDER BY to keys over the projected row, adding hidden targets for
// expressions that are not in the select list.
func (k *block) orderBy(q *sql.Select, targets []target) ([]ir.SortKey, []target, error) {
	var keys []ir.SortKey
	shown := len(targets)
	for _, item := range q.OrderBy {
		i, more, err := k.findTarget(item.Expr, targets, shown, clauseOrderBy)
		if err != nil {
			return nil, nil, err
		}
		if targets = more; strings.HasPrefix(item.Using, "~") && !(collator{k}).named(targets[i].from.Collation).order.Bytewise() {
			i, targets = len(targets), append(targets, target{name: "?column?", expr: targets[i].expr, from: ir.Col{Collation: "C"}, hidden: true})
		}
		key, err := k.sortKey(item, &targets[i].expr, i, targets[i].name)
		if err != nil {
			return nil, nil, err
		}
		if !slices.ContainsFunc(keys, func(o ir.SortKey) bool { return o.Expr.(*ir.Column).Index == i }) {
			keys = append(keys, key)
		}
	}
	return keys, targets, nil
}

// sortKey makes a key for column i of the projected row, whose expression is x.
func (k *block) sortKey(item sql.SortItem, x *ir.Expr, i int, name string) (ir.SortKey, error) {
	*x = k.settle(*x)
	key := ir.SortKey{Expr: &ir.Column{Index: i, Typ: (*x).Type(), Name: name}}
	if err := sortable((*x).Type()); err != nil {
		return key, errorAt(err, sql.At(item.Expr.Pos()))
	}
	return key, orderDirection(item, &key)
}

func orderDirection(item sql.SortItem, key *ir.SortKey) error {
	key.Desc = item.Desc
	switch item.Using {
	case "":
	case "<", "~<~":
	case ">", "~>~":
		key.Desc = true
	default:
		return types.Errorf("42809", "operator %s is not a valid ordering operator", item.Using)
	}
	key.NullsFirst = key.Desc
	if item.NullsFirst || item.NullsLast {
		key.NullsFirst = item.NullsFirst
	}
	return nil
}

// findTarget finds the select item that an item of ORDER BY, GROUP BY or DISTINCT ON
// means: an ordinal, an output name, or an expression, added as a hidden target when
// it is new.
func (k *block) findTarget(e sql.Expr, targets []target, shown int, c clause) (int, []target, error) {
	if lit, ok := e.(*sql.Literal); ok {
		i, err := ordinal(lit, shown, c)
		return i, targets, err
	}
	if ref, ok := e.(*sql.ColumnRef); ok && len(ref.Parts) == 1 && !ref.Star {
		i, err := k.targetByName(ref.Parts[0], targets[:shown], c)
		if err != nil {
			return 0, nil, errorAt(err, ref.At)
		}
		if i >= 0 {
			if c == clauseGroupBy {
				k.b.env.Meanings.group(ref, i+1)
			}
			return i, targets, nil
		}
	}
	k.clause = c
	k.setOK = true
	x, err := k.exprAllowingSet(e)
	k.setOK = false
	if err != nil {
		return 0, nil, err
	}
	key, from := ir.Key(x), ir.Col{Collation: collator{k}.of(x).column()}
	for i, t := range targets {
		if ir.Key(t.expr) == key && (collator{k}).named(t.from.Collation).order == (collator{k}).named(from.Collation).order {
			return i, targets, nil
		}
	}
	return len(targets), append(targets, target{name: "?column?", expr: x, from: from, hidden: true}), nil
}

func ordinal(lit *sql.Literal, shown int, c clause) (int, error) {
	if lit.Kind != 'i' {
		return 0, types.Errorf("42601", "non-integer constant in %s", c).At(int(lit.At) + 1)
	}
	i := 0
	for _, d := range lit.Text {
		if i = i*10 + int(d-'0'); i > maxTargets {
			break
		}
	}
	if i < 1 || i > shown {
		return 0, types.Errorf("42P10", "%s position %s is not in select list", c, lit.Text).At(int(lit.At) + 1)
	}
	return i - 1, nil
}

// targetByName finds an output name; -1 when none has it. GROUP BY prefers a column
// of FROM over an output name, the others the reverse.
func (k *block) targetByName(name string, targets []target, c clause) (int, error) {
	if c == clauseGroupBy {
		if col, err := k.scope.find(sql.Name{name}); err != nil || col != nil {
			return -1, nil // bound as an expression
		}
	}
	found := -1
	for i, t := range targets {
		if t.name != name {
			continue
		}
		if found >= 0 && ir.Key(targets[found].expr) != ir.Key(t.expr) {
			return 0, types.Errorf("42702", "%s %q is ambiguous", c, name)
		}
		if found < 0 {
			found = i
		}
	}
	return found, nil
}

// distinctOn binds DISTINCT ON; its expressions must be the first keys of ORDER BY.
func (k *block) distinctOn(q *sql.Select, targets []target, keys []ir.SortKey) ([]ir.Expr, []target, error) {
	var on []ir.Expr
	var cols []int
	shown := 0
	for _, t := range targets {
		if !t.hidden {
			shown++
		}
	}
	for _, e := range q.DistinctOn {
		i, more, err := k.findTarget(e, targets, shown, clauseDistinctOn)
		if err != nil {
			return nil, nil, err
		}
		targets = more
		targets[i].expr = k.settle(targets[i].expr)
		if err := Distinguishable(targets[i].expr.Type()); err != nil {
			return nil, nil, errorAt(err, sql.At(e.Pos()))
		}
		on = append(on, &ir.Column{Index: i, Typ: targets[i].expr.Type(), Name: targets[i].name})
		cols = append(cols, i)
	}
	for n, key := range keys {
		if n >= len(cols) {
			break
		}
		if !slices.Contains(cols, key.Expr.(*ir.Column).Index) {
			return nil, nil, types.Errorf("42P10", "SELECT DISTINCT ON expressions must match initial ORDER BY expressions")
		}
	}
	return on, targets, nil
}
