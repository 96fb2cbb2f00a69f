package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// lockLifter moves the locks of views and subqueries in FROM up into the query that reads them. They then come after
// its WHERE and ORDER BY, and take only the rows that its LIMIT asks for.
type lockLifter struct {
	outer   bool // lift the locks that the query's own clause has caused
	written bool // and those that a subquery has by itself, which PostgreSQL takes as the rows are asked for
}

// liftInto adds the locks below a block's input to the block's own, with hidden targets for the rows' keys.
func (l lockLifter) liftInto(from ir.Node, own []*ir.Lock, targets []target) (ir.Node, []*ir.Lock, []target) {
	if !l.outer && !l.written {
		return from, own, targets
	}
	from, lifted := l.lift(from)
	renumberLocks(lifted, func(column int) int {
		c := from.Cols()[column]
		targets = append(targets, target{name: c.Name, expr: &ir.Column{Index: column, Typ: c.Type, Name: c.Name}, hidden: true})
		return len(targets) - 1
	})
	for _, lock := range lifted {
		alike := func(o *ir.Lock) bool { return o.Strength == lock.Strength && o.Wait == lock.Wait }
		if at := slices.IndexFunc(own, alike); at >= 0 { // one node locks a row of the result, in all its tables
			own[at].Targets = append(own[at].Targets, lock.Targets...)
		} else {
			own = append(own, lock)
		}
	}
	return from, own, targets
}

// lift returns a plan without the locks that can be lifted, and those locks over its rows. These rows have
// the columns of n, and then those that only the locks need.
func (l lockLifter) lift(n ir.Node) (ir.Node, []*ir.Lock) {
	switch n := n.(type) {
	case *ir.Lock:
		if n.Outer && l.outer || l.written {
			in, locks := l.lift(n.Input)
			lock := *n
			lock.Targets = slices.Clone(n.Targets)
			return in, append(locks, &lock)
		}
	case *ir.Filter, *ir.Sort, *ir.Barrier:
		if in, locks := l.lift(n.Inputs()[0]); locks != nil {
			return ir.WithInputs(n, func(ir.Node) ir.Node { return in }), locks
		}
	case *ir.Project:
		if !slices.ContainsFunc(n.Exprs, ir.IsVolatile) { // else it must run for locked rows only
			return liftOverProject(n, l.lift)
		}
	case *ir.Join:
		return liftOverJoin(n, lockLifter{outer: l.outer}.lift)
	}
	return n, nil
}

// liftFunc returns a plan with further columns, and locks over its rows.
type liftFunc func(ir.Node) (ir.Node, []*ir.Lock)

func liftOverProject(n *ir.Project, lift liftFunc) (ir.Node, []*ir.Lock) {
	in, locks := lift(n.Input)
	if locks == nil {
		return n, nil
	}
	p := &ir.Project{Input: in, Exprs: slices.Clone(n.Exprs), Columns: slices.Clone(n.Columns)}
	renumberLocks(locks, func(column int) int {
		c := in.Cols()[column]
		p.Exprs, p.Columns = append(p.Exprs, &ir.Column{Index: column, Typ: c.Type, Name: c.Name}), append(p.Columns, c)
		return len(p.Exprs) - 1
	})
	return p, locks
}

func liftOverJoin(n *ir.Join, lift liftFunc) (ir.Node, []*ir.Lock) {
	j := *n
	var left, right []*ir.Lock
	if n.Kind == ir.InnerJoin || n.Kind == ir.LeftJoin {
		j.Left, left = lift(n.Left)
	}
	if n.Kind == ir.InnerJoin || n.Kind == ir.RightJoin {
		j.Right, right = lift(n.Right)
	}
	if left == nil && right == nil {
		return n, nil
	}
	width, wider := len(n.Left.Cols()), len(j.Left.Cols())
	renumberLocks(right, func(column int) int { return column + wider })
	j.Columns = slices.Concat(j.Left.Cols(), j.Right.Cols())
	locks := append(left, right...)
	if wider == width {
		return &j, locks
	}
	if j.Cond != nil {
		j.Cond = ir.Remap(j.Cond, func(column int) int {
			if column >= width {
				return column + wider - width
			}
			return column
		})
	}
	// The further columns of the left side move to the end.
	all := ir.PassThrough(&j)
	p := &ir.Project{
		Input:   &j,
		Exprs:   slices.Concat(all.Exprs[:width], all.Exprs[wider:], all.Exprs[width:wider]),
		Columns: slices.Concat(all.Columns[:width], all.Columns[wider:], all.Columns[width:wider]),
	}
	renumberLocks(locks, func(column int) int { return slices.Index(p.Exprs, all.Exprs[column]) })
	return p, locks
}

func renumberLocks(locks []*ir.Lock, to func(column int) int) {
	for _, lock := range locks {
		for i := range lock.Targets {
			t := &lock.Targets[i]
			t.Key = slices.Clone(t.Key)
			for k, column := range t.Key {
				t.Key[k] = to(column)
			}
			t.Slot = to(t.Slot)
		}
	}
}

// lockOnDemand is for the locks that cannot be lifted to a LIMIT. It marks those whose rows reach the top of a plan one after
// another, and reports whether there may be any. A query of WITH is only noted, since it may have further readers.
func lockOnDemand(n ir.Node) (found bool) {
	switch n := n.(type) {
	case *ir.Lock:
		n.OnDemand, found = true, true
	case *ir.CTEScan:
		if notes := ir.CTENotesOf(n.CTE); !slices.Contains(notes.Limited, n) {
			notes.Limited = append(notes.Limited, n)
		}
		return !ir.ReadOnly(n.CTE.Plan)
	case *ir.With:
		return lockOnDemand(n.Body)
	case *ir.SetOp:
		if n.Op != "union" || !n.All {
			return false
		}
	case *ir.Project, *ir.ProjectSet, *ir.Filter, *ir.Barrier, *ir.Limit, *ir.Join:
	default:
		return false
	}
	for _, in := range n.Inputs() {
		found = lockOnDemand(in) || found
	}
	return found
}

// readsAll reports whether a LIMIT lets all rows of its input pass, since that has one of its own which is no greater.
func readsAll(limit *ir.Limit, n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Limit:
		return len(n.Ties) == 0 && isAtMost(n.Count, limit.Count)
	case *ir.CTEScan:
		return readsAll(limit, n.CTE.Plan)
	case *ir.Project, *ir.Filter, *ir.Barrier:
		return readsAll(limit, n.Inputs()[0])
	}
	return false
}

// isAtMost reports whether a row count is known not to exceed another.
func isAtMost(a, b ir.Expr) bool {
	switch a := a.(type) {
	case *ir.Const:
		b, ok := b.(*ir.Const)
		return ok && a.Value.AsInt() <= b.Value.AsInt()
	case *ir.Param:
		b, ok := b.(*ir.Param)
		return ok && *a == *b
	case *ir.Cast:
		b, ok := b.(*ir.Cast)
		return ok && a.Arg.Type().OID == types.Int4OID && b.Arg.Type().OID == types.Int4OID && isAtMost(a.Arg, b.Arg)
	}
	return false
}
