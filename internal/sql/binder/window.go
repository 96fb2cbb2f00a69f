package binder

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// windowUse is a window function of a block with its window.
type windowUse struct {
	written   *sql.FuncCall
	call      ir.WindowCall
	partition []ir.Expr
	order     []ir.SortKey
}

// rewrite applies f to every expression of the use.
func (w *windowUse) rewrite(f func(ir.Expr) ir.Expr) {
	w.call.Args, _ = ir.MapList(w.call.Args, f)
	w.call.Frame = ir.MapFrameExprs(w.call.Frame, f)
	if w.call.Filter != nil {
		w.call.Filter = f(w.call.Filter)
	}
	w.partition, _ = ir.MapList(w.partition, f)
	w.order = slices.Clone(w.order)
	for i := range w.order {
		w.order[i].Expr = f(w.order[i].Expr)
	}
}

// spec identifies the window, so that functions over the same one share an operator.
func (w *windowUse) spec() string {
	var b strings.Builder
	for _, p := range w.partition {
		b.WriteString(ir.Key(p) + ",")
	}
	for _, o := range w.order {
		fmt.Fprintf(&b, ";%s %t %t", ir.Key(o.Expr), o.Desc, o.NullsFirst)
	}
	return b.String()
}

// isWindowFunction tells a function that needs OVER: a ranking function, not an aggregate.
func isWindowFunction(name string) bool {
	return slices.ContainsFunc(builtin.FuncsByName(name), func(f *builtin.Func) bool { return f.Kind == 'w' })
}

// windowCall binds the function of f(…) OVER (…). bindWindows binds its window later.
func (k *block) windowCall(f *sql.FuncCall) (ir.Expr, error) {
	if !k.clause.windows() || k.inAgg {
		return nil, errorAt(types.Errorf("42P20", "window functions are not allowed in %s", k.clause), f.At)
	}
	if f.Distinct {
		return nil, errorAt(types.Errorf("0A000", "DISTINCT is not implemented for window functions"), f.At)
	}
	if len(f.OrderBy) > 0 {
		return nil, errorAt(types.Errorf("0A000", "aggregate ORDER BY is not implemented for window functions"), f.At)
	}
	saved, savedOK := k.clause, k.setOK
	k.clause, k.setOK = clauseWindow, false
	defer func() { k.clause, k.setOK = saved, savedOK }()
	use := windowUse{written: f}
	if err := k.windowFunction(f, &use.call); err != nil {
		return nil, errorAt(err, f.At)
	}
	place := func(a ir.AggCall) ir.Expr {
		use.call.Agg, use.call.Args, use.call.Typ = a.Agg, a.Args, a.Typ
		k.windows = append(k.windows, use)
		return &ir.WindowRef{Index: len(k.windows) - 1, Typ: use.call.Typ}
	}
	a := ir.AggCall{Agg: use.call.Agg, Args: use.call.Args, Typ: use.call.Typ}
	if a.Agg == nil {
		return collator{k}.inherit(place(a), a.Args...), nil
	}
	return collator{k}.aggregated(a, place)
}

// bindWindows binds the windows of a block's window functions. PostgreSQL does so after all other
// clauses, and begins with the windows of the WINDOW clause.
func bindWindows(k *block) error {
	k.clause, k.setOK = clauseWindow, false
	for _, named := range []bool{true, false} {
		for i := range k.windows {
			f := k.windows[i].written
			if f.Over.Ref != named {
				continue
			}
			use := k.windows[i]
			if err := k.windowSpec(f.Over, &use); err != nil {
				return errorAt(err, f.At)
			}
			k.windows[i] = use
		}
	}
	return nil
}

func (k *block) windowFunction(f *sql.FuncCall, call *ir.WindowCall) error {
	name := f.Name[len(f.Name)-1]
	system := len(f.Name) == 1 || f.Name[0] == "pg_catalog"
	if !system || !isWindowFunction(name) || isAggregate(name) && (f.Within || len(f.Args) > 0) {
		a, err := k.aggCall(f)
		if err != nil {
			return err
		}
		if a.Agg.Ordered {
			return types.Errorf("0A000", "OVER is not supported for ordered-set aggregate %s", name)
		}
		call.Name, call.Agg, call.Args, call.Star, call.Filter, call.Typ = name, a.Agg, a.Args, a.Star, a.Filter, a.Typ
		return nil
	}
	if f.Filter != nil {
		return types.Errorf("0A000", "FILTER is not implemented for non-aggregate window functions")
	}
	if f.Within {
		return types.Errorf("42809", "window function %s cannot have WITHIN GROUP", name)
	}
	args, err := k.exprs(f.Args)
	if err != nil {
		return err
	}
	found, err := builtin.ResolveCall(name, ir.TypeOIDs(args), builtin.Notation{Names: f.ArgNames, Variadic: f.Variadic})
	if err != nil {
		return err
	}
	if err := (domainFinder{k}).passToBuiltin(f, found, args); err != nil {
		return err
	}
	if call.Args, err = k.callArgs(found, args); err != nil {
		return err
	}
	call.Name, call.Typ = name, types.T(found.Ret)
	if polymorphic := found.Func.Ret != found.Ret; polymorphic && call.Args[0].Type().OID == found.Ret {
		call.Typ = call.Args[0].Type()
	}
	return nil
}

// nameWindows takes the WINDOW clause.
func (k *block) nameWindows(list []sql.Window) error {
	for i, w := range list {
		if slices.ContainsFunc(list[:i], func(o sql.Window) bool { return o.Name == w.Name }) {
			return types.Errorf("42P20", "window %q is already defined", w.Name)
		}
	}
	k.named = list
	return nil
}

// windowSpec binds OVER: a reference to the WINDOW clause, or a definition.
func (k *block) windowSpec(w *sql.Window, use *windowUse) error {
	base := w.Base
	if w.Ref {
		base = w.Name
	}
	if base != "" {
		i := slices.IndexFunc(k.named, func(n sql.Window) bool { return n.Name == base })
		if i < 0 {
			return types.Errorf("42704", "window %q does not exist", base)
		}
		def := k.named[i]
		if err := k.windowSpec(&def, use); err != nil {
			return err
		}
		if w.Ref {
			return nil
		}
		if def.Frame != nil {
			err := types.Errorf("42P20", "cannot copy window %q because it has a frame clause", base)
			if len(w.PartitionBy)+len(w.OrderBy) == 0 && w.Frame == nil {
				err = err.WithHint("Omit the parentheses in this OVER clause.")
			}
			return err
		}
		if len(w.PartitionBy) > 0 {
			return types.Errorf("42P20", "cannot override PARTITION BY clause of window %q", base)
		}
		if len(w.OrderBy) > 0 && len(use.order) > 0 {
			return types.Errorf("42P20", "cannot override ORDER BY clause of window %q", base)
		}
	}
	for _, item := range w.OrderBy {
		x, err := k.expr(item.Expr)
		if err == nil {
			x, err = collator{k}.own(x, ordering)
		}
		if err != nil {
			return err
		}
		key := ir.SortKey{Expr: k.settle(x)}
		if err := orderDirection(item, &key); err != nil {
			return err
		}
		use.order = append(use.order, key)
	}
	for _, e := range w.PartitionBy {
		x, err := k.expr(e)
		if err == nil {
			x, err = collator{k}.own(x, equality)
		}
		if err != nil {
			return err
		}
		use.partition = append(use.partition, k.settle(x))
	}
	var err error
	use.call.Frame, err = k.windowFrame(w.Frame, use.order)
	return err
}

// windowed puts a WindowAgg for each distinct window over the input.
func (k *block) windowed(node ir.Node, targets []target) (ir.Node, []target, error) {
	if len(k.windows) == 0 {
		return node, targets, nil
	}
	bySpec := make(map[string]*ir.WindowAgg)
	var order []*ir.WindowAgg
	member := make([]*ir.WindowAgg, len(k.windows))
	for i := range k.windows {
		w := &k.windows[i]
		spec := w.spec()
		n := bySpec[spec]
		if n == nil {
			n = &ir.WindowAgg{Partition: w.partition, Order: w.order}
			bySpec[spec] = n
			order = append(order, n)
		}
		n.Funcs = append(n.Funcs, w.call)
		member[i] = n
	}
	where := make([]int, len(k.windows))
	for _, n := range order {
		n.Input = node
		n.Columns = slices.Clone(node.Cols())
		for i := range k.windows {
			if member[i] == n {
				where[i] = len(n.Columns)
				n.Columns = append(n.Columns, ir.Col{Name: k.windows[i].call.Name, Type: k.windows[i].call.Typ})
			}
		}
		node = n
	}
	resolve := func(e ir.Expr) ir.Expr {
		return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
			if r, ok := x.(*ir.WindowRef); ok {
				return &ir.Column{Index: where[r.Index], Typ: r.Typ, Name: k.windows[r.Index].call.Name}, true
			}
			return nil, false
		})
	}
	out := slices.Clone(targets)
	for i := range out {
		out[i].expr = resolve(out[i].expr)
	}
	for i := range k.sets {
		k.sets[i] = resolve(k.sets[i])
	}
	return node, out, nil
}
