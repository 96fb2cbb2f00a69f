package optimizer

import (
	"maps"
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
)

// pruneRoot drops columns that nothing reads, in the plan and in those inside it.
func pruneRoot(w *Budget, n Node) Node {
	out, _ := prune(w, n, allColumns(n))
	return out
}

// columnSet is a set of columns of a row.
type columnSet map[int]bool

func allColumns(n Node) columnSet {
	s := make(columnSet)
	for i := range n.Cols() {
		s[i] = true
	}
	return s
}

func (s columnSet) add(exprs ...Expr) columnSet {
	for _, e := range exprs {
		for i := range ColumnsOf(e) {
			s[i] = true
		}
	}
	return s
}

func (s columnSet) addKeys(keys []SortKey) columnSet {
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

func identity(n Node) mapping {
	m := make(mapping)
	for i := range n.Cols() {
		m[i] = i
	}
	return m
}

// prune gives a plan whose output has at least the needed columns of n's, and where
// each of them is now.
func prune(w *Budget, n Node, need columnSet) (Node, mapping) {
	if !w.Spend() {
		return n, identity(n)
	}
	whole := func(n Node) Node { return pruneRoot(w, n) }
	n = MapSubPlans(n, whole)
	switch n := n.(type) {
	case *Scan:
		return pruneScan(n, need)
	case *ShippedRows:
		return pruneShipped(n, need)
	case *Filter:
		in, m := prune(w, n.Input, need.clone().add(n.Cond))
		return &Filter{Input: in, Cond: Remap(n.Cond, m.index)}, m
	case *Project:
		return pruneProject(w, n, need)
	case *Sort:
		in, m := prune(w, n.Input, need.clone().addKeys(n.Keys))
		return &Sort{Input: in, Keys: RemapKeys(n.Keys, m.index), Bound: n.Bound}, m
	case *Limit:
		in, m := prune(w, n.Input, need.clone().addKeys(n.Ties))
		return &Limit{Input: in, Count: n.Count, Offset: n.Offset, Ties: RemapKeys(n.Ties, m.index), Dense: n.Dense}, m
	case *Distinct:
		if len(n.On) > 0 {
			in, m := prune(w, n.Input, need.clone().add(n.On...))
			return &Distinct{Input: in, On: RemapAll(n.On, m.index)}, m
		}
	case *Aggregate:
		return pruneAggregate(w, n, need)
	case *Join:
		return pruneJoin(w, n, need)
	case *WindowAgg:
		return pruneWindow(w, n, need)
	case *ProjectSet:
		return pruneProjectSet(w, n, need)
	case *SetOp:
		if IsUnionAll(n) && len(need) < len(n.Columns) {
			return pruneAppend(w, n, need)
		}
	case *Lock:
		return pruneLock(w, n, need)
	case *Update, *Delete:
		return pruneChange(w, n)
	}
	return WithInputs(n, whole), identity(n)
}

func pruneScan(n *Scan, need columnSet) (Node, mapping) {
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
		s.Filter = Remap(n.Filter, m.index)
	}
	return &s, m
}

func pruneProject(w *Budget, n *Project, need columnSet) (Node, mapping) {
	p := &Project{}
	m := make(mapping)
	below := make(columnSet)
	for i, e := range n.Exprs {
		if !need[i] && !IsVolatile(e) {
			continue
		}
		m[i] = len(p.Exprs)
		p.Exprs = append(p.Exprs, e)
		p.Columns = append(p.Columns, n.Columns[i])
		below.add(e)
	}
	in, inner := prune(w, n.Input, below)
	p.Input = in
	p.Exprs = RemapAll(p.Exprs, inner.index)
	return p, m
}

func pruneAggregate(w *Budget, n *Aggregate, need columnSet) (Node, mapping) {
	a := &Aggregate{Sets: n.Sets}
	m := make(mapping)
	below := make(columnSet)
	groups := len(n.Group)
	for i, g := range n.Group {
		if i >= groups-DependentKeys(n) && !need[i] {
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
	out := WithExprs(a, func(e Expr) Expr { return Remap(e, inner.index) })
	return out, m
}

func pruneJoin(w *Budget, n *Join, need columnSet) (Node, mapping) {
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
		j.Cond = Remap(n.Cond, m.index)
	}
	j.Args = RemapAll(n.Args, lm.index)
	j.Keys = slices.Clone(n.Keys)
	for i, k := range n.Keys {
		j.Keys[i] = JoinKey{Left: Remap(k.Left, lm.index), Right: Remap(k.Right, rm.index), Eq: k.Eq}
	}
	j.Columns = l.Cols()
	if n.Kind != SemiJoin && n.Kind != AntiJoin {
		j.Columns = slices.Concat(l.Cols(), r.Cols())
	}
	return &j, m
}

// pruneInput is prune for a side of a join, whose rows may travel or be hashed. It cuts off the columns
// that only a scan's filter reads.
func pruneInput(w *Budget, n Node, need columnSet) (Node, mapping) {
	out, m := prune(w, n, need)
	s, ok := out.(*Scan)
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
	c.Attrs, c.Columns, c.Filter = nil, nil, Remap(s.Filter, func(i int) int { return slices.Index(order, i) })
	for _, i := range order {
		c.Attrs, c.Columns = append(c.Attrs, s.Attrs[i]), append(c.Columns, s.Columns[i])
	}
	return leadingColumns(&c, len(need)), kept
}

// pruneAppend gives both inputs of UNION ALL exactly the needed columns.
func pruneAppend(w *Budget, n *SetOp, need columnSet) (Node, mapping) {
	kept, m := slices.Sorted(maps.Keys(need)), make(mapping)
	out := &SetOp{Op: n.Op, All: true}
	for at, i := range kept {
		m[i], out.Columns = at, append(out.Columns, n.Columns[i])
	}
	side := func(in Node) Node {
		in, inner := prune(w, in, need)
		p := &Project{Input: in, Columns: out.Columns}
		exact := len(in.Cols()) == len(kept)
		for at, i := range kept {
			p.Exprs = append(p.Exprs, &Column{Index: inner[i], Typ: n.Columns[i].Type, Name: n.Columns[i].Name})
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

func pruneWindow(w *Budget, n *WindowAgg, need columnSet) (Node, mapping) {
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
	c := WithExprs(n, func(e Expr) Expr { return Remap(e, m.index) }).(*WindowAgg)
	c.Input = in
	return c, appendColumns(&c.Columns, n.Columns, in, m, width)
}

// appendColumns makes the columns of a node that adds some to its input's.
func appendColumns(to *[]Col, old []Col, in Node, m mapping, width int) mapping {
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

func pruneProjectSet(w *Budget, n *ProjectSet, need columnSet) (Node, mapping) {
	width := len(n.Input.Cols())
	below := make(columnSet).add(n.Funcs...)
	for i := range need {
		if i < width {
			below[i] = true
		}
	}
	in, m := prune(w, n.Input, below)
	p := &ProjectSet{Input: in, Funcs: RemapAll(n.Funcs, m.index)}
	return p, appendColumns(&p.Columns, n.Columns, in, m, width)
}

func pruneLock(w *Budget, n *Lock, need columnSet) (Node, mapping) {
	need = need.clone()
	for _, t := range n.Targets {
		for _, k := range t.Key {
			need[k] = true
		}
		need[t.Slot] = true
	}
	in, m := prune(w, n.Input, need)
	l := &Lock{Input: in, Strength: n.Strength, Wait: n.Wait, Targets: slices.Clone(n.Targets)}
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
func pruneChange(w *Budget, n Node) (Node, mapping) {
	rel, source := WrittenRelation(n)
	need := make(columnSet)
	for i := range len(rel.Columns) + 1 {
		need[i] = true
	}
	if rel.Partitioned() { // tableoid keeps its place, where a row that moves gets its new one
		need[len(rel.Columns)+1] = true
	}
	overRow := func(f func(Expr) Expr) Node { return WithSourceExprs(n, f) }
	overRow(func(e Expr) Expr {
		need.add(e)
		return e
	})
	in, m := prune(w, source, need)
	out := overRow(func(e Expr) Expr { return Remap(e, m.index) })
	return WithInputs(out, func(Node) Node { return in }), identity(n)
}
