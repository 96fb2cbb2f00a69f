package binder

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// domainFinder recovers the domains of values, whose types in a plan are the domains' base types.
type domainFinder struct{ k *block }

// of returns the declared type of an expression that has been bound, as package catalog defines it.
func (f domainFinder) of(e sql.Expr) types.OID {
	switch e := e.(type) {
	case *sql.Cast:
		if d := FindDomain(e.Type, f.k.b.env.Catalog, f.k.b.env.SearchPath); d != nil {
			return d.OID
		}
		return f.k.b.domains[e]
	case *sql.ColumnRef:
		if e.Star {
			return cmp.Or(f.k.b.domains[e], f.variable(e).Domain)
		}
		if c, err := f.k.scope.find(e.Parts); err == nil && c != nil {
			return f.ofColumn(c.from)
		}
		return cmp.Or(f.k.b.domains[e], f.variable(e).Domain)
	case *sql.Param:
		return f.variable(e).Domain
	case *sql.Collate:
		return f.of(e.Arg)
	case *sql.Coalesce:
		return f.common(e.Args)
	case *sql.MinMax:
		return f.common(e.Args)
	case *sql.NullIf:
		return f.unlessDomain(f.of(e.Left))
	case *sql.Case:
		results := []sql.Expr{e.Else}
		for _, w := range e.Whens {
			results = append(results, w.Result)
		}
		return f.common(results)
	case *sql.FuncCall:
		if e.Over != nil && len(e.Name) == 1 && slices.Contains(neighbourFuncs, e.Name[0]) && len(e.Args) > 0 && len(e.Args) < 3 {
			return f.of(e.Args[0])
		}
		return cmp.Or(f.k.b.domains[e], f.ofAggregate(e))
	case *sql.ArrayExpr:
		if len(e.Elems) > 0 {
			return catalog.DomainArray(f.common(e.Elems))
		}
	case *sql.Subscript:
		return f.ofSubscript(e)
	case *sql.Op:
		return f.ofConcatenation(e)
	case *sql.Field, *sql.Subquery:
		return f.k.b.domains[e]
	}
	return 0
}

// neighbourFuncs are the window functions that return their argument's value in another row.
var neighbourFuncs = []string{"lag", "lead", "first_value", "last_value", "nth_value"}

// variable returns the routine's variable that an expression names, or the zero value.
func (f domainFinder) variable(e sql.Expr) builtin.Variable {
	var name sql.Name
	switch e := e.(type) {
	case *sql.Param:
		name = sql.Name{"$" + strconv.Itoa(e.N)}
	case *sql.ColumnRef:
		name = e.Parts
	}
	if vars, ok := f.k.b.names.(parameterNames); ok && len(name) > 0 {
		if v, err := vars.Variable(name); v != nil && err == nil {
			return *v
		}
	}
	return builtin.Variable{}
}

// noteColumn records what the block's scope does not tell of a reference: the columns of a whole row, and the declared type of
// that or of a column of an enclosing query.
func (f domainFinder) noteColumn(e *sql.ColumnRef, c *scopeCol) {
	b := f.k.b
	if _, outer := c.expr.(*ir.Outer); outer || c.row != nil {
		f.note(e, f.ofColumn(c.from))
	}
	if len(c.row) == 0 || c.row[0].from.Type.OID == 0 || !b.env.Catalog.HasDomains() { // a variable's fields have no source
		return
	}
	if b.wholeRows == nil {
		b.wholeRows = map[*sql.ColumnRef][]scopeCol{}
	}
	b.wholeRows[e] = c.row
}

// typeOf binds pg_typeof of an expression that has a declared type. It returns nil for any other call.
func (f domainFinder) typeOf(function string, args []sql.Expr) (ir.Expr, error) {
	if function != "pg_typeof" || len(args) != 1 {
		return nil, nil
	}
	declared := f.of(args[0])
	if declared == 0 {
		return nil, nil
	}
	f.k.b.asksForTypes()
	element := catalog.DomainElement(declared)
	if rel, ok := f.k.b.env.Catalog.ByOID(cmp.Or(element, declared)); ok {
		if declared = rel.RowType; declared == 0 {
			return nil, types.Errorf("0A000", "the row type of %q is not supported", rel.Name).WithHint("Use tableoid::regclass.")
		}
	}
	if element != 0 {
		declared = catalog.DomainArray(declared)
	}
	return &ir.Const{Value: types.Int(int64(declared)), Typ: types.T(types.RegtypeOID)}, nil
}

// common returns the declared type that all expressions have, or 0. An untyped or missing one reduces a domain to its base type.
func (f domainFinder) common(list []sql.Expr) (declared types.OID) {
	untyped := false
	for _, e := range list {
		if e == nil || isUntyped(e) {
			untyped = true
			continue
		}
		own := f.of(e)
		if own == 0 || declared != 0 && own != declared {
			return 0
		}
		declared = own
	}
	if untyped {
		return f.unlessDomain(declared)
	}
	return declared
}

// unlessDomain returns a declared type that is a row type or an array, and 0 for a domain.
func (f domainFinder) unlessDomain(declared types.OID) types.OID {
	if declared == 0 {
		return 0
	}
	if _, ok := f.k.b.env.Catalog.DomainByOID(declared); ok {
		return 0
	}
	return declared
}

func isUntyped(e sql.Expr) bool {
	lit, ok := e.(*sql.Literal)
	return ok && (lit.Kind == 's' || lit.Kind == 'n')
}

// ofValues returns the domain that a column of VALUES has in all lists, or 0.
func (f domainFinder) ofValues(lists [][]sql.Expr, column int) (domain types.OID) {
	for _, list := range lists {
		if column >= len(list) || slices.ContainsFunc(list[:column+1], isStar) {
			return 0
		}
		own := f.of(list[column])
		if own == 0 || domain != 0 && own != domain {
			return 0
		}
		domain = own
	}
	return domain
}

// note records the domain of a call or a subquery, which may be 0.
func (f domainFinder) note(e sql.Expr, domain types.OID) {
	if domain == 0 {
		return
	}
	if f.k.b.domains == nil {
		f.k.b.domains = map[sql.Expr]types.OID{}
	}
	f.k.b.domains[e] = domain
}

func (f domainFinder) ofColumn(c ir.Col) types.OID {
	if c.Table == 0 || c.Domain != 0 {
		return c.Domain
	}
	rel, ok := f.k.b.env.Catalog.ByOID(c.Table)
	if !ok || c.Num <= 0 || int(c.Num) > len(rel.Columns) {
		return 0
	}
	return rel.Columns[c.Num-1].Domain
}

// ResultDomain returns the declared type of a query's result column. The arguments are the fields of ir.Col.
func ResultDomain(table types.OID, num int16, domain types.OID, env Env) types.OID {
	c := ir.Col{Table: table, Num: num, Domain: domain}
	return domainFinder{newBinder(env).topBlock()}.ofColumn(c)
}
