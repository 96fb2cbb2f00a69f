package optimizer

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// origin is what is known of a column's values other than NULL, before any row is read. The zero value is nothing.
type origin struct {
	values *ir.KeyCond // each is one of these
	row    *ir.Route   // each is the primary key of a row of this route
}

// origins has the origins of a row by position. It is immutable.
type origins map[int]origin

// originValuesMax bounds the values that are collected from the rows of VALUES, or from alternatives.
const originValuesMax = 64

// and combines two origins that both hold. It keeps the shorter list of values.
func (o origin) and(other origin) origin {
	length := func(k *ir.KeyCond) int {
		if k.Array != nil {
			return originValuesMax
		}
		return len(k.Values)
	}
	if o.values == nil || other.values != nil && length(other.values) < length(o.values) {
		o.values = other.values
	}
	o.row = cmp.Or(o.row, other.row)
	return o
}

// or combines two origins of which one holds.
func (o origin) or(other origin) origin {
	a, b := o.values, other.values
	switch {
	case a == nil || b == nil:
		return origin{}
	case a == b || keyOfValues(*a) == keyOfValues(*b):
		return origin{values: a}
	case a.Array != nil || b.Array != nil || len(a.Values)+len(b.Values) > originValuesMax:
		return origin{}
	}
	both := slices.Clone(a.Values)
	for _, v := range b.Values {
		if key := ir.Key(v); !slices.ContainsFunc(both, func(e ir.Expr) bool { return ir.Key(e) == key }) {
			both = append(both, v)
		}
	}
	return origin{values: &ir.KeyCond{Values: both}}
}

func keyOfValues(k ir.KeyCond) string {
	var key strings.Builder
	if k.Array != nil {
		ir.WriteKey(&key, k.Array, false)
	}
	for _, v := range k.Values {
		ir.WriteKey(&key, v, false)
	}
	return key.String()
}

func (row origins) with(at int, o origin) origins {
	if o == (origin{}) {
		return row
	}
	return row.and(origins{at: o})
}

func (row origins) and(other origins) origins {
	if len(row) == 0 {
		return other
	} else if len(other) == 0 {
		return row
	}
	out := maps.Clone(row)
	for at, o := range other {
		out[at] = out[at].and(o)
	}
	return out
}

func (row origins) or(other origins) origins {
	return row.mapped(func(at int, o origin) (int, origin) { return at, o.or(other[at]) })
}

// mapped returns what f makes of each column. It leaves out those at negative positions, and those without an origin.
func (row origins) mapped(f func(at int, o origin) (int, origin)) origins {
	out := origins{}
	for at, o := range row {
		if at, o = f(at, o); at >= 0 && o != (origin{}) {
			out[at] = o
		}
	}
	return out
}

func (row origins) shifted(by int) origins {
	return row.mapped(func(at int, o origin) (int, origin) { return at + by, o })
}

// split divides the row of a join.
func (row origins) split(width int) (left, right origins) {
	left = maps.Clone(row)
	maps.DeleteFunc(left, func(at int, _ origin) bool { return at >= width })
	return left, row.shifted(-width)
}

// byAttr converts the row of a scan into one of its table.
func (row origins) byAttr(attrs []int) origins {
	return row.mapped(func(at int, o origin) (int, origin) { return attrs[at], o })
}

// shardKeyOf returns the values of a table's confining columns for rows with these origins. A single table needs none.
func shardKeyOf(rel *catalog.Relation, row origins) (keys []ir.KeyCond, fixed bool) {
	columns := rel.Placement.ConfiningColumns()
	if len(columns) == 0 {
		return nil, rel.Placement.Strategy == catalog.Single
	}
	for _, num := range columns {
		if k := row[int(num)-1].values; k != nil && hashesAs(*k, rel.Columns[num-1].Type.OID) {
			keys = append(keys, *k)
		}
	}
	if len(keys) == len(columns) {
		return keys, true
	}
	if same := row[identifyingAttr(rel)].row; same != nil && same.Rel.OID == rel.OID {
		return same.Keys, true
	}
	return nil, false
}

// isKeyed reports whether the values of some columns say where a table's rows are.
func isKeyed(rel *catalog.Relation) bool { return len(rel.Placement.ConfiningColumns()) > 0 }

// hashesAs reports whether values have the hash of the equal values of a type.
func hashesAs(k ir.KeyCond, column types.OID) bool {
	if k.Array != nil {
		return ir.SameFamily(column, types.ElemOf(k.Array.Type().OID))
	}
	return !slices.ContainsFunc(k.Values, func(v ir.Expr) bool { return !ir.SameFamily(column, v.Type().OID) })
}

// identifyingAttr returns the position of the column that is a table's whole primary key at all times, or -1.
func identifyingAttr(rel *catalog.Relation) int {
	if key := ir.KeyPositions(rel); len(key) == 1 && !rel.PrimaryKey.Deferrable && !rel.PrimaryKey.Filling {
		return key[0]
	}
	return -1
}

// frameOrigins are the origins of a frame's values. Its address identifies the frame.
type frameOrigins struct{ outer origins }

// prover derives the origins that the conditions of a plan guarantee, whatever rows its tables have.
type prover struct {
	inits    []*ir.SubPlan
	unframed *frameOrigins
	outputs  map[nodeInFrame]origins
	ctes     map[*ir.CTE]origins
}

type nodeInFrame struct {
	node  ir.Node
	frame *frameOrigins
}

func newProver(root ir.Node) *prover {
	p := &prover{unframed: &frameOrigins{}, outputs: map[nodeInFrame]origins{}, ctes: map[*ir.CTE]origins{}}
	if n, ok := root.(*ir.InitPlans); ok {
		p.inits = n.Plans
	}
	return p
}

// frameOf returns the frame that args compute from a row.
func (p *prover) frameOf(args []ir.Expr, row origins, f *frameOrigins) *frameOrigins {
	if outer := p.ofList(args, row, f); len(outer) > 0 {
		return &frameOrigins{outer}
	}
	return p.unframed
}

func (p *prover) ofList(list []ir.Expr, row origins, f *frameOrigins) origins {
	out := origins{}
	for at, e := range list {
		if o := p.ofExpr(e, row, f); o != (origin{}) {
			out[at] = o
		}
	}
	return out
}

func (p *prover) ofExpr(e ir.Expr, row origins, f *frameOrigins) origin {
	switch e := ir.Unrelabel(e).(type) {
	case *ir.Column:
		return row[e.Index]
	case *ir.Outer:
		return f.outer[e.Index]
	case *ir.Cast:
		if ir.EqualByKey(types.Int8OID, e.Typ.OID) && ir.EqualByKey(types.Int8OID, e.Arg.Type().OID) { // it keeps the value, or fails
			return p.ofExpr(e.Arg, row, f)
		}
	}
	if v := p.value(e); v != nil {
		return origin{values: &ir.KeyCond{Values: []ir.Expr{v}}}
	}
	return p.ofSubquery(e, ir.ScalarPlan)
}

// ofElements is ofExpr for the elements of an array.
func (p *prover) ofElements(array ir.Expr) origin {
	if v := p.value(array); v != nil {
		return origin{values: new(ir.AnyKeyCond(v))}
	}
	return p.ofSubquery(array, ir.ArrayPlan)
}

// ofSubquery returns the origin of the only column of an expression that is a subquery of a kind.
func (p *prover) ofSubquery(e ir.Expr, kind ir.SubPlanKind) origin {
	s := p.subquery(ir.Unrelabel(e))
	if s == nil || s.Kind != kind || len(s.Plan.Cols()) != 1 || types.IsArray(s.Plan.Cols()[0].Type.OID) || types.IsRow(s.Typ.OID) {
		return origin{}
	}
	return p.ofOutput(s.Plan, p.unframed)[0]
}

// subquery returns the subquery that an expression is or stands for, or nil.
func (p *prover) subquery(e ir.Expr) *ir.SubPlan {
	if v, ok := e.(*ir.InitValue); ok && v.Index < len(p.inits) {
		return p.inits[v.Index]
	}
	s, _ := e.(*ir.SubPlan)
	return s
}

// value returns an expression in a form that can be computed before the plan runs, or nil if it has none.
func (p *prover) value(e ir.Expr) ir.Expr {
	e = ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		s := p.subquery(x)
		if s == nil {
			return nil, false
		}
		if row, ok := oneRow(s.Plan); ok && s.Kind == ir.ScalarPlan && len(row) == 1 && row[0].Type().OID == s.Typ.OID {
			return cmp.Or(p.value(row[0]), x), true
		}
		return x, true
	})
	if !ir.OneValue(e) || ir.RunsStatements(e) || ir.AnyExpr(e, func(x ir.Expr) bool { _, is := x.(*ir.InitValue); return is }) {
		return nil
	}
	return e
}

// implied returns what conditions say of the rows that pass them, among those with the given origins. No such row
// has NULL in a column of the result.
func (p *prover) implied(conds []ir.Expr, given origins, f *frameOrigins) (found origins) {
	for len(conds) > 0 {
		before := len(found)
		for _, cond := range conds {
			found = found.and(p.impliedBy(cond, given.and(found), f))
		}
		if len(found) == before {
			break
		}
		conds, _ = ir.SplitConds(conds, func(e ir.Expr) bool { _, is := e.(*ir.Call); return is }) // they may pass on what was found
	}
	return found
}

func (p *prover) impliedBy(cond ir.Expr, given origins, f *frameOrigins) (found origins) {
	equals := func(e ir.Expr, other types.OID, o func() origin) {
		if c, ok := ir.Unrelabel(e).(*ir.Column); ok && ir.SameFamily(c.Typ.OID, other) {
			found = found.with(c.Index, o())
		}
	}
	switch c := cond.(type) {
	case *ir.Call:
		for side := 0; side < 2 && c.Op == "=" && len(c.Args) == 2 && ir.RoutineOf(c.Fn) == nil; side++ {
			equals(c.Args[side], c.Args[1-side].Type().OID, func() origin { return p.ofExpr(c.Args[1-side], given, f) })
		}
	case *ir.AnyAll:
		if c.Op == "=" && !c.All && ir.RoutineOf(c.Fn) == nil {
			equals(c.Left, types.ElemOf(c.Array.Type().OID), func() origin { return p.ofElements(c.Array) })
		}
	case *ir.SubPlan:
		for i := 0; i < len(c.Left) && c.Kind == ir.AnyPlan && c.Op == "=" && ir.RoutineOf(c.Fns[i]) == nil; i++ {
			equals(c.Left[i], c.Plan.Cols()[i].Type.OID, func() origin { return p.ofOutput(c.Plan, p.unframed)[i] })
		}
	case *ir.Or:
		found = p.implied(ir.Conjuncts(c.Args[0]), given, f)
		for i := 1; i < len(c.Args) && len(found) > 0; i++ {
			found = found.or(p.implied(ir.Conjuncts(c.Args[i]), given, f))
		}
	case *ir.Case: // as guardInScan makes it
		if len(c.Whens) == 1 && c.Else == nil {
			found = p.implied(slices.Concat(ir.Conjuncts(c.Whens[0].Cond), ir.Conjuncts(c.Whens[0].Result)), given, f)
		}
	}
	return found
}

// ofOutput returns the origins of a node's rows.
func (p *prover) ofOutput(n ir.Node, f *frameOrigins) origins {
	row, known := p.outputs[nodeInFrame{n, f}]
	if !known {
		row = p.derive(n, f)
		p.outputs[nodeInFrame{n, f}] = row
	}
	return row
}

func (p *prover) derive(n ir.Node, f *frameOrigins) origins {
	switch n := n.(type) {
	case *ir.Scan:
		return p.ofScan(n, f)
	case *ir.Values:
		return p.ofValues(n, f)
	case *ir.Filter:
		row := p.ofOutput(n.Input, f)
		return row.and(p.implied(ir.Conjuncts(n.Cond), row, f))
	case *ir.Project:
		return p.ofList(n.Exprs, p.ofOutput(n.Input, f), f)
	case *ir.Aggregate:
		return p.ofList(n.Group, p.ofOutput(n.Input, f), f)
	case *ir.ProjectSet, *ir.Sort, *ir.Presorted, *ir.Limit, *ir.Distinct, *ir.WindowAgg, *ir.Lock:
		return p.ofOutput(n.Inputs()[0], f)
	case *ir.Pages:
		return p.ofOutput(n.Rest, f)
	case *ir.Widen:
		return p.ofOutput(n.All, f)
	case *ir.Broadcast:
		return p.ofOutput(n.Fallback, f)
	case *ir.With:
		return p.ofOutput(n.Body, f)
	case *ir.Join:
		return p.ofJoin(n, f)
	case *ir.SetOp:
		if n.Op != "union" {
			return p.ofOutput(n.Left, f)
		}
		return p.ofOutput(n.Left, f).or(p.ofOutput(n.Right, f))
	case *ir.CTEScan:
		return p.ofCTE(n.CTE)
	case *ir.WorkScan:
		return p.ofCTE(n.CTE)
	case *ir.Insert:
		return p.ofList(n.Returning, p.ofWritten(n, f), f)
	case *ir.Update:
		return p.ofList(n.Returning, p.ofWritten(n, f), f)
	case *ir.Delete:
		return p.ofList(n.Returning, p.ofWritten(n, f), f)
	}
	return nil
}

func (p *prover) ofScan(n *ir.Scan, f *frameOrigins) origins {
	row := p.implied(ir.Conjuncts(n.Filter), nil, f)
	if !isKeyed(n.Rel) || identifyingAttr(n.Rel) < 0 {
		return row
	}
	at := slices.Index(n.Attrs, identifyingAttr(n.Rel))
	if keys, fixed := shardKeyOf(n.Rel, row.byAttr(n.Attrs)); fixed && at >= 0 {
		return row.with(at, origin{row: &ir.Route{Rel: n.Rel, Keys: keys}})
	}
	return row
}

func (p *prover) ofValues(n *ir.Values, f *frameOrigins) origins {
	if n.Given != nil || len(n.Rows) == 0 {
		return nil
	}
	all := p.ofList(n.Rows[0], nil, f)
	for _, row := range n.Rows[1:] {
		all = all.mapped(func(at int, o origin) (int, origin) { return at, o.or(p.ofExpr(row[at], nil, f)) })
	}
	return all
}

// ofPair returns the origins of a left and a right row of a join, side by side.
func (p *prover) ofPair(n *ir.Join, f *frameOrigins) origins {
	left := p.ofOutput(n.Left, f)
	if n.Lateral {
		f = p.frameOf(n.Args, left, f)
	}
	return left.and(p.ofOutput(n.Right, f).shifted(len(n.Left.Cols())))
}

func (p *prover) ofJoin(n *ir.Join, f *frameOrigins) origins {
	width, pair := len(n.Left.Cols()), p.ofPair(n, f)
	left, right := pair.split(width)
	matchedLeft, matchedRight := pair.and(p.implied(joinConditions(n), pair, f)).split(width)
	switch n.Kind {
	case ir.InnerJoin:
		left, right = matchedLeft, matchedRight
	case ir.LeftJoin:
		right = matchedRight
	case ir.RightJoin:
		left = matchedLeft
	case ir.SemiJoin:
		return matchedLeft
	case ir.AntiJoin:
		return left
	}
	return left.and(right.shifted(width))
}

// ofCTE returns the origins of a common table expression. For a recursive one it assumes those of the first rows, and
// gives up each that a round does not keep.
func (p *prover) ofCTE(cte *ir.CTE) origins {
	if row, known := p.ctes[cte]; known {
		return row
	}
	row := p.ofOutput(cte.Plan, p.unframed)
	for p.ctes[cte] = row; cte.Recursive != nil && len(row) > 0; p.ctes[cte] = row {
		trial := *p // what it derives may rest on a wrong assumption
		trial.outputs, trial.ctes = map[nodeInFrame]origins{}, maps.Clone(p.ctes)
		next := trial.ofOutput(cte.Recursive, p.unframed)
		kept := row.mapped(func(at int, o origin) (int, origin) {
			if o.values == nil || next[at].values == nil || keyOfValues(*o.values) != keyOfValues(*next[at].values) {
				return at, origin{}
			}
			return at, origin{values: o.values}
		})
		if maps.Equal(kept, row) {
			break
		}
		row = kept
	}
	return row
}

// ofWritten returns the origins of the row that RETURNING and the checks of a writing node read.
func (p *prover) ofWritten(n ir.Node, f *frameOrigins) origins {
	rel, source := ir.WrittenRelation(n)
	if rel.Partitioned() || slices.ContainsFunc(ir.TriggersOf(n), func(t *ir.Triggers) bool { return len(t.BeforeRow) > 0 }) {
		return nil
	}
	var row origins
	switch n := n.(type) {
	case *ir.Insert:
		if !ir.IsUpsert(n) {
			row = p.ofOutput(source, f)
		}
	case *ir.Update:
		row = p.ofAssigned(n, f)
	case *ir.Delete:
		row = p.ofOutput(source, f)
	}
	return row.mapped(func(at int, o origin) (int, origin) {
		slot := len(rel.Columns)
		if at == slot || at < slot && (rel.Columns[at].Hidden || rel.Columns[at].Generated != 0) { // the writer sets them
			return at, origin{}
		}
		return at, o
	})
}

// ofAssigned returns the origins of an update's source row after its assignments.
func (p *prover) ofAssigned(n *ir.Update, f *frameOrigins) origins {
	old := p.ofOutput(n.Source, f)
	row := old.shifted(0)
	for _, a := range n.Set {
		delete(row, a.Attr)
		if o := p.ofExpr(a.Expr, old, f); !a.Generated && o != (origin{}) {
			row[a.Attr] = o
		}
	}
	return row
}
