package optimizer

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// joinBuilder makes the plan of a joined.
type joinBuilder struct {
	*region
	at   []int     // where each column of the region is in the row that was built last
	flow *pipeline // nil unless the tree is one
}

// built returns the path of a tree with its plan, whose row is that of the region's root.
func (r *region) built(j *joined, flow *pipeline) path {
	b := &joinBuilder{region: r, at: make([]int, r.width), flow: flow}
	tree := b.node(j)
	out := &ir.Project{Input: tree, Columns: r.root.Cols()}
	moved := len(tree.Cols()) != len(r.output)
	for i, c := range out.Columns {
		out.Exprs = append(out.Exprs, &ir.Column{Index: b.at[r.output[i]], Typ: c.Type, Name: c.Name})
		moved = moved || b.at[r.output[i]] != i
	}
	p := j.path
	if p.part = p.mapped(tree, func(column int) int { return slices.Index(r.output, column) }); moved {
		p.node = out
	}
	return p
}

func (b *joinBuilder) node(j *joined) ir.Node {
	if j.left == nil {
		b.place(j.set, func(column int) int { return column - b.leaves[j.set.first()].from })
		return j.node
	}
	if b.dependent(j.left.set) && j.remote() { // each shard chooses the direction for itself
		c := *j
		c.left, c.right, c.lookup = j.right, j.left, nil
		j = &c
	}
	n := &ir.Join{Left: b.node(j.left), Right: b.node(j.right), Bulk: !j.looksUp && j.left.rows >= bulkRowsMin}
	ir.JoinNotesOf(n).WantsMerge = j.merge
	keys, match, filter := b.condsOf(j.left.set, j.right.set)
	for _, k := range keys {
		n.Keys = append(n.Keys, ir.JoinKey{Left: b.moved(k.Left), Right: b.moved(k.Right), Eq: k.Eq})
	}
	var unmatched []ir.Expr
	if b.dependent(j.left.set) {
		unmatched = b.reverse(n, b.leaves[j.left.set.first()].kind)
	} else if b.dependent(j.right.set) {
		n.Kind = b.leaves[j.right.set.first()].kind
	}
	width := len(n.Left.Cols())
	b.place(j.right.set, func(column int) int { return b.at[column] + width })
	n.Cond = b.moved(ir.Conjoin(match))
	b.useLookup(n, j)
	if b.flow != nil && !j.remote() {
		left, want := j.left.path, b.flow.driver
		left.node, want.rows = n.Left, max(1, b.flow.share*left.rows)
		fanout := j.fanout
		if ir.JoinNotesOf(n).EachRow && n.Cond == nil && (n.Kind == ir.SemiJoin || n.Kind == ir.AntiJoin) { // it asks for one match
			fanout = 1
		}
		n.Left, n.First = b.pull(left, want).node, b.firstBatch(want.rows, fanout)
		if b.flow.quota > 0 && (j.left.left == nil || j.left.remote()) { // the first join that runs here
			n.Quota = max(int(min(b.flow.quota*left.rows, math.MaxInt32)), quotaOfExpected*n.First)
		}
	}
	if n.Columns = n.Left.Cols(); n.Kind != ir.SemiJoin && n.Kind != ir.AntiJoin {
		n.Columns = slices.Concat(n.Left.Cols(), n.Right.Cols())
	}
	return filtered(n, append(unmatched, ir.Conjuncts(b.moved(ir.Conjoin(filter)))...))
}

// place sets the positions of the columns of some leaves.
func (b *joinBuilder) place(set leafSet, position func(column int) int) {
	for ; set != 0; set &= set - 1 {
		l := &b.leaves[set.first()]
		for i := range l.node.Cols() {
			b.at[l.from+i] = position(l.from + i)
		}
	}
}

func (b *joinBuilder) moved(e ir.Expr) ir.Expr {
	return ir.Remap(e, func(i int) int { return b.at[i] })
}

// reverse completes a join that has a dependent leaf on its left, and returns the filter that it needs.
func (b *joinBuilder) reverse(n *ir.Join, kind ir.JoinKind) []ir.Expr {
	switch kind {
	case ir.LeftJoin:
		n.Kind = ir.RightJoin
	case ir.AntiJoin: // a marker tells the rows without a match, since a key need not be strict
		marked := ir.PassThrough(n.Left)
		marked.Exprs, marked.Columns = append(marked.Exprs, alwaysTrue), append(marked.Columns, ir.Col{Name: "matched", Type: ir.BoolType})
		n.Kind, n.Left = ir.RightJoin, marked
		return []ir.Expr{&ir.IsNull{Arg: &ir.Column{Index: len(marked.Exprs) - 1, Typ: ir.BoolType, Name: "matched"}}}
	case ir.SemiJoin:
		keys := &ir.Project{Input: n.Left}
		for i, k := range n.Keys {
			c := ir.Col{Name: ir.ColumnName(k.Left), Type: k.Left.Type()}
			keys.Exprs, keys.Columns = append(keys.Exprs, k.Left), append(keys.Columns, c)
			n.Keys[i].Left = &ir.Column{Index: i, Typ: c.Type, Name: c.Name}
		}
		n.Left = &ir.Distinct{Input: keys}
	}
	return nil
}

func (b *joinBuilder) useLookup(n *ir.Join, j *joined) {
	switch by := j.lookup; {
	case by == nil:
	case by.args != nil:
		n.Lateral, n.Right, n.Cond = true, by.node, nil
		for _, arg := range by.args {
			n.Args = append(n.Args, b.moved(arg))
		}
	default:
		first := (n.Kind == ir.SemiJoin || n.Kind == ir.AntiJoin) && n.Cond == nil && !by.batched
		eachFirst := first && by.firstPays(j.fanout)
		if first && j.fanout > 1 {
			by = by.firstMatch(j.fanout)
		} else if j.left.rows*b.shareRead() >= batchedFrom {
			by = b.inBatches(by, b.leaves[j.right.set.first()].node, n.Keys)
		}
		n.Probe, n.Batched, n.Probes = by.node, by.batched, b.lookupsMax(j.right.path, by)
		ir.JoinNotesOf(n).FewLookups = j.looksUp && !j.remote() && !by.batched && j.left.rows*b.shareRead() <= combinedLookupsMax
		ir.JoinNotesOf(n).Repeated = first && j.fanout > typicalShards
		composite := by.keys > 1 && j.left.rows*b.shareRead() > firstPageMin
		ir.JoinNotesOf(n).EachRow = j.looksUp && !by.batched && b.known && (eachFirst || composite)
	}
}

func (b *joinBuilder) shareRead() float64 {
	if b.flow == nil {
		return 1
	}
	return b.flow.share
}

// turned returns an inner, left or right join with its sides exchanged, under a projection that
// restores the order of its columns.
func turned(j *ir.Join) *ir.Project {
	left, right := len(j.Left.Cols()), len(j.Right.Cols())
	moved := func(i int) int {
		if i < left {
			return i + right
		}
		return i - left
	}
	kind := map[ir.JoinKind]ir.JoinKind{ir.InnerJoin: ir.InnerJoin, ir.LeftJoin: ir.RightJoin, ir.RightJoin: ir.LeftJoin}[j.Kind]
	t := &ir.Join{Kind: kind, Left: j.Right, Right: j.Left, Columns: slices.Concat(j.Right.Cols(), j.Left.Cols())}
	for _, k := range j.Keys {
		t.Keys = append(t.Keys, ir.JoinKey{Left: k.Right, Right: k.Left, Eq: k.Eq})
	}
	if j.Cond != nil {
		t.Cond = ir.Remap(j.Cond, moved)
	}
	out := &ir.Project{Input: t, Columns: slices.Clone(j.Cols())}
	for i, c := range out.Columns {
		out.Exprs = append(out.Exprs, &ir.Column{Index: moved(i), Typ: c.Type, Name: c.Name})
	}
	return out
}
