package binder

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// overloadsOf returns the users' routines that a name can mean.
func overloadsOf(b *binder, name sql.Name) []*catalog.Function {
	if own := queryFunctions()[name[len(name)-1]]; own != nil && b.env.Catalog != nil && (len(name) == 1 || name[0] == "pg_catalog") {
		return own
	}
	if b.env.Catalog == nil || len(name) == 1 && (b.env.Kept || b.env.Checked && len(b.inlining) == 0) { // stored texts and fragments qualify them
		return nil
	}
	return b.env.Catalog.Overloads(b.env.SearchPath, name)
}

// describeFunc presents a routine to overload resolution.
func describeFunc(f *catalog.Function) *builtin.Func {
	fn := &builtin.Func{
		OID: f.OID, Name: f.Name, Ret: f.Result.Type.OID, Strict: f.Strict, Volatility: f.Volatility, SRF: f.SetOf, Kind: 'f',
		Routine: &catalog.Routine{Function: f},
	}
	if f.Aggregate != nil {
		fn.Kind = 'a'
	}
	for _, p := range f.Passed() {
		fn.Args, fn.ArgNames = append(fn.Args, p.Type.OID), append(fn.ArgNames, p.Name)
		fn.Variadic = p.Mode == catalog.ModeVariadic
		if p.Default != "" {
			fn.Defaults = append(fn.Defaults, types.Null)
		}
	}
	return fn
}

// candidates lists the overloads of a call in the order of precedence. PostgreSQL's own functions
// hide the users', which hide those of extensions.
func candidates(k *block, name sql.Name, routines []*catalog.Function, args []ir.Expr) []*builtin.Func {
	var own, users, members []*builtin.Func
	// Every row type is a record to overload resolution, so those of the right fields go first.
	routines = slices.Clone(routines)
	slices.SortStableFunc(routines, func(a, b *catalog.Function) int {
		return rowsMatched(k.b.env.Catalog, b, args) - rowsMatched(k.b.env.Catalog, a, args)
	})
	for _, f := range routines {
		users = append(users, describeFunc(f))
	}
	if bare, system := k.b.builtinName(name); system {
		for _, fn := range builtin.FuncsByName(bare) {
			switch {
			case !fn.Supported():
			case builtin.IsLater(bare) && len(routines) > 0: // the user's keeps its calls; funcCall tries this one next
			case len(routines) > 0 && yieldsToUsers(k.b.env.Catalog, fn):
			case extension.Of(fn.OID) != "":
				members = append(members, fn)
			case len(name) == 1, name[0] == "pg_catalog":
				own = append(own, fn)
			}
		}
	}
	return slices.Concat(own, users, members)
}

// yieldsToUsers reports whether fn belongs to fuzzystrmatch, and that is not installed. Stored calls of users' functions
// with its names are older than the extension.
func yieldsToUsers(cat *catalog.Catalog, fn *builtin.Func) bool {
	const name = "fuzzystrmatch"
	_, installed := cat.Extension(name)
	return !installed && extension.Of(fn.OID) == name
}

// rowsMatched counts the arguments that have the field names of their parameter's row type.
func rowsMatched(cat *catalog.Catalog, f *catalog.Function, args []ir.Expr) (n int) {
	for i, p := range f.Passed() {
		if p.Row != 0 && i < len(args) &&
			slices.EqualFunc(cat.RowColumns(p.TypeRef), rowFields(args[i]), func(a catalog.Column, b ir.Col) bool { return a.Name == b.Name }) {
			n++
		}
	}
	return n
}

// routineCall binds a call of a user's function. It returns nil if the name and the arguments
// mean no such function.
func routineCall(k *block, f *sql.FuncCall) (ir.Expr, error) {
	routines := overloadsOf(k.b, f.Name)
	if len(routines) == 0 || f.Star || f.Distinct || f.Within || f.Filter != nil || len(f.OrderBy) > 0 {
		return nil, nil
	}
	call, err := bindRoutine(k, f, routines, false)
	if call == nil || err != nil {
		return nil, err
	}
	domainFinder{k}.note(f, ir.RoutineOf(call.Fn).Returns.Declared())
	if x := inlineValue(k, domainFinder{k}.withoutNeedlessChecks(call, f)); x != nil {
		return x, nil
	}
	if r := ir.RoutineOf(call.Fn); k.clause == clauseFrom && k.setOK && r.Columns != nil {
		call.Fn.SRF, call.Fn.Strict, r.Spread = true, false, true // the interpreter returns a row of NULLs
	}
	return k.finishCall(call)
}

// bindRoutine resolves a call among routines and binds its arguments; nil if a built-in function wins.
func bindRoutine(k *block, f *sql.FuncCall, routines []*catalog.Function, procedure bool) (*ir.Call, error) {
	if !k.b.env.Kept {
		if err := k.b.mayLookIn(f.Name); err != nil {
			return nil, err
		}
	}
	saved, sets := k.setOK, len(k.sets)
	k.setOK = saved && k.clause != clauseFrom
	routines, written, pinned := withoutPins(f, routines)
	args, err := k.exprs(written)
	if k.setOK = saved; err != nil {
		return nil, err
	}
	if f.ArgNames == nil {
		args = slices.DeleteFunc(args, isVoidParam)
	}
	how := builtin.Notation{Names: f.ArgNames, Variadic: f.Variadic}
	call, err := builtin.ResolveAmong(candidates(k, f.Name, routines, args), strings.Join(f.Name, "."), ir.TypeOIDs(args), how)
	if types.CodeOf(err) == "42883" && builtin.IsLater(f.Name.String()) && !procedure {
		k.sets = k.sets[:sets]
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	r := ir.RoutineOf(call.Func)
	if r == nil || r.Aggregate != nil && !procedure {
		k.sets = k.sets[:sets]
		return nil, nil
	}
	if err := mayCall(k.b, r.Function, procedure); err != nil {
		return nil, err
	}
	r.Pinned = pinned
	k.b.env.Meanings.resolve(f, call, args)
	var domains polymorphicDomains
	if k.b.seesDomains() {
		domains = domainFinder{k}.polymorphic(call, written, args)
		domainFinder{k}.note(f, domains.of(r.Result.Type.OID))
	}
	if err := (domainFinder{k}).checkedArguments(call, domains, args); err != nil {
		return nil, err
	}
	if args, err = routineArgs(k, call, args); err != nil {
		return nil, err
	}
	if err := instantiate(k.b.env.Catalog, call.Func, args); err != nil {
		return nil, err
	}
	domains.apply(k.b, r, written)
	r.OutputDomains = domains.ofOutputs(r)
	if err := (collator{k}).passTo(r, args); err != nil {
		return nil, err
	}
	return &ir.Call{Fn: call.Func, Args: args, Typ: types.T(r.Returns.Type.OID)}, nil
}

// mayCall checks the kind of a routine and the privilege to execute it.
func mayCall(b *binder, f *catalog.Function, procedure bool) error {
	cat := b.env.Catalog
	switch name := cat.Signature(f, b.env.SearchPath); {
	case f.Procedure && !procedure:
		return types.Errorf("42809", "%s is a procedure", name).WithHint("To call a procedure, use CALL.")
	case !f.Procedure && procedure:
		return types.Errorf("42809", "%s is not a procedure", name).WithHint("To call a function, use SELECT.")
	case f.Result.Type.OID == types.TriggerOID:
		return types.Errorf("0A000", "trigger functions can only be called as triggers")
	case b.env.Role != 0 && !b.env.Defines && !cat.May(b.env.Role, f.Access(), "X"):
		return types.Errorf("42501", "permission denied for %s %s", f.Kind(), f.Name)
	}
	return nil
}

// routineArgs puts the arguments into the order of the parameters, casts them and adds defaults.
func routineArgs(k *block, call *builtin.Call, args []ir.Expr) ([]ir.Expr, error) {
	if err := rowArguments(k, call, args); err != nil {
		return nil, err
	}
	out, err := k.callArgs(call, args)
	if err != nil {
		return nil, err
	}
	params := ir.RoutineOf(call.Func).Passed()
	for i, p := range params {
		omitted := call.Order == nil && i >= len(params)-len(call.Defaults) || call.Order != nil && call.Order[i] < 0
		if omitted {
			if out[i], err = parameterDefault(k.b, p); err != nil {
				return nil, err
			}
		}
		if rel, ok := k.b.env.Catalog.ByOID(p.Row); ok && p.Type.OID == types.ArrayOf(types.RecordOID) {
			if out[i], err = (domainFinder{k}).asCheckedRow(out[i], rel, true); err != nil {
				return nil, err
			}
		}
		out[i] = k.settle(out[i])
	}
	return out, nil
}

func parameterDefault(b *binder, p catalog.Parameter) (ir.Expr, error) {
	e, err := sql.ParseExpr(p.Default)
	if err != nil {
		return nil, err
	}
	defer b.ofCatalog()()
	k := b.topBlock()
	x, err := k.expr(e)
	if err != nil || builtin.IsPolymorphic(p.Type.OID) {
		return x, err
	}
	return k.assign(x, p.Type, "")
}

// instantiate completes the routine behind fn for the types of its arguments.
func instantiate(cat *catalog.Catalog, fn *builtin.Func, args []ir.Expr) (err error) {
	r := ir.RoutineOf(fn)
	r.Catalog, r.Contained, r.OnShards = cat, cat.SelfContained(r.Function), cat.Portable(r.Function, needsSession)
	settle := func(t catalog.TypeRef) catalog.TypeRef {
		if builtin.IsPolymorphic(t.Type.OID) && err == nil {
			t.Type.OID, err = builtin.Instantiate(t.Type.OID, ir.TypeOIDs(args), fn.Args)
		}
		return t
	}
	r.Returns = settle(r.Result)
	for _, p := range r.Params {
		t := settle(p.TypeRef)
		r.Types = append(r.Types, t)
		if p.Output() {
			name := cmp.Or(p.Name, "column"+strconv.Itoa(len(r.Columns)+1))
			r.Columns = append(r.Columns, catalog.Column{Name: name, Type: t.Type})
		}
	}
	if len(r.Columns) < 2 && !r.Procedure { // a single output is the result itself
		if outputs := r.Outputs(); len(outputs) == 1 && outputs[0].Name != "" && r.Returns.Row == 0 {
			fn.Columns = []builtin.Column{{Name: outputs[0].Name, Type: r.Returns.Type.OID}}
		}
		r.Columns = cat.RowColumns(r.Returns)
	}
	for _, c := range r.Columns {
		fn.Columns = append(fn.Columns, builtin.Column{Name: c.Name, Type: c.Type.OID})
	}
	return err
}

// withListedColumns returns a call of a function that returns record for the columns that the
// query lists.
func withListedColumns(call *ir.Call, cols []ir.Col) ir.Expr {
	fn, r := *call.Fn, *ir.RoutineOf(call.Fn)
	for _, c := range cols {
		r.Columns = append(r.Columns, catalog.Column{Name: c.Name, Type: c.Type})
	}
	fn.SRF, fn.Routine, r.Spread = true, &r, true
	return &ir.Call{Fn: &fn, Args: call.Args, Typ: call.Typ}
}

// ProcedureCall is a bound CALL of a user's procedure.
type ProcedureCall struct {
	Routine    *catalog.Routine
	Args       []ir.Expr // one for each parameter
	ParamTypes []types.OID
}

// BindCall binds CALL. It returns nil if no user's routine has the name.
func BindCall(f *sql.FuncCall, env Env) (*ProcedureCall, error) {
	b := newBinder(env)
	routines := overloadsOf(b, f.Name)
	if len(routines) == 0 {
		return nil, nil
	}
	k := b.topBlock()
	k.clause, b.queryless = "CALL arguments", "CALL argument"
	call, err := bindRoutine(k, f, routines, true)
	if call == nil || err != nil {
		return nil, errorAt(err, f.At)
	}
	out := &ProcedureCall{Routine: ir.RoutineOf(call.Fn)}
	if out.ParamTypes, err = b.paramTypes(); err != nil {
		return nil, err
	}
	out.Args, _ = ir.MapList(call.Args, b.fillParam)
	return out, nil
}

// SeesEarlierRows reports whether a node calls a volatile routine that may run statements. Those
// must see the rows that the node's statement has written so far, so it cannot work in batches.
func SeesEarlierRows(n ir.Node) (found bool) {
	ir.EachExpr(n, func(e ir.Expr) {
		found = found || ir.AnyExpr(e, func(x ir.Expr) bool {
			c, ok := x.(*ir.Call)
			return ok && ir.RoutineOf(c.Fn) != nil && c.Fn.Volatility == 'v' && !c.Fn.Routine.SelfContained()
		})
	})
	return found
}

// needsSession reports whether a built-in function of this name depends on the client's session.
func needsSession(name string) bool {
	return name == "now" || strings.HasPrefix(name, "current_") || strings.HasPrefix(name, "local") || strings.HasSuffix(name, "user") ||
		slices.ContainsFunc(builtin.FuncsByName(name), (*builtin.Func).OfSession)
}
