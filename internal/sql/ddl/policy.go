package ddl

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// policies defines row-level security policies.
type policies struct{ *applier }

func (d policies) apply(s *sql.Policy) error {
	r, err := d.relation(s.Table, s.IfExists, catalog.KindTable)
	if err != nil || r == nil {
		return err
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
		next.RowSecurity = verb == "enable"
	default:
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
	if _, err := binder.BindPolicy(e, r, r.Name, d.bind()); err != nil {
		return "", err
	}
	q := &sql.Select{From: []sql.TableExpr{&sql.Table{Name: sql.Name{r.Schema, r.Name}, At: -1}}, Where: sql.Clone(e), At: -1}
	if err := (&expander{d.applier}).query(q, nil); err != nil {
		return "", err
	}
	if err := d.spellOut(q); err != nil {
		return "", err
	}
	uses, err := binder.BindPolicy(q.Where, r, r.Name, d.bind())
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
