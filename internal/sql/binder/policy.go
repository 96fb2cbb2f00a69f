package binder

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// rowSecurity binds the policies of one reference to a table. Its expressions are over the table's
// row in the layout of ir.NewScan. The process that the client is connected to applies them; shards get
// them as ordinary conditions.
type rowSecurity struct {
	b    *binder
	rel  *catalog.Relation
	as   types.OID // Permission.As of the reference, and of the tables that the policies read
	role types.OID // whose policies apply
}

// rowSecurityOf returns nil unless policies restrict the reference that is being bound.
func rowSecurityOf(b *binder, rel *catalog.Relation) *rowSecurity {
	role := cmp.Or(b.as, b.env.Role)
	if !rel.RowSecurity || !b.env.Policies || !b.env.Catalog.RowSecurityApplies(role, rel) {
		return nil
	}
	return &rowSecurity{b: b, rel: rel, as: b.as, role: role}
}

// policyCond is a condition that a row must meet: that of a restrictive policy, or, without a
// name, the alternatives of all permissive ones.
type policyCond struct {
	policy string
	cond   ir.Expr
}

// conds binds the policies of a command: their USING expressions, or for new rows their WITH CHECK
// expressions where they have one. Without a permissive policy no row passes.
func (s *rowSecurity) conds(command catalog.PolicyCommand, newRows bool) ([]policyCond, error) {
	var permissive []ir.Expr
	out := []policyCond{{cond: &ir.Const{Value: types.Bool(false), Typ: ir.BoolType}}}
	for _, p := range s.b.env.Catalog.PoliciesFor(s.role, s.rel, command) {
		e := p.UsingExpr()
		if newRows && p.CheckExpr() != nil {
			e = p.CheckExpr()
		}
		if e == nil {
			continue
		}
		x, err := s.bind(e)
		switch {
		case err != nil:
			return nil, err
		case p.Restrictive:
			out = append(out, policyCond{p.Name, x})
		default:
			permissive = append(permissive, x)
		}
	}
	switch len(permissive) {
	case 0:
		return out[:1], nil
	case 1:
		out[0].cond = permissive[0]
	default:
		out[0].cond = &ir.Or{Args: permissive}
	}
	return out, nil
}

// bind binds one stored expression. Its subqueries are subject to policies in turn.
func (s *rowSecurity) bind(e sql.Expr) (ir.Expr, error) {
	b := s.b
	if HasQuery(e) {
		if slices.Contains(b.securing, s.rel) {
			return nil, types.Errorf("42P17", "infinite recursion detected in policy for relation %q", s.rel.Name)
		}
		b.securing = append(b.securing, s.rel)
		defer func() { b.securing = b.securing[:len(b.securing)-1] }()
	}
	as, queryless, meanings := b.as, b.queryless, b.env.Meanings
	b.as, b.queryless, b.env.Meanings, b.viewed = s.as, "", nil, b.viewed+1
	defer func() { b.as, b.queryless, b.env.Meanings, b.viewed = as, queryless, meanings, b.viewed-1 }()
	defer b.ofCatalog()()
	x, err := policyBlock(b, relationScope(s.rel, catalog.PolicyRow)).condition(e, "POLICY")
	if err != nil { // its position is in a text that the client has not sent
		unplaced := *types.AsError(err)
		unplaced.Position = 0
		return nil, &unplaced
	}
	return x, nil
}

func policyBlock(b *binder, row *scope) *block {
	k := b.topBlock()
	k.scope, k.clause = row, "policy expressions"
	return k
}

// visible returns the condition for an existing row under all the commands.
func (s *rowSecurity) visible(commands ...catalog.PolicyCommand) (ir.Expr, error) {
	var all []ir.Expr
	for _, command := range commands {
		conds, err := s.conds(command, false)
		if err != nil {
			return nil, err
		}
		for _, c := range conds {
			if !slices.ContainsFunc(all, func(known ir.Expr) bool { return ir.Key(known) == ir.Key(c.cond) }) {
				all = append(all, c.cond)
			}
		}
	}
	if len(all) == 0 {
		return &ir.Const{Value: types.Bool(true), Typ: ir.BoolType}, nil
	}
	return ir.Conjoin(all), nil
}

// securedRows restricts the rows of a table in FROM to those that its policies show.
func securedRows(b *binder, scan *ir.Scan, need *Permission, locked bool) (ir.Node, error) {
	s := rowSecurityOf(b, scan.Rel)
	if s == nil {
		return scan, nil
	}
	commands := []catalog.PolicyCommand{catalog.PolicySelect}
	if need.secured = true; locked {
		commands = append(commands, catalog.PolicyUpdate)
	}
	cond, err := s.visible(commands...)
	return b.secured(&ir.Filter{Input: scan, Cond: cond}), err
}

// targetSecurity applies the policies of the table that a statement writes. The SELECT policies
// count only if the statement reads the table's columns, which is known when all of it is bound; so
// it completes the plan's nodes last.
type targetSecurity struct {
	*rowSecurity
	named  *Permission // of the table or view that the statement names
	filter *ir.Filter  // over the existing rows; nil for an INSERT
}

// secureTarget returns the permission that a write needs on a table, and its policies or nil. With
// policies, the permission is not shared with the statement's other references to the table.
func secureTarget(b *binder, rel *catalog.Relation, letter string) (*Permission, *targetSecurity) {
	s := rowSecurityOf(b, rel)
	if s == nil {
		return b.needs(rel, letter), nil
	}
	need := &Permission{Rel: rel, As: b.as, Letters: letter, Indirect: b.as != 0, secured: true, private: true}
	b.permissions = append(b.permissions, need)
	return need, &targetSecurity{rowSecurity: s, named: need}
}

// restrict puts a filter on the existing rows, which passes none until a complete method sets it.
func (t *targetSecurity) restrict(rows ir.Node) ir.Node {
	if t == nil {
		return rows
	}
	t.filter = &ir.Filter{Input: rows, Cond: &ir.Const{Value: types.Bool(false), Typ: ir.BoolType}}
	return t.b.secured(t.filter)
}

// commands returns the given ones, and SELECT if the statement reads the table.
func (t *targetSecurity) commands(own ...catalog.PolicyCommand) []catalog.PolicyCommand {
	if strings.Contains(t.named.Letters, "r") {
		return append(own, catalog.PolicySelect)
	}
	return own
}

// checks returns the checks of new rows under the commands.
func (t *targetSecurity) checks(commands ...catalog.PolicyCommand) (out []ir.Check, err error) {
	for _, command := range commands {
		conds, err := t.conds(command, command != catalog.PolicySelect)
		if err != nil {
			return nil, err
		}
		for _, c := range conds {
			check := ir.Check{Name: c.policy, Attr: -1, Expr: overNewRow(c.cond, t.rel), Policy: true}
			if !slices.ContainsFunc(out, func(known ir.Check) bool { return ir.Key(known.Expr) == ir.Key(check.Expr) }) {
				out = append(out, check)
			}
		}
	}
	return out, nil
}

// guarded returns value for an existing row that passes the policies of the commands, and raises an
// error for any other. row says how the error calls it.
func (t *targetSecurity) guarded(value ir.Expr, row string, commands ...catalog.PolicyCommand) (ir.Expr, error) {
	guard := &ir.Case{Else: value, Typ: value.Type()}
	for _, command := range commands {
		conds, err := t.conds(command, false)
		if err != nil {
			return nil, err
		}
		for _, c := range conds {
			raise := &builtin.Func{
				Name: "helios.policy_violation", Kind: 'f', Volatility: 'v', Ret: guard.Typ.OID,
				Eval: func(*builtin.Context, []types.Value) (types.Value, error) {
					return types.Null, ir.PolicyViolation(row, c.policy, " (USING expression)", t.rel)
				},
			}
			fails := &ir.BoolTest{Arg: overNewRow(c.cond, t.rel), Test: "true", Not: true}
			guard.Whens = append(guard.Whens, ir.When{Cond: fails, Result: &ir.Call{Fn: raise, Typ: guard.Typ}})
		}
	}
	return guard, nil
}

func (t *targetSecurity) completeInsert(n *ir.Insert) error {
	if t == nil {
		return nil
	}
	checks, err := t.checks(t.commands(catalog.PolicyInsert)...)
	if n.Checks = append(checks, n.Checks...); err != nil || !ir.IsUpsert(n) {
		return err
	}
	o, commands := n.OnConflict, t.commands(catalog.PolicyUpdate)
	var where ir.Expr = &ir.Const{Value: types.Bool(true), Typ: ir.BoolType}
	if o.Where != nil {
		where = o.Where
	}
	// The policies come first: the WHERE clause must not see a hidden row.
	guard, err := t.guarded(where, "new", commands...)
	if err != nil {
		return err
	}
	checks, err = t.checks(commands...)
	o.Where, o.Checks = guard, append(checks, o.Checks...)
	return err
}

// completeUpdate leaves out the checks that an old row has passed and the assignments cannot
// affect. Shards can then run the usual UPDATE of a tenant's rows by themselves.
func (t *targetSecurity) completeUpdate(n *ir.Update) (err error) {
	if t == nil {
		return nil
	}
	commands := t.commands(catalog.PolicyUpdate)
	if t.filter.Cond, err = t.visible(commands...); err != nil {
		return err
	}
	passed := map[string]bool{}
	for _, cond := range ir.Conjuncts(t.filter.Cond) {
		// The triggers of a partitioned table's leaves may change any column.
		reads := ir.ColumnsOf(cond)
		passed[ir.Key(cond)] = !n.Rel.Partitioned() && !ir.IsVolatile(cond) && !slices.ContainsFunc(n.Set, func(a ir.Assign) bool { return reads[a.Attr] })
	}
	checks, err := t.checks(commands...)
	n.Checks = append(slices.DeleteFunc(checks, func(c ir.Check) bool {
		return !slices.ContainsFunc(ir.Conjuncts(c.Expr), func(cond ir.Expr) bool { return !passed[ir.Key(cond)] })
	}), n.Checks...)
	return err
}

func (t *targetSecurity) completeDelete() (err error) {
	if t != nil {
		t.filter.Cond, err = t.visible(t.commands(catalog.PolicyDelete)...)
	}
	return err
}

// completeMerge hides the rows that the role may not read. Unlike UPDATE and DELETE, a branch raises
// an error for a row that the role may not change. branches is parallel to the arms of choice, with
// nil for DO NOTHING.
func (t *targetSecurity) completeMerge(choice *ir.Case, branches []ir.Node) (err error) {
	if t == nil {
		return nil
	}
	t.filter.Cond, err = t.visible(t.commands()...)
	for i := 0; i < len(branches) && err == nil; i++ {
		var checks []ir.Check
		arm := &choice.Whens[i]
		switch n := branches[i].(type) {
		case *ir.Insert:
			checks, err = t.checks(catalog.PolicyInsert)
			n.Checks = append(checks, n.Checks...)
		case *ir.Update:
			if arm.Result, err = t.guarded(arm.Result, "target", catalog.PolicyUpdate); err == nil {
				checks, err = t.checks(t.commands(catalog.PolicyUpdate)...)
			}
			n.Checks = append(checks, n.Checks...)
		case *ir.Delete:
			arm.Result, err = t.guarded(arm.Result, "target", catalog.PolicyDelete)
		}
	}
	return err
}

// PolicyUses is what the expression of a policy refers to.
type PolicyUses struct {
	// Own has the references to the row of the policy's table.
	Own map[*sql.ColumnRef]bool
	// Columns has the column of a table or view that each reference stands for.
	Columns map[*sql.ColumnRef]ir.Col

	permissions []*Permission
}

// Reads reports whether the expression reads a column of a relation. As in PostgreSQL, the whole
// row of the policy's table does not depend on any column.
func (u PolicyUses) Reads(rel types.OID, column int16) bool {
	for _, c := range u.Columns {
		if c.Table == rel && c.Num == column {
			return true
		}
	}
	return NeedsColumn(u.permissions, rel, column)
}

// BindPolicy checks the expression of a policy, in which alias names the table.
func BindPolicy(e sql.Expr, rel *catalog.Relation, alias string, env Env) (PolicyUses, error) {
	if env.Meanings == nil {
		env.Meanings = &Meanings{}
	}
	env.Meanings.sources = map[*sql.ColumnRef]*scopeCol{}
	b, own := newBinder(env), &Permission{Rel: rel}
	row := relationScope(rel, alias).asked(own)
	row.tables[0].schema = rel.Schema
	_, err := policyBlock(b, row).condition(e, "POLICY")
	uses := PolicyUses{map[*sql.ColumnRef]bool{}, map[*sql.ColumnRef]ir.Col{}, b.permissions}
	for ref, c := range env.Meanings.sources {
		uses.Own[ref], uses.Columns[ref] = c.asks == own || len(c.row) > 0 && c.row[0].asks == own, c.from
	}
	return uses, cmp.Or(err, b.budget.Err)
}
