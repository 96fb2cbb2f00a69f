package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// writable finds the table that a statement writes and needs a privilege on. A WITH query does not hide it.
func (k *block) writable(t *sql.Table, verb, letter string) (*written, error) {
	alias := ""
	if t.Alias != nil {
		alias = t.Alias.Name
	}
	return k.behind(t, alias, verb, letter)
}

// behind finds a table by name, through views if need be; alias "" is its own name.
func (k *block) behind(t *sql.Table, alias, verb, letter string) (*written, error) {
	rel, err := k.b.relation(t.Name, t.At)
	if err != nil {
		return nil, err
	}
	k.b.env.Meanings.tracing().table(t, rel)
	schema := ""
	if alias == "" {
		alias, schema = rel.Name, rel.Schema
	}
	switch {
	case rel.Kind == catalog.KindComposite:
		return nil, types.Errorf("42809", "%q is a composite type", rel.Name)
	case rel.Kind == catalog.KindView && !rel.Virtual && !hasInstead(k.b, rel, letter):
		w, err := k.through(rel, alias, verb, letter)
		if err == nil {
			w.schema = schema
		}
		return w, err
	case rel.Materialized() && !k.b.env.Fills:
		return nil, types.Errorf("42809", "cannot change materialized view %q", rel.Name)
	case rel.Kind == catalog.KindSequence:
		return nil, types.Errorf("42809", "cannot change sequence %q", rel.Name)
	case rel.Virtual:
		return nil, types.Errorf("42501", "permission denied: %q is a system catalog", rel.Name)
	}
	w := &written{rel: rel, alias: alias, schema: schema, only: t.Only, catalog: k.b.env.Catalog, partitions: partitionsOf(k.b, rel)}
	w.need, w.security = secureTarget(k.b, rel, letter)
	w.typed, err = k.b.withDomains(rel)
	return w, err
}

// generate adds the values of generated columns, computed from the others.
func (k *block) generate(n *ir.Project, rel *catalog.Relation) (ir.Node, error) {
	p := ir.PassThrough(n)
	any := false
	for i := range rel.Columns {
		c := &rel.Columns[i]
		if c.Generated == 0 || c.Dropped || k.b.env.isSent(c, n.Exprs[i]) {
			continue
		}
		x, err := k.generated(rel, c)
		if err != nil {
			return nil, err
		}
		p.Exprs[i], any = x, true
	}
	if !any {
		return n, nil
	}
	return p, nil
}

// generated binds the expression of a generated column over the relation's row.
func (k *block) generated(rel *catalog.Relation, c *catalog.Column) (ir.Expr, error) {
	defer k.b.ofRule()()
	in := k.b.topBlock()
	in.scope = rowScope(rel)
	x, err := in.expr(c.DefaultExpr())
	if err != nil {
		return nil, err
	}
	if x, err = in.assign(x, c.Type, c.Name); err != nil {
		return nil, err
	}
	return underStandardSettings(x), nil
}

// defaultFor is the default of a column: its sequence, its expression, or NULL.
func (k *block) defaultFor(rel *catalog.Relation, c *catalog.Column) (ir.Expr, error) {
	if c.Identity != 0 {
		return k.nextval(rel, c)
	}
	e, err := k.b.declaredDefault(c)
	if e == nil || c.Generated != 0 {
		return ir.NullOf(c.Type), err
	}
	defer k.b.ofCatalog()()
	in := k.b.topBlock()
	in.scope = &scope{}
	x, err := in.expr(e)
	if err != nil {
		return nil, err
	}
	return in.assign(x, c.Type, c.Name)
}

// nextval is the default of an identity column.
func (k *block) nextval(rel *catalog.Relation, c *catalog.Column) (ir.Expr, error) {
	for _, seq := range k.b.env.Catalog.OwnedSequences(rel.OID) {
		if s := seq.Sequence; s.Identity && s.OwnerColumn == c.Num {
			arg := &ir.Const{Value: types.Int(int64(seq.OID)), Typ: types.T(types.RegclassOID)}
			x, err := k.callNamed("nextval", arg)
			if err != nil {
				return nil, err
			}
			if call, ok := x.(*ir.Call); ok {
				call.Fn = builtin.ForIdentity(call.Fn)
			}
			return k.assign(x, c.Type, c.Name)
		}
	}
	return nil, types.Errorf("55000", "no owned sequence found for column %q of %q", c.Name, rel.Name)
}

// checks binds NOT NULL and CHECK of a relation over its row; set is an UPDATE's.
func (k *block) checks(rel *catalog.Relation, set []ir.Assign) ([]ir.Check, error) {
	if err := mayMaintainIndexes(k.b.env, rel, set); err != nil {
		return nil, err
	}
	if rel.Partitioned() { // its leaves have them
		return withPartitionCheck(k.b, rel, nil)
	}
	defer k.b.ofRule()()
	typed, err := k.b.withDomains(rel)
	if err != nil {
		return nil, err
	}
	out, err := k.domainsOf(typed, set)
	if err != nil {
		return nil, err
	}
	for i, c := range rel.Columns {
		if c.NotNull && !c.Dropped && !c.Hidden {
			out = append(out, ir.Check{Attr: i})
		}
	}
	in := k.b.topBlock()
	in.scope = rowScope(rel)
	named := len(out)
	for i := range rel.Constraints {
		con := &rel.Constraints[i]
		e := con.CheckExpr()
		assigned := func(num int16) bool { return assigns(set, num) }
		if e == nil || k.b.env.Moved && !con.Valid || k.b.env.Backfill && !(con.Valid && slices.ContainsFunc(con.Columns, assigned)) {
			continue
		}
		x, err := in.condition(e, "CHECK")
		if err != nil {
			return nil, err
		}
		out = append(out, ir.Check{Name: con.Name, Attr: -1, Expr: x})
	}
	slices.SortFunc(out[named:], func(a, b ir.Check) int { return strings.Compare(a.Name, b.Name) })
	out = append(out, domainFinder{in}.indexChecks(rel, set)...)
	return withPartitionCheck(k.b, rel, k.toCheck(out))
}

// returning binds RETURNING over the block's scope.
func (k *block) returning(list []sql.Target) ([]ir.Expr, []ir.Col, error) {
	if len(list) == 0 {
		return nil, nil, nil
	}
	targets, err := k.targets(list, clauseReturning)
	if err != nil {
		return nil, nil, err
	}
	p := projectTargets(nil, targets)
	for i := range p.Exprs {
		p.Exprs[i] = k.settle(p.Exprs[i])
		p.Columns[i].Type = p.Exprs[i].Type()
	}
	return p.Exprs, p.Columns, nil
}

// update binds UPDATE … FROM. The target is the first item of the row.
func (k *block) update(s *sql.Update) (ir.Node, error) {
	w, err := k.writable(s.Table, "update", "w")
	if err != nil {
		return nil, err
	}
	source, err := k.writeSource(w, s.From, s.Where)
	if err != nil {
		return nil, err
	}
	returning, columns, err := k.returning(s.Returning) // before SET, as PostgreSQL infers the types of parameters
	if err != nil {
		return nil, err
	}
	n, err := k.updating(w, source, s.Set, regenerationOf(k.b.env, w.rel))
	if err != nil {
		return nil, err
	}
	n.Returning, n.Columns = returning, columns
	n.Source = inSourceOrder(k.b.env.Catalog, n)
	return n, w.security.completeUpdate(n)
}

// updating binds SET, and what else a new version of a row has to pass.
func (k *block) updating(w *written, source ir.Node, list []sql.Assign, which regeneration) (*ir.Update, error) {
	rel := w.rel
	set, err := w.assignments(list)
	if err != nil {
		return nil, err
	}
	n := &ir.Update{Rel: rel, Source: source, Backfill: k.b.env.Backfill, Partitions: w.partitions}
	k.clause = clauseSet
	if n.Set, err = k.assignments(set, rel, which); err != nil {
		return nil, err
	}
	for _, a := range n.Set {
		w.writes([]int{a.Attr}, updated)
	}
	if n.Triggers, n.Set, err = updateTriggers(k.b, rel, n.Set); err != nil {
		return nil, err
	}
	if n.Checks, err = k.checks(rel, checkedColumns(n.Triggers, n.Set)); err != nil {
		return nil, err
	}
	n.Checks = append(n.Checks, w.checks()...)
	n.Watches, err = k.watches(rel, ir.UpdateOf(n.Set))
	return n, err
}

func (k *block) delete(s *sql.Delete) (ir.Node, error) {
	w, err := k.writable(s.Table, "delete from", "d")
	if err != nil {
		return nil, err
	}
	rel := w.rel
	source, err := k.writeSource(w, s.Using, s.Where)
	if err != nil {
		return nil, err
	}
	n := &ir.Delete{Rel: rel, Source: source, Partitions: w.partitions}
	if n.Triggers, err = bindTriggers(k.b, rel, catalog.TriggerDelete, nil); err != nil {
		return nil, err
	}
	if n.Watches, err = k.watches(rel, ir.Change{Kind: 'd'}); err != nil {
		return nil, err
	}
	if n.Returning, n.Columns, err = k.returning(s.Returning); err != nil {
		return nil, err
	}
	n.Source = inSourceOrder(k.b.env.Catalog, n)
	return n, w.security.completeDelete()
}

// writeSource is the target table joined to the other items, filtered.
func (k *block) writeSource(w *written, others []sql.TableExpr, where sql.Expr) (ir.Node, error) {
	node, err := targetRows(k.b, w)
	if err != nil {
		return nil, err
	}
	node, sc := w.restrict(k.b, node), w.scope()
	for _, item := range others {
		if node, sc, err = k.crossJoin(node, sc, item); err != nil {
			return nil, err
		}
	}
	k.scope, k.hidden = sc, nil
	return k.where(node, where)
}

// valueFunc binds what is assigned to a column, or to a place in it of this type.
type valueFunc func(c *catalog.Column, typ types.Type) (ir.Expr, error)

// assignments binds SET.
func (k *block) assignments(list []sql.Assign, rel *catalog.Relation, which regeneration) ([]ir.Assign, error) {
	var out []ir.Assign
	placed := make(map[int]bool)
	add := func(name string, place sql.Expr, at sql.At, value valueFunc) error {
		c, ok := rel.Column(name)
		if !ok || c.Hidden {
			return errorAt(types.Errorf("42703", "column %q of relation %q does not exist", name, rel.Name), at)
		}
		attr := int(c.Num) - 1
		before := slices.IndexFunc(out, func(a ir.Assign) bool { return a.Attr == attr })
		if before >= 0 && (place == nil || !placed[attr]) {
			return errorAt(types.Errorf("42601", "multiple assignments to same column %q", name), at)
		}
		typ, err := placeType(c, place)
		if err != nil {
			return errorAt(err, at)
		}
		x, err := value(c, typ)
		if err != nil || place == nil {
			out = append(out, ir.Assign{Attr: attr, Expr: x})
			return errorAt(err, at)
		}
		placed[attr] = true
		if before < 0 {
			before = len(out)
			out = append(out, ir.Assign{Attr: attr, Expr: &ir.Column{Index: attr, Typ: c.Type, Name: c.Name}})
		}
		out[before].Expr, err = k.setPlace(out[before].Expr, place, x)
		return errorAt(err, at)
	}
	for at, a := range list {
		values, err := k.assignValues(a, at, rel)
		if err != nil {
			return nil, errorAt(err, a.At)
		}
		for i, name := range a.Columns {
			if err := add(name, placeOf(a.Places, i), a.At, values[i]); err != nil {
				return nil, err
			}
		}
	}
	return k.regenerate(out, rel, which)
}

// assignValues gives for each column of assignment number at how its value is bound.
func (k *block) assignValues(a sql.Assign, at int, rel *catalog.Relation) ([]valueFunc, error) {
	one := func(e sql.Expr) valueFunc {
		return func(c *catalog.Column, typ types.Type) (ir.Expr, error) {
			if _, ok := e.(*sql.Default); ok {
				if typ != c.Type {
					return nil, errorAt(errElementDefault, sql.At(e.Pos()))
				}
				return k.defaultFor(rel, c)
			}
			if err := k.checkUpdated(c); err != nil {
				return nil, err
			}
			x, err := k.expr(e)
			if err != nil {
				return nil, err
			}
			if x, err = k.assign(x, typ, c.Name); err != nil {
				return nil, err
			}
			return x, unfitConstant(k.b.env.Builtin, x)
		}
	}
	if len(a.Columns) == 1 {
		return []valueFunc{one(a.Value)}, nil
	}
	var out []valueFunc
	switch e := a.Value.(type) {
	case *sql.RowExpr:
		for _, f := range e.Fields {
			ref, ok := f.(*sql.ColumnRef)
			if !ok || !ref.Star {
				out = append(out, one(f))
				continue
			}
			cols, err := k.star(ref)
			if err != nil {
				return nil, errorAt(err, ref.At)
			}
			for _, c := range cols {
				out = append(out, k.given(c.expr))
			}
		}
		if len(out) != len(a.Columns) {
			return nil, types.Errorf("42601", "number of columns does not match number of values")
		}
		return out, nil
	case *sql.Subquery:
		return k.assignQuery(e, at, len(a.Columns))
	}
	return nil, types.Errorf("0A000", "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression")
}

// given assigns what is bound already.
func (k *block) given(x ir.Expr) valueFunc {
	return func(c *catalog.Column, typ types.Type) (ir.Expr, error) {
		if err := k.checkUpdated(c); err != nil {
			return nil, err
		}
		return k.assign(x, typ, c.Name)
	}
}

// checkUpdated refuses a new value for a column that generates its own.
func (k *block) checkUpdated(c *catalog.Column) error {
	if k.b.env.takesSent(c) {
		return nil
	}
	kind := "a generated column"
	if c.Generated == 0 {
		if c.Identity != 'a' || k.b.env.Fills {
			return nil
		}
		kind = "an identity column defined as GENERATED ALWAYS"
	}
	return types.Errorf("428C9", "column %q can only be updated to DEFAULT", c.Name).WithDetail("Column %q is %s.", c.Name, kind)
}

// unfitConstant returns the error of a constant that its column cannot hold. PostgreSQL reports it even if
// no row is updated.
func unfitConstant(ctx *builtin.Context, e ir.Expr) error {
	cast, ok := e.(*ir.Cast)
	if !ok {
		return nil
	}
	lit, ok := cast.Arg.(*ir.Const)
	if !ok || lit.Value.IsNull() || !stableCast(lit.Typ.OID, cast.Typ.OID) {
		return nil
	}
	convert, err := Converter(cast)
	if err == nil {
		_, err = convert(ctx, lit.Value)
	}
	return err
}

// assignQuery binds (a, b) = (SELECT …): each column reads its field of the one row. at is the
// number of the assignment.
func (k *block) assignQuery(e *sql.Subquery, at, width int) ([]valueFunc, error) {
	s, err := k.subPlan(e.Query)
	if err != nil {
		return nil, err
	}
	cols := s.Plan.Cols()
	if len(cols) != width {
		return nil, types.Errorf("42601", "number of columns does not match number of values")
	}
	row := &ir.Row{Typ: types.T(types.RecordOID), Named: true}
	for i, c := range cols {
		row.Fields, row.Names = append(row.Fields, &ir.Column{Index: i, Typ: c.Type, Name: c.Name}), append(row.Names, c.Name)
	}
	s.Kind, s.Typ = ir.ScalarPlan, row.Typ
	s.Plan = &ir.Project{Input: s.Plan, Exprs: []ir.Expr{row}, Columns: []ir.Col{{Name: "row", Type: row.Typ}}}
	out := make([]valueFunc, width)
	for i, from := range cols {
		out[i] = k.given(&ir.Field{Arg: &ir.Once{Index: at, Arg: s}, Index: i, Name: from.Name, Typ: from.Type})
	}
	return out, nil
}

// regeneration says which generated columns an update computes again. That shows only where
// catalog.Catalog.MayDrift, so other columns are always computed.
type regeneration byte

const (
	regenerateAll      regeneration = iota // as PostgreSQL 15 does in MERGE and ON CONFLICT
	regenerateAffected                     // those that read an assigned column
)

// regenerationOf returns the regeneration of an UPDATE. A router assigns DEFAULT to the further columns that it wants computed.
func regenerationOf(env Env, rel *catalog.Relation) regeneration {
	if !env.Checked && hasBeforeUpdate(rel) {
		return regenerateAll
	}
	return regenerateAffected
}

// regenerate adds generated columns to the assignments, computed from the new row; SET … =
// DEFAULT says no more of them.
func (k *block) regenerate(set []ir.Assign, rel *catalog.Relation, which regeneration) ([]ir.Assign, error) {
	written := set
	set = slices.DeleteFunc(slices.Clone(set), func(a ir.Assign) bool {
		return rel.Columns[a.Attr].Generated != 0 && !k.b.env.isSent(&rel.Columns[a.Attr], a.Expr)
	})
	for i := range rel.Columns {
		c := &rel.Columns[i]
		if c.Generated == 0 || c.Dropped || k.b.env.Backfill && !k.b.env.Checked && !assigns(written, c.Num) {
			continue
		}
		if assigns(set, c.Num) { // a router has sent it
			continue
		}
		drifts := k.b.env.Catalog.MayDrift(c)
		if which == regenerateAffected && (drifts || callsQualified(c.DefaultExpr())) && !readsAssigned(c.DefaultExpr(), rel, written) {
			if !assigns(written, c.Num) {
				continue
			}
			if drifts && !k.b.env.Checked && !k.b.env.Backfill { // a client's DEFAULT changes nothing
				set = slices.Insert(set, 0, ir.Assign{Attr: i, Expr: &ir.Column{Index: i, Typ: c.Type, Name: c.Name}, Sent: true})
				continue
			}
		}
		x, err := k.generated(rel, c)
		if err != nil {
			return nil, err
		}
		set = append(set, ir.Assign{Attr: i, Expr: x, Generated: true, Sent: needsWriter(k.b.env.Catalog, c)})
	}
	return set, nil
}

// assigns reports whether an UPDATE sets the column with that number.
func assigns(set []ir.Assign, num int16) bool {
	return slices.ContainsFunc(set, func(a ir.Assign) bool { return a.Attr == int(num)-1 })
}

// Conversion is a column's new value as an SQL expression over the row under its old
// definition; the result is assigned to the column's new type.
type Conversion struct {
	Column int16
	Expr   sql.Expr
}
