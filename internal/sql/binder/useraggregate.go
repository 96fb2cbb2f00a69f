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

// aggregateBinder binds calls of users' aggregates.
type aggregateBinder struct{ *block }

// choose resolves a call among all functions of its name. It returns nil unless a user's aggregate has the name.
func (k aggregateBinder) choose(f *sql.FuncCall, args func() ([]ir.Expr, error)) (*builtin.Call, error) {
	routines := overloadsOf(k.b, f.Name)
	if !slices.ContainsFunc(routines, func(r *catalog.Function) bool { return r.Aggregate != nil }) {
		return nil, nil
	}
	routines, _, _ = withoutPins(f, routines)
	bound, err := args()
	if err != nil {
		return nil, err
	}
	how := builtin.Notation{Names: f.ArgNames, Variadic: f.Variadic, Star: f.Star}
	return builtin.ResolveAmong(candidates(k.block, f.Name, routines, bound), strings.Join(f.Name, "."), ir.TypeOIDs(bound), how)
}

// written returns the arguments of a call without the casts that pin it to an overload.
func (k aggregateBinder) written(f *sql.FuncCall) []sql.Expr {
	_, args, _ := withoutPins(f, overloadsOf(k.b, f.Name))
	return args
}

// meant reports whether a call is that of an aggregate, and a user's aggregate has its name.
func (k aggregateBinder) meant(f *sql.FuncCall) bool {
	routines, aggregates := overloadsOf(k.b, f.Name), 0
	for _, r := range routines {
		if r.Aggregate != nil {
			aggregates++
		}
	}
	if aggregates == 0 || !slices.ContainsFunc(candidates(k.block, f.Name, routines, nil), func(fn *builtin.Func) bool { return fn.Kind != 'a' }) {
		return aggregates > 0
	}
	sets := len(k.sets)
	call, _ := k.choose(f, func() ([]ir.Expr, error) { return k.exprs(k.written(f)) }) // binding the call reports an error again
	k.sets = k.sets[:sets]
	return call != nil && call.Func.Kind == 'a'
}

// resolve is resolveAggregate for a user's aggregate; it returns nil for any other function.
func (k aggregateBinder) resolve(f *sql.FuncCall, args []ir.Expr) (*builtin.Aggregate, []ir.Expr, error) {
	call, err := k.choose(f, func() ([]ir.Expr, error) { return args, nil })
	if call == nil || err != nil || ir.RoutineOf(call.Func) == nil || call.Func.Kind != 'a' {
		return nil, args, err
	}
	def := ir.RoutineOf(call.Func).Function
	switch {
	case f.ArgNames != nil:
		return nil, nil, types.Errorf("0A000", "aggregates cannot use named arguments")
	case len(args) == 0 && !f.Star:
		return nil, nil, types.Errorf("42809", "%s(*) must be used to call a parameterless aggregate function", f.Name)
	case !k.b.env.Kept:
		err = k.b.mayLookIn(f.Name)
	}
	if err == nil {
		err = mayCall(k.b, def, false)
	}
	if err != nil {
		return nil, nil, err
	}
	k.b.env.Meanings.resolve(f, call, args)
	finder := domainFinder{k.block}
	domains := finder.polymorphic(call, k.written(f), args)
	finder.note(f, cmp.Or(def.Result.Declared(), domains.of(def.Result.Type.OID)))
	if !k.b.seesDomains() {
		domains = polymorphicDomains{}
	}
	if args, err = routineArgs(k.block, call, args); err != nil {
		return nil, nil, err
	}
	u, err := k.instantiate(def, args, call.Func.Args, domains)
	if err != nil {
		return nil, nil, err
	}
	notes := ir.AggregateNotesOf(u)
	notes.Portable = notes.Portable && !call.Func.Variadic && slices.Equal(k.written(f), f.Args)
	fn := *call.Func
	fn.Ret = call.Ret
	return ir.AsAggregate(u, fn), args, nil
}

// instantiate binds the support functions of an aggregate for arguments of its declared types.
func (k aggregateBinder) instantiate(
	def *catalog.Function, args []ir.Expr, declared []types.OID, domains polymorphicDomains,
) (*ir.UserAggregate, error) {
	a := def.Aggregate
	has := []types.OID{domains.of(a.State.Type.OID)} // the declared types of the state and the arguments
	for _, oid := range declared {
		has = append(has, domains.of(oid))
	}
	oid, err := builtin.Instantiate(a.State.Type.OID, ir.TypeOIDs(args), declared)
	if err != nil {
		return nil, err
	}
	c, state := collator(k), &ir.Column{Index: 0, Typ: types.T(oid), Name: "state"}
	c.inherit(state, args...)
	u := &ir.UserAggregate{}
	notes := ir.AggregateNotesOf(u)
	notes.Name = sql.Name{def.Schema, def.Name}
	if a.Initial != nil {
		if u.Initial, err = k.b.env.Builtin.Standard().Input(state.Typ, *a.Initial); err != nil {
			return nil, err
		}
	}
	step, final := []ir.Expr{state}, []ir.Expr{state}
	for i, x := range args {
		if step = append(step, c.inherit(&ir.Column{Index: i + 1, Typ: x.Type(), Name: "argument"}, x)); a.FinalExtra {
			final = append(final, ir.NullOf(x.Type()))
		}
	}
	if u.Step, u.Strict, err = k.support(def, a.Transition, step, has); err != nil {
		return nil, err
	}
	if u.Final, _, err = k.support(def, a.Final, final, has); err != nil {
		return nil, err
	}
	notes.Portable = !types.IsRow(oid) && computesOnShards(u.Step) && computesOnShards(u.Final)
	// With a final function SQL cannot ask a shard for its state. Each shard begins with the initial
	// state, which only a parallel safe aggregate promises to be neutral.
	if u.Final == nil && a.Combine.OID() != 0 && (a.Initial == nil || def.Parallel == 's') {
		combine := &ir.UserAggregate{Initial: u.Initial}
		ir.AggregateNotesOf(combine).Name, notes.Combine = notes.Name, combine
		states := []ir.Expr{state, &ir.Column{Index: 1, Typ: state.Typ, Name: "partial"}}
		combine.Step, combine.Strict, err = k.support(def, a.Combine, states, []types.OID{has[0], has[0]})
	}
	return u, err
}

// computesOnShards reports whether an expression, which may be nil, has the same value without the session.
func computesOnShards(e ir.Expr) bool {
	return !ir.AnyExpr(e, func(x ir.Expr) bool {
		c, ok := x.(*ir.Call)
		return ok && (c.Fn.Volatility != 'i' || ir.RoutineOf(c.Fn) != nil && !ir.RoutineOf(c.Fn).OnShards)
	})
}

// support binds a call of a support function; nil for none. The aggregate's owner must be allowed to run it.
// has holds the declared types of the arguments.
func (k aggregateBinder) support(
	def *catalog.Function, ref catalog.FuncRef, args []ir.Expr, has []types.OID,
) (_ ir.Expr, strict bool, _ error) {
	if ref.OID() == 0 {
		return nil, false, nil
	}
	cat, fn := k.b.env.Catalog, builtin.FuncByOID(ref.OID())
	if f, ok := cat.FunctionByOID(ref.User); ok {
		if fn = describeFunc(f); !k.b.env.Defines && !cat.May(def.Owner, f.Access(), "X") {
			return nil, false, types.Errorf("42501", "permission denied for function %s", f.Name)
		}
	}
	if fn == nil {
		return nil, false, types.Errorf("XX001", "a support function of aggregate %s is missing", def.Name)
	}
	call, err := builtin.ResolveAmong([]*builtin.Func{fn}, fn.Name, ir.TypeOIDs(args), builtin.Notation{Variadic: fn.Variadic})
	if err == nil {
		args, err = k.callArgs(call, args)
	}
	if err == nil && ir.RoutineOf(fn) != nil {
		if err = instantiate(cat, fn, args); err == nil {
			agreedDomains(call, args, func(i int) types.OID { return has[min(i, len(has)-1)] }).apply(k.b, ir.RoutineOf(fn), nil)
			err = collator(k).passTo(ir.RoutineOf(fn), args)
		}
	}
	if err != nil {
		return nil, false, err
	}
	k.b.volatile = k.b.volatile || fn.Volatility == 'v'
	return &ir.Call{Fn: call.Func, Args: args, Typ: types.T(call.Ret)}, fn.Strict, nil
}

// FindSupport finds the function that takes exactly the declared types, which may be polymorphic, for a
// definition that refers to it. It returns the function's result type for them.
func FindSupport(name sql.Name, declared []types.OID, env Env) (*builtin.Func, types.OID, error) {
	k := newBinder(env).topBlock()
	if err := k.b.mayLookIn(name); err != nil {
		return nil, 0, err
	}
	all := candidates(k, name, overloadsOf(k.b, name), nil)
	if bare, system := k.b.builtinName(name); system { // so that one that is not built is reported as such
		all = append(all, builtin.FuncsByName(bare)...)
	}
	all = slices.DeleteFunc(all, func(fn *builtin.Func) bool { return fn.Kind != 'f' || len(fn.Args) != len(declared) })
	args := make([]types.OID, len(declared))
	for i, oid := range declared {
		args[i] = standIn(oid)
	}
	at := slices.IndexFunc(all, func(fn *builtin.Func) bool { return slices.Equal(fn.Args, declared) })
	if at >= 0 {
		all = all[at : at+1]
	}
	call, err := builtin.ResolveAmong(all, strings.Join(name, "."), args, builtin.Notation{Variadic: at >= 0 && all[0].Variadic})
	if err != nil {
		return nil, 0, err
	}
	fn, r := call.Func, ir.RoutineOf(call.Func)
	for i, want := range call.Args {
		if cast, ok := builtin.FindCast(args[i], want, 'i'); !ok || cast.Eval != nil || builtin.IsPolymorphic(declared[i]) && !builtin.IsPolymorphic(fn.Args[i]) {
			return nil, 0, types.Errorf("42804", "function %s requires run-time type coercion", name)
		}
	}
	switch {
	case r == nil && !fn.Supported():
		return nil, 0, types.Errorf("0A000", "function %s is not supported", name).WithHint("Write it in sql or plpgsql.")
	case fn.SRF:
		return nil, 0, types.Errorf("42804", "function %s returns a set", name)
	case r != nil && (r.Procedure || !env.Catalog.May(env.Role, r.Access(), "X")):
		return nil, 0, mayCall(newBinder(Env{Catalog: env.Catalog, Role: env.Role}), r.Function, false)
	case builtin.IsPolymorphic(fn.Ret):
		return fn, declaredFor(call.Ret, declared), nil
	}
	return fn, call.Ret, nil
}

// standIn returns a type that a pseudo-type may stand for, or any other type itself.
func standIn(oid types.OID) types.OID {
	switch {
	case !builtin.IsPolymorphic(oid):
		return oid
	case oid == types.AnyArrayOID, oid == types.AnyCompatibleArrayOID:
		return types.ArrayOf(types.DateOID)
	case oid == types.AnyRangeOID:
		return types.DateRangeOID
	case oid == types.AnyMultirangeOID:
		return types.MultirangeOf(types.DateRangeOID)
	}
	return types.DateOID
}

// declaredFor is the inverse of standIn, in the family of the first pseudo-type among declared.
func declaredFor(oid types.OID, declared []types.OID) types.OID {
	at := slices.IndexFunc(declared, builtin.IsPolymorphic)
	if at < 0 {
		return oid
	}
	family := []types.OID{types.AnyElementOID, types.AnyArrayOID, types.AnyRangeOID, types.AnyMultirangeOID}
	if declared[at] >= types.AnyCompatibleOID {
		family = []types.OID{types.AnyCompatibleOID, types.AnyCompatibleArrayOID}
	}
	for _, pseudo := range append(slices.Clone(declared), family...) {
		if builtin.IsPolymorphic(pseudo) && standIn(pseudo) == oid {
			return pseudo
		}
	}
	return oid
}

// returnsUserAggregate completes NotSimple for the stored query of a view, whose names are qualified.
func returnsUserAggregate(cat *catalog.Catalog, q *sql.Select) (why string) {
	sql.Inspect(q.Targets, func(n any) bool {
		if f, ok := n.(*sql.FuncCall); ok && slices.ContainsFunc(cat.Overloads(nil, f.Name), func(r *catalog.Function) bool { return r.Aggregate != nil }) {
			why = "Views that return aggregate functions are not automatically updatable."
		}
		_, query := n.(*sql.Select)
		return !query
	})
	return why
}
