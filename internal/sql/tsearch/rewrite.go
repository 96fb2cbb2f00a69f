package tsearch

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/trigram"
	"github.com/heliosdb/helios/types"
)

// flat is a query in which chains of AND and of OR are single nodes with sorted operands, so that
// equivalent queries are equal. The order is PostgreSQL's, because results show it.
type flat struct {
	*types.TSQuery
	operands []*flat // the right one first
}

// flatten converts a query; without normalize it keeps its form.
func flatten(q *types.TSQuery, normalize bool) *flat {
	if q == nil {
		return nil
	}
	f := &flat{TSQuery: q}
	merges := normalize && (q.Op == types.TSAnd || q.Op == types.TSOr)
	var add func(*types.TSQuery)
	add = func(n *types.TSQuery) {
		if n == q || n != nil && merges && n.Op == q.Op {
			add(n.Right)
			add(n.Left)
		} else if n != nil {
			f.operands = append(f.operands, flatten(n, normalize))
		}
	}
	if add(q); merges {
		slices.SortStableFunc(f.operands, compareFlat)
	}
	return f
}

func compareFlat(a, b *flat) int {
	if c := cmp.Or(cmp.Compare(b.Op, a.Op), cmp.Compare(len(b.operands), len(a.operands))); c != 0 {
		return c
	}
	if a.Op == types.TSLexeme {
		return cmp.Or(cmp.Compare(int32(trigram.Checksum(b.Word)), int32(trigram.Checksum(a.Word))), cmp.Compare(a.Word, b.Word))
	}
	return cmp.Or(slices.CompareFunc(a.operands, b.operands, compareFlat), cmp.Compare(b.Distance, a.Distance))
}

// sorted returns a copy with the operands of each AND and OR in order.
func (f *flat) sorted() *flat {
	out := &flat{TSQuery: f.TSQuery}
	for _, operand := range f.operands {
		out.operands = append(out.operands, operand.sorted())
	}
	if f.Op != types.TSPhrase {
		slices.SortStableFunc(out.operands, compareFlat)
	}
	return out
}

// without returns the operands of f that target lacks; ok is false unless f has all of target's.
func (f *flat) without(target *flat) (rest []*flat, ok bool) {
	if f.Op != target.Op || len(f.operands) <= len(target.operands) {
		return nil, false
	}
	wanted := target.operands
	for _, operand := range f.operands {
		if len(wanted) > 0 && compareFlat(operand, wanted[0]) == 0 {
			wanted = wanted[1:]
		} else {
			rest = append(rest, operand)
		}
	}
	return rest, len(wanted) == 0
}

// replace returns f with substitute, which may be nil, wherever it has target.
func (f *flat) replace(target, substitute *flat) *flat {
	switch {
	case compareFlat(f, target) == 0:
		return substitute
	case f.Op == types.TSLexeme:
		return f
	}
	var added *flat
	if rest, ok := f.without(target); ok {
		if f.operands = rest; substitute != nil {
			added = substitute.sorted()
			f.operands = append(f.operands, added)
			slices.SortStableFunc(f.operands, compareFlat)
		}
	}
	for i, operand := range f.operands {
		if operand != added {
			f.operands[i] = operand.replace(target, substitute)
		}
	}
	switch f.operands = slices.DeleteFunc(f.operands, func(operand *flat) bool { return operand == nil }); {
	case len(f.operands) == 0:
		return nil
	case len(f.operands) == 1 && f.Op != types.TSNot:
		return f.operands[0]
	}
	return f
}

// query converts back to binary operators.
func (f *flat) query() *types.TSQuery {
	switch {
	case f == nil:
		return nil
	case f.Op == types.TSLexeme:
		return f.TSQuery
	case f.Op == types.TSNot:
		return &types.TSQuery{Op: f.Op, Right: f.operands[0].query()}
	}
	q := &types.TSQuery{Op: f.Op, Distance: f.Distance, Right: f.operands[0].query(), Left: f.operands[1].query()}
	for _, operand := range slices.Backward(f.operands[2:]) {
		q = &types.TSQuery{Op: f.Op, Right: q, Left: operand.query()}
	}
	return q
}

// Rewrite implements ts_rewrite: it replaces each occurrence of target in a query.
func Rewrite(q, target, substitute *types.TSQuery) (*types.TSQuery, error) {
	const nodesMax = 1 << 20
	switch {
	case q == nil || target == nil:
		return q, nil
	case Prepare(q).Nodes*Prepare(substitute).Nodes > nodesMax:
		return nil, types.Errorf("54000", "tsquery is too large to rewrite")
	}
	return flatten(q, true).replace(flatten(target, true), flatten(substitute, false)).query(), nil
}
