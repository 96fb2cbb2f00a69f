package binder

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// underStandardSettings makes the casts of a generated column or a partition key independent of the writer's settings,
// as those of an index are.
func underStandardSettings(e ir.Expr) ir.Expr {
	e = ir.MapArgs(e, underStandardSettings)
	if ir.OwnInfluence(e)&builtin.BySettings == 0 {
		return e
	}
	fn := &builtin.Func{Name: "helios.standard_cast", Kind: 'f', Volatility: 'i', Strict: true, Ret: e.Type().OID}
	switch e := e.(type) {
	case *ir.Cast:
		convert, err := Converter(e)
		if err != nil {
			return e // it fails when it runs
		}
		fn.Eval = func(ctx *builtin.Context, args []types.Value) (types.Value, error) {
			return convert(ctx.Standard(), args[0])
		}
		return &ir.Call{Fn: fn, Args: []ir.Expr{e.Arg}, Typ: e.Typ}
	case *ir.Call:
		fn.Eval = func(ctx *builtin.Context, args []types.Value) (types.Value, error) {
			return e.Fn.Eval(ctx.Standard(), args)
		}
		return &ir.Call{Fn: fn, Args: e.Args, Typ: e.Typ}
	}
	return e
}

// mayMaintainIndexes checks EXECUTE on the routines that a write makes the indexes of a table call. set is that of
// an UPDATE, and nil for other writes. Shards compute the entries without a role.
func mayMaintainIndexes(env Env, rel *catalog.Relation, set []ir.Assign) error {
	if env.Role == 0 || env.Checked || env.Defines {
		return nil
	}
	for _, x := range rel.Indexes {
		for _, e := range indexExprs(x) {
			if set != nil && !readsAssigned(e, rel, set) {
				continue
			}
			m, quiet := &Meanings{}, env
			quiet.Role, quiet.Kept, quiet.Meanings, quiet.Variables = 0, true, m, nil
			_, _ = BindExpr(e, rel, types.Type{}, quiet) // the shard reports an invalid index
			if err := m.MayExecute(env.Catalog, env.Role); err != nil {
				return err
			}
		}
	}
	return nil
}

// callsQualified reports whether a stored expression may call a user's routine.
func callsQualified(e sql.Expr) (found bool) {
	sql.Inspect(e, func(n any) bool {
		call, ok := n.(*sql.FuncCall)
		found = found || ok && len(call.Name) > 1
		return !found
	})
	return found
}

func readsAssigned(e sql.Expr, rel *catalog.Relation, set []ir.Assign) (found bool) {
	sql.Inspect(e, func(n any) bool {
		if ref, ok := n.(*sql.ColumnRef); ok && len(ref.Parts) > 0 {
			c, isColumn := rel.Column(ref.Parts[len(ref.Parts)-1])
			found = found || !isColumn || c.Generated != 0 || assigns(set, c.Num)
		}
		return !found
	})
	return found
}

// MayExecute returns 42501 unless a role may execute the routines that were bound, with those that they call.
func (m *Meanings) MayExecute(cat *catalog.Catalog, role types.OID) error {
	var denied []*catalog.Function
	for _, fn := range m.Calls {
		if r := ir.RoutineOf(fn); r != nil {
			if f := cat.Forbidden(role, r.Function); f != nil {
				denied = append(denied, f)
			}
		}
	}
	if len(denied) == 0 {
		return nil
	}
	f := slices.MinFunc(denied, func(a, b *catalog.Function) int { return cmp.Compare(a.OID, b.OID) })
	return types.Errorf("42501", "permission denied for %s %s", f.Kind(), f.Name)
}

// dated records the type of a string whose value may depend on the session. Of several, one with a time zone counts.
func (m *Meanings) dated(e *sql.Literal, t types.Type) {
	if m == nil || e == nil || builtin.InputInfluence(t.OID)&^builtin.ByNames == 0 {
		return
	}
	if m.Dated == nil {
		m.Dated = map[*sql.Literal]types.Type{}
	}
	if earlier, ok := m.Dated[e]; !ok || builtin.InputInfluence(earlier.OID)&builtin.ByZone == 0 {
		m.Dated[e] = t
	}
}

// takesSent reports whether a shard stores the value that a router sends for a generated column.
func (env *Env) takesSent(c *catalog.Column) bool {
	return env.Checked && env.Catalog.MayDrift(c)
}

// needsWriter reports whether a shard could compute another value for a generated column than the writer's session does.
func needsWriter(cat *catalog.Catalog, c *catalog.Column) bool {
	local := func(f *catalog.Function) bool { return !cat.Portable(f, needsSession) }
	return cat.FollowsSession(c) || cat.NamesTypes(c) || slices.ContainsFunc(cat.Generators(c), local)
}

// isSent reports whether the expression that is bound for a generated column is a router's value, and not DEFAULT.
func (env *Env) isSent(c *catalog.Column, x ir.Expr) bool {
	_, isDefault := x.(*ir.Const)
	return !isDefault && env.takesSent(c)
}
