package optimizer

import (
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// pruneRoot drops columns that nothing reads, in the plan and in those inside it.
func pruneRoot(w *ir.Budget, n ir.Node) ir.Node {
	out, _ := prune(w, n, allColumns(n))
	return out
}

// columnSet is a set of columns of a row.
type columnSet map[int]bool

func allColumns(n ir.Node) columnSet {
	s := make(columnSet)
	for i := range n.Cols() {
		s[i] = true
	}
	return s
}

func (s columnSet) add(exprs ...ir.Expr) columnSet {
	for _, e := range exprs {
		for i := range ir.ColumnsOf(e) {
			s[i] = true
		}
	}
	return s
}

func (s columnSet) addKeys(keys []ir.SortKey) columnSet {
	for _, k := range keys {
		s.add(k.Expr)
	}
	return s
}

func (s columnSet) clone() columnSet {
	c := make(columnSet, len(s))
	for i := range s {
		c[i] = true
	}
	return c
}

// mapping gives the new index of each old column.
type mapping map[int]int

func (m mapping) index(i int) int { return m[i] }

func identity(n ir.Node) mapping {
	m := make(mapping)
	for i := range n.Cols() {
		m[i] = i
	}
	return m
}

// prune gives a plan whose output has at least the needed columns of n's, and where
// each of them is now.
func prune(w *ir.Budget, n ir.Node, need columnSet) (ir.Node, mapping) {
	if !w.Spend() {
		return n, identity(n)
	}
	whole := func(n ir.Node) ir.Node { return pruneRoot(w, n) }
	n = ir.MapSubPlans(n, whole)
	switch n := n.(type) {
	case *ir.Scan:
		return pruneScan(n, need)
	case *ir.ShippedRows:
		return pruneShipped(n, need)
	case *ir.Filter:
		in, m := prune(w, n.Input, need.clone().add(n.Cond))
		return &ir.Filter{Input: in, Cond: ir.Remap(n.Cond, m.index)}, m
	case *ir.Project:
		return pruneProject(w, n, need)
	case *ir.Sort:
		in, m := prune(w, n.Input, need.clone().addKeys(n.Keys))
		return &ir.Sort{Input: in, Keys: ir.RemapKeys(n.Keys, m.index), Bound: n.Bound}, m
	case *ir.Limit:
		in, m := prune(w, n.Input, need.clone().addKeys(n.Ties))
		return &ir.Limit{Input: in, Count: n.Count, Offset: n.Offset, Ties: ir.RemapKeys(n.Ties, m.index), Dense: n.Dense}, m
	case *ir.Distinct:
		if len(n.On) > 0 {
			in, m := prune(w, n.Input, need.clone().add(n.On...))
			return &ir.Distinct{Input: in, On: ir.RemapAll(n.On, m.index)}, m
		}
	case *ir.Aggregate:
		return pruneAggregate(w, n, need)
	case *ir.Join:
		return pruneJoin(w, n, need)
	case *ir.WindowAgg:
		return pruneWindow(w, n, need)
	case *ir.ProjectSet:
		return pruneProjectSet(w, n, need)
	case *ir.SetOp:
		if ir.IsUnionAll(n) && len(need) < len(n.Columns) {
			return pruneAppend(w, n, need)
		}
	case *ir.With:
		return pruneWith(w, n, need)
	case *ir.Lock:
		return pruneLock(w, n, need)
	case *ir.Update, *ir.Delete:
		return pruneChange(w, n)
	}
	return ir.WithInputs(n, whole), identity(n)
}

// pruneWith keeps all columns of the common table expressions, which several scans may read.
func pruneWith(w *ir.Budget, n *ir.With, need columnSet) (out ir.Node, m mapping) {
	out = ir.WithInputs(n, func(in ir.Node) ir.Node {
		if in != n.Body {
			return pruneRoot(w, in)
		}
		in, m = prune(w, in, need)
		return in
	})
	return out, m
}

func pruneScan(n *ir.Scan, need columnSet) (ir.Node, mapping) {
	need = need.clone().add(n.Filter)
	s := *n
	s.Attrs, s.Columns = nil, nil
	m := make(mapping)
	for i, attr := range n.Attrs {
		if need[i] {
			m[i] = len(s.Attrs)
			s.Attrs = append(s.Attrs, attr)
			s.Columns = append(s.Columns, n.Columns[i])
		}
	}
	if n.Filter != nil {
		s.Filter = ir.Remap(n.Filter, m.index)
	}
	return &s, m
}

func pruneProject(w *ir.Budget, n *ir.Project, need columnSet) (ir.Node, mapping) {
	p := &ir.Project{}
	m := make(mapping)
	below := make(columnSet)
	for i, e := range n.Exprs {
		if !need[i] && !ir.IsVolatile(e) {
			continue
		}
		m[i] = len(p.Exprs)
		p.Exprs = append(p.Exprs, e)
		p.Columns = append(p.Columns, n.Columns[i])
		below.add(e)
	}
	in, inner := prune(w, n.Input, below)
	p.Input = in
	p.Exprs = ir.RemapAll(p.Exprs, inner.index)
	return p, m
}

func pruneAggregate(w *ir.Budget, n *ir.Aggregate, need columnSet) (ir.Node, mapping) {
	a := &ir.Aggregate{Sets: n.Sets}
	m := make(mapping)
	below := make(columnSet)
	groups := len(n.Group)
	for i, g := range n.Group {
		if i >= groups-ir.DependentKeys(n) && !need[i] {
			continue
		}
		m[i] = len(a.Columns)
		a.Group, a.Columns = append(a.Group, g), append(a.Columns, n.Columns[i])
		below.add(g)
	}
	for i, g := range n.Aggs {
		if !need[groups+i] {
			continue
		}
		m[groups+i] = len(a.Columns)
		a.Columns = append(a.Columns, n.Columns[groups+i])
		a.Aggs = append(a.Aggs, g)
		below.add(g.Args...).add(g.Filter).addKeys(g.OrderBy)
	}
	in, inner := prune(w, n.Input, below)
	a.Input = in
	out := ir.WithExprs(a, func(e ir.Expr) ir.Expr { return ir.Remap(e, inner.index) })
	return out, m
}

func pruneJoin(w *ir.Budget, n *ir.Join, need columnSet) (ir.Node, mapping) {
	width := len(n.Left.Cols())
	if !slices.ContainsFunc(slices.Collect(maps.Keys(need)), func(i int) bool { return i >= width }) && removable(n) {
		return prune(w, n.Left, need)
	}
	need = need.clone().add(n.Cond)
	left, right := make(columnSet), make(columnSet)
	for i := range need {
		if i < width {
			left[i] = true
		} else {
			right[i-width] = true
		}
	}
	left.add(n.Args...)
	for _, k := range n.Keys {
		left.add(k.Left)
		right.add(k.Right)
	}
	l, lm := pruneInput(w, n.Left, left)
	r, rm := pruneInput(w, n.Right, right)
	j := *n
	j.Left, j.Right = l, r
	lw := len(l.Cols())
	m := make(mapping)
	for i, to := range lm {
		m[i] = to
	}
	for i, to := range rm {
		m[width+i] = lw + to
	}
	if n.Cond != nil {
		j.Cond = ir.Remap(n.Cond, m.index)
	}
	j.Args = ir.RemapAll(n.Args, lm.index)
	j.Keys = slices.Clone(n.Keys)
	for i, k := range n.Keys {
		j.Keys[i] = ir.JoinKey{Left: ir.Remap(k.Left, lm.index), Right: ir.Remap(k.Right, rm.index), Eq: k.Eq}
	}
	j.Columns = l.Cols()
	if n.Kind != ir.SemiJoin && n.Kind != ir.AntiJoin {
		j.Columns = slices.Concat(l.Cols(), r.Cols())
	}
	return &j, m
}

// pruneInput is prune for a side of a join, whose rows may travel or be hashed. It cuts off the columns
// that only a scan's filter reads.
func pruneInput(w *ir.Budget, n ir.Node, need columnSet) (ir.Node, mapping) {
	out, m := prune(w, n, need)
	s, ok := out.(*ir.Scan)
	if !ok || s.Rel.Local() || len(need) == 0 || len(need) == len(s.Attrs) {
		return out, m
	}
	var order []int // of the scan's columns: the needed ones first
	kept := make(mapping)
	for at, i := range slices.Sorted(maps.Keys(need)) {
		order, kept[i] = append(order, m[i]), at
	}
	for i := range s.Attrs {
		if !slices.Contains(order, i) {
			order = append(order, i)
		}
	}
	c := *s
	c.Attrs, c.Columns, c.Filter = nil, nil, ir.Remap(s.Filter, func(i int) int { return slices.Index(order, i) })
	for _, i := range order {
		c.Attrs, c.Columns = append(c.Attrs, s.Attrs[i]), append(c.Columns, s.Columns[i])
	}
	return leadingColumns(&c, len(need)), kept
}

// pruneAppend gives both inputs of UNION ALL exactly the needed columns.
func pruneAppend(w *ir.Budget, n *ir.SetOp, need columnSet) (ir.Node, mapping) {
	kept, m := slices.Sorted(maps.Keys(need)), make(mapping)
	out := &ir.SetOp{Op: n.Op, All: true}
	for at, i := range kept {
		m[i], out.Columns = at, append(out.Columns, n.Columns[i])
	}
	side := func(in ir.Node) ir.Node {
		in, inner := prune(w, in, need)
		p := &ir.Project{Input: in, Columns: out.Columns}
		exact := len(in.Cols()) == len(kept)
		for at, i := range kept {
			p.Exprs = append(p.Exprs, &ir.Column{Index: inner[i], Typ: n.Columns[i].Type, Name: n.Columns[i].Name})
			exact = exact && inner[i] == at
		}
		if exact {
			return in
		}
		return p
	}
	out.Left, out.Right = side(n.Left), side(n.Right)
	return out, m
}

func pruneWindow(w *ir.Budget, n *ir.WindowAgg, need columnSet) (ir.Node, mapping) {
	width := len(n.Input.Cols())
	below := make(columnSet).add(n.Partition...).addKeys(n.Order)
	for i := range need {
		if i < width {
			below[i] = true
		}
	}
	for _, f := range n.Funcs {
		below.add(f.Args...).add(f.Filter)
	}
	in, m := prune(w, n.Input, below)
	c := ir.WithExprs(n, func(e ir.Expr) ir.Expr { return ir.Remap(e, m.index) }).(*ir.WindowAgg)
	c.Input = in
	return c, appendColumns(&c.Columns, n.Columns, in, m, width)
}

// appendColumns makes the columns of a node that adds some to its input's.
func appendColumns(to *[]ir.Col, old []ir.Col, in ir.Node, m mapping, width int) mapping {
	*to = slices.Concat(in.Cols(), old[width:])
	out := make(mapping)
	for i, at := range m {
		out[i] = at
	}
	for i := range old[width:] {
		out[width+i] = len(in.Cols()) + i
	}
	return out
}

func pruneProjectSet(w *ir.Budget, n *ir.ProjectSet, need columnSet) (ir.Node, mapping) {
	width := len(n.Input.Cols())
	below := make(columnSet).add(n.Funcs...)
	for i := range need {
		if i < width {
			below[i] = true
		}
	}
	in, m := prune(w, n.Input, below)
	p := &ir.ProjectSet{Input: in, Funcs: ir.RemapAll(n.Funcs, m.index)}
	return p, appendColumns(&p.Columns, n.Columns, in, m, width)
}

func pruneLock(w *ir.Budget, n *ir.Lock, need columnSet) (ir.Node, mapping) {
	need = need.clone()
	for _, t := range n.Targets {
		for _, k := range t.Key {
			need[k] = true
		}
		need[t.Slot] = true
	}
	in, m := prune(w, n.Input, need)
	l := &ir.Lock{Input: in, Strength: n.Strength, Wait: n.Wait, Targets: slices.Clone(n.Targets), OnDemand: n.OnDemand}
	for i, t := range l.Targets {
		key := make([]int, len(t.Key))
		for j, k := range t.Key {
			key[j] = m[k]
		}
		l.Targets[i].Key, l.Targets[i].Slot = key, m[t.Slot]
	}
	return l, m
}

// pruneChange keeps the whole old row and the slot in front, as Update and Delete say.
func pruneChange(w *ir.Budget, n ir.Node) (ir.Node, mapping) {
	rel, source := ir.WrittenRelation(n)
	need := make(columnSet)
	for i := range len(rel.Columns) + 1 {
		need[i] = true
	}
	if rel.Partitioned() { // tableoid keeps its place, where a row that moves gets its new one
		need[len(rel.Columns)+1] = true
	}
	overRow := func(f func(ir.Expr) ir.Expr) ir.Node { return ir.WithSourceExprs(n, f) }
	overRow(func(e ir.Expr) ir.Expr {
		need.add(e)
		return e
	})
	in, m := prune(w, source, need)
	out := overRow(func(e ir.Expr) ir.Expr { return ir.Remap(e, m.index) })
	return ir.WithInputs(out, func(ir.Node) ir.Node { return in }), identity(n)
}
