package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A nearest-neighbour search often joins its table to very few rows: one that holds the query vector,
// or the collection or owner that the results must belong to. One path for such a join is a
// parameterized search for each of those rows. The vector and the join condition then reach the scan,
// where an index and the placement can use them. The first rows of the join are among the first rows
// of these searches.

// The most rows, by estimate, for which a search is repeated.
const (
	maxQueryRows  = 32 // that supply the query vector: the alternative compares all pairs
	maxFilterRows = 2  // that only restrict the results: the alternative is a Widen
)

// searchForEach returns the path of a bounded sort that searches for each row of a small table, if it has
// one. It returns plain, the best other path, if the statistics show that to be much cheaper.
func (s *search) searchForEach(n *ir.Sort, plain path, want demand) path {
	if s.avoid.IndexScan {
		return plain
	}
	each := s.parameterized(n, want.bound)
	if each == n {
		return plain
	}
	p := s.best(each, want)
	if s.analyzed(n) && 2*s.price(plain, want) < s.price(p, want) {
		return plain
	}
	return p
}

// parameterized returns a sort whose first bound rows are those of s, or s if no join qualifies.
func (e *estimator) parameterized(s *ir.Sort, bound ir.Expr) *ir.Sort {
	if isScan(s.Input) || !ir.Repeatable(s) {
		return s
	}
	p := joinParameters{e: e, frame: frameOf(&ir.Limit{Input: s, Count: bound})}
	in := p.remove(s.Input, s.Keys[0])
	if in == nil {
		return s
	}
	search := e.parameterized(&ir.Sort{Input: push(e.budget, in, nil), Keys: s.Keys, Bound: s.Bound}, bound)
	width := len(p.source.Cols())
	out := ir.PassThrough(&ir.Join{
		Kind: ir.InnerJoin, Left: p.source, Right: &ir.Limit{Input: search, Count: bound},
		Lateral: true, Args: p.frame, Columns: slices.Concat(p.source.Cols(), s.Cols()),
	})
	out.Exprs, out.Columns = out.Exprs[width:], out.Columns[width:]
	return &ir.Sort{Input: out, Keys: s.Keys, Bound: s.Bound}
}

// joinParameters removes one side of one join from a plan.
type joinParameters struct {
	e      *estimator
	frame  []ir.Expr // of the search: the enclosing frame, then the columns of source
	source ir.Node   // the side that was removed
}

// remove returns n without the small side of a join, or nil. key is the sort key over n's row.
func (p *joinParameters) remove(n ir.Node, key ir.SortKey) ir.Node {
	switch n := n.(type) {
	case *ir.Join:
		return p.removeFromJoin(n, key)
	case *ir.Project:
		if ir.Swells(key.Expr, n.Exprs) {
			return nil
		}
		key.Expr = ir.Substitute(key.Expr, n.Exprs)
	case *ir.Filter:
	default:
		return nil
	}
	in := p.remove(n.Inputs()[0], key)
	if in == nil {
		return nil
	}
	return ir.WithInputs(n, func(ir.Node) ir.Node { return in })
}

func (p *joinParameters) removeFromJoin(j *ir.Join, key ir.SortKey) ir.Node {
	if j.Lateral || j.Kind == ir.RightJoin || j.Kind == ir.FullJoin || !ir.ReadsColumn(key.Expr) {
		return nil
	}
	if j.Kind == ir.InnerJoin {
		if out := p.removeRight(j, key); out != nil {
			return out
		}
		t := turned(j)
		if t.Input = p.removeRight(t.Input.(*ir.Join), ir.SortKey{Expr: ir.Substitute(key.Expr, t.Exprs), Desc: key.Desc, NullsFirst: key.NullsFirst}); t.Input != nil {
			return t
		}
	}
	c, width := *j, len(j.Left.Cols())
	switch {
	case ir.ReadsBetween(key.Expr, 0, width):
		if c.Left = p.remove(j.Left, key); c.Left != nil {
			return &c
		}
	case j.Kind == ir.InnerJoin && ir.ReadsBetween(key.Expr, width, len(j.Columns)):
		key.Expr = ir.ShiftColumns(key.Expr, -width)
		if c.Right = p.remove(j.Right, key); c.Right != nil {
			return &c
		}
	}
	return nil
}

// removeRight returns an inner join as a filter of its left side, in which parameters stand for the
// right row. It returns nil if the right side is too large, or if the left is no table to search.
func (p *joinParameters) removeRight(j *ir.Join, key ir.SortKey) ir.Node {
	out := ir.PassThrough(j.Left)
	width, conds := len(out.Exprs), ir.Conjuncts(j.Cond)
	hasQuery := !ir.ReadsBetween(key.Expr, 0, width)
	if rows := p.e.node(j.Right).Rows; rows > maxQueryRows || rows > maxFilterRows && !hasQuery || slices.ContainsFunc(j.Right.Cols(), isRecord) {
		return nil
	}
	for i, c := range j.Right.Cols() {
		out.Exprs = append(out.Exprs, &ir.Outer{Index: len(p.frame) + i, Typ: c.Type, Name: c.Name})
	}
	out.Columns = j.Columns
	for _, k := range j.Keys {
		conds = append(conds, &ir.Call{Fn: k.Eq, Op: "=", Args: []ir.Expr{k.Left, ir.ShiftColumns(k.Right, width)}, Typ: ir.BoolType})
	}
	table := p.e.searched(out, key, false)
	if table == nil {
		return nil
	}
	if !hasQuery && !hasVectors(table.Rel) && p.e.searched(out, key, true) == nil { // neither an order nor an index would serve
		return nil
	}
	if !hasQuery && p.e.cat.Statistics(table.Rel.OID) != nil && joinsByKey(j, table) { // each search would have one row
		return nil
	}
	p.source, p.frame = j.Right, append(p.frame, ir.PassThrough(j.Right).Exprs...)
	return filtered(out, conds)
}

// joinsByKey reports whether a join equates a unique column of a scan on its left side.
func joinsByKey(j *ir.Join, scan *ir.Scan) bool {
	return slices.ContainsFunc(j.Keys, func(k ir.JoinKey) bool {
		table, column := traceToTable(j.Left, k.Left)
		return table == scan && isUniqueColumn(scan, column)
	})
}

// isRecord reports whether a column is an anonymous record, which cannot be sent to a shard.
func isRecord(c ir.Col) bool {
	return c.Type.OID == types.RecordOID || types.ElemOf(c.Type.OID) == types.RecordOID
}

// frameOf returns the arguments that pass the frame of a plan on to a lateral join, each at its own
// index. Values that the plan does not read are NULL.
func frameOf(n ir.Node) (args []ir.Expr) {
	var visit func(ir.Node)
	visit = func(n ir.Node) {
		ir.EachExpr(n, func(e ir.Expr) {
			ir.Walk(e, func(x ir.Expr) bool {
				if o, ok := x.(*ir.Outer); ok {
					for len(args) <= o.Index {
						args = append(args, &ir.Const{Value: types.Null, Typ: ir.BoolType})
					}
					args[o.Index] = o
				}
				return true
			})
		})
		inputs := n.Inputs()
		if j, ok := n.(*ir.Join); ok && j.Lateral {
			inputs = inputs[:1]
		}
		for _, in := range inputs {
			visit(in)
		}
	}
	visit(n)
	return args
}
