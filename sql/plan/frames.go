package plan

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A sub-query that reads columns of the row around it, and the right side of a LATERAL, run in a
// frame: the values of that row. A router sends them down where an index of the shards finds rows by
// them. Not each frame costs a flight: the shards are asked for several at once.

// Each is what a Gather asks for several frames at once.
type Each struct {
	// Values are what shards have to know of a frame.
	Values []Expr
	// Gather runs in a frame of its own, which has an array for each of Values with an element
	// for each of the frames. A row begins with the number of its frame, from 1; they come in
	// this order, and within a frame in that of the Gather for one.
	Gather *Gather
}

// framedFrom is from how many rows a table is asked for each frame that is not known ahead. A smaller one is
// fetched once: testing its rows for a frame takes less time than a round trip.
const framedFrom = 2000

// inFrames distributes a plan that runs in frames. ahead reports that those to come are known.
func (d *distributor) inFrames(n Node, ahead bool) Node {
	defer func(ahead, batched bool) { d.ahead, d.batched = ahead, batched }(d.ahead, d.batched)
	d.ahead, d.batched = ahead, false
	return d.whole(n)
}

// inBatch distributes a Batched probe, whose frame has the keys of many rows.
func (d *distributor) inBatch(n Node) Node {
	defer func(ahead, batched bool) { d.ahead, d.batched = ahead, batched }(d.ahead, d.batched)
	d.ahead, d.batched = false, true
	return d.whole(n)
}

// subPlans distributes the plans inside a node's expressions.
func (d *distributor) subPlans(n Node) Node {
	ahead := false
	switch n := n.(type) {
	case *Filter, *Project: // exec knows the rows that these will compute
		ahead = true
	case *Update: // but not those of RETURNING
		ahead = !slices.ContainsFunc(n.Returning, hasSubPlan)
	}
	return mapSubPlan(n, func(s *SubPlan) Node {
		in := s.Plan
		if s.Kind == ExistsPlan && (ahead && ReadsOuter(in) || readOnly(in) && readsTable(in)) {
			in = &Limit{Input: in, Count: &Const{types.Int(1), types.T(types.Int8OID)}}
		}
		return d.inFrames(in, ahead && s.Foreseeable())
	})
}

// Foreseeable tells whether the plan's frame can be computed before it is needed.
func (e *SubPlan) Foreseeable() bool { return !slices.ContainsFunc(e.Args, fixed) }

// sendable tells whether a condition of a scan on values of the frame can go down.
func (d *distributor) sendable(s *Scan, e Expr) bool {
	large := slices.ContainsFunc(append([]*Access{s.Access}, s.Union...), func(a *Access) bool { return a != nil && accessNotesOf(a).Large })
	return (d.batched || (d.ahead || large) && s.testsEarly(e)) && hasOuter(e) && pushable(withoutOuter(e))
}

// testsEarly tells whether shards may test a condition of a scan for frames that the statement never comes
// to. It may compare with a computed value: the router computes that, and leaves a frame for which it fails
// until its turn. A condition on the frame alone may be meant to prevent such a failure.
func (s *Scan) testsEarly(cond Expr) bool {
	if harmless(cond) {
		return true
	}
	var key, value Expr
	switch c := cond.(type) {
	case *Call:
		if mirrored[c.Op] == "" || len(c.Args) != 2 {
			return false
		}
		if key, value = c.Args[0], c.Args[1]; readsColumn(value) {
			key, value = value, key
		}
	case *AnyAll:
		if key, value = c.Left, c.Array; mirrored[c.Op] == "" {
			return false
		}
	default:
		return false
	}
	guards := func(e Expr) bool { return !readsColumn(e) }
	return !readsColumn(value) && leakproof(key) && listable(key.Type().OID) && !slices.ContainsFunc(conjuncts(s.Filter), guards)
}

// foundBy tells whether an index finds the rows of a scan by some conditions, though not by others.
func (s *Scan) foundBy(conds, without []Expr) bool {
	a := s.Access
	isOr := func(e Expr) bool { _, ok := e.(*Or); return ok }
	byOr := s.foundByFrame() && slices.ContainsFunc(conds, isOr) && !slices.ContainsFunc(without, isOr) // a Union, or a range around its arms
	if a == nil {
		return byOr
	}
	for _, k := range a.Prefix {
		switch {
		case k.from(conds):
			return true
		case k.from(without):
			return false
		}
	}
	return byOr || a.Low != nil && slices.Contains(conds, boundSource(a.Low)) || a.High != nil && slices.Contains(conds, boundSource(a.High))
}

// from reports whether a key condition was taken from one of conds, or collected from its arms.
func (k KeyCond) from(conds []Expr) bool {
	list, collected := keySource(k).(*Or)
	return slices.ContainsFunc(conds, func(c Expr) bool {
		or, ok := c.(*Or)
		return c == keySource(k) || ok && collected && slices.Contains(conjuncts(or.Args[0]), list.Args[0])
	})
}

// takes tells whether shards can evaluate expressions over a part. One that reads the frame may run
// for frames that the statement never comes to, behind a CASE for instance: then nothing may fail.
func (p part) takes(list ...Expr) bool {
	if !p.remote() || !pushable(list...) {
		return false
	}
	return !ReadsOuter(p.node) || !slices.ContainsFunc(list, func(e Expr) bool { return e != nil && !harmless(e) })
}

// harmless tells whether an expression over a row and its frame can be evaluated without an error.
func harmless(e Expr) bool {
	if !readsColumn(e) {
		switch x := unrelabel(e).(type) {
		case *Const, *Param, *InitValue:
			return true
		case *Field:
			_, known := x.Arg.(*InitValue)
			return known
		case *Outer:
			return listable(e.Type().OID)
		}
		return false
	}
	ok := false
	switch e := e.(type) {
	case *Column, *And, *Or, *Not, *IsNull, *BoolTest, *IsDistinct, *Coalesce:
		ok = true
	case *Call:
		ok = mirrored[e.Op] != "" && len(e.Args) == 2 && listable(e.Args[0].Type().OID)
	case *AnyAll:
		ok = mirrored[e.Op] != "" && listable(e.Left.Type().OID)
	case *Cast:
		ok = unrelabel(e) != Expr(e)
	}
	mapArgs(e, func(x Expr) Expr {
		ok = ok && harmless(x)
		return x
	})
	return ok
}

// listable tells whether an array can have values of a type, and these always compare.
func listable(oid types.OID) bool {
	switch oid {
	case types.RecordOID, types.VectorOID, types.HalfvecOID, types.SparsevecOID:
		return false
	}
	return types.ArrayOf(oid) != 0 && !types.IsArray(oid) && !types.IsComposite(oid) // unnest would spread its fields
}

// groups tells whether shards can compute an aggregate over a part, as takes does.
func (p part) groups(n *Aggregate) bool {
	if !p.remote() || !pushableAggregate(n) {
		return false
	}
	ok := true
	if ReadsOuter(p.node) {
		eachExpr(n, func(e Expr) { ok = ok && harmless(e) })
		ok = ok && !slices.ContainsFunc(n.Aggs, AggCall.mayFail)
	}
	return ok
}

// mayFail tells whether an aggregate may give an error for some values.
func (a AggCall) mayFail() bool {
	switch a.Agg.Name {
	case "count", "min", "max", "bool_and", "bool_or", "every":
		return false
	case "sum", "avg":
		arg := a.Args[0].Type().OID
		return arg != types.NumericOID && family(arg) != 'i'
	}
	return true
}

// eachOf makes the question for several frames of a Gather that reads its frame; nil where an array
// cannot have the values.
func eachOf(g *Gather, cat *catalog.Catalog) (*Each, error) {
	v := &frameValues{numbers: make(map[string]int)}
	d := &deparser{catalog: cat, numbers: make(map[string]int), frame: v}
	inner := d.finish(d.node(g.Fragment), g.Columns)
	if len(v.list) == 0 || slices.ContainsFunc(v.list, func(e Expr) bool { return !listable(e.Type().OID) }) {
		return nil, d.err
	}
	d.frame = nil
	bigint := types.T(types.Int8OID)
	out := &Gather{Fragment: v.node(g.Fragment), One: g.One, MergeKeys: []SortKey{{Expr: &Column{0, bigint, "n"}}}}
	out.Columns = append([]Col{{Name: "n", Type: bigint}}, g.Columns...)
	for _, k := range g.MergeKeys {
		k.Expr = shift(k.Expr, 1)
		out.MergeKeys = append(out.MergeKeys, k)
	}
	for _, r := range g.Rels {
		out.Rels = append(out.Rels, v.route(r))
	}
	q := d.forFrames(inner, v, out)
	out.text, out.args = sql.Print(q), d.args
	return &Each{Values: v.list, Gather: out}, d.err
}

// frameValues are the values of a frame that a fragment reads, each written as a column.
type frameValues struct {
	list    []Expr
	numbers map[string]int // in list, from 1, by key
}

// number gives the number of a value, from 1.
func (v *frameValues) number(e Expr) int {
	key := Key(e)
	if v.numbers[key] == 0 {
		v.list = append(v.list, e)
		v.numbers[key] = len(v.list)
	}
	return v.numbers[key]
}

// column is how a value of the frame is written.
func (v *frameValues) column(e Expr) sql.Expr {
	return &sql.ColumnRef{Parts: sql.Name{"f", "v" + strconv.Itoa(v.number(e))}, At: -1}
}

// array is what stands for a value of a frame in that of several.
func (v *frameValues) array(e Expr) *Outer {
	return &Outer{v.number(e) - 1, types.T(types.ArrayOf(e.Type().OID)), columnName(e)}
}

// node gives a fragment as it stands for several frames: the ways to its rows have arrays.
func (v *frameValues) node(n Node) Node {
	s, ok := n.(*Scan)
	if !ok {
		return withInputs(n, v.node)
	}
	c := *s
	c.Union = nil
	if c.Access != nil {
		if keys := v.keys(s.Access.Prefix); keys == nil {
			c.Access = nil
		} else {
			c.Access = &Access{Index: s.Access.Index, Prefix: keys}
		}
	}
	return &c
}

// keys gives conditions for several frames; nil where one has no array.
func (v *frameValues) keys(list []KeyCond) []KeyCond {
	out := slices.Clone(list)
	for i, k := range out {
		switch {
		case !k.readsOuter():
		case len(k.Values) == 1 && v.numbers[Key(k.Values[0])] > 0:
			out[i] = KeyCond{Array: v.array(k.Values[0])}
		default:
			return nil
		}
	}
	return out
}

func (v *frameValues) route(r Route) Route {
	r.Keys = v.keys(r.Keys)
	if r.Zone != nil {
		if zone := v.keys([]KeyCond{*r.Zone}); zone != nil {
			r.Zone = &zone[0]
		} else {
			r.Zone = nil
		}
	}
	return r
}

// forFrames writes the query that has a shard run another one, which reads a frame, for each of
// several frames. It gives the rows of g.
func (d *deparser) forFrames(inner *sql.Select, v *frameValues, g *Gather) *sql.Select {
	frames := &sql.FuncTable{Rows: true, Ordinality: true, Alias: &sql.Alias{Name: "f"}}
	for i, e := range v.list {
		unnest := &sql.FuncCall{Name: sql.Name{"unnest"}, Args: []sql.Expr{d.known(v.array(e))}, At: -1}
		frames.Funcs = append(frames.Funcs, unnest)
		frames.Alias.Columns = append(frames.Alias.Columns, "v"+strconv.Itoa(i+1))
	}
	frames.Alias.Columns = append(frames.Alias.Columns, "n")
	rows := &sql.Derived{Lateral: true, Query: inner, Alias: &sql.Alias{Name: "r"}}
	cols := []sql.Expr{&sql.ColumnRef{Parts: sql.Name{"f", "n"}, At: -1}}
	for i := range g.Columns[1:] {
		name := "c" + strconv.Itoa(i+1)
		rows.Alias.Columns = append(rows.Alias.Columns, name)
		cols = append(cols, &sql.ColumnRef{Parts: sql.Name{"r", name}, At: -1})
	}
	q := &sql.Select{From: []sql.TableExpr{frames, rows}, At: -1}
	for _, c := range cols {
		q.Targets = append(q.Targets, sql.Target{Expr: c})
	}
	for _, k := range g.MergeKeys {
		q.OrderBy = append(q.OrderBy, d.sortItem(k, cols))
	}
	return q
}
