package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/types"
)

// createDomain is CREATE DOMAIN.
func (a *applier) createDomain(s *sql.CreateDomain) error {
	schema, name, err := a.cat().ResolveNew(a.env.SearchPath, s.Name)
	if err != nil {
		return err
	}
	name = types.TruncateName(name)
	if err := a.mayCreateIn(schema, name); err != nil {
		return err
	}
	if err := freeTypeName(a.cat(), schema, name); err != nil {
		return err
	}
	base := binder.FindDomain(s.Type, a.cat(), a.env.SearchPath)
	t, err := binder.ResolveType(s.Type, a.cat(), a.env.SearchPath)
	if base != nil && s.Type.Dims == 0 && len(s.Type.Mods) == 0 {
		t = base.Type
	} else if err != nil {
		return place(err, s.Type.At)
	} else {
		base = nil
	}
	if info := types.Lookup(t.OID); info == nil || info.Kind == 'p' {
		return place(types.Errorf("42804", "%q is not a valid base type for a domain", t.OID.Name()), s.Type.At)
	}
	d := &catalog.Domain{OID: a.edit.NextOID(), Schema: schema, Name: name, Owner: a.user.OID, Type: t, Dims: s.Type.Dims}
	if base != nil {
		d.Base, d.Default, d.Dims = base.OID, base.Default, base.Dims
	}
	if d.Collation, err = (collationDefiner{a}).ofColumn(s.Collation, t, base); err != nil {
		return err
	}
	said := make(map[string]bool)
	for i := range s.Constraints {
		k := &s.Constraints[i]
		if k.Kind != "check" && said[k.Kind] || said["null"] && k.Kind == "not null" || said["not null"] && k.Kind == "null" {
			return types.Errorf("42601", "conflicting or redundant %s of domain %q", strings.ToUpper(k.Kind), name)
		}
		said[k.Kind] = true
		if err := a.addToDomain(d, k); err != nil {
			return err
		}
	}
	a.edit.PutDomain(d)
	return nil
}

// addToDomain adds what is written behind the type of a domain.
func (a *applier) addToDomain(d *catalog.Domain, k *sql.Constraint) (err error) {
	switch k.Kind {
	case "null":
	case "not null":
		d.NotNull = true
	case "default":
		d.Default, err = a.domainDefault(d, k.Expr)
	case "check":
		err = a.addDomainCheck(d, k)
	default:
		err = types.Errorf("42601", "%s constraints not possible for domains", k.Kind)
	}
	return err
}

func (a *applier) domainDefault(d *catalog.Domain, e sql.Expr) (string, error) {
	if defaultText(e, false) == "" {
		return "", nil
	}
	text, _, err := a.expression(e, nil, d.Type, "DEFAULT expression")
	return text, err
}

func (a *applier) addDomainCheck(d *catalog.Domain, k *sql.Constraint) error {
	taken := func(name string) bool {
		return slices.ContainsFunc(d.Checks, func(c catalog.Constraint) bool { return c.Name == name })
	}
	name := types.TruncateName(k.Name)
	if name == "" {
		name = chooseName(d.Name, "", "check", taken)
	} else if taken(name) {
		return types.Errorf("42710", "constraint %q for domain %q already exists", name, d.Name)
	}
	text, _, err := a.expression(k.Expr, d.Row(), types.T(types.BoolOID), "check constraint")
	if err != nil {
		return err
	}
	d.Checks = append(slices.Clone(d.Checks), catalog.Constraint{OID: a.edit.NextOID(), Name: name, Kind: 'c', Expr: text, Valid: !k.NotValid})
	slices.SortFunc(d.Checks, byName)
	return nil
}

// domain finds a domain that the user owns.
func (a *applier) domain(name sql.Name) (*catalog.Domain, error) {
	d, ok := a.cat().Domain(a.env.SearchPath, name)
	if ok {
		return d, a.owns(d.Owner, "domain", d.Name)
	}
	_, enum := a.cat().Enum(a.env.SearchPath, name)
	if enum || extension.HidesType(name[len(name)-1]) {
		return nil, types.Errorf("42809", "%q is not a domain", name.String())
	}
	return nil, types.Errorf("42704", "type %q does not exist", name.String())
}

// alterDomain is ALTER DOMAIN. New rules hold for the rows there are, too.
func (a *applier) alterDomain(s *sql.AlterDomain) error {
	old, err := a.domain(s.Name)
	if err != nil {
		return err
	}
	d, k := *old, &s.Constraint
	rule := Fill{}
	at := slices.IndexFunc(d.Checks, func(c catalog.Constraint) bool { return c.Name == k.Name })
	if at < 0 && (s.Kind == "drop" || s.Kind == "validate") {
		if s.IfExists {
			a.notice("00000", "constraint %q of domain %q does not exist, skipping", k.Name, d.Name)
			return nil
		}
		return types.Errorf("42704", "constraint %q of domain %q does not exist", k.Name, d.Name)
	}
	switch s.Kind {
	case "set default":
		d.Default, err = a.domainDefault(&d, k.Expr)
	case "drop default":
		d.Default = ""
	case "set not null":
		d.NotNull, rule = true, Fill{Kind: FillNotNull}
	case "drop not null":
		d.NotNull = false
	case "add":
		before := d.Checks
		if err = a.addToDomain(&d, k); err == nil && k.Kind == "check" && !k.NotValid {
			i := slices.IndexFunc(d.Checks, func(c catalog.Constraint) bool {
				return !slices.ContainsFunc(before, func(b catalog.Constraint) bool { return b.Name == c.Name })
			})
			rule = Fill{Kind: FillCheck, Constraint: d.Checks[i].Name}
		}
	case "drop":
		d.Checks = slices.Delete(slices.Clone(d.Checks), at, at+1)
	case "validate":
		d.Checks = slices.Clone(d.Checks)
		d.Checks[at].Valid, rule = true, Fill{Kind: FillCheck, Constraint: k.Name}
	}
	if err != nil {
		return err
	}
	a.edit.PutDomain(&d)
	return a.renewDomain(&d, rule)
}

// renameDomainCheck is ALTER DOMAIN … RENAME CONSTRAINT.
func (a *applier) renameDomainCheck(name sql.Name, from, to string) error {
	old, err := a.domain(name)
	if err != nil {
		return err
	}
	d := *old
	named := func(name string) int {
		return slices.IndexFunc(d.Checks, func(c catalog.Constraint) bool { return c.Name == name })
	}
	at := named(from)
	switch {
	case at < 0:
		return types.Errorf("42704", "constraint %q for domain %s does not exist", from, d.Name)
	case named(to) >= 0:
		return types.Errorf("42710", "constraint %q for domain %s already exists", to, d.Name)
	}
	d.Checks = slices.Clone(d.Checks)
	d.Checks[at].Name = to
	slices.SortFunc(d.Checks, byName)
	a.edit.PutDomain(&d)
	return a.renewDomain(&d, Fill{})
}

// byName is the order of a domain's checks.
func byName(a, b catalog.Constraint) int { return cmp.Compare(a.Name, b.Name) }

// renewDomain has writers plan anew with the rules of a domain, and the rows there are held
// against a new one.
func (a *applier) renewDomain(d *catalog.Domain, rule Fill) error {
	for r := range a.cat().Relations() {
		var next *catalog.Relation
		columns, derived := r.Columns, r.Materialized() && rule.Kind != ""
		if derived {
			columns = binder.WithQueryDomains(r, a.bind()).Columns
		}
		for i, c := range columns {
			if c.Dropped || !slices.ContainsFunc(a.cat().DomainChain(c.Domain), func(link *catalog.Domain) bool { return link.OID == d.OID }) {
				continue
			}
			if owner, ok := a.cat().DomainWithCheck(c.Domain, rule.Constraint); ok && owner.OID != d.OID {
				return notYet("validating a constraint whose name domain "+sql.QuoteIdent(owner.Name)+" over this one uses too", "Rename one of them.")
			}
			if derived {
				a.fill(Fill{Kind: rule.Kind, Table: r.OID, Column: c.Num, Constraint: rule.Constraint, Domain: c.Domain})
				continue
			}
			if next == nil {
				next = r.Clone()
			}
			next.Columns[i].DomainAt++
			if rule.Kind != "" {
				rule.Table, rule.Column = r.OID, c.Num
				a.fill(rule)
			}
		}
		if next != nil {
			if err := a.edit.ReplaceRelation(next); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *applier) droppedDomain(name sql.Name, s *sql.Drop) (none depend.Object, err error) {
	if _, ok := a.cat().Domain(a.env.SearchPath, name); !ok && s.IfExists {
		return none, a.missing("type", name.String(), true, "42704")
	}
	d, err := a.domain(name)
	if err != nil {
		return none, err
	}
	if d.Extension != "" {
		return none, types.Errorf("2BP01", "cannot drop type %s because extension %s requires it", d.Name, d.Extension).
			WithHint("You can drop extension %s instead.", d.Extension)
	}
	return depend.Of(depend.Domain, d.OID), nil
}

// alterOwnerOfDomain is ALTER DOMAIN … OWNER TO and SET SCHEMA.
func (a *applier) alterOwnerOfDomain(s *sql.AlterTable) error {
	d, err := a.domain(s.Name)
	if err != nil {
		return err
	}
	next := *d
	for _, c := range s.Cmds {
		if c.Kind == "set schema" {
			return a.moveDomain(s.Name, c.Name, d.Name)
		}
		if c.Kind != "owner" {
			return notYet("ALTER DOMAIN "+strings.ToUpper(c.Kind), "Create a new domain.")
		}
		if next.Owner, err = a.newOwner(c.Name); err != nil {
			return err
		}
	}
	a.edit.PutDomain(&next)
	return nil
}

// moveDomain is RENAME TO and SET SCHEMA. An empty schema is the domain's own.
func (a *applier) moveDomain(from sql.Name, schema, name string) error {
	d, err := a.domain(from)
	switch {
	case err != nil:
		return err
	case d.Extension != "":
		return notYet("renaming or moving a domain of an extension", "Create a domain over it.")
	case schema == d.Schema:
		return nil
	}
	return a.moveType(depend.Of(depend.Domain, d.OID), cmp.Or(schema, d.Schema), name)
}
