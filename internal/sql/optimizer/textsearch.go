package optimizer

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// This file has the rewrites that bring the usual forms of text search queries into the one that an
// index can serve: a bounded sort over a scan whose filter compares with a constant query.

// inlineQueries removes the join from "FROM documents, to_tsquery(…) q".
func inlineQueries(n ir.Node) ir.Node {
	n = ir.WithInputs(n, inlineQueries)
	j, ok := n.(*ir.Join)
	if !ok || j.Kind != ir.InnerJoin || len(j.Args) > 0 || len(j.Keys) > 0 {
		return n
	}
	hasQuery := func(row []ir.Expr) bool {
		return slices.ContainsFunc(row, func(e ir.Expr) bool { return e.Type().OID == types.TSQueryOID })
	}
	p := &ir.Project{Columns: j.Columns}
	if row, ok := constantRow(j.Right); ok && hasQuery(row) {
		p.Input, p.Exprs = j.Left, append(columnsFrom(j.Left), row...)
	} else if row, ok := constantRow(j.Left); ok && hasQuery(row) {
		p.Input, p.Exprs = j.Right, append(row, columnsFrom(j.Right)...)
	} else {
		return n
	}
	return filtered(p, ir.Conjuncts(j.Cond))
}

// constantRow returns the expressions of a plan that has exactly one row, of values that are
// constant during a statement.
func constantRow(n ir.Node) (row []ir.Expr, ok bool) {
	switch n := n.(type) {
	case *ir.Values:
		if ok = len(n.Rows) == 1 && n.Given == nil; ok {
			row = slices.Clone(n.Rows[0])
		}
	case *ir.FuncScan:
		row, ok = slices.Clone(n.Funcs), !n.Ordinality && len(n.Columns) == 1 && n.Funcs[0].Type().OID == types.TSQueryOID
	case *ir.Project:
		var below []ir.Expr
		below, ok = constantRow(n.Input)
		for _, e := range n.Exprs {
			if ok = ok && !ir.Swells(e, below); ok {
				row = append(row, ir.Substitute(e, below))
			}
		}
	}
	return row, ok && !slices.ContainsFunc(row, func(e ir.Expr) bool { return !ir.OneValue(e) })
}

// limitRanks moves a LIMIT below rank(), dense_rank() or row_number() over the same order. The first
// rows have the same ranks without the others, so each half of a rank fusion reads only its best rows.
// hybrid reports that the statement searches text.
func limitRanks(n ir.Node, hybrid bool) ir.Node {
	n = ir.WithInputs(n, func(in ir.Node) ir.Node { return limitRanks(in, hybrid) })
	l, ok := n.(*ir.Limit)
	if !ok || l.Count == nil || len(l.Ties) > 0 || ir.Immovable(ir.LimitBound(l)) {
		return n
	}
	s, ok := belowProjects(l.Input).(*ir.Sort)
	if !ok {
		return n
	}
	keys, in := s.Keys, s.Input
	for p, ok := in.(*ir.Project); ok; p, ok = in.(*ir.Project) {
		if keys = (demand{order: keys}).through(func(e ir.Expr) ir.Expr { return belowProject(e, p) }).order; len(keys) < len(s.Keys) {
			return n
		}
		in = p.Input
	}
	w, ok := in.(*ir.WindowAgg)
	if !ok {
		return n
	}
	if keys = keysBelowRanks(w, keys, hybrid); keys == nil {
		return n
	}
	limited := *w
	limited.Input = firstRows(w.Input, keys, ir.LimitBound(l))
	var replace func(ir.Node) ir.Node
	replace = func(n ir.Node) ir.Node {
		if n == in {
			return &limited
		}
		return ir.WithInputs(n, replace)
	}
	return replace(n)
}

func belowProjects(n ir.Node) ir.Node {
	for p, ok := n.(*ir.Project); ok; p, ok = n.(*ir.Project) {
		n = p.Input
	}
	return n
}

// keysBelowRanks returns sort keys over a window's output as keys over its input, or nil if a limit
// cannot move below the window. Outside hybrid searches, sorts by a distance itself are left to widen.
func keysBelowRanks(w *ir.WindowAgg, keys []ir.SortKey, hybrid bool) []ir.SortKey {
	other := func(f ir.WindowCall) bool {
		return f.Name != "rank" && f.Name != "dense_rank" && f.Name != "row_number"
	}
	if len(w.Partition) > 0 || len(w.Order) == 0 || slices.ContainsFunc(w.Funcs, other) {
		return nil
	}
	width := len(w.Input.Cols())
	_, first, _ := traceToScan(w.Input, w.Order[0].Expr)
	_, _, text := textScore(first)
	_, distance := scoreOf(first)
	if c, ok := keys[0].Expr.(*ir.Column); ok && c.Index >= width && !keys[0].Desc {
		if !text && !distance {
			return nil
		}
		keys = slices.Concat(w.Order, keys[1:])
	} else if !text && !(hybrid && distance) || len(keys) < len(w.Order) {
		return nil
	}
	for i, k := range keys {
		if ir.Immovable(k.Expr) || !ir.ReadsBetween(k.Expr, 0, width) {
			return nil
		}
		if i < len(w.Order) && (ir.Key(k.Expr) != ir.Key(w.Order[i].Expr) || k.Desc != w.Order[i].Desc || k.NullsFirst != w.Order[i].NullsFirst) {
			return nil
		}
	}
	return keys
}

// traceToScan rewrites an expression over the rows of n as one over the scan or the security
// barrier that its columns come from. The source is nil if it then reads no column; ok is false if
// they have no single source.
func traceToScan(n ir.Node, e ir.Expr) (source ir.Node, traced ir.Expr, ok bool) {
	if !ir.ReadsColumn(e) {
		return nil, e, true
	}
	switch n := n.(type) {
	case *ir.Scan, *ir.Barrier:
		return n, e, true
	case *ir.Project:
		if !ir.Swells(e, n.Exprs) {
			return traceToScan(n.Input, ir.Substitute(e, n.Exprs))
		}
	case *ir.CTEScan:
		if n.CTE.Recursive == nil {
			return traceToScan(n.CTE.Plan, e)
		}
	case *ir.Filter, *ir.Sort, *ir.Limit, *ir.Distinct, *ir.Lock, *ir.WindowAgg, *ir.ProjectSet, *ir.Join:
		in := n.Inputs()
		width := len(in[0].Cols())
		if ir.ReadsBetween(e, 0, width) {
			return traceToScan(in[0], e)
		}
		if j, ok := n.(*ir.Join); ok && !j.Lateral && ir.ReadsBetween(e, width, width+len(j.Right.Cols())) {
			return traceToScan(j.Right, ir.ShiftColumns(e, -width))
		}
	}
	return nil, e, false
}

// statistician gives each call of bm25(vector, query) a third argument: the statistics of the table
// that the vector comes from. They are an aggregate over all shards, so scores do not depend on placement.
// For a security_barrier view they cover the rows of the view, so scores do not depend on hidden rows.
type statistician struct {
	lifter *lifter
	known  map[string]ir.Expr
	frame  *statisticsFrame // nil outside a LATERAL or a correlated subquery
}

// statisticsFrame is the frame of a plan that runs for each outer row. Statistics for a query that
// depends on that row become further values of the frame, so they are computed once for the row.
type statisticsFrame struct {
	args  []ir.Expr
	given int // how many of them the plan had
	known map[string]ir.Expr
}

func (st *statistician) node(n ir.Node) ir.Node {
	if !st.lifter.budget.Spend() {
		return n
	}
	if j, ok := n.(*ir.Join); ok && j.Lateral {
		c := *j
		c.Left = st.node(j.Left)
		c.Right, c.Args = st.framed(j.Right, j.Args)
		n = &c
	} else {
		n = ir.WithInputs(n, st.node)
	}
	var rewrite func(ir.Expr) ir.Expr
	rewrite = func(e ir.Expr) ir.Expr {
		e = ir.MapArgs(e, rewrite)
		if s, ok := e.(*ir.SubPlan); ok {
			c := *s
			c.Plan, c.Args = st.framed(s.Plan, s.Args)
			return &c
		}
		switch n.(type) {
		case *ir.Project, *ir.Filter, *ir.Sort, *ir.WindowAgg, *ir.Aggregate:
			return st.call(n.Inputs()[0], e)
		}
		return e
	}
	return ir.WithExprs(n, rewrite)
}

// framed rewrites a plan that has a frame of its own, and returns the frame's values.
func (st *statistician) framed(n ir.Node, args []ir.Expr) (ir.Node, []ir.Expr) {
	around, own := st.frame, &statisticsFrame{slices.Clip(args), len(args), map[string]ir.Expr{}}
	st.frame = own
	n = st.node(n)
	st.frame = around
	return n, own.args
}

func (st *statistician) call(in ir.Node, e ir.Expr) ir.Expr {
	c, ok := e.(*ir.Call)
	if !ok || !isTableBM25(c.Fn) {
		return e
	}
	source, vector, _ := traceToScan(in, c.Args[0])
	_, query, _ := traceToScan(in, c.Args[1])
	all, name := corpusOf(source, vector)
	if all == nil || ir.ReadsColumn(query) || ir.HasOuter(query) && st.frame == nil || ir.HasOuter(vector) || ir.IsVolatile(query) || ir.Immovable(vector) {
		return e // the function reports it
	}
	array, known := types.T(types.ArrayOf(types.Int8OID)), st.known
	if ir.HasOuter(query) {
		known = st.frame.known
	}
	if name += " " + ir.Key(query); known[name] == nil {
		count := ir.AggCall{Agg: builtin.AggregateOf(builtin.FuncsByName("bm25_statistics")[0].OID), Args: []ir.Expr{vector, query}, Typ: array}
		plan := &ir.Aggregate{Input: all, Aggs: []ir.AggCall{count}, Columns: []ir.Col{{Name: count.Agg.Name, Type: array}}}
		if f := st.frame; ir.HasOuter(query) {
			f.args = append(f.args, &ir.SubPlan{Kind: ir.ScalarPlan, Plan: plan, Args: f.args[:f.given:f.given], Typ: array})
			known[name] = &ir.Outer{Index: len(f.args) - 1, Typ: array, Name: count.Agg.Name}
		} else {
			known[name] = st.lifter.value(&ir.SubPlan{Kind: ir.ScalarPlan, Plan: st.lifter.lift(plan), Typ: array})
		}
	}
	return &ir.Call{Fn: builtin.FuncsByName("bm25")[1], Args: []ir.Expr{c.Args[0], c.Args[1], known[name]}, Typ: c.Typ}
}

// corpusOf returns the rows that the statistics of a vector cover, and a key of both. The rows are nil
// if they cannot be read a second time.
func corpusOf(source ir.Node, vector ir.Expr) (rows ir.Node, key string) {
	switch s := source.(type) {
	case *ir.Scan:
		key = strconv.Itoa(int(s.Rel.OID)) + " " + ir.Key(ir.Remap(vector, func(i int) int { return s.Attrs[i] }))
		return &ir.Scan{Rel: s.Rel, Alias: s.Alias, Attrs: s.Attrs, Columns: s.Columns}, key
	case *ir.Barrier:
		shareable := ir.Repeatable(s)
		ir.EachNode(s, func(n ir.Node) bool {
			_, with := n.(*ir.With) // rewrites change its plans in place
			shareable = shareable && !with
			return shareable
		})
		if shareable {
			return s, fmt.Sprintf("%p %s", s, ir.Key(vector))
		}
	}
	return nil, ""
}

func isTableBM25(fn *builtin.Func) bool {
	return fn.Name == "bm25" && fn.OID == builtin.FuncsByName("bm25")[0].OID
}

// searchesText reports whether a plan has a tsquery.
func searchesText(n ir.Node) (found bool) {
	ir.EachNode(n, func(n ir.Node) bool {
		ir.EachExpr(n, func(e ir.Expr) {
			found = found || ir.AnyExpr(e, func(e ir.Expr) bool { return e.Type().OID == types.TSQueryOID })
		})
		return !found
	})
	return found
}

// rewriteTextSearch applies the rewrites of this file, which need a tsquery or a window function.
func rewriteTextSearch(l *lifter, root ir.Node) ir.Node {
	hybrid, ranks := searchesText(root), false
	ir.EachNode(root, func(n ir.Node) bool {
		_, window := n.(*ir.WindowAgg)
		ranks = ranks || window
		return !ranks
	})
	if !hybrid && !ranks {
		return root
	}
	root = l.deep(l.deep(root, inlineQueries), func(n ir.Node) ir.Node { return limitRanks(n, hybrid) })
	return (&statistician{lifter: l, known: map[string]ir.Expr{}}).node(root)
}

// markFusion makes the top-k searches of a distributed plan run at the same time, if it has a few.
// Each holds a connection to its shards until they have answered.
func markFusion(root ir.Node) {
	const searchesMax = 4
	var searches []*ir.Gather
	var visit func(ir.Node)
	visit = func(n ir.Node) {
		switch n := n.(type) {
		case *ir.Gather:
			_, optional := n.Bound.(*ir.Case) // a later search of a page, see searchSizes
			if !optional && (n.KNN != nil || n.Bound != nil && searchesText(n.Fragment)) && !ir.ReadsOuter(n) {
				searches = append(searches, n)
			}
		case *ir.Widen, *ir.Pages: // the others run only if it falls short
			visit(n.Inputs()[0])
		default:
			for _, in := range n.Inputs() {
				visit(in)
			}
		}
	}
	visit(root)
	for _, g := range searches {
		g.Eager = len(searches) > 1 && len(searches) <= searchesMax
	}
}
