package binder

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// fromFunction binds functions in FROM.
func (k *block) fromFunction(t *sql.FuncTable) (ir.Node, *scope, error) {
	scan := &ir.FuncScan{Ordinality: t.Ordinality}
	if t.Alias != nil {
		scan.Alias = t.Alias.Name
	}
	saved, savedClause := k.scope, k.clause
	k.scope, k.clause = &scope{}, clauseFrom
	defer func() { k.scope, k.clause = saved, savedClause }()
	funcs := spreadUnnest(t.Funcs)
	for _, f := range funcs {
		x, name, err := k.tableFunction(f)
		if err != nil {
			return nil, nil, err
		}
		cols, err := k.functionCols(x, name, t)
		if err != nil {
			return nil, nil, errorAt(err, sql.At(f.Pos()))
		}
		cols = domainFinder{k}.withFieldDomains(cols, x)
		if len(cols) == 1 && cols[0].Domain == 0 && cols[0].Type.OID == x.Type().OID {
			cols[0].Domain = domainFinder{k}.of(f)
		}
		k.b.env.Meanings.tracing().function(t, len(scan.Funcs), x, cols)
		if scan.Alias == "" {
			scan.Alias = name
		}
		if len(t.Columns) > 0 {
			x, err = domainFinder{k}.checkedList(withFields(x, cols), cols)
		} else if spreadsRows(x) != nil {
			x = spreadRows(x, cols)
		}
		if err != nil {
			return nil, nil, err
		}
		scan.Funcs = append(scan.Funcs, x)
		scan.Widths = append(scan.Widths, len(cols))
		scan.Columns = append(scan.Columns, cols...)
	}
	value := len(scan.Columns) == 1 && len(scan.Funcs) == 1 && !types.IsRow(scan.Funcs[0].Type().OID)
	scalar := value && !namesColumns(scan.Funcs[0])
	if t.Ordinality {
		scan.Columns = append(scan.Columns, ir.Col{Name: "ordinality", Type: types.T(types.Int8OID)})
	}
	sc := tableScope(scan.Alias, nil, scan.Columns)
	sc.tables[0].scalar = value && !t.Ordinality
	if oid := scan.Funcs[0].Type().OID; types.IsComposite(oid) && len(scan.Funcs) == 1 && !t.Ordinality {
		sc.tables[0].rowType = oid
	} else if oid == types.RecordOID && len(scan.Funcs) == 1 && !t.Ordinality {
		sc.tables[0].declared = domainFinder{k}.of(funcs[0])
	}
	alias := t.Alias
	if alias != nil && scalar && len(alias.Columns) == 0 && len(t.Columns) == 0 {
		// A scalar function's column is called like its alias.
		alias = &sql.Alias{Name: alias.Name, Columns: []string{alias.Name}}
	}
	return k.aliased(inlineTable(k, scan), sc, nil, alias)
}

// fromSequence reads a sequence as a table of one row.
func (k *block) fromSequence(rel *catalog.Relation, alias string, t *sql.Table) (ir.Node, *scope, error) {
	k.b.volatile = true
	number := &ir.Const{Value: types.Int(int64(rel.OID)), Typ: types.T(types.OIDOID)}
	call := &ir.Call{Fn: builtin.SequenceRow(), Args: []ir.Expr{number}, Typ: types.T(types.RecordOID)}
	cols := OutColumns(call)
	sc := tableScope(alias, nil, cols)
	if t.Alias == nil {
		sc.tables[0].schema = rel.Schema
	}
	return k.aliased(&ir.FuncScan{Funcs: []ir.Expr{call}, Widths: []int{len(cols)}, Alias: alias, Columns: cols}, sc, nil, t.Alias)
}

// spreadUnnest makes unnest(a, b) in FROM what it means: unnest(a) beside unnest(b).
func spreadUnnest(funcs []sql.Expr) []sql.Expr {
	var out []sql.Expr
	for _, f := range funcs {
		call, ok := f.(*sql.FuncCall)
		if name, system := "", false; ok {
			name, system = bareName(call.Name)
			ok = system && name == "unnest" && len(call.Args) > 1
		}
		if !ok {
			out = append(out, f)
			continue
		}
		for _, arg := range call.Args {
			out = append(out, &sql.FuncCall{Name: call.Name, Args: []sql.Expr{arg}, At: call.At})
		}
	}
	return out
}

// tableFunction binds one function of FROM and names it.
func (k *block) tableFunction(f sql.Expr) (ir.Expr, string, error) {
	k.setOK = true
	x, err := k.exprAllowingSet(f)
	k.setOK = false
	if err != nil {
		return nil, "", err
	}
	return x, sql.TargetName(f), nil
}

// functionCols are the columns that a function in FROM gives.
func (k *block) functionCols(x ir.Expr, name string, t *sql.FuncTable) ([]ir.Col, error) {
	var listed []ir.Col
	for _, d := range t.Columns {
		typ, err := k.b.typeName(d.Type)
		if err != nil {
			return nil, err
		}
		col := ir.Col{Name: d.Name, Type: typ}
		if d.Collation != nil {
			if col.Collation, err = FindCollation(d.Collation, typ, k.b.env); err != nil {
				return nil, err
			}
		} else if domain := FindDomain(d.Type, k.b.env.Catalog, k.b.env.SearchPath); domain != nil {
			col.Collation = domain.Collation
		}
		listed = append(listed, col)
	}
	if cols := spreadsRows(x); cols != nil && listed == nil {
		return collator{k}.collated(cols, x), nil
	}
	if call, ok := x.(*ir.Call); ok && !types.IsArray(call.Typ.OID) {
		cols := OutColumns(call)
		_, populates := builtin.PopulateOf(call.Fn, nil, true)
		switch {
		case len(cols) == 0:
		case listed == nil:
			return collator{k}.collated(cols, x), nil
		case populates: // its columns are those of its first argument
			return listed, agreeing(cols, listed)
		default:
			return nil, types.Errorf("42601", "a column definition list is redundant for a function with OUT parameters").At(int(t.Columns[0].At) + 1)
		}
	}
	if listed != nil {
		if x.Type().OID != types.RecordOID {
			return nil, types.Errorf("42601", "a column definition list is only allowed for functions returning \"record\"").At(int(t.Columns[0].At) + 1)
		}
		return listed, nil
	}
	if x.Type().OID == types.RecordOID {
		return nil, types.Errorf("42601", "a column definition list is required for functions returning \"record\"")
	}
	if call, ok := x.(*ir.Call); ok && len(call.Fn.Columns) == 1 {
		name = call.Fn.Columns[0].Name
	}
	return []ir.Col{{Name: name, Type: x.Type(), Collation: collator{k}.of(x).column()}}, nil
}

// agreeing checks a column definition list against the columns of the row that is given.
func agreeing(cols, listed []ir.Col) error {
	const differ = "function return row and query-specified return row do not match"
	if len(cols) != len(listed) {
		attributes := "attributes"
		if len(cols) == 1 {
			attributes = "attribute"
		}
		return types.Errorf("42804", differ).WithDetail("Returned row contains %d %s, but query expects %d.", len(cols), attributes, len(listed))
	}
	for i, c := range cols {
		if c.Type.OID != listed[i].Type.OID {
			return types.Errorf("42804", differ).
				WithDetail("Returned type %s at ordinal position %d, but query expects %s.", c.Type, i+1, listed[i].Type)
		}
	}
	return nil
}

// withFields gives a function whose columns the query defines those columns.
func withFields(x ir.Expr, cols []ir.Col) ir.Expr {
	if call, ok := x.(*ir.Call); ok {
		if len(call.Fn.Columns) > 0 { // which are these
			return x
		}
		if call.Fn.Routine != nil {
			return withListedColumns(call, cols)
		}
		fn, ok := builtin.PopulateOf(call.Fn, fieldTypes(cols), true)
		if !ok {
			fn, ok = builtin.RecordsOf(call.Fn, fieldTypes(cols))
		}
		if ok {
			return &ir.Call{Fn: fn, Args: call.Args, Typ: call.Typ}
		}
	}
	return &ir.Call{Fn: builtin.RecordColumns(fieldTypes(cols)), Args: []ir.Expr{x}, Typ: x.Type()}
}

// spreadRows makes columns of the fields of the rows that an expression yields.
func spreadRows(x ir.Expr, cols []ir.Col) ir.Expr {
	call, ok := x.(*ir.Call)
	switch {
	case ok && call.Fn.SRF:
		return withFields(x, cols)
	case ok && len(cols) > 1: // the scan does it
		return x
	}
	return &ir.Call{Fn: builtin.RecordColumns(fieldTypes(cols)), Args: []ir.Expr{x}, Typ: x.Type()}
}

// namesColumns tells a function that declares the names of its output columns.
func namesColumns(x ir.Expr) bool {
	call, ok := x.(*ir.Call)
	return ok && len(call.Fn.Columns) > 0
}

func fieldTypes(cols []ir.Col) []builtin.Field {
	var fields []builtin.Field
	for _, c := range cols {
		fields = append(fields, builtin.Field{Name: c.Name, Type: c.Type})
	}
	return fields
}
