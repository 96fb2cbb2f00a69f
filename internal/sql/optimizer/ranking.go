package optimizer

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// textScore returns a call that ranks text, and the position of its tsvector argument.
func textScore(e ir.Expr) (call *ir.Call, at int, ok bool) {
	call, ok = ir.Unrelabel(e).(*ir.Call)
	if !ok || builtin.FuncByOID(call.Fn.OID) == nil || !slices.Contains([]string{"ts_rank", "ts_rank_cd", "bm25"}, call.Fn.Name) {
		return nil, 0, false
	}
	return call, slices.Index(call.Fn.Args, types.TSVectorOID), true
}

// rankText returns the access path that ranks by a sort key, or nil. The filter must match the ranked vector
// against the ranked query, because rows without any of its words have a score too.
func rankText(e *estimator, s *ir.Scan, key ir.SortKey, k ir.Expr, ties bool) *ir.Access {
	call, at, ok := textScore(key.Expr)
	if !ok || !key.Desc || !s.Access.Inverted() || call.Fn.Volatility != 'i' || ir.Immovable(call) || ir.Immovable(k) {
		return nil
	}
	r := &ir.Ranking{Query: call.Args[at+1], Func: call.Fn, Args: slices.Concat(call.Args[:at], call.Args[at+2:]), K: k, Ties: ties}
	if slices.ContainsFunc(r.Args, ir.ReadsColumn) {
		return nil
	}
	conds := []*ir.TermCond{s.Access.Terms}
	if c := s.Access.Terms; c.Args != nil && !c.Any {
		conds = c.Args
	}
	keys := termKeysOf(e, s)
	i := slices.IndexFunc(conds, func(c *ir.TermCond) bool {
		_, same := keys.find(call.Args[at], func(k ir.TermKey) bool { return k == c.Key })
		return c.Args == nil && same && ir.Key(c.Value) == ir.Key(r.Query)
	})
	if i < 0 {
		return nil
	}
	if r.Key = conds[i].Key; len(conds) > 1 {
		r.Rest = &ir.TermCond{Args: slices.Concat(conds[:i], conds[i+1:])}
	}
	return &ir.Access{Index: r.Key.Index, Terms: s.Access.Terms, Ranking: r, Within: s.Access.Within}
}

// sparseOps are the operators of the sparsevec operator classes.
var sparseOps = map[string]string{"sparsevec_l2_ops": "<->", "sparsevec_ip_ops": "<#>", "sparsevec_cosine_ops": "<=>", "sparsevec_l1_ops": "<+>"}

// sparseAccess returns the access path of a nearest-neighbour scan: by the index of a sparse vector if
// there is one, unless a B-tree narrows the scan down.
func sparseAccess(e *estimator, s *ir.Scan) *ir.Access {
	k := s.Nearest
	key, ok := sparseKey(e, s, k)
	if !ok || len(s.Union) > 0 || s.Access != nil && !s.Access.Inverted() {
		return s.Access
	}
	a := &ir.Access{Index: key.Index, Ranking: &ir.Ranking{Key: key, Query: k.Query, Op: k.Op, Dims: int(k.Key.Type().Mod), K: k.K}}
	if s.Access != nil {
		a.Terms, a.Ranking.Rest = s.Access.Terms, s.Access.Terms
	}
	return a
}

// sparseKey finds the key of an inverted index that serves a search of sparse vectors.
func sparseKey(e *estimator, s *ir.Scan, k *ir.KNN) (_ ir.TermKey, ok bool) {
	if k.Key.Type().OID != types.SparsevecOID || !k.ByDistance() || e.avoid.IndexScan {
		return ir.TermKey{}, false
	}
	return termKeysOf(e, s).find(k.Key, func(key ir.TermKey) bool {
		class := key.Index.Keys[key.Number].OpClass
		return key.Kind == inverted.Sparse && sparseOps[class[strings.LastIndexByte(class, '.')+1:]] == k.Op
	})
}

func hasSparseIndex(e *estimator, s *ir.Scan, k *ir.KNN) bool {
	_, ok := sparseKey(e, s, k)
	return ok
}

// countByIndex lets inverted indexes answer bm25_statistics over a whole table. With branches, it also sums
// those of the branches of a UNION ALL, such as the partitions of a table.
func countByIndex(e *estimator, n *ir.Aggregate, branches bool) ir.Node {
	if len(n.Group) > 0 || len(n.Aggs) != 1 {
		return n
	}
	a := n.Aggs[0]
	if a.Agg == nil || a.Agg.Name != "bm25_statistics" || len(a.Args) != 2 || a.Distinct || a.Filter != nil || ir.ReadsColumn(a.Args[1]) || slices.ContainsFunc(a.Args, ir.Immovable) {
		return n
	}
	if union, ok := belowProjects(n.Input).(*ir.SetOp); ok && branches && ir.IsUnionAll(union) {
		if partial, final := splitAggregate(n, n.Input); partial != nil {
			final.Input = countEachBranch(e, partial)
			return final
		}
	}
	if _, projects := n.Input.(*ir.Project); projects && isScan(n.Input) { // a table with one partition
		if counted := countEachBranch(e, n).(*ir.Aggregate); isCounted(counted.Input) {
			return counted
		}
	}
	return countInScan(e, n)
}

func isCounted(n ir.Node) bool {
	s, ok := n.(*ir.Scan)
	return ok && s.Access != nil && s.Access.Counts != nil
}

// countEachBranch returns a row of statistics for each branch of the aggregate's input.
func countEachBranch(e *estimator, n *ir.Aggregate) ir.Node {
	over := func(in ir.Node, args []ir.Expr) ir.Node {
		a := n.Aggs[0]
		a.Args = args
		return countEachBranch(e, &ir.Aggregate{Input: in, Aggs: []ir.AggCall{a}, Columns: n.Columns})
	}
	args := n.Aggs[0].Args
	switch in := n.Input.(type) {
	case *ir.Project:
		if vector := belowProject(args[0], in); vector != nil {
			return over(in.Input, []ir.Expr{vector, args[1]})
		}
	case *ir.SetOp:
		if ir.IsUnionAll(in) {
			return &ir.SetOp{Op: "union", All: true, Left: over(in.Left, args), Right: over(in.Right, args), Columns: n.Columns}
		}
	}
	return countInScan(e, n)
}

// countInScan is countByIndex for an aggregate directly over a scan.
func countInScan(e *estimator, n *ir.Aggregate) ir.Node {
	a := n.Aggs[0]
	s, ok := n.Input.(*ir.Scan)
	if !ok || s.Filter != nil {
		return n
	}
	key, ok := termKeysOf(e, s).find(a.Args[0], func(k ir.TermKey) bool { return k.Kind == inverted.Text })
	if !ok {
		return n
	}
	scan, out := *s, *n
	scan.Access, out.Input = &ir.Access{Index: key.Index, Counts: &key}, &scan
	return &out
}
