package optimizer

import (
	"fmt"
	"slices"
	"strconv"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// This file has the rewrites that bring the usual forms of text search queries into the one that an
// index can serve: a bounded sort over a scan whose filter compares with a constant query.

// inlineQueries removes the join from "FROM documents, to_tsquery(…) q".
func inlineQueries(n Node) Node {
	n = WithInputs(n, inlineQueries)
	j, ok := n.(*Join)
	if !ok || j.Kind != InnerJoin || len(j.Args) > 0 || len(j.Keys) > 0 {
		return n
	}
	hasQuery := func(row []Expr) bool {
		return slices.ContainsFunc(row, func(e Expr) bool { return e.Type().OID == types.TSQueryOID })
	}
	p := &Project{Columns: j.Columns}
	if row, ok := constantRow(j.Right); ok && hasQuery(row) {
		p.Input, p.Exprs = j.Left, append(columnsFrom(j.Left), row...)
	} else if row, ok := constantRow(j.Left); ok && hasQuery(row) {
		p.Input, p.Exprs = j.Right, append(row, columnsFrom(j.Right)...)
	} else {
		return n
	}
	return filtered(p, Conjuncts(j.Cond))
}

// constantRow returns the expressions of a plan that has exactly one row, of values that are
// constant during a statement.
func constantRow(n Node) (row []Expr, ok bool) {
	switch n := n.(type) {
	case *Values:
		if ok = len(n.Rows) == 1 && n.Given == nil; ok {
			row = slices.Clone(n.Rows[0])
		}
	case *FuncScan:
		row, ok = slices.Clone(n.Funcs), !n.Ordinality && len(n.Columns) == 1 && n.Funcs[0].Type().OID == types.TSQueryOID
	case *Project:
		var below []Expr
		below, ok = constantRow(n.Input)
		for _, e := range n.Exprs {
			if ok = ok && !Swells(e, below); ok {
				row = append(row, Substitute(e, below))
			}
		}
	}
	return row, ok && !slices.ContainsFunc(row, func(e Expr) bool { return !OneValue(e) })
}

// limitRanks moves a LIMIT below rank(), dense_rank() or row_number() over the same order. The first
// rows have the same ranks without the others, so each half of a rank fusion reads only its best rows.
// hybrid reports that the statement searches text.
func limitRanks(n Node, hybrid bool) Node {
	n = WithInputs(n, func(in Node) Node { return limitRanks(in, hybrid) })
	l, ok := n.(*Limit)
	if !ok || l.Count == nil || len(l.Ties) > 0 || Immovable(LimitBound(l)) {
		return n
	}
	s, ok := belowProjects(l.Input).(*Sort)
	if !ok {
		return n
	}
	keys, in := s.Keys, s.Input
	for p, ok := in.(*Project); ok; p, ok = in.(*Project) {
		if keys = (demand{order: keys}).through(func(e Expr) Expr { return belowProject(e, p) }).order; len(keys) < len(s.Keys) {
			return n
		}
		in = p.Input
	}
	w, ok := in.(*WindowAgg)
	if !ok {
		return n
	}
	if keys = keysBelowRanks(w, keys, hybrid); keys == nil {
		return n
	}
	limited := *w
	limited.Input = firstRows(w.Input, keys, LimitBound(l))
	var replace func(Node) Node
	replace = func(n Node) Node {
		if n == in {
			return &limited
		}
		return WithInputs(n, replace)
	}
	return replace(n)
}

func belowProjects(n Node) Node {
	for p, ok := n.(*Project); ok; p, ok = n.(*Project) {
		n = p.Input
	}
	return n
}

// keysBelowRanks returns sort keys over a window's output as keys over its input, or nil if a limit
// cannot move below the window. Outside hybrid searches, sorts by a distance itself are left to widen.
func keysBelowRanks(w *WindowAgg, keys []SortKey, hybrid bool) []SortKey {
	other := func(f WindowCall) bool {
		return f.Name != "rank" && f.Name != "dense_rank" && f.Name != "row_number"
	}
	if len(w.Partition) > 0 || len(w.Order) == 0 || slices.ContainsFunc(w.Funcs, other) {
		return nil
	}
	width := len(w.Input.Cols())
	_, first, _ := traceToScan(w.Input, w.Order[0].Expr)
	_, _, text := textScore(first)
	_, distance := scoreOf(first)
	if c, ok := keys[0].Expr.(*Column); ok && c.Index >= width && !keys[0].Desc {
		if !text && !distance {
			return nil
		}
		keys = slices.Concat(w.Order, keys[1:])
	} else if !text && !(hybrid && distance) || len(keys) < len(w.Order) {
		return nil
	}
	for i, k := range keys {
		if Immovable(k.Expr) || !ReadsBetween(k.Expr, 0, width) {
			return nil
		}
		if i < len(w.Order) && (Key(k.Expr) != Key(w.Order[i].Expr) || k.Desc != w.Order[i].Desc || k.NullsFirst != w.Order[i].NullsFirst) {
			return nil
		}
	}
	return keys
}

// traceToScan rewrites an expression over the rows of n as one over the scan or the security
// barrier that its columns come from. The source is nil if it then reads no column; ok is false if
// they have no single source.
func traceToScan(n Node, e Expr) (source Node, traced Expr, ok bool) {
	if !ReadsColumn(e) {
		return nil, e, true
	}
	switch n := n.(type) {
	case *Scan, *Barrier:
		return n, e, true
	case *Project:
		if !Swells(e, n.Exprs) {
			return traceToScan(n.Input, Substitute(e, n.Exprs))
		}
	case *CTEScan:
		if n.CTE.Recursive == nil {
			return traceToScan(n.CTE.Plan, e)
		}
	case *Filter, *Sort, *Limit, *Distinct, *Lock, *WindowAgg, *ProjectSet, *Join:
		in := n.Inputs()
		width := len(in[0].Cols())
		if ReadsBetween(e, 0, width) {
			return traceToScan(in[0], e)
		}
		if j, ok := n.(*Join); ok && !j.Lateral && ReadsBetween(e, width, width+len(j.Right.Cols())) {
			return traceToScan(j.Right, ShiftColumns(e, -width))
		}
	}
	return nil, e, false
}

// statistician gives each call of bm25(vector, query) a third argument: the statistics of the table
// that the vector comes from. They are an aggregate over all shards, so scores do not depend on placement.
// For a security_barrier view they cover the rows of the view, so scores do not depend on hidden rows.
type statistician struct {
	lifter *lifter
	known  map[string]Expr
	frame  *statisticsFrame // nil outside a LATERAL or a correlated subquery
}

// statisticsFrame is the frame of a plan that runs for each outer row. Statistics for a query that
// depends on that row become further values of the frame, so they are computed once for the row.
type statisticsFrame struct {
	args  []Expr
	given int // how many of them the plan had
	known map[string]Expr
}

func (st *statistician) node(n Node) Node {
	if !st.lifter.budget.Spend() {
		return n
	}
	if j, ok := n.(*Join); ok && j.Lateral {
		c := *j
		c.Left = st.node(j.Left)
		c.Right, c.Args = st.framed(j.Right, j.Args)
		n = &c
	} else {
		n = WithInputs(n, st.node)
	}
	var rewrite func(Expr) Expr
	rewrite = func(e Expr) Expr {
		e = MapArgs(e, rewrite)
		if s, ok := e.(*SubPlan); ok {
			c := *s
			c.Plan, c.Args = st.framed(s.Plan, s.Args)
			return &c
		}
		switch n.(type) {
		case *Project, *Filter, *Sort, *WindowAgg, *Aggregate:
			return st.call(n.Inputs()[0], e)
		}
		return e
	}
	return WithExprs(n, rewrite)
}

// framed rewrites a plan that has a frame of its own, and returns the frame's values.
func (st *statistician) framed(n Node, args []Expr) (Node, []Expr) {
	around, own := st.frame, &statisticsFrame{slices.Clip(args), len(args), map[string]Expr{}}
	st.frame = own
	n = st.node(n)
	st.frame = around
	return n, own.args
}

func (st *statistician) call(in Node, e Expr) Expr {
	c, ok := e.(*Call)
	if !ok || !isTableBM25(c.Fn) {
		return e
	}
	source, vector, _ := traceToScan(in, c.Args[0])
	_, query, _ := traceToScan(in, c.Args[1])
	all, name := corpusOf(source, vector)
	if all == nil || ReadsColumn(query) || HasOuter(query) && st.frame == nil || HasOuter(vector) || IsVolatile(query) || Immovable(vector) {
		return e // the function reports it
	}
	array, known := types.T(types.ArrayOf(types.Int8OID)), st.known
	if HasOuter(query) {
		known = st.frame.known
	}
	if name += " " + Key(query); known[name] == nil {
		count := AggCall{Agg: builtin.AggregateOf(builtin.FuncsByName("bm25_statistics")[0].OID), Args: []Expr{vector, query}, Typ: array}
		plan := &Aggregate{Input: all, Aggs: []AggCall{count}, Columns: []Col{{Name: count.Agg.Name, Type: array}}}
		if f := st.frame; HasOuter(query) {
			f.args = append(f.args, &SubPlan{Kind: ScalarPlan, Plan: plan, Args: f.args[:f.given:f.given], Typ: array})
			known[name] = &Outer{Index: len(f.args) - 1, Typ: array, Name: count.Agg.Name}
		} else {
			known[name] = st.lifter.value(&SubPlan{Kind: ScalarPlan, Plan: st.lifter.lift(plan), Typ: array})
		}
	}
	return &Call{Fn: builtin.FuncsByName("bm25")[1], Args: []Expr{c.Args[0], c.Args[1], known[name]}, Typ: c.Typ}
}

// corpusOf returns the rows that the statistics of a vector cover, and a key of both. The rows are nil
// if they cannot be read a second time.
func corpusOf(source Node, vector Expr) (rows Node, key string) {
	switch s := source.(type) {
	case *Scan:
		key = strconv.Itoa(int(s.Rel.OID)) + " " + Key(Remap(vector, func(i int) int { return s.Attrs[i] }))
		return &Scan{Rel: s.Rel, Alias: s.Alias, Attrs: s.Attrs, Columns: s.Columns}, key
	case *Barrier:
		shareable := Repeatable(s)
		EachNode(s, func(n Node) bool {
			_, with := n.(*With) // rewrites change its plans in place
			shareable = shareable && !with
			return shareable
		})
		if shareable {
			return s, fmt.Sprintf("%p %s", s, Key(vector))
		}
	}
	return nil, ""
}

func isTableBM25(fn *builtin.Func) bool {
	return fn.Name == "bm25" && fn.OID == builtin.FuncsByName("bm25")[0].OID
}

// searchesText reports whether a plan has a tsquery.
func searchesText(n Node) (found bool) {
	EachNode(n, func(n Node) bool {
		EachExpr(n, func(e Expr) {
			found = found || AnyExpr(e, func(e Expr) bool { return e.Type().OID == types.TSQueryOID })
		})
		return !found
	})
	return found
}

// rewriteTextSearch applies the rewrites of this file, which need a tsquery or a window function.
func rewriteTextSearch(l *lifter, root Node) Node {
	hybrid, ranks := searchesText(root), false
	EachNode(root, func(n Node) bool {
		_, window := n.(*WindowAgg)
		ranks = ranks || window
		return !ranks
	})
	if !hybrid && !ranks {
		return root
	}
	root = l.deep(l.deep(root, inlineQueries), func(n Node) Node { return limitRanks(n, hybrid) })
	return (&statistician{lifter: l, known: map[string]Expr{}}).node(root)
}

// markFusion makes the top-k searches of a distributed plan run at the same time, if it has a few.
// Each holds a connection to its shards until they have answered.
func markFusion(root Node) {
	const searchesMax = 4
	var searches []*Gather
	var visit func(Node)
	visit = func(n Node) {
		switch n := n.(type) {
		case *Gather:
			_, optional := n.Bound.(*Case) // a later search of a page, see searchSizes
			if !optional && (n.KNN != nil || n.Bound != nil && searchesText(n.Fragment)) && !ReadsOuter(n) {
				searches = append(searches, n)
			}
		case *Widen: // the others run only if it falls short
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
