package binder

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// The catalog stores expressions as text, which is resolved each time it is bound. A call is pinned
// to its function by writing it so that no other overload can win: each argument has exactly the type
// of its parameter, and none is left out. The text then means the same in a dump and on a shard.
// An argument of a polymorphic parameter is cast to that pseudo-type, which changes no value.

// resolution is how a call was resolved.
type resolution struct {
	call *builtin.Call
	args []ir.Expr // as written, without casts to pseudo-types
}

// resolve records the resolution of a call.
func (m *Meanings) resolve(f *sql.FuncCall, call *builtin.Call, args []ir.Expr) {
	if m == nil {
		return
	}
	if m.resolved == nil {
		m.resolved = make(map[*sql.FuncCall]resolution)
	}
	m.resolved[f] = resolution{call, slices.Clone(args)}
	m.call(f, call.Func)
}

// Hold keeps a call that has been bound to the same function in another catalog, in which it may
// have another name. It pins the call only if that is needed, and returns 42725 if that does not help.
func (m *Meanings) Hold(f *sql.FuncCall, cat *catalog.Catalog) (changed bool, err error) {
	r, ok := m.resolved[f]
	if !ok || r.holds(f, cat) {
		return false, nil
	}
	if ir.RoutineOf(r.call.Func) == nil { // a bare name in a stored text means no user's function
		f.Name = f.Name[len(f.Name)-1:]
		return true, nil
	}
	if r.cast(f, cat); !r.holds(f, cat) {
		r.complete(f, cat)
	}
	if !r.holds(f, cat) {
		return true, types.Errorf("42725", "a call of %s would mean another function", cat.Signature(ir.RoutineOf(r.call.Func).Function, nil))
	}
	return true, nil
}

// Pin pins a call of a user's function against any overload that may come.
func (m *Meanings) Pin(f *sql.FuncCall, cat *catalog.Catalog) {
	if r, ok := m.resolved[f]; ok && ir.RoutineOf(r.call.Func) != nil {
		r.cast(f, cat)
		r.complete(f, cat)
	}
}

// holds reports whether the call resolves to its function in a catalog.
func (r *resolution) holds(f *sql.FuncCall, cat *catalog.Catalog) bool {
	b := newBinder(Env{Catalog: cat, Kept: true})
	routines := overloadsOf(b, f.Name)
	if len(routines) == 0 {
		return true
	}
	routines, _, _ = withoutPins(f, routines)
	how := builtin.Notation{Names: f.ArgNames, Variadic: f.Variadic}
	call, err := builtin.ResolveAmong(candidates(b.topBlock(), f.Name, routines, r.args), strings.Join(f.Name, "."), ir.TypeOIDs(r.args), how)
	return err == nil && call.Func.OID == r.call.Func.OID
}

// cast gives the arguments the types of their parameters, and packs those of a variadic one.
func (r *resolution) cast(f *sql.FuncCall, cat *catalog.Catalog) {
	for i, want := range r.call.Args {
		f.Args[i], _ = unpinned(f.Args[i])
		if have := r.args[i].Type().OID; have != want && !types.IsRow(have) && !types.IsRow(types.ElemOf(have)) {
			f.Args[i], r.args[i] = castTo(f.Args[i], want, cat), ir.NullOf(types.T(want))
		}
	}
	if at := r.call.Pack; at >= 0 {
		f.Args, f.Variadic = append(f.Args[:at:at], &sql.ArrayExpr{Elems: f.Args[at:], At: -1}), true
		r.args = append(r.args[:at], ir.NullOf(types.T(types.ArrayOf(r.call.PackElem))))
	}
	ir.PinPolymorphic(f, ir.RoutineOf(r.call.Func).Function)
}

// complete writes out the defaults of the parameters that the call leaves out, where it can.
func (r *resolution) complete(f *sql.FuncCall, cat *catalog.Catalog) {
	written := len(f.Args)
	for i, p := range ir.RoutineOf(r.call.Func).Passed() {
		if omitted := f.ArgNames == nil && i >= written || f.ArgNames != nil && r.call.Order[i] < 0; !omitted {
			continue
		}
		value, err := sql.ParseExpr(p.Default)
		if err != nil || builtin.IsPolymorphic(p.Type.OID) || p.Row != 0 || f.ArgNames != nil && p.Name == "" {
			return
		}
		f.Args, r.args = append(f.Args, castTo(value, p.Type.OID, cat)), append(r.args, ir.NullOf(p.Type))
		if f.Variadic = p.Mode == catalog.ModeVariadic; f.ArgNames != nil {
			f.ArgNames = append(f.ArgNames, p.Name)
		}
	}
}

func castTo(e sql.Expr, oid types.OID, cat *catalog.Catalog) sql.Expr {
	return &sql.Cast{Arg: e, Type: ir.TypeNameOf(cat, types.T(oid)), At: -1}
}

// unpinned takes a cast to a polymorphic type off an argument, and returns that type or 0.
func unpinned(arg sql.Expr) (sql.Expr, types.OID) {
	if c, ok := arg.(*sql.Cast); ok && len(c.Type.Name) == 1 && c.Type.Dims == 0 {
		if info := types.LookupName(c.Type.Name[0]); info != nil && builtin.IsPolymorphic(info.OID) {
			return c.Arg, info.OID
		}
	}
	return arg, 0
}

// withoutPins returns the routines whose parameters have the pseudo-types that the arguments of a call
// are cast to, and the arguments without these casts. If there is no such routine, nothing is pinned.
func withoutPins(f *sql.FuncCall, all []*catalog.Function) (routines []*catalog.Function, args []sql.Expr, pinned bool) {
	routines, args = slices.Clone(all), make([]sql.Expr, len(f.Args))
	for i, arg := range f.Args {
		var oid types.OID
		if args[i], oid = unpinned(arg); oid != 0 {
			routines, pinned = slices.DeleteFunc(routines, func(fn *catalog.Function) bool { return ir.ParameterType(fn, f, i) != oid }), true
		}
	}
	if len(routines) == 0 {
		return all, f.Args, false
	}
	return routines, args, pinned
}
