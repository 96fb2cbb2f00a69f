package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// policies defines row-level security policies, and keeps them valid when the objects that they
// name change.
type policies struct{ *applier }

func (d policies) apply(s *sql.Policy) error {
	r, err := d.relation(s.Table, s.IfExists, catalog.KindTable)
	if err != nil || r == nil {
		return err
	}
	if !r.Temp {
		d.needs(protocol.Identity)
	}
	next, name := r.Clone(), types.TruncateName(s.Name)
	p, exists := next.Policy(name)
	switch {
	case s.Action == "create" && exists:
		return errPolicyExists(name, r)
	case s.Action == "create":
		next.Policies = append(next.Policies, catalog.Policy{
			OID: d.edit.NextOID(), Name: name, Command: catalog.PolicyCommands[s.Command], Restrictive: s.Restrictive,
		})
		err = d.define(&next.Policies[len(next.Policies)-1], r, s)
	case !exists && s.IfExists:
		d.notice("00000", "policy %q for relation %q does not exist, skipping", name, strings.Join(s.Table, "."))
		return nil
	case !exists:
		return types.Errorf("42704", "policy %q for table %q does not exist", name, r.Name)
	case s.Action == "alter":
		err = d.define(p, r, s)
	case s.Action == "rename":
		p.Name = types.TruncateName(s.NewName)
		if _, taken := r.Policy(p.Name); taken {
			return errPolicyExists(p.Name, r)
		}
	case s.Action == "comment":
		p.Comment = s.Comment
	default:
		return d.remove(r.OID, p.OID)
	}
	if err != nil {
		return err
	}
	return d.store(next)
}

func errPolicyExists(name string, r *catalog.Relation) error {
	return types.Errorf("42710", "policy %q for table %q already exists", name, r.Name)
}

// store waits for the table's writers, so that none writes a part of its rows under the old policies.
func (d policies) store(r *catalog.Relation) error {
	slices.SortFunc(r.Policies, func(a, b catalog.Policy) int { return strings.Compare(a.Name, b.Name) })
	d.keepWritersOut(r)
	return d.edit.ReplaceRelation(r)
}

func (d policies) remove(table, policy types.OID) error {
	r, _ := d.cat().ByOID(table)
	next := r.Clone()
	next.Policies = slices.DeleteFunc(next.Policies, func(p catalog.Policy) bool { return p.OID == policy })
	return d.store(next)
}

// toggle applies ALTER TABLE … ROW LEVEL SECURITY.
func (d policies) toggle(r *catalog.Relation, command string) error {
	next := r.Clone()
	switch verb, _, _ := strings.Cut(command, " "); verb {
	case "enable", "disable":
		d.needs(protocol.Replication)
		next.RowSecurity = verb == "enable"
	default:
		d.needs(protocol.Identity)
		next.ForceRowSecurity = verb == "force"
	}
	return d.edit.ReplaceRelation(next)
}

// define sets what CREATE or ALTER POLICY names.
func (d policies) define(p *catalog.Policy, r *catalog.Relation, s *sql.Policy) (err error) {
	switch {
	case s.Check != nil && (p.Command == catalog.PolicySelect || p.Command == catalog.PolicyDelete):
		return types.Errorf("42601", "WITH CHECK cannot be applied to SELECT or DELETE")
	case s.Using != nil && p.Command == catalog.PolicyInsert:
		return types.Errorf("42601", "only WITH CHECK expression allowed for INSERT")
	}
	if s.Roles != nil {
		if p.Roles, err = d.roles(s.Roles); err != nil {
			return err
		}
	}
	if s.Using != nil {
		if p.Using, err = d.text(s.Using, r); err != nil {
			return err
		}
	}
	if s.Check != nil {
		p.Check, err = d.text(s.Check, r)
	}
	return err
}

func (d policies) roles(names []string) (oids []types.OID, err error) {
	if slices.Contains(names, "public") {
		if len(names) > 1 {
			d.warning("22023", "ignoring specified roles other than PUBLIC")
		}
		return nil, nil
	}
	for _, name := range names {
		role, err := d.role(name)
		if err != nil {
			return nil, err
		}
		oids = append(oids, role.OID)
	}
	return oids, nil
}

// text checks an expression and returns its stored form. Its names are spelled out like those of a
// view, so that it means the same under any search path and when tables get more columns.
func (d policies) text(e sql.Expr, r *catalog.Relation) (string, error) {
	var refused error
	sql.Inspect(e, func(n any) bool {
		switch n := n.(type) {
		case *sql.Param:
			refused = place(types.Errorf("42P02", "there is no parameter $%d", n.N), n.At)
		case *sql.Table:
			if other, err := d.resolve(n.Name); err == nil && other.Temp && !r.Temp {
				refused = notYet("a policy that reads a temporary table", "Use an ordinary table, or a setting.")
			}
		}
		return refused == nil
	})
	if refused != nil {
		return "", refused
	}
	if _, err := plan.BindPolicy(e, r, r.Name, d.bind()); err != nil {
		return "", err
	}
	q := &sql.Select{From: []sql.TableExpr{&sql.Table{Name: sql.Name{r.Schema, r.Name}, At: -1}}, Where: sql.Clone(e), At: -1}
	if err := (&expander{d.applier}).query(q, nil); err != nil {
		return "", err
	}
	if err := d.spellOut(q); err != nil {
		return "", err
	}
	uses, err := plan.BindPolicy(q.Where, r, r.Name, d.bind())
	for ref, own := range uses.Own {
		switch last := len(ref.Parts) - 1; {
		case !own:
		case ref.Star || uses.Columns[ref].Name == "" && last == 0 && ref.Parts[0] == r.Name: // the whole row
			ref.Parts = sql.Name{catalog.PolicyRow}
		case last > 0:
			ref.Parts = sql.Name{catalog.PolicyRow, ref.Parts[last]}
		}
	}
	return sql.PrintExpr(applied(q.Where, d.dropExtensionSchema)), err
}

// storedPolicy is a policy with its table.
type storedPolicy struct {
	table *catalog.Relation
	*catalog.Policy
}

// around returns the policies of a relation and of the tables that mention it, as far as one of
// their expressions matches.
func (d policies) around(r *catalog.Relation, matches func(sql.Expr, *catalog.Relation) bool) (out []storedPolicy) {
	tables := d.cat().Mentioning(sql.Name{r.Schema, r.Name})
	if own, ok := d.cat().ByOID(r.OID); ok && !slices.Contains(tables, own) {
		tables = append(tables, own)
	}
	for _, t := range tables {
		for i := range t.Policies {
			p := &t.Policies[i]
			if p.Using != "" && matches(p.UsingExpr(), t) || p.Check != "" && matches(p.CheckExpr(), t) {
				out = append(out, storedPolicy{t, p})
			}
		}
	}
	return out
}

func (d policies) dependents(list []storedPolicy) (out []dependent) {
	for _, p := range list {
		what := "policy " + p.Name + " on " + d.described(p.table)
		out = append(out, dependent{what: what, oid: p.table.OID, drop: func() error { return d.remove(p.table.OID, p.OID) }})
	}
	return out
}

// naming returns the policies of other tables that cannot be without a relation.
func (d policies) naming(r *catalog.Relation) []dependent {
	return d.dependents(d.around(r, func(e sql.Expr, table *catalog.Relation) bool {
		return table.OID != r.OID && !d.dropping[table.OID] && namesTable(&sql.Select{Where: e}, r)
	}))
}

func (d policies) uses(e sql.Expr, table *catalog.Relation) (plan.PolicyUses, error) {
	env := d.bindKept()
	env.Role = 0
	return plan.BindPolicy(e, table, catalog.PolicyRow, env)
}

// reading returns the policies that read a column.
func (d policies) reading(r *catalog.Relation, column int16) []storedPolicy {
	return d.around(r, func(e sql.Expr, table *catalog.Relation) bool {
		uses, err := d.uses(e, table)
		return err != nil || uses.Reads(r.OID, column)
	})
}

// releaseColumn drops, with CASCADE, the policies that read a column, and otherwise returns 2BP01.
func (d policies) releaseColumn(r *catalog.Relation, column int16, what string, cascade bool) error {
	deps := d.dependents(d.reading(r, column))
	if len(deps) > 0 && !cascade {
		return dependencyError(what, deps)
	}
	return d.dropAll(deps)
}

// renamingColumn prepares the policies that read a column for its new name. The caller stores the
// renamed column and then calls the result.
func (d policies) renamingColumn(r *catalog.Relation, column catalog.Column, to string) (store func() error) {
	list := d.reading(r, column.Num)
	renamed := func(e sql.Expr, table *catalog.Relation) string {
		if e == nil {
			return ""
		}
		e = sql.Clone(e)
		uses, _ := d.uses(e, table) // the result is checked when it is stored
		for ref, c := range uses.Columns {
			if last := len(ref.Parts) - 1; c.Table == r.OID && c.Num == column.Num && ref.Parts[last] == column.Name {
				ref.Parts[last] = to
			}
		}
		return sql.PrintExpr(e)
	}
	for i, old := range list {
		p := *old.Policy
		p.Using, p.Check = renamed(p.UsingExpr(), old.table), renamed(p.CheckExpr(), old.table)
		list[i].Policy = &p
	}
	return func() error {
		for _, p := range list {
			table := d.renewed(p.table)
			stored, _ := table.Policy(p.Name)
			stored.Using, stored.Check = p.Using, p.Check
			if err := d.edit.ReplaceRelation(table); err != nil {
				return err
			}
			for _, e := range []sql.Expr{stored.UsingExpr(), stored.CheckExpr()} {
				if e == nil {
					continue
				}
				if _, err := d.uses(e, table); err != nil { // it is named in USING, or beside a column of the new name
					return notYet("renaming this column under policy "+sql.QuoteIdent(p.Name), "Drop the policy, and create it again afterwards.")
				}
			}
		}
		return nil
	}
}

// forgetRole removes a role from the database's policies, and drops those that name no other.
func (d policies) forgetRole(role types.OID) error {
	for r := range d.cat().Relations() {
		if len(policiesNaming(r, role)) == 0 {
			continue
		}
		next := r.Clone()
		next.Policies = nil
		for _, p := range r.Policies {
			named := len(p.Roles) > 0
			if p.Roles = slices.DeleteFunc(slices.Clone(p.Roles), func(o types.OID) bool { return o == role }); !named || len(p.Roles) > 0 {
				next.Policies = append(next.Policies, p)
			}
		}
		if err := d.store(next); err != nil {
			return err
		}
	}
	return nil
}

// policiesNaming returns the names of a table's policies that apply to a role by name.
func policiesNaming(r *catalog.Relation, role types.OID) (names []string) {
	for _, p := range r.Policies {
		if slices.Contains(p.Roles, role) {
			names = append(names, p.Name)
		}
	}
	return names
}
