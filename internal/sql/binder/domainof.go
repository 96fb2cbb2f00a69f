package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// domainFinder recovers the domains of values, whose types in a plan are the domains' base types.
type domainFinder struct{ k *block }

// of returns the domain of a column or a cast, or 0.
func (f domainFinder) of(e sql.Expr) types.OID {
	switch e := e.(type) {
	case *sql.Cast:
		if d := FindDomain(e.Type, f.k.b.env.Catalog, f.k.b.env.SearchPath); d != nil {
			return d.OID
		}
	case *sql.ColumnRef:
		if c, err := f.k.scope.find(e.Parts); err == nil && c != nil {
			return f.ofColumn(c.from.Table, c.from.Num)
		}
	}
	return 0
}

func (f domainFinder) ofColumn(table types.OID, num int16) types.OID {
	rel, ok := f.k.b.env.Catalog.ByOID(table)
	if !ok || num <= 0 || int(num) > len(rel.Columns) {
		return 0
	}
	if rel, err := f.k.b.withDomains(rel); err == nil {
		return rel.Columns[num-1].Domain
	}
	return 0
}

// ResultDomain returns the domain of a query's result column, or nil. table and num are its origin, if it has one.
func ResultDomain(q *sql.Select, name string, table types.OID, num int16, env Env) *catalog.Domain {
	f := domainFinder{newBinder(env).topBlock()}
	oid := f.ofColumn(table, num)
	for _, t := range q.Targets {
		if cast, ok := t.Expr.(*sql.Cast); ok && (t.Alias == name || t.Alias == "" && sql.TargetName(cast) == name) && table == 0 {
			oid = f.of(cast)
		}
	}
	d, _ := env.Catalog.DomainByOID(oid)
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
