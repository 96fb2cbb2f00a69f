package ir

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

func (d *deparser) exprs(list []Expr, cols []sql.Expr) []sql.Expr {
	out := make([]sql.Expr, len(list))
	for i, e := range list {
		out[i] = d.expr(e, cols)
	}
	return out
}

// expr writes an expression whose columns are cols.
func (d *deparser) expr(e Expr, cols []sql.Expr) sql.Expr {
	if d.frame != nil && HasOuter(e) && !ReadsColumn(e) {
		return d.known(e)
	}
	switch e := e.(type) {
	case *Const:
		return d.constant(e)
	case *Param, *Outer, *InitValue:
		return d.known(e)
	case *Column:
		if e.Index < 0 { // see withOuterColumns
			return d.outer[-1-e.Index]
		}
		return cols[e.Index]
	case *Call:
		return d.call(e, cols)
	case *And:
		return &sql.And{Args: d.exprs(e.Args, cols), At: -1}
	case *Or:
		return &sql.Or{Args: d.exprs(e.Args, cols), At: -1}
	case *Not:
		return &sql.Not{Arg: d.expr(e.Arg, cols), At: -1}
	case *IsNull:
		return &sql.IsNull{Arg: d.expr(e.Arg, cols), Not: e.Not, At: -1}
	case *BoolTest:
		return &sql.BoolTest{Arg: d.expr(e.Arg, cols), Test: e.Test, Not: e.Not, At: -1}
	case *IsDistinct:
		return &sql.IsDistinct{Left: d.expr(e.Left, cols), Right: d.expr(e.Right, cols), Not: e.Not, At: -1}
	case *AnyAll:
		return &sql.AnyAll{Op: e.Op, All: e.All, Left: d.expr(e.Left, cols), Array: d.expr(e.Array, cols), At: -1}
	case *Cast:
		if (e.refuses() || e.names()) && !ReadsColumn(e) {
			return d.known(e)
		}
		return &sql.Cast{Arg: d.expr(e.Arg, cols), Type: d.typeName(e.Typ), At: -1}
	}
	return d.rareExpr(e, cols)
}

func (d *deparser) rareExpr(e Expr, cols []sql.Expr) sql.Expr {
	switch e := e.(type) {
	case *Case:
		c := &sql.Case{At: -1}
		for _, w := range e.Whens {
			c.Whens = append(c.Whens, sql.When{Cond: d.expr(w.Cond, cols), Result: d.expr(w.Result, cols)})
		}
		if e.Else != nil {
			c.Else = d.expr(e.Else, cols)
		}
		return c
	case *Field:
		if _, known := e.Arg.(*InitValue); known {
			return d.known(e)
		}
		return &sql.Field{Arg: d.expr(e.Arg, cols), Name: e.Name, At: -1}
	case *SubPlan:
		return d.subquery(e, cols)
	case *Once: // what is left of it can be computed again
		return d.expr(e.Arg, cols)
	case *Coalesce:
		return &sql.Coalesce{Args: d.exprs(e.Args, cols), At: -1}
	case *MinMax:
		return &sql.MinMax{Least: e.Least, Args: d.exprs(e.Args, cols), At: -1}
	case *NullIf:
		return &sql.NullIf{Left: d.expr(e.Left, cols), Right: d.expr(e.Right, cols), At: -1}
	case *ArrayExpr:
		a := &sql.ArrayExpr{Elems: d.exprs(e.Elems, cols), At: -1}
		return &sql.Cast{Arg: a, Type: d.typeName(types.T(e.Typ.OID)), At: -1}
	case *Row:
		return &sql.RowExpr{Fields: d.exprs(e.Fields, cols), Explicit: true, At: -1}
	case *Subscript:
		x := d.expr(e.Arg, cols)
		for i, s := range e.Index {
			sub := &sql.Subscript{Arg: x, Slice: s.Slice, Chained: i > 0, At: -1}
			if s.Low != nil {
				sub.Low = d.expr(s.Low, cols)
			}
			if s.High != nil {
				sub.High = d.expr(s.High, cols)
			}
			x = sub
		}
		return x
	}
	d.fail("this expression")
	return &sql.Literal{Kind: 'n', At: -1}
}

// known writes what has its value before a row is read, and is sent along.
func (d *deparser) known(e Expr) sql.Expr {
	if d.frame != nil && HasOuter(e) {
		return d.frame.column(e)
	}
	return &sql.Cast{Arg: &sql.Param{N: d.number(e), At: -1}, Type: d.typeName(types.T(e.Type().OID)), At: -1}
}

// number gives the parameter number of a value that is sent along.
func (d *deparser) number(e Expr) int {
	key := Key(e)
	if n, ok := d.numbers[key]; ok {
		return n
	}
	d.args = append(d.args, e)
	d.numbers[key] = len(d.args)
	return len(d.args)
}

func (d *deparser) call(e *Call, cols []sql.Expr) sql.Expr {
	if (e.Fn.Volatility == 's' || e.Fn.Routine != nil) && !ReadsColumn(e) && !HasSubPlan(e) {
		// now(), current_user: of the session, and the same on every shard.
		return d.known(e)
	}
	e = withConfig(e)
	args := d.exprs(e.Args, cols)
	switch {
	case e.Op != "" && len(args) == 1:
		return &sql.Op{Name: e.Op, Right: args[0], At: -1}
	case e.Op != "":
		return &sql.Op{Name: e.Op, Left: args[0], Right: args[1], At: -1}
	}
	f := &sql.FuncCall{Name: sql.Name(strings.Split(e.Fn.Name, ".")), Args: args, Variadic: e.Variadic, At: -1}
	if r := RoutineOf(e.Fn); r != nil {
		if f.Name = (sql.Name{r.Schema, r.Name}); r.Pinned {
			PinPolymorphic(f, r.Function)
		}
	}
	if n := len(e.Fn.Args); e.Fn.Variadic && n == len(args) && e.Fn.Args[n-1] != types.AnyOID {
		f.Variadic = true
	}
	return f
}

// constant writes a value so that it has its type wherever it stands.
func (d *deparser) constant(c *Const) sql.Expr {
	v := c.Value
	switch {
	case v.IsNull():
		return &sql.Cast{Arg: &sql.Literal{Kind: 'n', At: -1}, Type: d.typeName(types.T(c.Typ.OID)), At: -1}
	case c.Typ.OID == types.BoolOID:
		return &sql.Literal{Kind: 'b', Text: strconv.FormatBool(v.AsBool()), At: -1}
	case c.Typ.OID == types.Int4OID && v.AsInt() >= 0 && v.AsInt() <= math.MaxInt32:
		return &sql.Literal{Kind: 'i', Text: strconv.FormatInt(v.AsInt(), 10), At: -1}
	case c.Typ.OID == types.RecordOID:
		row := &sql.RowExpr{Explicit: true, At: -1}
		for i, f := range v.AsRecord() {
			row.Fields = append(row.Fields, d.constant(&Const{f, v.RecordTypes()[i]}))
		}
		return row
	}
	text := types.ToText(types.T(c.Typ.OID), types.Relabel(c.Typ, v, d.catalog))
	return &sql.Cast{Arg: &sql.Literal{Kind: 's', Text: text, At: -1}, Type: d.typeName(types.T(c.Typ.OID)), At: -1}
}

// typeNames remembers the trees of types: they are made by the parser.
var typeNames sync.Map // types.Type → sql.TypeName

func (d *deparser) typeName(t types.Type) sql.TypeName {
	if schema, name, ok := d.catalog.UserTypeName(t.OID); ok {
		return sql.TypeName{Name: sql.Name{schema, name}, Dims: int(t.OID & 1), At: -1}
	}
	if name, ok := typeNames.Load(t); ok {
		return name.(sql.TypeName)
	}
	e, err := sql.ParseExpr("NULL::" + types.FormatType(t))
	cast, ok := e.(*sql.Cast)
	if err != nil || !ok {
		d.fail("type " + types.FormatType(t))
		return sql.TypeName{}
	}
	typeNames.Store(t, cast.Type)
	return cast.Type
}

// TypeNameOf returns a type as a cast names it. The caller may change the result.
func TypeNameOf(cat *catalog.Catalog, t types.Type) sql.TypeName {
	return sql.Clone((&deparser{catalog: cat}).typeName(t))
}

// refuses tells whether a cast refuses values that it would make shorter if it were written.
func (e *Cast) refuses() bool {
	oid := e.Typ.OID
	if elem := types.ElemOf(oid); elem != 0 {
		oid = elem
	}
	switch oid {
	case types.VarcharOID, types.BPCharOID, types.BitOID, types.VarbitOID:
		return !e.Explicit && e.Typ.Mod >= 0
	}
	return false
}

// names tells whether a cast reads or prints the name of an object, which depends on the search path.
func (e *Cast) names() bool {
	from, to := e.Arg.Type().OID, e.Typ.OID
	return IsRegType(from) && IsStringType(to) || IsStringType(from) && IsRegType(to)
}

// AssignedValue is the value of an assignment without the cast to the column's type: whoever writes
// the column casts again. A cast that depends on the search path stays.
func AssignedValue(e Expr) Expr {
	if cast, ok := e.(*Cast); ok && !cast.Explicit && !cast.names() {
		return cast.Arg
	}
	return e
}

// withConfig returns a call that depends on default_text_search_config with that configuration as
// an argument. The router then sends its session's along, which shards do not know.
func withConfig(e *Call) *Call {
	named := func(name string, args ...Expr) *Call {
		call, err := builtin.Resolve(name, TypeOIDs(args))
		if err != nil {
			return e
		}
		return &Call{Fn: call.Func, Args: args, Typ: types.T(call.Ret)}
	}
	if e.Fn.Volatility != 's' || builtin.FuncByOID(e.Fn.OID) == nil {
		return e
	}
	switch e.Fn.Name {
	case "ts_match_tt", "ts_match_tq":
		config, query := named("get_current_ts_config"), e.Args[1]
		if e.Fn.Name == "ts_match_tt" {
			query = named("plainto_tsquery", config, query)
		}
		return named("ts_match_vq", named("to_tsvector", config, e.Args[0]), query)
	case "to_tsvector", "json_to_tsvector", "jsonb_to_tsvector", "to_tsquery", "plainto_tsquery", "phraseto_tsquery", "websearch_to_tsquery", "ts_headline":
		return named(e.Fn.Name, append([]Expr{named("get_current_ts_config")}, e.Args...)...)
	}
	return e
}

// PinPolymorphic casts the arguments of polymorphic parameters to their pseudo-types.
func PinPolymorphic(f *sql.FuncCall, fn *catalog.Function) {
	for i, arg := range f.Args {
		if oid := ParameterType(fn, f, i); builtin.IsPolymorphic(oid) {
			f.Args[i] = &sql.Cast{Arg: arg, Type: sql.TypeName{Name: sql.Name{oid.Name()}, At: -1}, At: -1}
		}
	}
}

// ParameterType returns the type of the parameter that takes argument i of a call, or 0.
func ParameterType(fn *catalog.Function, f *sql.FuncCall, i int) types.OID {
	params := fn.Passed()
	if f.ArgNames != nil && f.ArgNames[i] != "" {
		i = slices.IndexFunc(params, func(p catalog.Parameter) bool { return p.Name == f.ArgNames[i] })
	}
	if i < 0 || i >= len(params) {
		return 0
	}
	return params[i].Type.OID
}
