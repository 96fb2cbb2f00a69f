package binder

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// polymorphicDomains has the domain that anyelement and its relatives stand for in one call, and that of anycompatible.
type polymorphicDomains [2]types.OID

// familyOf returns the position of a pseudo-type in polymorphicDomains, or -1, and whether it is an array type.
func familyOf(declared types.OID) (family int, array bool) {
	switch declared {
	case types.AnyElementOID, types.AnyNonArrayOID, types.AnyArrayOID:
		return 0, declared == types.AnyArrayOID
	case types.AnyCompatibleOID, types.AnyCompatibleNonArrayOID, types.AnyCompatibleArrayOID:
		return 1, declared == types.AnyCompatibleArrayOID
	}
	return -1, false
}

// of returns the domain, or its array type, that a declared type stands for; 0 for none.
func (p polymorphicDomains) of(declared types.OID) types.OID {
	switch family, array := familyOf(declared); {
	case family < 0:
		return 0
	case array:
		return catalog.DomainArray(p[family])
	default:
		return p[family]
	}
}

// polymorphic finds the domains on which the typed arguments of a call agree. args are the written ones, bound.
func (f domainFinder) polymorphic(call *builtin.Call, written []sql.Expr, args []ir.Expr) polymorphicDomains {
	if len(written) != len(args) {
		return polymorphicDomains{}
	}
	return agreedDomains(call, args, func(i int) types.OID { return f.of(written[i]) })
}

// agreedDomains is polymorphic, given the declared type of each argument.
func agreedDomains(call *builtin.Call, args []ir.Expr, declared func(i int) types.OID) (found polymorphicDomains) {
	params := call.Func.Args
	if len(params) == 0 {
		return found
	}
	var seen [len(found)]bool
	for i, x := range args {
		at := parameterOf(call, i)
		if at < 0 || x.Type().OID == types.UnknownOID {
			continue
		}
		family, array := familyOf(params[at])
		if family < 0 {
			continue
		}
		domain := declared(i)
		if packed := call.Pack >= 0 && i >= call.Pack; array && !packed {
			domain = catalog.DomainElement(domain)
		}
		if seen[family] && found[family] != domain {
			domain = 0
		}
		found[family], seen[family] = domain, true
	}
	return found
}

// parameterOf returns the position of the parameter that gets argument i of a call, or -1.
func parameterOf(call *builtin.Call, i int) int {
	if call.Order != nil {
		return slices.Index(call.Order, i)
	}
	return min(i, len(call.Func.Args)-1)
}

// passToBuiltin records the domain of a built-in function's polymorphic result, and checks its untyped arguments.
func (f domainFinder) passToBuiltin(e *sql.FuncCall, call *builtin.Call, args []ir.Expr) error {
	declared := builtin.FuncByOID(call.Func.OID)
	if declared == nil || !slices.ContainsFunc(declared.Args, builtin.IsPolymorphic) {
		return nil
	}
	original := *call
	original.Func = declared
	domains := f.polymorphic(&original, e.Args, args)
	f.note(e, domains.of(declared.Ret))
	return f.checkedArguments(&original, domains, args)
}

// ofAggregate returns the domain of a built-in aggregate that has a polymorphic result, or 0.
func (f domainFinder) ofAggregate(e *sql.FuncCall) types.OID {
	switch name, system := bareName(e.Name); {
	case !system:
	case name == "array_agg" && len(e.Args) == 1:
		return catalog.DomainArray(f.of(e.Args[0]))
	case (name == "min" || name == "max") && len(e.Args) == 1:
		return catalog.DomainArray(catalog.DomainElement(f.of(e.Args[0])))
	case name == "mode" && e.Within && len(e.OrderBy) == 1:
		return f.of(e.OrderBy[0].Expr)
	}
	return 0
}

// ofConcatenation returns the array type of a domain if the operands of || are such arrays, elements or untyped literals.
func (f domainFinder) ofConcatenation(e *sql.Op) types.OID {
	if e.Name != "||" || e.Left == nil {
		return 0
	}
	left, right := f.of(e.Left), f.of(e.Right)
	switch {
	case catalog.DomainElement(left) != 0 && (catalog.DomainArray(right) == left || isUntyped(e.Right)):
		return left
	case catalog.DomainElement(right) != 0 && (catalog.DomainArray(left) == right || isUntyped(e.Left)):
		return right
	}
	return 0
}

// ofSubscript returns the domain of an array's element, or the type of its slice.
func (f domainFinder) ofSubscript(e *sql.Subscript) types.OID {
	slice := e.Slice
	for e.Chained {
		e = e.Arg.(*sql.Subscript)
		slice = slice || e.Slice
	}
	element := catalog.DomainElement(f.of(e.Arg))
	if slice {
		return catalog.DomainArray(element)
	}
	return element
}

// checkedArguments casts the untyped arguments of a call that stand for a domain, or for an array of one, to that type.
func (f domainFinder) checkedArguments(call *builtin.Call, p polymorphicDomains, args []ir.Expr) (err error) {
	for i := 0; i < len(args) && err == nil && p != (polymorphicDomains{}); i++ {
		at := parameterOf(call, i)
		if at < 0 || args[i].Type().OID != types.UnknownOID {
			continue
		}
		domain := p.of(call.Func.Args[at])
		if call.Pack >= 0 && i >= call.Pack {
			domain = catalog.DomainElement(domain)
		}
		args[i], err = f.checkedLiteral(args[i], types.T(call.Args[i]), domain)
	}
	return err
}

// checkedLiteral casts an untyped value to a declared type over typ, if that refuses some values.
func (f domainFinder) checkedLiteral(x ir.Expr, typ types.Type, declared types.OID) (ir.Expr, error) {
	if !f.k.b.checksValues() || !f.k.b.env.Catalog.Constrains(declared) {
		return x, nil
	}
	x, err := f.k.implicit(x, typ)
	if err != nil || f.allowsConstant(declared, x) {
		return x, err
	}
	return f.checkedAs(x, declared)
}

// allowsConstant reports whether a domain is known to allow an expression before any row is read. Without a check, a
// call with that argument still matches an index, and can run on shards.
func (f domainFinder) allowsConstant(domain types.OID, x ir.Expr) bool {
	d, isDomain := f.k.b.env.Catalog.DomainByOID(domain)
	value, isConstant := f.k.b.fold(x).(*ir.Const)
	if !isDomain || !isConstant || value.Value.IsNull() {
		return false
	}
	checks, err := f.k.domainChecks(d)
	return err == nil && !slices.ContainsFunc(checks, func(c ir.Check) bool {
		if c.Expr == nil { // NOT NULL
			return false
		}
		result, known := f.k.b.fold(ir.Substitute(c.Expr, []ir.Expr{value})).(*ir.Const)
		return !known || !result.Value.IsTrue()
	})
}

// checkedOperand casts an untyped operand to the type of the other one, if that is an array of a domain.
func (f domainFinder) checkedOperand(x ir.Expr, written sql.Expr, other ir.Expr) (ir.Expr, error) {
	if x.Type().OID != types.UnknownOID || !types.IsArray(other.Type().OID) {
		return x, nil
	}
	return f.checkedLiteral(x, types.T(other.Type().OID), catalog.DomainArray(catalog.DomainElement(f.of(written))))
}

// checkAlternatives checks the untyped literals among unified expressions, if the others are arrays of a domain.
func (f domainFinder) checkAlternatives(written []sql.Expr, bound []ir.Expr) (err error) {
	if !f.k.b.env.Catalog.HasDomains() || len(bound) == 0 || !types.IsArray(bound[0].Type().OID) {
		return nil
	}
	declared := f.unlessDomain(f.common(written))
	for i := 0; i < len(written) && err == nil; i++ {
		if lit, ok := written[i].(*sql.Literal); ok && lit.Kind == 's' && lit.Text != "{}" {
			bound[i], err = f.checkedLiteral(bound[i], bound[i].Type(), declared)
		}
	}
	return err
}

// apply gives the polymorphic parameters and the result of an instantiated routine their declared types, if it can tell them
// from the base types. It is then not inlined, nor sent in a fragment to shards, which would see only those.
// To keep an index on its calls usable, it goes without the domains' checks, which the index's rows have passed.
func (p polymorphicDomains) apply(b *binder, r *catalog.Routine, written []sql.Expr) {
	if p == (polymorphicDomains{}) {
		return
	}
	asks := ir.AsksForTypes(r)
	if asks {
		b.asksForTypes()
	} else if !p.checkedIn(r) || !b.inRule && isIndexed(r, written, b.relations) {
		return
	}
	r.OnShards = r.OnShards && b.inRule && !asks // the name of a type depends on the search path
	if domain := p.of(r.Result.Type.OID); domain != 0 {
		r.Returns.Domain = domain
	}
	for i, param := range r.Params {
		if domain := p.of(param.Type.OID); domain != 0 {
			r.Types[i].Domain = domain
		}
	}
}

// ofOutputs returns the domains of a routine's output parameters, if they make up a row.
func (p polymorphicDomains) ofOutputs(r *catalog.Routine) (domains []types.OID) {
	if outputs := r.Outputs(); len(outputs) > 1 || r.Procedure {
		for _, param := range outputs {
			domains = append(domains, cmp.Or(param.Domain, p.of(param.Type.OID)))
		}
	}
	return domains
}

// checkedIn reports whether a routine may assign to a domain that has rules.
func (p polymorphicDomains) checkedIn(r *catalog.Routine) bool {
	constrained := func(param catalog.Parameter) bool { return r.Catalog.Constrains(p.of(param.Type.OID)) }
	if r.Language != "sql" {
		return slices.ContainsFunc(p[:], r.Catalog.Constrains)
	}
	return r.Catalog.Constrains(p.of(r.Result.Type.OID)) || slices.ContainsFunc(r.Outputs(), constrained)
}
