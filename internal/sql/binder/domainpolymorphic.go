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

// domainArrayBit makes the OID of a domain's array type from the domain's. No other OID has it. The catalog has no such
// types: only expressions do, and their values are arrays of the base type.
const domainArrayBit types.OID = 1 << 31

// DomainArray returns the array type of a domain, and 0 for 0. An array type is its own.
func DomainArray(domain types.OID) types.OID {
	if domain == 0 {
		return 0
	}
	return domain | domainArrayBit
}

// DomainElement returns the domain whose array type an OID is, or 0.
func DomainElement(array types.OID) types.OID {
	if array&domainArrayBit == 0 {
		return 0
	}
	return array &^ domainArrayBit
}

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
		return DomainArray(p[family])
	default:
		return p[family]
	}
}

// polymorphic finds the domains on which the typed arguments of a call agree. args are the written ones, bound.
func (f domainFinder) polymorphic(call *builtin.Call, written []sql.Expr, args []ir.Expr) (found polymorphicDomains) {
	params := call.Func.Args
	if len(written) != len(args) || len(params) == 0 {
		return found
	}
	var seen [len(found)]bool
	for i, x := range args {
		at := min(i, len(params)-1)
		if call.Order != nil {
			at = slices.Index(call.Order, i)
		}
		if at < 0 || x.Type().OID == types.UnknownOID {
			continue
		}
		family, array := familyOf(params[at])
		if family < 0 {
			continue
		}
		domain := f.of(written[i])
		if packed := call.Pack >= 0 && i >= call.Pack; array && !packed {
			domain = DomainElement(domain)
		}
		if seen[family] && found[family] != domain {
			domain = 0
		}
		found[family], seen[family] = domain, true
	}
	return found
}

// noteResult records the domain of a built-in function's polymorphic result.
func (f domainFinder) noteResult(e *sql.FuncCall, call *builtin.Call, args []ir.Expr) {
	if declared := builtin.FuncByOID(call.Func.OID); declared != nil && builtin.IsPolymorphic(declared.Ret) {
		original := *call
		original.Func = declared
		f.note(e, f.polymorphic(&original, e.Args, args).of(declared.Ret))
	}
}

// ofAggregate returns the domain of a built-in aggregate that has a polymorphic result, or 0.
func (f domainFinder) ofAggregate(e *sql.FuncCall) types.OID {
	switch name, system := bareName(e.Name); {
	case !system:
	case name == "array_agg" && len(e.Args) == 1:
		return DomainArray(f.of(e.Args[0]))
	case (name == "min" || name == "max") && len(e.Args) == 1:
		return DomainArray(DomainElement(f.of(e.Args[0])))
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
	untyped := func(x sql.Expr) bool {
		lit, ok := x.(*sql.Literal)
		return ok && (lit.Kind == 's' || lit.Kind == 'n')
	}
	left, right := f.of(e.Left), f.of(e.Right)
	switch {
	case DomainElement(left) != 0 && (DomainArray(right) == left || untyped(e.Right)):
		return left
	case DomainElement(right) != 0 && (DomainArray(left) == right || untyped(e.Left)):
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
	element := DomainElement(f.of(e.Arg))
	if slice {
		return DomainArray(element)
	}
	return element
}

// apply gives the polymorphic parameters and the result of an instantiated routine their domains, if it can tell them
// from the base types. It is then neither inlined nor sent to shards, which would see only those.
// To keep an index on its calls usable, it goes without the domains' checks, as the index does.
func (p polymorphicDomains) apply(r *catalog.Routine, relations []*catalog.Relation) {
	if p == (polymorphicDomains{}) || !ir.AsksForTypes(r) && (!p.checkedIn(r) || isIndexed(r, relations)) {
		return
	}
	r.OnShards = false
	if domain := p.of(r.Result.Type.OID); domain != 0 {
		r.Returns.Domain = domain
	}
	for i, param := range r.Params {
		if domain := p.of(param.Type.OID); domain != 0 {
			r.Types[i].Domain = domain
		}
	}
}

// ofOutputs returns the domains of a routine's output parameters, if there are several.
func (p polymorphicDomains) ofOutputs(r *catalog.Routine) (domains []types.OID) {
	if outputs := r.Outputs(); len(outputs) > 1 {
		for _, param := range outputs {
			domains = append(domains, cmp.Or(param.Domain, p.of(param.Type.OID)))
		}
	}
	return domains
}

// checkedIn reports whether a routine may assign to a domain that has rules.
func (p polymorphicDomains) checkedIn(r *catalog.Routine) bool {
	hasChecks := func(domain types.OID) bool {
		return slices.ContainsFunc(r.Catalog.DomainChain(domain), func(d *catalog.Domain) bool { return len(d.Checks) > 0 })
	}
	return hasChecks(p.of(r.Result.Type.OID)) || r.Language != "sql" && slices.ContainsFunc(p[:], hasChecks)
}

// isIndexed reports whether the keys or the predicate of an index of the relations name a routine.
func isIndexed(r *catalog.Routine, relations []*catalog.Relation) bool {
	call := "." + sql.QuoteIdent(r.Name) + "("
	inKey := func(k catalog.IndexKey) bool { return strings.Contains(k.Expr, call) }
	inIndex := func(x *catalog.Index) bool {
		return strings.Contains(x.Where, call) || slices.ContainsFunc(x.Keys, inKey)
	}
	return slices.ContainsFunc(relations, func(rel *catalog.Relation) bool { return slices.ContainsFunc(rel.AllIndexes(), inIndex) })
}
