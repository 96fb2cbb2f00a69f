package binder

import (
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Variables resolves the names that a routine's body defines. $1 is the name "$1".
type Variables interface {
	// Variable returns what a name means, or nil.
	Variable(name sql.Name) (*builtin.Variable, error)
	// Table returns a transition table, or nil: a parameter that holds an array of records, with
	// the names and types of its columns in Fields.
	Table(name string) *builtin.Variable
	// Prefers says what a name means that is both a variable and a column: "variable", "column",
	// or "" if that is an error.
	Prefers() string
}

// storedBody is implemented by Variables that know whether their statement is a text of the catalog,
// as a body in the standard's form is: see Env.Kept.
type storedBody interface{ Stored() bool }

// collatedCall is implemented by Variables that know catalog.Routine.Collation of the running call.
type collatedCall interface{ CallCollation() string }

// typedPlan is implemented by Variables that share a plan among rows of different relations with the same columns.
type typedPlan interface {
	// AsksForTypes reports that the plan depends on which relations those are.
	AsksForTypes()
}

func (b *binder) asksForTypes() {
	if plan, ok := b.env.Variables.(typedPlan); ok {
		plan.AsksForTypes()
	}
}

// names binds the variables of the routine that a statement belongs to, or the arguments of a
// function that is being inlined.
type names interface {
	// find returns the value of a name in the frame of k, or nil.
	find(k *block, name sql.Name) (ir.Expr, error)
	prefers() string
}

// parameterNames binds variables as parameters.
type parameterNames struct{ Variables }

func (p parameterNames) prefers() string { return p.Prefers() }

func (p parameterNames) find(k *block, name sql.Name) (ir.Expr, error) {
	v, err := p.Variable(name)
	if v == nil || err != nil {
		return nil, err
	}
	if v.Collation != "" {
		if _, err := FindCollation(sql.Name{v.Collation}, v.Type, k.b.env); err != nil {
			return nil, err
		}
	} else if call, ok := p.Variables.(collatedCall); ok {
		own := *v
		own.Collation, v = call.CallCollation(), &own
	}
	return variableExpr(collator{k}, v), nil
}

func variableExpr(c collator, v *builtin.Variable) ir.Expr {
	b := c.b
	if v.Collation != "" && isCollatable(v.Type) {
		return c.note(typedParam(b, v.Param, v.Type), c.named(v.Collation))
	}
	if v.Elements != nil {
		param := typedParam(b, v.Param, v.Type)
		return &ir.Call{Fn: builtin.RowConversion(v.Elements), Args: []ir.Expr{param}, Typ: param.Type()}
	}
	if !v.Row {
		return typedParam(b, v.Param, v.Type)
	}
	row := &ir.Row{Typ: v.Type, Named: true, Present: typedParam(b, v.Param, ir.BoolType)}
	for i := range v.Fields {
		row.Names, row.Fields = append(row.Names, v.Fields[i].Name), append(row.Fields, variableExpr(c, &v.Fields[i]))
	}
	return row
}

// typedParam declares parameter n. Lower ones that the statement turns out not to use count as text.
func typedParam(b *binder, n int, t types.Type) ir.Expr {
	for len(b.params) < n {
		b.params = append(b.params, types.TextOID)
	}
	b.params[n-1] = t.OID
	if hasPadding(t) {
		return &ir.Param{N: n, Typ: t}
	}
	return &ir.Param{N: n, Typ: types.T(t.OID)}
}

// columnOrVariable settles a name for which the lookup among columns returned c and err.
func columnOrVariable(k *block, name sql.Name, c *scopeCol, err error) (*scopeCol, error) {
	vars := k.b.names
	if vars == nil || c != nil && vars.prefers() == "column" {
		return c, err
	}
	x, varErr := vars.find(k, name)
	switch {
	case x == nil && c == nil && varErr != nil:
		return nil, varErr
	case x == nil, types.CodeOf(err) == "42702" && vars.prefers() != "variable":
		return c, err
	case c != nil && vars.prefers() == "":
		return nil, types.Errorf("42702", "column reference %q is ambiguous", strings.Join(name, ".")).
			WithDetail("It could refer to either a PL/pgSQL variable or a table column.")
	}
	out := &scopeCol{name: name[len(name)-1], expr: x}
	if row, ok := x.(*ir.Row); ok {
		for i, f := range row.Fields {
			out.row = append(out.row, scopeCol{name: row.Names[i], expr: f})
		}
	}
	return out, nil
}

// positional binds $n in the body of a routine.
func positional(k *block, n int) (ir.Expr, error) {
	x, err := k.b.names.find(k, sql.Name{"$" + strconv.Itoa(n)})
	if x == nil && err == nil {
		err = types.Errorf("42P02", "there is no parameter $%d", n)
	}
	return x, err
}

// transitionTable binds a trigger's transition table; the node is nil for any other name.
func transitionTable(k *block, t *sql.Table) (ir.Node, *scope, error) {
	vars, ok := k.b.names.(parameterNames)
	if !ok {
		return nil, nil, nil
	}
	v := vars.Table(t.Name[0])
	if v == nil {
		return nil, nil, nil
	}
	call := &ir.Call{Fn: builtin.TransitionRows(), Args: []ir.Expr{typedParam(k.b, v.Param, v.Type)}, Typ: types.T(types.RecordOID)}
	scan := &ir.FuncScan{Funcs: []ir.Expr{call}, Widths: []int{len(v.Fields)}, Alias: t.Name[0]}
	if t.Alias != nil {
		scan.Alias = t.Alias.Name
	}
	for _, f := range v.Fields {
		scan.Columns = append(scan.Columns, ir.Col{Name: f.Name, Type: f.Type, Collation: f.Collation})
	}
	return k.aliased(scan, tableScope(scan.Alias, nil, scan.Columns), nil, t.Alias)
}

// ResolveDeclared finds the type of a parameter, a result or a variable, which may be a domain or
// a row type. With ofColumn the name is that of a table's column.
func ResolveDeclared(t sql.TypeName, ofColumn bool, cat *catalog.Catalog, searchPath []string) (catalog.TypeRef, error) {
	t.SetOf = false
	if ofColumn {
		return columnType(t.Name, cat, searchPath)
	}
	if d := FindDomain(t, cat, searchPath); d != nil && t.Dims == 0 {
		return catalog.TypeRef{Type: d.Type, Domain: d.OID}, nil
	}
	typ, err := ResolveType(t, cat, searchPath)
	if err == nil {
		if rel, ok := cat.CompositeByOID(typ.OID); ok {
			return catalog.TypeRef{Type: typ, Row: rel.OID}, nil
		}
		return catalog.TypeRef{Type: typ}, nil
	}
	rel, relErr := cat.Resolve(searchPath, t.Name)
	if relErr != nil || rel.Kind == catalog.KindIndex || rel.Kind == catalog.KindSequence {
		return catalog.TypeRef{}, err
	}
	if t.Dims > 0 {
		return catalog.TypeRef{Type: types.T(types.ArrayOf(types.RecordOID)), Row: rel.OID}, nil
	}
	return catalog.TypeRef{Type: types.T(types.RecordOID), Row: rel.OID}, nil
}

func columnType(name sql.Name, cat *catalog.Catalog, searchPath []string) (catalog.TypeRef, error) {
	last := len(name) - 1
	if last < 1 {
		return catalog.TypeRef{}, types.Errorf("42601", "invalid type name \"%s%%TYPE\"", name)
	}
	rel, err := cat.Resolve(searchPath, name[:last])
	if err != nil {
		return catalog.TypeRef{}, err
	}
	c, ok := rel.Column(name[last])
	if !ok {
		return catalog.TypeRef{}, types.Errorf("42703", "column %q of relation %q does not exist", name[last], rel.Name)
	}
	return catalog.TypeRef{Type: c.Type, Domain: c.Domain}, nil
}
