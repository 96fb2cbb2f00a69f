package explain

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/monitor/stmttrace"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
)

// Explanation is what EXPLAIN shows of a plan, in PostgreSQL's words and keys.
type Explanation struct {
	Root    ir.Node
	Catalog *catalog.Catalog // with the statistics that costs come from
	// Gather gives what an engine knows of a Gather, such as "shards=2/3 cells=5/64"; may
	// be nil.
	Gather func(*ir.Gather) string
	// Inside gives the plan that a shard has run for a Gather, as Inner printed it there; ""
	// where there is none. May be nil.
	Inside func(*ir.Gather) string
	ExplainOptions
	// Of ANALYZE: what the nodes did, and how long planning and running took.
	Actuals             ir.Actuals
	Planning, Execution time.Duration
	Changed             [][2]string // settings that are not at their defaults, for SETTINGS
	Searches            []string    // what each search by a vector index did
	// Trace is where the whole statement has spent its time; the summary of ANALYZE shows it.
	Trace stmttrace.Summary
}

// ExplainOptions are those of the statement.
type ExplainOptions struct {
	Analyze, Verbose, Costs, Buffers, Timing, Summary, Settings bool

	Format string // "text", "json", "yaml" or "xml"
}

// Plan prints a plan as EXPLAIN (COSTS OFF) does.
func Plan(root ir.Node, gather func(*ir.Gather) string) []string {
	return (&Explanation{Root: root, Gather: gather}).Lines()
}

// Lines gives the rows of the result: the lines of text, or one row for the other formats.
func (x *Explanation) Lines() []string {
	b := &explainer{Explanation: x}
	if x.Costs {
		b.estimate = optimizer.Estimator(x.Catalog)
	}
	root := b.node(x.Root, "")
	switch x.Format {
	case "json":
		return []string{"[\n  " + printJSON(b.whole(root), 1) + "\n]"}
	case "yaml":
		return []string{strings.TrimSuffix("- "+printYAML(b.whole(root), 1), "\n")}
	case "xml":
		return []string{printXML(b.whole(root))}
	}
	return b.text(root)
}

// explained is a node as it is shown. Nodes that only compute or test rows are shown as part
// of the one below them.
type explained struct {
	inner string // a node that was printed on a shard, in place of all that follows
	title string // in text
	kind  string // "Node Type"
	name  string // "Subplan Name", such as InitPlan 1
	how   string // "Parent Relationship"

	about   []property // in the other formats alone, ahead of the costs
	details []property

	node    ir.Node // the outermost of those shown as one
	removed int64
	shard   bool // it runs on shards, which tell nothing of it
	inputs  []*explained
}

// property is a line of a node. In text a list stands with commas between.
type property struct {
	name  string
	value any // string, []string, int64, cost, millis, bool, []property or group
	text  string
}

// Inner prints the plan alone, to be put into the Explanation of a router.
func (x *Explanation) Inner() string {
	b := &explainer{Explanation: x}
	if x.Costs {
		b.estimate = optimizer.Estimator(x.Catalog)
	}
	root := b.node(x.Root, "")
	if len(x.Searches) > 0 {
		root.details = append(root.details, property{name: "Vector Searches", value: x.Searches})
	}
	switch x.Format {
	case "json":
		return printJSON(b.properties(root), 0)
	case "yaml":
		return strings.TrimSuffix(printYAML(b.properties(root), 0), "\n")
	case "xml":
		var out strings.Builder
		writeXML(&out, b.properties(root), 0)
		return strings.TrimSuffix(out.String(), "\n")
	}
	t := &explainText{explainer: b}
	t.node(root, 0)
	return strings.Join(t.lines, "\n")
}

// Encode writes the options for a shard; DecodeOptions reads them.
func (o ExplainOptions) Encode() string {
	out := o.Format + ":"
	for i, on := range []bool{o.Verbose, o.Costs, o.Buffers, o.Timing} {
		if on {
			out += "vcbt"[i : i+1]
		}
	}
	return out
}

// DecodeOptions is the inverse of Encode, for EXPLAIN ANALYZE.
func DecodeOptions(text string) ExplainOptions {
	format, flags, _ := strings.Cut(text, ":")
	has := func(flag string) bool { return strings.Contains(flags, flag) }
	return ExplainOptions{Analyze: true, Format: format, Verbose: has("v"), Costs: has("c"), Buffers: has("b"), Timing: has("t")}
}

type explainer struct {
	*Explanation
	estimate func(ir.Node) optimizer.Estimate // nil without COSTS
	plans    int
	shard    bool // below a Gather
}

// add adds a detail that has something to say.
func (s *explained) add(name string, value any) {
	if value == "" {
		return
	}
	if list, ok := value.([]string); ok && len(list) == 0 {
		return
	}
	s.details = append(s.details, property{name: name, value: value})
}

// node shows a node; filter is a condition of a node that was left out.
func (x *explainer) node(n ir.Node, filter string) *explained {
	if sort, ok := n.(*ir.Sort); ok && len(presortedKeys(n)) == len(sort.Keys) { // it has nothing to do
		return x.node(sort.Input, filter)
	}
	var s *explained
	switch n := n.(type) {
	case *ir.Project:
		s = x.node(n.Input, filter)
		s.node = n
		x.subPlans(s, n)
		return s
	case *ir.Filter:
		cond := x.printer(n.Input).expr(n.Cond)
		if filter != "" {
			cond = "(" + cond + " AND " + filter + ")"
		}
		s = x.node(n.Input, cond)
		if in, out := x.Actuals[n.Input], x.Actuals[n]; in != nil && out != nil {
			s.removed += in.Rows - out.Rows
		}
		s.node = n
		x.subPlans(s, n)
		return s
	case *ir.Presorted:
		return x.node(n.Input, filter)
	case *ir.With:
		return x.with(n, filter)
	case *ir.InitPlans:
		x.plans = len(n.Plans)
		s = x.node(n.Body, filter)
		for i, p := range n.Plans {
			x.beside(s, "InitPlan "+strconv.Itoa(i+1), "InitPlan", p.Plan)
		}
		return s
	case *ir.Scan:
		s = x.scan(n, filter)
	default:
		s = &explained{node: n, shard: x.shard}
		s.title, s.kind = x.title(n)
		x.about(s, n)
		x.details(s, n)
		s.add("Filter", filter)
	}
	x.inputs(s, n)
	x.subPlans(s, n)
	return s
}

// inputs shows what a node reads.
func (x *explainer) inputs(s *explained, n ir.Node) {
	if g, ok := n.(*ir.Gather); ok && x.Inside != nil {
		if inner := x.Inside(g); inner != "" {
			s.inputs = append(s.inputs, &explained{inner: inner})
			return
		}
	}
	if g, ok := n.(*ir.Gather); ok {
		outside := x.shard
		x.shard = true
		in := x.node(g.Fragment, "")
		x.shard, in.how = outside, "Outer"
		s.inputs = append(s.inputs, in)
	}
	for i, child := range n.Inputs() {
		role, shown := inputRole(n, i)
		if !shown && x.Actuals[child] == nil {
			continue
		}
		in := x.node(child, "")
		in.how = role
		s.inputs = append(s.inputs, in)
	}
}

// inputRole returns the Parent Relationship of an input, and whether it is shown although it has not run.
// Later pages and a fallback repeat what precedes them.
func inputRole(n ir.Node, i int) (role string, shown bool) {
	switch n := n.(type) {
	case *ir.Pages:
		return "Member", i == 0
	case *ir.Broadcast:
		return "Member", i <= len(n.Sides)
	case *ir.Widen:
		return "Member", true
	case *ir.SetOp:
		if ir.IsUnionAll(n) {
			return "Member", true
		}
	}
	return []string{"Outer", "Inner"}[min(i, 1)], true
}

// beside shows a plan that a node uses besides its inputs.
func (x *explainer) beside(s *explained, name, how string, n ir.Node) {
	in := x.node(n, "")
	in.name, in.how = name, how
	s.inputs = append(s.inputs, in)
}

func (x *explainer) with(n *ir.With, filter string) *explained {
	s := x.node(n.Body, filter)
	for _, c := range n.CTEs {
		if c.Recursive == nil {
			x.beside(s, "CTE "+c.Name, "InitPlan", c.Plan)
			continue
		}
		first, next := x.node(c.Plan, ""), x.node(c.Recursive, "")
		first.how, next.how = "Outer", "Inner"
		s.inputs = append(s.inputs, &explained{
			title: "Recursive Union", kind: "Recursive Union", name: "CTE " + c.Name, how: "InitPlan", shard: x.shard,
			inputs: []*explained{first, next},
		})
	}
	return s
}

// subPlans shows the plans inside a node's expressions.
func (x *explainer) subPlans(s *explained, n ir.Node) {
	ir.EachExpr(n, func(e ir.Expr) {
		ir.Walk(e, func(e ir.Expr) bool {
			if p, ok := e.(*ir.SubPlan); ok {
				x.plans++
				kind := "SubPlan"
				if len(p.Args) == 0 {
					kind = "InitPlan"
				}
				x.beside(s, kind+" "+strconv.Itoa(x.plans), kind, p.Plan)
			}
			return true
		})
	})
}

// title names a node in text and by PostgreSQL's node type.
func (x *explainer) title(n ir.Node) (title, kind string) {
	switch n := n.(type) {
	case *ir.Values:
		if len(n.Rows) == 1 {
			return "Result", "Result"
		}
		return "Values Scan", "Values Scan"
	case *ir.FuncScan:
		return "Function Scan on " + n.Alias, "Function Scan"
	case *ir.CTEScan:
		return aliased("CTE Scan on "+n.CTE.Name, n.CTE.Name, n.Alias), "CTE Scan"
	case *ir.WorkScan:
		return aliased("WorkTable Scan on "+n.CTE.Name, n.CTE.Name, n.Alias), "WorkTable Scan"
	case *ir.ProjectSet:
		return "ProjectSet", "ProjectSet"
	case *ir.Sort:
		if len(presortedKeys(n)) > 0 {
			return "Incremental Sort", "Incremental Sort"
		}
		return "Sort", "Sort"
	case *ir.Broadcast:
		return "Broadcast Join", "Custom Scan"
	case *ir.ShippedRows:
		return "Broadcast Rows " + strconv.Itoa(n.Side+1), "Function Scan"
	case *ir.Pages:
		if n.Tentative {
			return "Adaptive Join", "Custom Scan"
		}
		return "Paged Scan", "Custom Scan"
	case *ir.Widen:
		return "Widening Search", "Custom Scan"
	case *ir.Limit:
		return "Limit", "Limit"
	case *ir.Aggregate:
		if len(n.Group) == 0 {
			return "Aggregate", "Aggregate"
		}
		if n.Sets != nil {
			return "HashAggregate (Grouping Sets)", "Aggregate"
		}
		if len(presortedKeys(n)) > 0 {
			return "GroupAggregate", "Aggregate"
		}
		return "HashAggregate", "Aggregate"
	case *ir.Distinct:
		return "Unique", "Unique"
	case *ir.WindowAgg:
		return "WindowAgg", "WindowAgg"
	case *ir.Lock:
		return "LockRows", "LockRows"
	case *ir.Join:
		return joinTitle(n)
	case *ir.SetOp:
		return setOpTitle(n)
	case *ir.Insert:
		return "Insert on " + n.Rel.Name, "ModifyTable"
	case *ir.Update:
		return "Update on " + n.Rel.Name, "ModifyTable"
	case *ir.Delete:
		return "Delete on " + n.Rel.Name, "ModifyTable"
	case *ir.Merge:
		return "Merge on " + n.Rel.Name, "ModifyTable"
	case *ir.Gather:
		return x.gatherTitle(n), "Custom Scan"
	}
	return fmt.Sprintf("%T", n), fmt.Sprintf("%T", n)
}

// presortedKeys returns the order in which the only input of a node arrives, if the node makes use of it.
func presortedKeys(n ir.Node) []ir.SortKey {
	if in := n.Inputs(); len(in) == 1 {
		if p, ok := in[0].(*ir.Presorted); ok {
			return p.Keys
		}
	}
	return nil
}

func gatherName(n *ir.Gather) string {
	switch {
	case n.Relayed:
		return "Helios Relay"
	case n.KNN != nil:
		return "Helios Gather Nearest"
	case len(n.MergeKeys) > 0:
		return "Helios Gather Merge"
	}
	return "Helios Gather"
}

func (x *explainer) gatherTitle(n *ir.Gather) string {
	title := gatherName(n)
	if x.Gather != nil {
		if known := x.Gather(n); known != "" {
			title += " (" + known + ")"
		}
	}
	return title
}

func aliased(text, name, alias string) string {
	if alias != "" && alias != name {
		return text + " " + sql.QuoteIdent(alias)
	}
	return text
}

var joinNames = map[ir.JoinKind]string{
	ir.InnerJoin: "Inner", ir.LeftJoin: "Left", ir.RightJoin: "Right", ir.FullJoin: "Full", ir.SemiJoin: "Semi", ir.AntiJoin: "Anti",
}

// isNestedLoop reports whether a join is expected to finish without a hash table of its right side.
func isNestedLoop(n *ir.Join) bool { return len(n.Keys) == 0 || n.First > 0 && n.Probe != nil }

func joinTitle(n *ir.Join) (title, kind string) {
	name := ""
	if n.Kind != ir.InnerJoin {
		name = " " + joinNames[n.Kind]
	}
	switch {
	case n.Merge != nil:
		return "Merge" + name + " Join", "Merge Join"
	case isNestedLoop(n) && name == "":
		return "Nested Loop", "Nested Loop"
	case isNestedLoop(n):
		return "Nested Loop" + name + " Join", "Nested Loop"
	}
	return "Hash" + name + " Join", "Hash Join"
}

func setOpTitle(n *ir.SetOp) (title, kind string) {
	all := ""
	if n.All {
		all = " All"
	}
	switch n.Op {
	case "union":
		if len(n.Order) > 0 {
			return "Merge Append", "Merge Append"
		}
		if n.All {
			return "Append", "Append"
		}
		return "HashAggregate (Union)", "Aggregate"
	case "intersect":
		return "HashSetOp Intersect" + all, "SetOp"
	}
	return "HashSetOp Except" + all, "SetOp"
}

// scan shows a scan, its index conditions and its filter.
func (x *explainer) scan(n *ir.Scan, filter string) *explained {
	s := &explained{node: n, shard: x.shard, title: "Seq Scan on ", kind: "Seq Scan"}
	switch {
	case n.Nearest != nil:
		s.title, s.kind = "Nearest Scan on ", "Custom Scan"
		if i := ir.NearestIndex(n); i != nil {
			s.title = "Nearest Scan using " + sql.QuoteIdent(i.Name) + " on "
			s.about = append(s.about, property{name: "Index Name", value: i.Name})
		}
		s.about = append(s.about, property{name: "Custom Plan Provider", value: "Nearest Scan"})
	case n.Reach != nil:
		s.title, s.kind = "Distance Scan using "+sql.QuoteIdent(n.Reach.Index.Name)+" on ", "Custom Scan"
		s.about = append(s.about, property{name: "Index Name", value: n.Reach.Index.Name}, property{name: "Custom Plan Provider", value: "Distance Scan"})
	case len(n.Union) > 0:
		var names, conds []string
		for _, a := range n.Union {
			names = append(names, sql.QuoteIdent(a.Index.Name))
			conds = append(conds, x.printer(n).access(n, a))
		}
		s.title, s.kind = "Index Scan using "+strings.Join(names, ", ")+" on ", "Index Scan"
		s.about = append(s.about, property{name: "Scan Direction", value: "Forward"}, property{name: "Index Name", value: strings.Join(names, ", ")})
		s.add("Index Cond", "("+strings.Join(conds, ") OR (")+")")
	case n.Access != nil:
		if s.kind = "Index Scan"; n.IndexOnly() && n.Access.Index != n.Rel.PrimaryKey {
			s.kind = "Index Only Scan"
		}
		how, direction := s.kind, "Forward"
		if n.Access.Backward {
			how, direction = how+" Backward", "Backward"
		}
		s.title = how + " using " + indexNames(n.Access) + " on "
		s.about = append(s.about, property{name: "Scan Direction", value: direction}, property{name: "Index Name", value: n.Access.Index.Name})
	}
	s.about = append(s.about, x.table(n.Rel, n.Alias)...)
	name := sql.QuoteIdent(n.Rel.Name)
	if x.Verbose {
		name = sql.QuoteIdent(n.Rel.Schema) + "." + name
	}
	s.title = aliased(s.title+name, n.Rel.Name, n.Alias)
	p := x.printer(n)
	if n.Access != nil {
		s.add("Index Cond", p.access(n, n.Access))
		if within := n.Access.Within; within != nil {
			s.add("Intersect With", sql.QuoteIdent(within.Index.Name))
		}
		if r := n.Access.Ranking; r != nil && r.Func != nil {
			s.add("Best by "+r.Func.Name, p.count(r.K))
		}
		if n.Access.First != nil {
			s.add("First by Key", p.count(n.Access.First))
		}
	}
	if n.Nearest != nil {
		s.add("Order By", fmt.Sprintf("(%s %s %s)", p.expr(n.Nearest.Key), n.Nearest.Op, p.expr(n.Nearest.Query)))
	}
	own := p.expr(ir.Conjoin(ir.UnindexedConds(n)))
	switch {
	case filter != "" && own != "":
		own = "(" + own + " AND " + filter + ")"
	case filter != "":
		own = filter
	}
	s.add("Filter", own)
	if a := x.Actuals[n]; a != nil {
		if s.removed += a.Removed; a.WholeScans > 0 {
			s.add("Sequential Scans Instead", strconv.Itoa(int(a.WholeScans)))
		}
	}
	return s
}

func (x *explainer) table(rel *catalog.Relation, alias string) []property {
	out := []property{{name: "Relation Name", value: rel.Name}}
	if x.Verbose {
		out = append(out, property{name: "Schema", value: rel.Schema})
	}
	if alias == "" {
		alias = rel.Name
	}
	return append(out, property{name: "Alias", value: alias})
}

// indexNames lists the indexes of an access path for EXPLAIN.
func indexNames(a *ir.Access) string {
	names := []string{sql.QuoteIdent(a.Index.Name)}
	for _, leaf := range ir.TermLeaves(a.Terms) {
		if name := sql.QuoteIdent(leaf.Key.Index.Name); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}
