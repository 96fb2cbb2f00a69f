package explain

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
)

// about tells, in the formats for programs, what kind of a node it is.
func (x *explainer) about(s *explained, n ir.Node) {
	say := func(name, value string) { s.about = append(s.about, property{name: name, value: value}) }
	switch n := n.(type) {
	case *ir.Join:
		say("Join Type", joinNames[n.Kind])
	case *ir.Aggregate:
		strategy := "Hashed"
		if len(n.Group) == 0 {
			strategy = "Plain"
		} else if len(presortedKeys(n)) > 0 {
			strategy = "Sorted"
		}
		say("Strategy", strategy)
		say("Partial Mode", "Simple")
	case *ir.SetOp:
		if !ir.IsUnionAll(n) {
			say("Strategy", "Hashed")
		}
		if s.kind == "SetOp" {
			command := strings.ToUpper(n.Op[:1]) + n.Op[1:]
			if n.All {
				command += " All"
			}
			say("Command", command)
		}
	case *ir.FuncScan:
		if call, ok := n.Funcs[0].(*ir.Call); ok && len(n.Funcs) == 1 {
			say("Function Name", call.Fn.Name)
		}
		say("Alias", n.Alias)
	case *ir.CTEScan:
		say("CTE Name", n.CTE.Name)
		say("Alias", n.Alias)
	case *ir.WorkScan:
		say("CTE Name", n.CTE.Name)
		say("Alias", n.Alias)
	case *ir.Insert:
		say("Operation", "Insert")
		s.about = append(s.about, x.table(n.Rel, "")...)
	case *ir.Update:
		say("Operation", "Update")
		s.about = append(s.about, x.table(n.Rel, "")...)
	case *ir.Delete:
		say("Operation", "Delete")
		s.about = append(s.about, x.table(n.Rel, "")...)
	case *ir.Merge:
		say("Operation", "Merge")
		s.about = append(s.about, x.table(n.Rel, "")...)
	case *ir.Gather:
		say("Custom Plan Provider", gatherName(n))
		if x.Gather != nil {
			say("Shards", x.Gather(n))
		}
	}
}

// details tells what a node does.
func (x *explainer) details(s *explained, n ir.Node) {
	switch n := n.(type) {
	case *ir.Sort:
		s.add("Sort Key", x.printer(n.Input).keyList(n.Keys))
	case *ir.Aggregate:
		s.add("Group Key", x.printer(n.Input).exprs(n.Group))
	case *ir.Distinct:
		s.add("Unique Key", x.printer(n.Input).exprs(n.On))
	case *ir.FuncScan:
		s.add("Function Call", x.printer().list(n.Funcs))
	case *ir.WindowAgg:
		p := x.printer(n.Input)
		s.add("Partition", p.exprs(n.Partition))
		s.add("Order", p.keyList(n.Order))
	case *ir.Join:
		x.joinDetails(s, n)
	case *ir.Pages:
		s.add("Page Sizes", strings.Trim(fmt.Sprint(n.Sizes), "[]"))
	case *ir.SetOp:
		s.add("Sort Key", x.printer(n.Left).keyList(n.Order))
	case *ir.Gather:
		s.add("Merge Key", x.printer(n.Fragment).keyList(n.MergeKeys))
		text, _ := n.SQL()
		s.add("Shard Query", text)
		if n.Eager {
			s.add("Runs", "beside the other searches")
		}
		if n.Each != nil {
			text, _ = n.Each.Gather.SQL()
			s.add("Query for Several Rows", text)
		}
	case *ir.Insert:
		if o := n.OnConflict; o != nil {
			resolution := "NOTHING"
			if o.DoUpdate {
				resolution = "UPDATE"
			}
			s.add("Conflict Resolution", resolution)
			var names []string
			for _, a := range o.Arbiters {
				names = append(names, a.Name)
			}
			s.add("Conflict Arbiter Indexes", names)
		}
	}
	if keys := presortedKeys(n); len(keys) > 0 {
		s.add("Presorted Key", x.printer(n.Inputs()[0]).keyList(keys))
	}
}

func (x *explainer) joinDetails(s *explained, n *ir.Join) {
	var conds []string
	for _, k := range n.Keys {
		conds = append(conds, fmt.Sprintf("(%s = %s)", x.printer(n.Left).expr(k.Left), x.printer(n.Right).expr(k.Right)))
	}
	switch {
	case n.Merge != nil:
		s.add("Merge Cond", strings.Join(conds, " AND "))
	case isNestedLoop(n):
		s.add("Lookup Cond", strings.Join(conds, " AND "))
	default:
		s.add("Hash Cond", strings.Join(conds, " AND "))
	}
	if n.Quota > 0 {
		s.add("Outer Rows Before Fallback", strconv.Itoa(n.Quota))
	}
	if n.Cond != nil {
		s.add("Join Filter", x.printer(n.Left, n.Right).expr(n.Cond))
	}
	var queries, indexes []string
	ir.EachNode(n.Probe, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Gather:
			if text, _ := n.SQL(); ir.ReadsOuter(n) {
				queries = append(queries, text)
			}
			return false
		case *ir.Scan:
			if ir.KeysFromFrame(n) > 0 {
				indexes = append(indexes, sql.QuoteIdent(n.Access.Index.Name))
			}
		}
		return true
	})
	s.add("Partner Query", strings.Join(queries, "; "))
	s.add("Probe Index", strings.Join(indexes, ", "))
}

// cost and millis are numbers with two and three places.
type (
	cost   float64
	millis float64
)

// printed is an object that has its form already, for depth 0. It is the only property of
// what stands for it.
type printed string

// isPrinted gives the text of an object that was printed elsewhere, its later lines moved to
// the right.
func isPrinted(object []property, indent string) (string, bool) {
	if len(object) != 1 {
		return "", false
	}
	text, ok := object[0].value.(printed)
	return strings.ReplaceAll(string(text), "\n", "\n"+indent), ok
}

// whole gives the members of the statement's object.
func (x *explainer) whole(root *explained) []property {
	out := []property{{name: "Plan", value: x.properties(root)}}
	if x.Settings {
		changed := []property{}
		for _, c := range x.Changed {
			changed = append(changed, property{name: c[0], value: c[1]})
		}
		out = append(out, property{name: "Settings", value: changed})
	}
	if len(x.Searches) > 0 {
		out = append(out, property{name: "Vector Searches", value: x.Searches})
	}
	if x.Summary {
		out = append(out, property{name: "Planning Time", value: millis(x.Planning.Seconds() * 1000)})
	}
	if x.Analyze {
		out = append(out, property{name: "Triggers", value: [][]property{}})
		if x.Summary {
			out = append(append(out, traceProperties(x.Trace)...), property{name: "Execution Time", value: millis(x.Execution.Seconds() * 1000)})
		}
	}
	return out
}

// properties gives a node with all below it for the formats for programs.
func (x *explainer) properties(s *explained) []property {
	out := []property{{name: "Node Type", value: s.kind}}
	add := func(name string, value any) { out = append(out, property{name: name, value: value}) }
	if s.how != "" {
		add("Parent Relationship", s.how)
	}
	if s.name != "" {
		add("Subplan Name", s.name)
	}
	add("Parallel Aware", false)
	add("Async Capable", false)
	out = append(out, s.about...)
	if x.estimate != nil && s.node != nil {
		e := x.estimate(s.node)
		add("Startup Cost", cost(e.Startup))
		add("Total Cost", cost(e.Total))
		add("Plan Rows", int64(e.Rows+0.5))
		add("Plan Width", int64(e.Width))
	}
	if a, loops := x.did(s); a != nil {
		if x.Timing {
			add("Actual Startup Time", millis(a.First.Seconds()*1000/loops))
			add("Actual Total Time", millis(a.Total.Seconds()*1000/loops))
		}
		add("Actual Rows", int64(float64(a.Rows)/loops+0.5))
		add("Actual Loops", a.Loops)
	}
	if x.Verbose && s.node != nil {
		add("Output", x.printer(s.node).names)
	}
	out = append(out, s.details...)
	for _, d := range x.work(s) {
		if d.name != "" {
			out = append(out, d)
		}
	}
	if len(s.inputs) > 0 {
		var plans [][]property
		for _, in := range s.inputs {
			if in.inner != "" {
				plans = append(plans, []property{{value: printed(in.inner)}})
				continue
			}
			plans = append(plans, x.properties(in))
		}
		add("Plans", plans)
	}
	return out
}

// did gives what a node did and how often; nil when nobody looked, or the shards alone know.
func (x *explainer) did(s *explained) (*ir.Actual, float64) {
	if x.Actuals == nil || s.shard || s.node == nil {
		return nil, 1
	}
	a := x.Actuals[s.node]
	if a == nil {
		a = &ir.Actual{}
	}
	return a, float64(max(a.Loops, 1))
}

// work tells what a node took. A property without a name is for text alone, one without
// text for the other formats.
func (x *explainer) work(s *explained) []property {
	a, loops := x.did(s)
	if a == nil || a.Loops == 0 {
		return nil
	}
	var out []property
	say := func(text string) { out = append(out, property{text: text}) }
	tell := func(name string, value any) { out = append(out, property{name: name, value: value}) }
	if slices.ContainsFunc(s.details, func(d property) bool { return d.name == "Filter" }) {
		removed := int64(float64(s.removed)/loops + 0.5)
		if removed > 0 {
			say(fmt.Sprintf("Rows Removed by Filter: %d", removed))
		}
		tell("Rows Removed by Filter", removed)
	}
	a = x.own(s)
	if w := a.Sort; w.Method != "" {
		space := "Memory"
		if w.Disk {
			space = "Disk"
		}
		say(fmt.Sprintf("Sort Method: %s  %s: %dkB", w.Method, space, kB(w.Bytes)))
		tell("Sort Method", w.Method)
		tell("Sort Space Used", kB(w.Bytes))
		tell("Sort Space Type", space)
	}
	if w := a.Hash; w.Batches > 0 {
		text := fmt.Sprintf("Batches: %d  Memory Usage: %dkB", w.Batches, kB(w.Bytes))
		if w.Disk > 0 {
			text += fmt.Sprintf("  Disk Usage: %dkB", kB(w.Disk))
		}
		if w.Buckets > 0 {
			text = fmt.Sprintf("Buckets: %d  ", w.Buckets) + text
			tell("Hash Buckets", w.Buckets)
			tell("Hash Batches", w.Batches)
		} else {
			tell("HashAgg Batches", w.Batches)
		}
		say(text)
		tell("Peak Memory Usage", kB(w.Bytes))
		tell("Disk Usage", kB(w.Disk))
	}
	if x.Buffers {
		written := x.written(s)
		if written > 0 {
			say(fmt.Sprintf("Buffers: temp written=%d", written))
		}
		tell("Temp Written Blocks", written)
	}
	return out
}

// own is what the node below the projections and filters of s did.
func (x *explainer) own(s *explained) *ir.Actual {
	n := s.node
	for {
		switch p := n.(type) {
		case *ir.Project:
			n = p.Input
			continue
		case *ir.Filter:
			n = p.Input
			continue
		}
		if a := x.Actuals[n]; a != nil {
			return a
		}
		return &ir.Actual{}
	}
}

// written is how many blocks of 8 kB a node and those below it have put into files.
func (x *explainer) written(s *explained) int64 {
	a := x.own(s)
	bytes := a.Hash.Disk
	if a.Sort.Disk {
		bytes += a.Sort.Bytes
	}
	blocks := (bytes + optimizer.PageBytes - 1) / optimizer.PageBytes
	for _, in := range s.inputs {
		if in.inner == "" {
			blocks += x.written(in)
		}
	}
	return blocks
}

func kB(bytes int64) int64 { return (bytes + 1023) / 1024 }
