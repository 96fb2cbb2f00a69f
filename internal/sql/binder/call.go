package binder

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// bareName gives the name to look up among the built-in functions; ok is false for a
// schema that has none.
func bareName(name sql.Name) (bare string, ok bool) {
	switch len(name) {
	case 1:
		return name[0], true
	case 2:
		return name[1], name[0] == "pg_catalog" || name[0] == "public" || name[0] == "information_schema"
	}
	return "", false
}

func noFunction(name sql.Name, args []ir.Expr) error {
	text := name.String() + "("
	for i, x := range args {
		if i > 0 {
			text += ", "
		}
		text += x.Type().OID.Name()
	}
	hint := "No function matches the given name and argument types. You might need to add explicit type casts."
	if len(name) == 2 && name[0] == "helios" {
		hint += " To run a procedure, such as helios.train, use CALL."
	}
	return types.Errorf("42883", "function %s) does not exist", text).WithHint("%s", hint)
}

// aggregateClause names a part of a call that only an aggregate may have, or returns "".
func aggregateClause(f *sql.FuncCall) string {
	switch {
	case f.Star:
		return "(*)"
	case f.Distinct:
		return "DISTINCT"
	case len(f.OrderBy) > 0:
		return "ORDER BY"
	case f.Filter != nil:
		return "FILTER"
	}
	return ""
}

// funcCall binds a call of a function, aggregate or window function.
func (k *block) funcCall(f *sql.FuncCall) (ir.Expr, error) {
	if f.Over != nil {
		return k.windowCall(f)
	}
	if k.b.env.Checked && len(f.Args) == 1 && slices.Equal(f.Name, storedMarker) {
		defer k.b.ofCatalog()()
		return k.expr(f.Args[0])
	}
	if (aggregateBinder{k}).meant(f) {
		return k.addAggregate(f)
	}
	if x, err := routineCall(k, f); x != nil || err != nil {
		return x, err
	}
	name, system := k.b.builtinName(f.Name)
	switch {
	case system && isAggregate(name) && (f.Within || len(f.Args) > 0 || !isWindowFunction(name)):
		return k.addAggregate(f)
	case system && isWindowFunction(name):
		return nil, types.Errorf("42809", "window function %s requires an OVER clause", name)
	case system:
		if err := builtin.Absent("function", name); err != nil {
			return nil, err
		}
	}
	if f.Within {
		return nil, k.notOrderedSet(f)
	}
	if what := aggregateClause(f); what != "" {
		return nil, types.Errorf("42809", "%s specified, but %s is not an aggregate function", what, f.Name)
	}
	saved := k.setOK
	k.setOK = saved && k.clause != clauseFrom
	args, err := k.exprs(f.Args)
	k.setOK = saved
	if err != nil {
		return nil, err
	}
	if f.ArgNames == nil {
		args = slices.DeleteFunc(args, isVoidParam)
	}
	if x, err := k.extraCall(f.Name, args); x != nil || err != nil {
		return x, err
	}
	if !system {
		return nil, noFunction(f.Name, args)
	}
	if x, err := (domainFinder{k}).typeOf(name, f.Args); x != nil || err != nil {
		return x, err
	}
	padder{k}.arguments(name, args)
	call, err := builtin.ResolveCall(name, ir.TypeOIDs(args), builtin.Notation{Names: f.ArgNames, Variadic: f.Variadic})
	if err != nil {
		if x := attributeCall(collator{k}, f.Name, args); x != nil {
			k.b.env.Meanings.tracing().field(f, f.Args[0], f.Name[0], args[0], rowFields(args[0]))
			return x, nil
		}
		return nil, err
	}
	if call.Func != nil {
		k.b.env.Meanings.resolve(f, call, args)
		if err := (domainFinder{k}).passToBuiltin(f, call, args); err != nil {
			return nil, err
		}
	}
	if x, err := (collator{k}).builtinCall(call, args); x != nil || err != nil {
		return x, err
	}
	return k.resolved(call, args)
}

// builtinCall binds a call whose result depends on a collation, and returns nil for any other.
func (c collator) builtinCall(call *builtin.Call, args []ir.Expr) (ir.Expr, error) {
	if x, err := c.citextKeyCall(call.Func, args); x != nil || err != nil {
		return x, err
	}
	if x, err := c.caseCall(call.Func, args); x != nil || err != nil {
		return x, err
	}
	if x, err := c.caselessCall(call, args); x != nil || err != nil {
		return x, err
	}
	if x, err := c.matchCall(call, args); x != nil || err != nil {
		return x, err
	}
	return c.call(call, args)
}

// isVoidParam tells a parameter that was declared as void. It is no argument: JDBC sends
// the output parameters of a call so, and PostgreSQL leaves them out, too.
func isVoidParam(x ir.Expr) bool {
	p, ok := x.(*ir.Param)
	return ok && p.Typ.OID == types.VoidOID
}

func isAggregate(name string) bool {
	return slices.ContainsFunc(builtin.FuncsByName(name), func(f *builtin.Func) bool { return f.Kind == 'a' })
}

// callNamed calls a built-in function that the binder itself needs.
func (k *block) callNamed(name string, args ...ir.Expr) (ir.Expr, error) {
	call, err := builtin.Resolve(name, ir.TypeOIDs(args))
	if err != nil {
		return nil, err
	}
	return k.resolved(call, args)
}

// resolved makes the expression of a resolved call: arguments cast, ordered, packed
// and completed by defaults.
func (k *block) resolved(call *builtin.Call, args []ir.Expr) (ir.Expr, error) {
	if call.CastTo != 0 {
		return k.explicit(args[0], types.T(call.CastTo))
	}
	out, err := k.callArgs(call, args)
	if err != nil {
		return nil, err
	}
	typ := keepingLength(call.Func, out, types.T(call.Ret))
	if call.Func.RetType != nil {
		typ = call.Func.RetType(ir.TypesOf(out))
	}
	return k.finishCall(&ir.Call{Fn: call.Func, Args: out, Typ: typ, Variadic: call.Variadic})
}

func (k *block) callArgs(call *builtin.Call, args []ir.Expr) ([]ir.Expr, error) {
	cast := make([]ir.Expr, len(args))
	for i, x := range args {
		var err error
		if cast[i], err = k.implicit(x, types.T(call.Args[i])); err != nil {
			return nil, err
		}
	}
	fn := call.Func
	firstDefault := len(fn.Args) - len(call.Defaults)
	if call.Order != nil {
		out := make([]ir.Expr, len(fn.Args))
		for i, at := range call.Order {
			if at >= 0 {
				out[i] = cast[at]
			} else {
				out[i] = &ir.Const{Value: call.Defaults[i-firstDefault], Typ: types.T(fn.Args[i])}
			}
		}
		return out, nil
	}
	if call.Pack >= 0 {
		elems := slices.Clone(cast[call.Pack:])
		array := &ir.ArrayExpr{Elems: elems, Typ: types.T(types.ArrayOf(call.PackElem))}
		cast = append(cast[:call.Pack:call.Pack], array)
	}
	for i, v := range call.Defaults {
		cast = append(cast, &ir.Const{Value: v, Typ: types.T(fn.Args[firstDefault+i])})
	}
	return cast, nil
}

// finishCall notes what the call is and puts a set-returning one where it belongs.
func (k *block) finishCall(c *ir.Call) (ir.Expr, error) {
	k.b.noteCall(c.Fn)
	k.b.ofServer = k.b.ofServer || c.Fn.OfServer()
	if c.Fn.ReadsDefinitions() {
		k.b.env.Catalog.DependOnAll()
	}
	if c.Fn.Name == "pg_collation_for" && c.Fn.Routine == nil {
		return collator{k}.collationFor(c), nil
	}
	inFrom := k.clause == clauseFrom && k.setOK
	if c.Fn.Name == "hstore" && c.Fn.Routine == nil {
		if row, ok := c.Args[0].(*ir.Row); ok { // a null row has its keys too
			c.Args[0] = &ir.Row{Fields: row.Fields, Names: row.Names, Typ: row.Typ, Named: row.Named}
		}
	}
	if len(c.Args) > 1 && c.Fn.Routine == nil && types.IsRow(c.Typ.OID) {
		fields := rowFields(c.Args[0])
		switch fn, ok := builtin.PopulateOf(c.Fn, fieldTypes(fields), inFrom); {
		case !ok, inFrom && len(fields) == 0: // the column definition list has the fields
		case len(fields) == 0:
			return nil, types.Errorf("0A000", "could not determine row type for result of %s", c.Fn.Name).
				WithHint("Provide a non-null record argument, or call the function in the FROM clause using a column definition list.")
		default:
			c.Fn = fn
			finder := domainFinder{k}
			checked, err := finder.checkedFields(c, finder.withFieldDomains(fields, c.Args[0]), true)
			if err != nil {
				return nil, err
			}
			c = checked.(*ir.Call)
		}
	}
	if !c.Fn.SRF || inFrom {
		return c, nil
	}
	return k.addSet(c)
}

// extraCall finds a function of the engine: by its qualified name, or bare in a schema
// of the search path.
func (k *block) extraCall(name sql.Name, args []ir.Expr) (ir.Expr, error) {
	var near *builtin.Func
	joined := joinName(name)
	for _, fn := range k.b.env.Functions {
		if fn.Name != joined && !(len(name) == 1 && k.b.onPath(fn.Name, name[0])) {
			continue
		}
		near = fn
		if len(args) > len(fn.Args) || len(args) < len(fn.Args)-len(fn.Defaults) {
			continue
		}
		out := make([]ir.Expr, 0, len(fn.Args))
		for i, x := range args {
			y, err := k.implicit(x, types.T(fn.Args[i]))
			if err != nil {
				break
			}
			out = append(out, y)
		}
		if len(out) < len(args) {
			continue
		}
		first := len(fn.Args) - len(fn.Defaults)
		for i := len(args); i < len(fn.Args); i++ {
			out = append(out, &ir.Const{Value: fn.Defaults[i-first], Typ: types.T(fn.Args[i])})
		}
		return k.finishCall(&ir.Call{Fn: fn, Args: out, Typ: types.T(fn.Ret)})
	}
	if near != nil {
		return nil, noFunction(name, args)
	}
	return nil, nil
}

func joinName(name sql.Name) string {
	out := ""
	for i, p := range name {
		if i > 0 {
			out += "."
		}
		out += p
	}
	return out
}

// storedMarker encloses an expression of the catalog that a router quotes in a fragment. Unlike the rest
// of the fragment, it compares by its collations.
var storedMarker = sql.Name{"helios", "stored"}

// onPath tells whether a qualified function name is the bare one in a schema that the
// search path has.
func (b *binder) onPath(qualified, bare string) bool {
	schema, ok := strings.CutSuffix(qualified, bare)
	return ok && strings.HasSuffix(schema, ".") && slices.Contains(b.env.SearchPath, schema[:len(schema)-1])
}

// OutColumns are the columns of a function that returns rows; nil for one value.
func OutColumns(c *ir.Call) []ir.Col {
	if r := ir.RoutineOf(c.Fn); r != nil && len(r.Columns) > 0 && len(c.Fn.Columns) > 0 { // with their modifiers
		cols := make([]ir.Col, len(r.Columns))
		for i, column := range r.Columns {
			cols[i] = ir.Col{Name: column.Name, Type: column.Type, Domain: column.Domain}
		}
		for i, domain := range r.OutputDomains {
			cols[i].Domain = domain
		}
		return cols
	}
	if len(c.Fn.Columns) < 2 && (len(c.Fn.Columns) == 0 || !types.IsRow(c.Typ.OID)) {
		return nil
	}
	cols := make([]ir.Col, len(c.Fn.Columns))
	for i, o := range c.Fn.Columns {
		cols[i] = ir.Col{Name: o.Name, Type: types.T(concrete(o.Type, c.Args))}
	}
	return cols
}

// concrete settles a polymorphic output column by the call's arguments.
func concrete(oid types.OID, args []ir.Expr) types.OID {
	switch oid {
	case types.AnyElementOID, types.AnyNonArrayOID, types.AnyCompatibleOID:
		for _, a := range args {
			if elem := types.ElemOf(a.Type().OID); elem != 0 {
				return elem
			}
		}
		if len(args) > 0 {
			return args[0].Type().OID
		}
	case types.AnyArrayOID, types.AnyCompatibleArrayOID:
		for _, a := range args {
			if types.IsArray(a.Type().OID) {
				return a.Type().OID
			}
		}
	}
	return oid
}

// operator binds an infix operator.
func (k *block) operator(name, schema string, l, r ir.Expr) (ir.Expr, error) {
	if name == "!=" {
		name = "<>"
	}
	l = padder{k}.subject(name, l, r)
	op, call, err := k.b.resolveOperator(name, schema, l.Type().OID, r.Type().OID)
	if err != nil {
		return nil, err
	}
	return k.operatorCall(name, op, call, []ir.Expr{l, r})
}

func (k *block) prefixOperator(name, schema string, arg ir.Expr) (ir.Expr, error) {
	op, call, err := k.b.resolveOperator(name, schema, 0, arg.Type().OID)
	if err != nil {
		return nil, err
	}
	return k.operatorCall(name, op, call, []ir.Expr{arg})
}

func (k *block) operatorCall(name string, op *builtin.Operator, call *builtin.Call, args []ir.Expr) (ir.Expr, error) {
	if op.Left == types.RecordOID {
		if err := matchRows(k, args); err != nil {
			return nil, err
		}
	}
	for i := range args {
		var err error
		if args[i], err = k.implicit(args[i], types.T(call.Args[i])); err != nil {
			return nil, err
		}
	}
	if len(args) == 2 {
		if match, own, err := (collator{k}).matchOperands(name, args[0], args[1]); err != nil {
			return nil, err
		} else if own != nil {
			return k.operator(match, "", own[0], own[1])
		}
		if keys, err := (collator{k}).operands(name, args[0], args[1]); err != nil {
			return nil, err
		} else if keys != nil && !types.IsRow(op.Left) {
			return k.operator(name, "", keys[0], keys[1])
		} else if keys != nil {
			args = keys
		}
	}
	k.b.noteCall(op.Fn)
	typ := keepingLength(op.Fn, args, types.T(call.Ret))
	if op.Fn.RetType != nil {
		typ = op.Fn.RetType(ir.TypesOf(args))
	}
	if call.Func.Name == "populate_record" { // needs the fields of its row
		return k.finishCall(&ir.Call{Fn: call.Func, Args: args, Typ: typ})
	}
	if comparesSizes(name, op.Left) {
		name = ""
	}
	return &ir.Call{Fn: call.Func, Op: name, Args: args, Typ: typ}, nil
}

// comparesSizes reports whether an operator is a comparison of geometric values. Those compare areas or
// lengths within a tolerance, so plans must not take them for the equality or the order of keys.
func comparesSizes(op string, operand types.OID) bool {
	return types.IsGeometric(operand) && slices.Contains([]string{"=", "<>", "<", "<=", ">", ">="}, op)
}

// checkQuantified refuses ANY, ALL and IN with such an operator.
func checkQuantified(op string, operand types.OID) error {
	if !comparesSizes(op, operand) {
		return nil
	}
	return types.Errorf("0A000", "operator %s of type %s is not supported with ANY, ALL or IN", op, operand.Name()).WithHint("Use EXISTS.")
}

// arrayOperator binds left op ANY/ALL (array).
func (k *block) arrayOperator(name, schema string, all bool, left, array ir.Expr) (ir.Expr, error) {
	if name == "!=" {
		name = "<>"
	}
	elem := types.ElemOf(array.Type().OID)
	switch {
	case array.Type().OID == types.UnknownOID:
		elem = types.UnknownOID
	case elem == 0:
		return nil, types.Errorf("42809", "op ANY/ALL (array) requires array on right side")
	}
	_, call, err := k.b.resolveOperator(name, schema, left.Type().OID, elem)
	if err != nil {
		return nil, err
	}
	if call.Ret != types.BoolOID {
		return nil, types.Errorf("42809", "op ANY/ALL (array) requires operator to yield boolean")
	}
	if err := checkQuantified(name, call.Args[0]); err != nil {
		return nil, err
	}
	if row := max(left.Type().OID, elem); call.Args[0] == types.RecordOID && types.IsComposite(row) {
		call = &builtin.Call{Func: call.Func, Args: []types.OID{row, row}}
	}
	if left, err = k.implicit(left, types.T(call.Args[0])); err != nil {
		return nil, err
	}
	if call.Args[1] != elem {
		if array, err = k.implicit(array, types.T(types.ArrayOf(call.Args[1]))); err != nil {
			return nil, err
		}
	}
	if match, own, err := (collator{k}).matchOperands(name, left, array); err != nil {
		return nil, err
	} else if own != nil {
		return k.arrayOperator(match, "", all, own[0], own[1])
	}
	if keys, err := (collator{k}).orderKeys(name, left, array, true); err != nil {
		return nil, err
	} else if keys != nil {
		return k.arrayOperator(name, "", all, keys[0], keys[1])
	}
	if !types.IsRow(elem) {
		if keys, err := (collator{k}).operands(name, left, array); err != nil {
			return nil, err
		} else if keys != nil {
			return k.arrayOperator(name, "", all, keys[0], keys[1])
		}
	}
	return &ir.AnyAll{Op: name, Fn: call.Func, All: all, Left: left, Array: array}, nil
}

// resolveAggregate finds the aggregate of a call and casts its arguments.
func (k *block) resolveAggregate(f *sql.FuncCall, args []ir.Expr) (*builtin.Aggregate, []ir.Expr, types.Type, error) {
	if agg, args, err := (aggregateBinder{k}).resolve(f, args); err != nil {
		return nil, nil, types.Type{}, err
	} else if agg != nil {
		return agg, args, types.T(agg.Ret), nil
	}
	name, ok := k.b.builtinName(f.Name)
	if !ok || !isAggregate(name) {
		return nil, nil, types.Type{}, types.Errorf("42809", "%s is not a window function nor an aggregate function", f.Name)
	}
	call, err := builtin.ResolveCall(name, ir.TypeOIDs(args), builtin.Notation{Names: f.ArgNames, Variadic: f.Variadic, Star: f.Star})
	if err != nil {
		return nil, nil, types.Type{}, err
	}
	if err := k.b.checkOverload(f, call.Func, args); err != nil {
		return nil, nil, types.Type{}, err
	}
	k.b.env.Meanings.call(f, call.Func)
	agg := builtin.AggregateOf(call.Func.OID)
	if agg == nil {
		return nil, nil, types.Type{}, types.Errorf("0A000", "aggregate %s is not supported", name)
	}
	if args, err = k.callArgs(call, args); err != nil {
		return nil, nil, types.Type{}, err
	}
	typ := types.T(call.Ret)
	if call.Func.RetType != nil {
		typ = call.Func.RetType(ir.TypesOf(args))
	}
	return agg, args, typ, nil
}

// aggregateName identifies the aggregate's function.
func aggregateName(a *ir.AggCall) string { return a.Agg.Name + "#" + strconv.Itoa(int(a.Agg.OID)) }

// currentValue binds CURRENT_DATE and its like to the functions behind them.
func (k *block) currentValue(e *sql.CurrentValue) (ir.Expr, error) {
	now := func(oid types.OID) (ir.Expr, error) {
		x, err := k.callNamed("now")
		if err != nil || oid == types.TimestampTZOID && e.Precision < 0 {
			return x, err
		}
		return k.explicit(x, types.Type{OID: oid, Mod: int32(e.Precision)})
	}
	switch e.Name {
	case "current_date":
		x, err := k.callNamed("now")
		if err != nil {
			return nil, err
		}
		return k.explicit(x, types.T(types.DateOID))
	case "current_timestamp":
		return now(types.TimestampTZOID)
	case "localtimestamp":
		return now(types.TimestampOID)
	case "current_time":
		return now(types.TimeTZOID)
	case "localtime":
		return now(types.TimeOID)
	case "current_catalog":
		return k.callNamed("current_database")
	case "current_role", "user":
		return k.callNamed("current_user")
	}
	return k.callNamed(e.Name)
}
