package optimizer

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Estimate is what a node is expected to give and to cost. Costs are in PostgreSQL's unit,
// the reading of a page of 8 explain.kB.
type Estimate struct {
	Rows           float64
	Width          int // bytes of a row
	Startup, Total float64
}

// Costs of single steps.
const (
	costPage     = 1.0    // reading 8 explain.kB one after the other
	costRow      = 0.01   // handing a row on
	costOperator = 0.0025 // evaluating an expression
	costFetch    = 0.15   // finding the row behind an index entry
	costSeek     = 0.3    // beginning to read at some key
	costBuild    = 0.04   // adding a row to a hash table
	costSearch   = 5.0    // beginning a search of a vector or text index
	costFound    = 0.3    // each row that it returns
	costTravel   = 0.1    // a row on its way to the router
	costAsk      = 10.0   // asking shards
)

// PageBytes is the size of the page whose reading is the unit of cost.
const PageBytes = 8192

// What is assumed of tables and columns that nobody has analysed.
const (
	unknownRows     = 1000
	unknownDistinct = 200
	unknownWidth    = 32
	unknownElements = 10 // of an array
	setRows         = 10 // that a set-returning function gives for each input row
)

// Estimator returns a function that estimates a node with all below it, from the statistics of cat.
// It remembers the estimates of the nodes that it has seen.
func Estimator(cat *catalog.Catalog) func(ir.Node) Estimate { return newEstimator(cat).node }

// estimator estimates the nodes of plans over one catalog.
type estimator struct {
	cat    *catalog.Catalog
	budget *ir.Budget
	avoid  binder.Avoid
	sizes  SizeClasses
	parts  binder.InOrderer // may be nil
	known  map[ir.Node]Estimate
	bound  map[*catalog.Relation][]boundIndex
}

func newEstimator(cat *catalog.Catalog) *estimator {
	return &estimator{cat: cat, budget: &ir.Budget{}, known: make(map[ir.Node]Estimate), bound: make(map[*catalog.Relation][]boundIndex)}
}

// node estimates a node with all below it.
func (e *estimator) node(n ir.Node) Estimate {
	if x, ok := e.known[n]; ok {
		return x
	}
	if !e.budget.Spend() {
		return Estimate{Rows: 1}
	}
	x := e.estimate(n)
	if x.Width == 0 {
		x.Width = e.width(n)
	}
	x.Rows = max(x.Rows, 1)
	e.known[n] = x
	return x
}

func (e *estimator) estimate(n ir.Node) Estimate {
	switch n := n.(type) {
	case *ir.Scan:
		return e.scan(n)
	case *ir.Join:
		return e.join(n)
	case *ir.Filter:
		in := e.node(n.Input)
		in.Rows *= e.selectivity(n.Input, n.Cond)
		in.Total += in.Rows * costOperator
		in.Width = 0
		return in
	case *ir.Project:
		in := e.node(n.Input)
		in.Width = 0
		return in
	case *ir.Sort:
		return e.sort(n)
	case *ir.Limit:
		return e.limit(n)
	case *ir.Aggregate:
		return e.aggregate(n)
	case *ir.Distinct:
		in := e.node(n.Input)
		in.Total += in.Rows * costRow
		if len(n.On) > 0 {
			in.Rows = e.groups(n.Input, n.On, in.Rows)
		} else {
			in.Rows = e.groups(n.Input, columnsFrom(n.Input), in.Rows)
		}
		return in
	case *ir.SetOp:
		return e.setOp(n)
	case *ir.Gather:
		in := e.node(n.Fragment)
		in.Startup += costAsk
		in.Total += costAsk + in.Rows*costTravel
		return in
	case *ir.Broadcast:
		out := e.node(n.Fallback)
		out.Startup, out.Total = e.node(n.Body).Startup, e.node(n.Body).Total
		return out
	case *ir.ShippedRows:
		return Estimate{Rows: n.Rows}
	case *ir.Presorted:
		return e.node(n.Input)
	case *ir.Pages:
		if n.Tentative {
			return e.node(n.Pages[0])
		}
		all := e.node(n.Rest)
		all.Startup = min(e.node(n.Pages[0]).Total, all.Total)
		return all
	}
	return e.rare(n)
}

func (e *estimator) rare(n ir.Node) Estimate {
	switch n := n.(type) {
	case *ir.Values:
		rows := float64(len(n.Rows))
		return Estimate{Rows: rows, Total: rows * costRow}
	case *ir.FuncScan:
		rows := float64(unknownRows)
		if k, ok := knownLength(n); ok {
			rows = k
		}
		return Estimate{Rows: rows, Total: rows * costRow}
	case *ir.CTEScan:
		in := e.node(n.CTE.Plan)
		if n.CTE.Recursive != nil {
			in.Rows *= 10
		}
		return Estimate{Rows: in.Rows, Total: in.Rows * costRow}
	case *ir.WorkScan:
		return Estimate{Rows: unknownRows / 10, Total: unknownRows / 10 * costRow}
	case *ir.With:
		in := e.node(n.Body)
		for _, c := range n.CTEs {
			in.Total += e.node(c.Plan).Total
		}
		return in
	case *ir.InitPlans:
		in := e.node(n.Body)
		for _, s := range n.Plans {
			in.Startup += e.node(s.Plan).Total
			in.Total += e.node(s.Plan).Total
		}
		return in
	case *ir.ProjectSet:
		in := e.node(n.Input)
		in.Rows *= setRows
		in.Total += in.Rows * costRow
		in.Width = 0
		return in
	case *ir.WindowAgg:
		in := e.sorted(e.node(n.Input), -1)
		in.Total += in.Rows * (costRow + costOperator*float64(len(n.Funcs)))
		in.Width = 0
		return in
	}
	if inputs := n.Inputs(); len(inputs) > 0 {
		in := e.node(inputs[0])
		in.Total += in.Rows * costRow
		in.Width = 0
		return in
	}
	return Estimate{Rows: 1}
}

// knownLength is the length of generate_series or unnest over constants.
func knownLength(n *ir.FuncScan) (float64, bool) {
	call, ok := n.Funcs[0].(*ir.Call)
	if ok && call.Fn.Name == "unnest" && len(call.Args) == 1 {
		if c, ok := call.Args[0].(*ir.Const); ok && c.Value.Kind() == types.KindArray {
			return float64(len(c.Value.AsArray().Elems)), true
		}
	}
	if !ok || len(n.Funcs) > 1 || call.Fn.Name != "generate_series" || len(call.Args) != 2 {
		return 0, false
	}
	from, fok := call.Args[0].(*ir.Const)
	to, tok := call.Args[1].(*ir.Const)
	if !fok || !tok || from.Value.Kind() != types.KindInt || to.Value.Kind() != types.KindInt {
		return 0, false
	}
	return max(0, float64(to.Value.AsInt())-float64(from.Value.AsInt())+1), true
}

// unsized reports whether nothing is known of how many rows a plan returns. A LIMIT above it is then the
// best estimate.
func unsized(n ir.Node) bool {
	f, ok := belowProjects(n).(*ir.FuncScan)
	if ok {
		_, known := knownLength(f)
		return !known
	}
	return false
}

// assumedCount returns what estimates take for a LIMIT: the constant in GREATEST(constant, …), or else the
// count itself.
func assumedCount(count ir.Expr) ir.Expr {
	if m, ok := count.(*ir.MinMax); ok && !m.Least {
		if k, ok := m.Args[0].(*ir.Const); ok {
			return k
		}
	}
	return count
}

// tableRows gives the rows and bytes of a table, and whether they are known.
func (e *estimator) tableRows(rel *catalog.Relation) (rows, bytes float64, known bool) {
	if s := e.cat.Statistics(rel.OID); s != nil {
		return max(s.Rows, 1), float64(s.Bytes), true
	}
	width := 0
	for _, c := range rel.Visible() {
		width += typeWidth(c.Type)
	}
	return unknownRows, unknownRows * float64(width), false
}

// scan is the cheapest of what the scan's access says.
func (e *estimator) scan(n *ir.Scan) Estimate {
	rows, _, _ := e.tableRows(n.Rel)
	out := Estimate{Rows: rows * e.selectivity(n, n.Filter)}
	if len(n.Union) == 0 {
		out.Startup, out.Total = e.scanCost(n, n.Access)
	}
	if n.Access != nil && n.Access.Breakeven != nil {
		out.Total = min(out.Total, ir.BreakevenCost(n.Access.Breakeven))
	}
	for _, a := range n.Union {
		_, total := e.scanCost(n, a)
		out.Startup, out.Total = costSeek, out.Total+total
	}
	return out
}

// scanCost is what it takes to read a table by an access path; nil reads all of it.
func (e *estimator) scanCost(n *ir.Scan, a *ir.Access) (startup, total float64) {
	rows, bytes, _ := e.tableRows(n.Rel)
	tests := float64(len(ir.Conjuncts(n.Filter))) * costOperator
	if a == nil {
		return 0, bytes/PageBytes*costPage + rows*(costRow+tests)
	}
	found, seeks := e.rowsFound(n, a), combinations(a.Prefix)
	if ir.UniqueAccess(a) {
		found = min(found, seeks)
	}
	byEntries := seeks*costSeek + found*(costRow+tests)
	if !ir.CoveredBy(n, a) { // the row lies elsewhere
		byEntries += found * costFetch
	}
	if a.Index != n.Rel.PrimaryKey {
		return costSeek, byEntries
	}
	byRows := found * (costRow + tests + bytes/max(rows, 1)/PageBytes*costPage)
	if e.parts == nil || len(a.Prefix) == 0 || !ir.HashPlaced(n.Rel) || hasShardKey(a, n.Rel, math.MaxInt) {
		return costSeek, seeks*costSeek + byRows
	}
	byRows += seeks * costSeek * float64(e.parts(n.Rel, a.Index)) // each unit may have the key
	if n.Rel.Placement.Ordered {
		return costSeek, min(byRows, byEntries)
	}
	return costSeek, byRows
}

// rowsFound estimates the rows that an access path leads to, before the rest of the filter.
func (e *estimator) rowsFound(n *ir.Scan, a *ir.Access) float64 {
	rows, _, _ := e.tableRows(n.Rel)
	share := e.selectivity(n, ir.AccessNotesOf(a).Partial) * termShare(a.Terms, e, n) * e.between(n, a.Low, a.High)
	for _, k := range a.Prefix {
		share *= e.selectivity(n, ir.KeySource(k))
	}
	if a.Like != nil {
		share *= e.selectivity(n, a.Like)
	}
	return max(1, rows*share)
}

// elements estimates the length of an array. One of the frame is the batch of a lookup, which is costed
// for a single key.
func elements(array ir.Expr) float64 {
	if _, ok := array.(*ir.Outer); ok {
		return 1
	}
	if keys := joinKeyCount(array); keys > 0 {
		return keys
	}
	return unknownElements
}

// between is the share of rows within the bounds of an access path.
func (e *estimator) between(n *ir.Scan, low, high *ir.Bound) float64 {
	var conds []ir.Expr
	for _, b := range []*ir.Bound{low, high} {
		if b != nil && ir.BoundSource(b) != nil {
			conds = append(conds, ir.BoundSource(b))
		}
	}
	return e.selectivity(n, ir.Conjoin(conds))
}

func (e *estimator) sort(n *ir.Sort) Estimate {
	if p, ok := n.Input.(*ir.Presorted); ok && len(p.Keys) > 0 {
		return e.node(p)
	}
	bound := -1.0
	if k, ok := n.Bound.(*ir.Const); ok && !k.Value.IsNull() {
		bound = float64(k.Value.AsInt())
	}
	return e.sorted(e.node(n.Input), bound)
}

// sorted adds the cost of sorting rows, of which the first bound are wanted; -1 for all.
func (e *estimator) sorted(in Estimate, bound float64) Estimate {
	kept := in.Rows
	if bound >= 0 {
		kept = bound
	}
	in.Startup = in.Total + sortCost(in.Rows, kept)
	in.Total = in.Startup + in.Rows*costOperator
	return in
}

func (e *estimator) limit(n *ir.Limit) Estimate {
	in := e.node(n.Input)
	n = e.sizes.assumed(n)
	k, ok := assumedCount(ir.LimitBound(n)).(*ir.Const)
	if n.Count == nil || !ok || k.Value.IsNull() {
		return in
	}
	if unsized(n.Input) {
		in.Rows = float64(k.Value.AsInt())
	}
	want := min(in.Rows, float64(max(k.Value.AsInt(), 0)))
	in.Total = in.Startup + (in.Total-in.Startup)*want/max(in.Rows, 1)
	in.Rows = want
	if c, ok := n.Count.(*ir.Const); ok && !c.Value.IsNull() {
		in.Rows = min(want, float64(max(c.Value.AsInt(), 0)))
	}
	return in
}

func (e *estimator) aggregate(n *ir.Aggregate) Estimate {
	in := e.node(n.Input)
	out := Estimate{Rows: 1}
	if len(n.Group) > 0 {
		out.Rows = e.groups(n.Input, n.Group, in.Rows)
	}
	work := in.Rows * costOperator * float64(len(n.Group)+len(n.Aggs))
	out.Startup = in.Total + work
	out.Total = out.Startup + out.Rows*costRow
	return out
}

// groups is how many different rows some expressions over a node give.
func (e *estimator) groups(n ir.Node, list []ir.Expr, rows float64) float64 {
	out, tables := 1.0, map[*catalog.Relation]float64{}
	for _, x := range list {
		for i := range ir.ColumnsOf(x) {
			c := e.column(n, i)
			if c == nil {
				out *= e.distinct(n, i)
				continue
			}
			all, _, _ := e.tableRows(c.rel) // the columns of a table have no more combinations than it has rows
			before := max(tables[c.rel], 1)
			tables[c.rel] = min(all, before*e.distinct(n, i))
			out *= tables[c.rel] / before
		}
	}
	return max(1, min(out, rows))
}

func columnsFrom(n ir.Node) []ir.Expr {
	var out []ir.Expr
	for i, c := range n.Cols() {
		out = append(out, &ir.Column{Index: i, Typ: c.Type, Name: c.Name})
	}
	return out
}

func (e *estimator) setOp(n *ir.SetOp) Estimate {
	l, r := e.node(n.Left), e.node(n.Right)
	out := Estimate{Rows: l.Rows + r.Rows, Startup: l.Startup, Total: l.Total + r.Total, Width: max(l.Width, r.Width)}
	if n.Op == "union" && n.All {
		return out
	}
	out.Total += out.Rows * costRow
	switch n.Op {
	case "intersect":
		out.Rows = min(l.Rows, r.Rows) / 2
	case "except":
		out.Rows = max(l.Rows/2, l.Rows-r.Rows)
	}
	return out
}

// width is how many bytes a row of a node has.
func (e *estimator) width(n ir.Node) int {
	width := 0
	for i, c := range n.Cols() {
		if t := e.column(n, i); t != nil && t.stats != nil {
			width += t.stats.Width
		} else {
			width += typeWidth(c.Type)
		}
	}
	return width
}

func typeWidth(t types.Type) int {
	if info := types.Lookup(t.OID); info != nil && info.Len > 0 {
		return int(info.Len)
	}
	if t.OID == types.VectorOID && t.Mod > 0 {
		return 4 * int(t.Mod)
	}
	return unknownWidth
}

// tableColumn is a column of a table with what is known of its values, nil if nothing is.
type tableColumn struct {
	rel   *catalog.Relation
	col   *catalog.Column
	stats *catalog.ColumnStatistics
}

// column finds the table column that an output column of a node comes from unchanged; nil
// for a computed one.
func (e *estimator) column(n ir.Node, i int) *tableColumn {
	switch n := n.(type) {
	case *ir.Scan:
		if n.Attrs[i] < 0 {
			return nil
		}
		c := &n.Rel.Columns[n.Attrs[i]]
		return &tableColumn{n.Rel, c, e.cat.Statistics(n.Rel.OID).Column(c)}
	case *ir.Project:
		if c, ok := ir.Unrelabel(n.Exprs[i]).(*ir.Column); ok {
			return e.column(n.Input, c.Index)
		}
	case *ir.Aggregate:
		if i < len(n.Group) {
			if c, ok := ir.Unrelabel(n.Group[i]).(*ir.Column); ok {
				return e.column(n.Input, c.Index)
			}
		}
	case *ir.Join:
		if width := len(n.Left.Cols()); i >= width {
			return e.column(n.Right, i-width)
		}
		return e.column(n.Left, i)
	case *ir.Gather:
		return e.column(n.Fragment, i)
	case *ir.CTEScan:
		return e.column(n.CTE.Plan, i)
	case *ir.With:
		return e.column(n.Body, i)
	case *ir.InitPlans:
		return e.column(n.Body, i)
	case *ir.Filter, *ir.Sort, *ir.Widen, *ir.Pages, *ir.Presorted, *ir.Limit, *ir.Distinct, *ir.Lock, *ir.WindowAgg, *ir.ProjectSet:
		if in := n.Inputs()[0]; i < len(in.Cols()) {
			return e.column(in, i)
		}
	}
	return nil
}

// tableColumnOf is column for an expression, which may be no column.
func (e *estimator) tableColumnOf(n ir.Node, x ir.Expr) *tableColumn {
	if c, ok := ir.Unrelabel(x).(*ir.Column); ok {
		return e.column(n, c.Index)
	}
	return nil
}

// distinct is how many different values a column of a node has.
func (e *estimator) distinct(n ir.Node, i int) float64 {
	rows := e.node(n).Rows
	c := e.column(n, i)
	if set, ok := n.(*ir.SetOp); ok {
		return min(rows, max(e.distinct(set.Left, i), e.distinct(set.Right, i)))
	}
	if c == nil {
		return min(rows, unknownDistinct)
	}
	return min(rows, e.distincts(c))
}

// distincts is how many different values a table column has.
func (e *estimator) distincts(c *tableColumn) float64 {
	all, _, _ := e.tableRows(c.rel)
	switch {
	case c.stats != nil:
		return c.stats.Distincts(all)
	case c.isKey():
		return all
	}
	return min(all, unknownDistinct)
}

// isKey tells whether no two rows have the same value in the column.
func (c *tableColumn) isKey() bool {
	for _, x := range c.rel.AllIndexes() {
		if nums, ok := x.Columns(); ok && x.Unique && len(nums) == 1 && nums[0] == c.col.Num && x.Where == "" {
			return true
		}
	}
	return false
}

// combinations estimates how many combinations of values some key conditions allow.
func combinations(conds []ir.KeyCond) float64 {
	n := 1.0
	for i, k := range conds {
		switch {
		case slices.ContainsFunc(conds[:i], func(other ir.KeyCond) bool { return ir.SameList(k, other) }):
		case slices.ContainsFunc(conds[i+1:], func(other ir.KeyCond) bool { return ir.SameList(k, other) }):
			n *= float64(len(k.Picks))
		case k.Array != nil:
			n *= elements(k.Array)
		default:
			n *= float64(max(1, len(k.Values)))
		}
	}
	return n
}
