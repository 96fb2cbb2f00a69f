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

// A row that is made from text, a document or another row has to pass the domains of its fields. Their rules may call
// users' functions, and apply to any number of elements, so the interpreter of routines applies them.

// noteRow records the domains of the fields of an expression that is a record, or an array of records.
func (f domainFinder) noteRow(e sql.Expr, x ir.Expr) {
	b := f.k.b
	oid := x.Type().OID
	if !b.env.Catalog.HasDomains() || oid != types.RecordOID && types.ElemOf(oid) != types.RecordOID {
		return
	}
	if b.fieldDomains == nil {
		b.fieldDomains = map[ir.Expr][]types.OID{}
	}
	b.fieldDomains[x] = f.findFields(e)
}

func (f domainFinder) findFields(e sql.Expr) (domains []types.OID) {
	if ref, ok := e.(*sql.ColumnRef); ok && f.k.b.wholeRows[ref] != nil {
		for _, c := range f.k.b.wholeRows[ref] {
			domains = append(domains, f.ofColumn(c.from))
		}
		return domains
	}
	if row, ok := e.(*sql.RowExpr); ok && !slices.ContainsFunc(row.Fields, isStar) {
		for _, field := range row.Fields {
			domains = append(domains, f.of(field))
		}
		return domains
	}
	declared := f.of(e)
	if element := catalog.DomainElement(declared); element != 0 {
		declared = element
	}
	if rel, ok := f.k.b.env.Catalog.ByOID(declared); ok {
		return f.ofFields(rel)
	}
	return nil
}

// ofFields returns the domains of the fields of a row type.
func (f domainFinder) ofFields(rel *catalog.Relation) (domains []types.OID) {
	for _, c := range f.k.b.withQueryDomains(rel).Visible() {
		domains = append(domains, c.Domain)
	}
	return domains
}

// ofField returns the domain of field i of a bound row, or of the rows in an array.
func (f domainFinder) ofField(row ir.Expr, i int) types.OID {
	domains := f.k.b.fieldDomains[row]
	if cat := f.k.b.env.Catalog; cat.HasDomains() && types.IsUserDefined(row.Type().OID) {
		if rel, ok := cat.CompositeByOID(row.Type().OID); ok {
			domains = f.ofFields(rel)
		}
	}
	if i >= len(domains) {
		return 0
	}
	return domains[i]
}

// withFieldDomains returns the fields of a bound row with their domains.
func (f domainFinder) withFieldDomains(fields []ir.Col, row ir.Expr) []ir.Col {
	if !f.k.b.env.Catalog.HasDomains() || !types.IsRow(row.Type().OID) {
		return fields
	}
	fields = slices.Clone(fields)
	for i := range fields {
		if fields[i].Domain == 0 {
			fields[i].Domain = f.ofField(row, i)
		}
	}
	return fields
}

// checksValues reports whether conversions have to check domains. A router has checked the values in a fragment, and the
// key of an old row must stay computable.
func (b *binder) checksValues() bool {
	return b.env.Catalog.HasDomains() && !b.overRow && (!b.env.Checked || b.names != nil || b.inRule)
}

// checkedRow lets only those rows, or arrays of rows, pass whose fields are allowed by the domains of a row type. row is
// the result of converting source to that type.
func (f domainFinder) checkedRow(row, source ir.Expr, rel *catalog.Relation) (_ ir.Expr, err error) {
	if !f.k.b.checksValues() || isNullConst(source) {
		return row, nil
	}
	built, isBuilt := row.(*ir.Row)
	var fields []catalog.TypeRef
	for i, c := range f.k.b.withQueryDomains(rel).Visible() {
		t := c.TypeRef()
		if isBuilt && c.Domain == 0 || c.Domain != 0 && c.Domain == f.ofField(source, i) { // it has the field's type
			t = catalog.TypeRef{}
		}
		fields = append(fields, t)
	}
	if !isBuilt || built.Present != nil {
		return f.verified(identity(row, rel), &catalog.Verification{Fields: fields}, catalog.TypeRef{Type: row.Type(), Row: rel.OID}, row)
	}
	for i := 0; i < len(fields) && err == nil; i++ {
		built.Fields[i], err = f.checkedAs(built.Fields[i], fields[i].Domain)
	}
	return built, err
}

// checkedComposite is checkedRow for a composite type or an array of it. It returns a value of any other type unchanged.
func (f domainFinder) checkedComposite(x, source ir.Expr, typ types.OID) (ir.Expr, error) {
	if !types.IsUserDefined(typ) || !f.k.b.checksValues() {
		return x, nil
	}
	if rel, ok := f.k.b.env.Catalog.CompositeByOID(typ); ok {
		return f.checkedRow(x, source, rel)
	}
	return x, nil
}

// checkedParam binds a client's parameter. Reading one of a composite type has not checked its fields.
func (f domainFinder) checkedParam(n int) (ir.Expr, error) {
	x, err := f.k.param(n)
	if err != nil || !types.IsUserDefined(x.Type().OID) {
		return x, err
	}
	return f.checkedComposite(x, &ir.Param{N: n, Typ: types.T(types.UnknownOID)}, x.Type().OID)
}

// checkedAs lets only those values pass that a domain, or its array type, allows. Any other declared type allows all.
func (f domainFinder) checkedAs(x ir.Expr, declared types.OID) (ir.Expr, error) {
	cat := f.k.b.env.Catalog
	if !cat.Constrains(declared) {
		return x, nil
	}
	if d, ok := cat.DomainByOID(declared); ok {
		return f.checked(x, d)
	}
	return f.verified(identity(x, nil), &catalog.Verification{}, catalog.TypeRef{Type: x.Type(), Domain: declared}, x)
}

// checkedFields applies domains to the rows that a built-in function makes from a document. amends is as in
// catalog.Verification.
func (f domainFinder) checkedFields(call *ir.Call, cols []ir.Col, amends bool) (ir.Expr, error) {
	if !f.k.b.checksValues() {
		return call, nil
	}
	v := &catalog.Verification{Amends: amends}
	for _, c := range cols {
		v.Fields = append(v.Fields, catalog.TypeRef{Type: c.Type, Domain: c.Domain})
	}
	named := *call.Fn
	named.Columns = nil
	for _, c := range cols {
		named.Columns = append(named.Columns, builtin.Column{Name: c.Name, Type: c.Type.OID})
	}
	return f.verified(&ir.Call{Fn: &named, Args: call.Args, Typ: call.Typ}, v, catalog.TypeRef{Type: call.Typ}, call)
}

// checkedList is checkedFields for any function in FROM that has a column definition list.
func (f domainFinder) checkedList(x ir.Expr, cols []ir.Col) (ir.Expr, error) {
	call, ok := x.(*ir.Call)
	if !ok || call.Fn.Routine != nil || !strings.HasPrefix(call.Fn.Name, "json") {
		return x, nil
	}
	return f.checkedFields(call, cols, false)
}

// identity returns a call that yields x. rel is the type of its rows, or nil.
func identity(x ir.Expr, rel *catalog.Relation) *ir.Call {
	fn := &builtin.Func{Name: "helios.checked", Kind: 'f', Ret: x.Type().OID}
	fn.Eval = func(_ *builtin.Context, args []types.Value) (types.Value, error) { return args[0], nil }
	if rel != nil {
		for _, c := range rel.Visible() {
			fn.Columns = append(fn.Columns, builtin.Column{Name: c.Name, Type: c.Type.OID})
		}
	}
	return &ir.Call{Fn: fn, Args: []ir.Expr{x}, Typ: x.Type()}
}

// verified attaches a verification to a call, which must have a function of its own. It returns plain instead if no domain
// can refuse the result.
func (f domainFinder) verified(call *ir.Call, v *catalog.Verification, result catalog.TypeRef, plain ir.Expr) (ir.Expr, error) {
	cat := f.k.b.env.Catalog
	var domains []*catalog.Domain
	if v.Fields == nil {
		domains = cat.ConstrainingDomains(result)
	}
	for _, t := range v.Fields {
		domains = append(domains, cat.ConstrainingDomains(t)...)
	}
	if domains == nil {
		return plain, nil
	}
	own := &catalog.Function{Schema: "pg_catalog", Name: call.Fn.Name, Language: "sql", Volatility: 's', Computes: true, Result: result}
	r := &catalog.Routine{Function: own, Catalog: cat, Returns: result, Verifies: v, Contained: true}
	for _, d := range domains {
		checks, err := f.k.domainChecks(d)
		if err != nil {
			return nil, err
		}
		r.Contained = r.Contained && !slices.ContainsFunc(checks, runsStatements)
	}
	call.Fn.Routine, call.Fn.Volatility = r, 's'
	return call, nil
}

func runsStatements(c ir.Check) bool {
	return c.Expr != nil && ir.AnyExpr(c.Expr, func(x ir.Expr) bool {
		call, ok := x.(*ir.Call)
		return ok && call.Fn.Routine != nil && !call.Fn.Routine.SelfContained()
	})
}

// evaluating returns a check that holds unless computing x fails.
func evaluating(x ir.Expr) ir.Check {
	fn := &builtin.Func{Name: "helios.evaluated", Kind: 'f', Volatility: 'i', Ret: types.BoolOID}
	fn.Eval = func(*builtin.Context, []types.Value) (types.Value, error) { return types.Bool(true), nil }
	return ir.Check{Attr: -1, Expr: &ir.Call{Fn: fn, Args: []ir.Expr{x}, Typ: ir.BoolType}}
}
