package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// FindDomain finds the domain that a type's name means, nil for any other type.
func FindDomain(t sql.TypeName, cat *catalog.Catalog, searchPath []string) *catalog.Domain {
	if cat == nil || len(t.Name) == 0 || len(t.Name) == 1 && extension.HidesType(t.Name[0]) {
		return nil
	}
	d, _ := cat.Domain(searchPath, t.Name)
	return d
}

// castToDomain casts to what the domain is over, and lets only the values pass that it allows.
func (k *block) castToDomain(e *sql.Cast, d *catalog.Domain) (ir.Expr, error) {
	if e.Type.Dims > 0 || len(e.Type.Mods) > 0 {
		return nil, errorAt(types.Errorf("0A000", "arrays of domain %q are not supported", d.Name), e.Type.At)
	}
	arg, err := k.exprAllowingSet(e.Arg)
	if err != nil || k.domainOf(e.Arg) == d.OID { // it may have values from before a rule that is NOT VALID
		return arg, err
	}
	value, err := k.explicit(arg, d.Type)
	if err != nil {
		return nil, errorAt(err, sql.At(e.Arg.Pos()))
	}
	return domainFinder{k}.checked(value, d)
}

// checked lets only those values of a domain's base type pass that the domain allows.
func (f domainFinder) checked(value ir.Expr, d *catalog.Domain) (ir.Expr, error) {
	checks, err := f.k.domainChecks(d)
	if err != nil {
		return nil, err
	}
	if (len(d.Checks) > 0 || d.Base != 0) && (ir.IsVolatile(value) || hasSRF(value)) {
		return nil, types.Errorf("0A000", "a cast of a volatile value to domain %q is not supported", d.Name).
			WithHint("Store the value in a column of the domain.")
	}
	out := value
	for _, c := range checks {
		call := &ir.Call{Fn: builtin.DomainValue(d.Schema, d.Name, c.Name, d.Type.OID), Args: []ir.Expr{out}, Typ: d.Type}
		if c.Expr != nil {
			call.Args = append(call.Args, ir.Substitute(c.Expr, []ir.Expr{value}))
		}
		out = call
	}
	return out, nil
}

// domainOf gives the domain that an expression has as the column of a table; 0 for any other.
func (k *block) domainOf(e sql.Expr) types.OID {
	ref, ok := e.(*sql.ColumnRef)
	if !ok {
		return 0
	}
	c, err := k.scope.find(ref.Parts)
	if err != nil || c == nil || c.from.Num <= 0 {
		return 0
	}
	rel, ok := k.b.env.Catalog.ByOID(c.from.Table)
	if !ok || int(c.from.Num) > len(rel.Columns) {
		return 0
	}
	return rel.Columns[c.from.Num-1].Domain
}

func hasSRF(e ir.Expr) bool {
	return ir.AnyExpr(e, func(x ir.Expr) bool {
		call, ok := x.(*ir.Call)
		return ok && call.Fn.SRF
	})
}

// domainChecks binds the rules of a domain over a row of the value alone.
func (k *block) domainChecks(d *catalog.Domain) ([]ir.Check, error) {
	var out []ir.Check
	chain := slices.Insert(k.b.env.Catalog.DomainChain(d.Base), 0, d)
	if slices.ContainsFunc(chain, func(link *catalog.Domain) bool { return link.NotNull }) {
		out = append(out, ir.Check{Domain: d})
	}
	defer k.b.ofRule()()
	in := k.b.topBlock()
	for _, link := range slices.Backward(chain) { // the innermost rules come first
		in.scope = relationScope(link.Row(), d.Name)
		for _, c := range link.Checks {
			e, err := sql.ParseExpr(c.Expr)
			if err != nil {
				return nil, err
			}
			x, err := in.condition(e, "CHECK")
			if err != nil {
				return nil, err
			}
			out = append(out, ir.Check{Name: c.Name, Attr: -1, Expr: x, Domain: d})
		}
	}
	return k.toCheck(out), nil
}

// domainsOf binds what the domains of a relation's columns say of its new rows: for an UPDATE,
// which has a set, of those columns that it sets to what is not of the domain already.
func (k *block) domainsOf(rel *catalog.Relation, set []ir.Assign) ([]ir.Check, error) {
	if k.b.env.Moved {
		return nil, nil
	}
	var out []ir.Check
	for i := range rel.Columns {
		c := &rel.Columns[i]
		if c.Domain == 0 || c.Dropped || set != nil && !setsOther(set, i, rel) {
			continue
		}
		d, ok := k.b.env.Catalog.DomainByOID(c.Domain)
		if !ok && rel.Kind == catalog.KindView { // an array or a row
			x, err := domainFinder{k}.checkedAs(&ir.Column{Index: i, Typ: c.Type, Name: c.Name}, c.Domain)
			if err != nil {
				return nil, err
			}
			out = append(out, evaluating(x))
			out[len(out)-1].Early = true
			continue
		}
		if !ok {
			return nil, types.Errorf("XX001", "the domain of column %q is missing", c.Name)
		}
		checks, err := k.domainChecks(d)
		if err != nil {
			return nil, err
		}
		for _, check := range checks {
			if check.Early = c.Generated == 0; check.Expr == nil {
				check.Attr = i
			} else {
				check.Expr = ir.ShiftColumns(check.Expr, i)
			}
			out = append(out, check)
		}
	}
	return out, nil
}

// withDomains returns a view with the declared types and the collations of
// its columns, neither of which the catalog stores. It returns any other relation as it is.
func (b *binder) withDomains(rel *catalog.Relation) (*catalog.Relation, error) {
	if rel.Kind != catalog.KindView || rel.ViewQuery() == nil {
		return rel, nil
	}
	cols, err := b.queryColumns(rel)
	if err != nil {
		return nil, err
	}
	typed := rel.Clone()
	for i := range typed.Columns {
		typed.Columns[i].Collation, typed.Columns[i].Domain = cols[i].Collation, cols[i].Domain
	}
	return typed, nil
}

// setsOther tells whether an UPDATE sets a column to anything but a column of its domain.
func setsOther(set []ir.Assign, attr int, rel *catalog.Relation) bool {
	at := slices.IndexFunc(set, func(a ir.Assign) bool { return a.Attr == attr })
	if at < 0 {
		return false
	}
	c, ok := set[at].Expr.(*ir.Column)
	return !ok || c.Index >= len(rel.Columns) || rel.Columns[c.Index].Domain != rel.Columns[attr].Domain
}

// declaredDefault is the DEFAULT of a column, or else of its domain; nil for none.
func (b *binder) declaredDefault(c *catalog.Column) (sql.Expr, error) {
	if e := c.DefaultExpr(); e != nil || c.Domain == 0 || c.Generated != 0 {
		return e, nil
	}
	d, ok := b.env.Catalog.DomainByOID(c.Domain)
	if !ok || d.Default == "" {
		return nil, nil
	}
	return sql.ParseExpr(d.Default)
}

// CheckDomain binds a check of a domain over the row that Domain.Row describes.
func CheckDomain(d *catalog.Domain, check string, env Env) (ir.Expr, error) {
	for _, c := range d.Checks {
		if c.Name == check {
			e, err := sql.ParseExpr(c.Expr)
			if err != nil {
				return nil, err
			}
			env.Kept = true
			return BindRule(e, d.Row(), types.T(types.BoolOID), env)
		}
	}
	return nil, types.Errorf("42704", "constraint %q of domain %q does not exist", check, d.Name)
}
