package binder

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// keyExposer implements Env.RowKeys. It widens the rows of a bound query by the keys that its locks read.
type keyExposer struct {
	keys    *ir.RowKeys
	altered bool // a filter or a join above changes the number of rows
	watched bool // a node above would notice rows that an OFFSET leaves out
}

// withRowKeys returns a query whose rows end with the keys of its locks. keys is nil if it has no lock whose rows reach
// the result one after another.
func withRowKeys(root ir.Node) (_ ir.Node, keys *ir.RowKeys) {
	keys = &ir.RowKeys{Shown: len(root.Cols())}
	root, locks := keyExposer{keys: keys}.expose(root)
	if len(locks) == 0 {
		return root, nil
	}
	for _, lock := range locks {
		keys.Targets = append(keys.Targets, lock.Targets...)
	}
	return root, keys
}

// expose is like lockLifter.lift, but leaves the locks in place and returns copies. It ends at a sort, because PostgreSQL
// locks all rows below one before it returns the first.
func (x keyExposer) expose(n ir.Node) (ir.Node, []*ir.Lock) {
	switch n := n.(type) {
	case *ir.Lock:
		x.watched = true
		in, locks := x.expose(n.Input)
		if locks = append(locks, &ir.Lock{Targets: slices.Clone(n.Targets)}); n.Strength == keysOnly {
			return in, locks
		}
		return ir.WithInputs(n, func(ir.Node) ir.Node { return in }), locks
	case *ir.With:
		with := *n
		body, locks := x.expose(n.Body)
		with.Body = body
		return &with, locks
	case *ir.CTEScan:
		return x.exposeCTE(n)
	case *ir.Project:
		x.watched = x.watched || computesAfterOffset(n)
		return liftOverProject(n, x.expose)
	case *ir.Join:
		return liftOverJoin(n, keyExposer{keys: x.keys, altered: true}.expose)
	case *ir.Filter:
		x.altered = true
	case *ir.Limit, *ir.Barrier:
	default:
		return n, nil
	}
	limit, limits := n.(*ir.Limit)
	limits = limits && !ir.IsFence(limit)
	below := x
	below.watched = x.watched || limits
	in, locks := below.expose(n.Inputs()[0])
	if locks == nil {
		return n, nil
	}
	if limits {
		limit = x.withoutOffset(limit)
		x.noteLimit(limit)
		n = limit
	}
	return ir.WithInputs(n, func(ir.Node) ir.Node { return in }), locks
}

// exposeCTE widens a query of WITH in place, if the scan is its only reader.
func (x keyExposer) exposeCTE(n *ir.CTEScan) (ir.Node, []*ir.Lock) {
	cte := n.CTE
	if cte.Recursive != nil || ir.CTENotesOf(cte).Readers != 1 {
		return n, nil
	}
	wider, locks := x.expose(cte.Plan)
	if locks == nil {
		return n, nil
	}
	scan, added := *n, wider.Cols()[len(cte.Columns):]
	cte.Plan, cte.Columns, scan.Columns = wider, slices.Concat(cte.Columns, added), slices.Concat(n.Columns, added)
	return &scan, locks
}

// computesAfterOffset reports whether a projection computes something that PostgreSQL does not for the rows that an OFFSET
// below leaves out. It does compute the locking query's own select list, which is directly above the limit.
func computesAfterOffset(p *ir.Project) bool {
	if limit, ok := p.Input.(*ir.Limit); ok {
		if _, locks := limit.Input.(*ir.Lock); locks {
			return false
		}
	}
	return slices.ContainsFunc(p.Exprs, func(e ir.Expr) bool { _, copied := e.(*ir.Column); return !copied })
}

// withoutOffset leaves a constant OFFSET to the reader of the result if it can, who knows which rows count.
func (x keyExposer) withoutOffset(l *ir.Limit) *ir.Limit {
	offset, known := rowCountOf(l.Offset)
	count, bounded := rowCountOf(l.Count)
	if x.altered || x.watched || !known || l.Ties != nil || l.Count != nil && (!bounded || count == 0 || count > math.MaxInt64-offset) {
		return l
	}
	out := *l
	x.keys.Skip, out.Offset = offset, ir.BigintConst(0)
	if bounded {
		out.Count = ir.BigintConst(offset + count)
	}
	return &out
}

// rowCountOf returns the argument of LIMIT or OFFSET if it is a valid constant.
func rowCountOf(e ir.Expr) (int64, bool) {
	c, ok := e.(*ir.Const)
	if !ok || c.Value.IsNull() {
		return 0, false
	}
	return c.Value.AsInt(), c.Value.AsInt() >= 0
}

func (x keyExposer) noteLimit(l *ir.Limit) {
	offset, known := rowCountOf(l.Offset)
	x.keys.Offset = x.keys.Offset || l.Offset != nil && (!known || offset > 0)
	switch {
	case l.Count == nil:
	case x.altered || x.keys.Count != nil || ir.HasSubPlan(l.Count) || ir.IsVolatile(l.Count):
		x.keys.Count = &ir.Const{Value: types.Int(0), Typ: l.Count.Type()}
	default:
		x.keys.Count = l.Count
	}
}

// keysOnly is the strength of a Lock that locks nothing, and that withRowKeys removes.
const keysOnly = "keys only"

// withTemporaryKeys adds to the locks of a query one that names the keys of its temporary tables, whose rows need no lock.
func withTemporaryKeys(q *sql.Select, tables []*scopeTable, locks []*ir.Lock, targets []target) ([]*ir.Lock, []target, error) {
	for _, t := range tables {
		named := func(l sql.Locking) bool { return len(l.Of) == 0 || slices.Contains(l.Of, t.name) }
		if t.rel == nil || !t.rel.Temp || t.rel.PrimaryKey == nil || len(t.system) == 0 || !slices.ContainsFunc(q.Locking, named) {
			continue
		}
		keys, more, err := lockTarget(t, nil, targets)
		if err != nil {
			return nil, nil, err
		}
		locks, targets = append(locks, &ir.Lock{Strength: keysOnly, Targets: []ir.LockTarget{keys}}), more
	}
	return locks, targets, nil
}
