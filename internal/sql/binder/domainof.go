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

// of returns the domain of an expression that has been bound, or its DomainArray, or 0.
func (f domainFinder) of(e sql.Expr) types.OID {
	switch e := e.(type) {
	case *sql.Cast:
		if d := FindDomain(e.Type, f.k.b.env.Catalog, f.k.b.env.SearchPath); d != nil {
			return d.OID
		}
	case *sql.ColumnRef:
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
			return DomainArray(f.common(e.Elems))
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

// rowRelation returns the relation or composite type whose row an expression is, or nil. x is the bound expression.
func (f domainFinder) rowRelation(e sql.Expr, x ir.Expr) *catalog.Relation {
	cat := f.k.b.env.Catalog
	if cat == nil || !types.IsRow(x.Type().OID) {
		return nil
	}
	if types.IsComposite(x.Type().OID) {
		rel, _ := cat.CompositeByOID(x.Type().OID)
		return rel
	}
	if cast, ok := e.(*sql.Cast); ok {
		t, _ := ResolveDeclared(cast.Type, false, cat, f.k.b.env.SearchPath)
		rel, _ := cat.ByOID(t.Row)
		return rel
	}
	if ref, ok := e.(*sql.ColumnRef); ok {
		if c, err := f.k.scope.find(ref.Parts); c != nil && c.row == nil || err != nil { // a column
			return nil
		}
	}
	if rel, ok := cat.ByOID(f.variable(e).Table); ok {
		return rel
	}
	if ref, ok := e.(*sql.ColumnRef); ok && f.k.scope != nil {
		if t, err := f.k.scope.table(ref.Parts); t != nil && err == nil {
			return t.rel
		}
	}
	return nil
}

// noteOuter records the domain of a column if it belongs to an enclosing query, where the block's scope does not find it.
func (f domainFinder) noteOuter(e *sql.ColumnRef, c *scopeCol) {
	if _, outer := c.expr.(*ir.Outer); outer {
		f.note(e, f.ofColumn(c.from))
	}
}

// noteField records the domain of a row's field.
func (f domainFinder) noteField(e *sql.Field, row ir.Expr, field ir.Col) {
	f.note(e, field.Domain)
	if rel := f.rowRelation(e.Arg, row); rel != nil {
		if c, ok := rel.Column(e.Name); ok {
			f.note(e, c.Domain)
		}
	}
}

// declaredType returns the domain or the table's row type for which x has another type, or 0.
func (f domainFinder) declaredType(e sql.Expr, x ir.Expr) types.OID {
	if domain := f.of(e); domain != 0 || x.Type().OID != types.RecordOID {
		return domain
	}
	if rel := f.rowRelation(e, x); rel != nil {
		return rel.RowType
	}
	return 0
}

// common returns the domain that all expressions have, or 0.
func (f domainFinder) common(list []sql.Expr) types.OID {
	domain := f.of(list[0])
	if domain == 0 || slices.ContainsFunc(list[1:], func(e sql.Expr) bool { return f.of(e) != domain }) {
		return 0
	}
	return domain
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

// ResultDomain returns the domain of a query's result column, or nil. The arguments are the fields of ir.Col.
func ResultDomain(table types.OID, num int16, domain types.OID, env Env) *catalog.Domain {
	c := ir.Col{Table: table, Num: num, Domain: domain}
	d, _ := env.Catalog.DomainByOID(domainFinder{newBinder(env).topBlock()}.ofColumn(c))
	return d
}

// checkedRow lets only those values of a row type pass whose fields are allowed by their domains.
func (f domainFinder) checkedRow(row ir.Expr, rel *catalog.Relation) (ir.Expr, error) {
	built, isBuilt := row.(*ir.Row)
	if isBuilt && built.Present != nil { // NULL, or a whole row of a table
		return row, nil
	}
	var checks []ir.Expr
	var positions []int
	for i, c := range rel.Visible() {
		d, ok := f.k.b.env.Catalog.DomainByOID(c.Domain)
		if !ok {
			continue
		}
		field := fieldOf(row, i, ir.Col{Name: c.Name, Type: c.Type})
		checked, err := f.checked(field, d)
		switch {
		case err != nil:
			return nil, err
		case isBuilt:
			built.Fields[i] = checked
		case checked != field:
			checks, positions = append(checks, checked), append(positions, i)
		}
	}
	if checks == nil {
		return row, nil
	}
	if ir.IsVolatile(row) || hasSRF(row) {
		return checkedOnce(row, checks, positions), nil
	}
	// The first function is strict, so the fields of a NULL are not checked.
	present := &builtin.Func{Name: "helios.present", Kind: 'f', Volatility: 'i', Strict: true, Ret: types.BoolOID}
	present.Eval = func(*builtin.Context, []types.Value) (types.Value, error) { return types.Bool(true), nil }
	first := &builtin.Func{Name: "helios.checked_row", Kind: 'f', Volatility: 'v', Ret: row.Type().OID}
	first.Eval = func(_ *builtin.Context, args []types.Value) (types.Value, error) { return args[0], nil }
	when := ir.When{
		Cond:   &ir.Call{Fn: present, Args: []ir.Expr{row}, Typ: ir.BoolType},
		Result: &ir.Call{Fn: first, Args: slices.Insert(checks, 0, row), Typ: row.Type()},
	}
	return &ir.Case{Whens: []ir.When{when}, Else: ir.NullOf(row.Type()), Typ: row.Type()}, nil
}

// checkedOnce applies the checks of some fields to one evaluation of a row. Each is a call that tests for NULL, since
// checked refuses other rules for a volatile value.
func checkedOnce(row ir.Expr, checks []ir.Expr, positions []int) ir.Expr {
	fn := &builtin.Func{Name: "helios.checked_row", Kind: 'f', Volatility: 'v', Strict: true, Ret: row.Type().OID}
	fn.Eval = func(ctx *builtin.Context, args []types.Value) (types.Value, error) {
		fields := args[0].AsRecord()
		for i, at := range positions {
			if _, err := checks[i].(*ir.Call).Fn.Eval(ctx, fields[at:at+1]); err != nil {
				return types.Null, err
			}
		}
		return args[0], nil
	}
	return &ir.Call{Fn: fn, Args: []ir.Expr{row}, Typ: row.Type()}
}

// checkedComposite is checkedRow for a value that has just got a composite type. It returns any other unchanged.
func (f domainFinder) checkedComposite(x ir.Expr, typ types.OID) (ir.Expr, error) {
	if !types.IsComposite(typ) {
		return x, nil
	}
	if rel, ok := f.k.b.env.Catalog.CompositeByOID(typ); ok && !f.k.b.env.Checked {
		return f.checkedRow(x, rel)
	}
	return x, nil
}
