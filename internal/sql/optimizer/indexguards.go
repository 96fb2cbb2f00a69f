package optimizer

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A parameter hides an index whose definition has a constant in its place: payload ->> $1 against an index
// on payload ->> 'user', or kind = $1 against WHERE kind = 1. Planning for each value would cost too much, so
// an execution only tests whether its value is one that the index serves. All those share one plan.

// IndexGuard is a rewrite that exposes an index, and is correct in the executions for which it holds.
type IndexGuard struct {
	Arg ir.Expr // constant during an execution

	compares ir.Expr // the condition that Arg is an operand of; nil if Arg itself is replaced
	implied  ir.Expr // what that condition may imply, or else the constant that Arg may be
}

// indexGuardsMax bounds the tests of one execution.
const indexGuardsMax = 64

// Holds reports whether the rewrite is correct for a value of Arg.
func (g IndexGuard) Holds(v types.Value) bool {
	typ := g.Arg.Type()
	if g.compares == nil {
		encode := func(v types.Value) []byte { return types.AppendRow(nil, []types.Type{typ}, types.Row{v}) }
		return bytes.Equal(encode(v), encode(g.implied.(*ir.Const).Value))
	}
	return ir.Implied(g.implied, ir.MapArgs(g.compares, func(e ir.Expr) ir.Expr {
		if e == g.Arg {
			return &ir.Const{Value: v, Typ: typ}
		}
		return e
	}))
}

// WithIndexGuards applies the rewrites of guards to a bound plan.
func WithIndexGuards(root ir.Node, guards []IndexGuard) ir.Node {
	if len(guards) == 0 {
		return root
	}
	constants, implied := map[string]ir.Expr{}, map[string][]ir.Expr{}
	for _, g := range guards {
		if g.compares == nil {
			constants[ir.Key(g.Arg)] = g.implied
		} else {
			implied[ir.Key(g.compares)] = append(implied[ir.Key(g.compares)], g.implied)
		}
	}
	var inCondition func(ir.Expr) ir.Expr
	inCondition = func(e ir.Expr) ir.Expr { // NULL may become false, so it does not descend into NOT and the like
		switch e.(type) {
		case *ir.And, *ir.Or:
			return ir.MapArgs(e, inCondition)
		}
		if _, _, ok := comparedWithVarying(e); ok {
			return ir.Conjoin(append([]ir.Expr{e}, implied[ir.Key(e)]...))
		}
		return e
	}
	constant := func(e ir.Expr) (ir.Expr, bool) {
		if len(constants) == 0 || !variesByExecution(e) {
			return nil, false
		}
		c, ok := constants[ir.Key(e)]
		return c, ok
	}
	var inPlan func(ir.Node) ir.Node
	inPlan = func(n ir.Node) ir.Node {
		if n = ir.MapSubPlans(ir.WithInputs(n, inPlan), inPlan); conditionOf(n) != nil {
			cond := conditionOf(n)
			n = ir.WithExprs(n, func(e ir.Expr) ir.Expr {
				if e == cond {
					return inCondition(e)
				}
				return e
			})
		}
		return ir.WithExprs(n, func(e ir.Expr) ir.Expr { return ir.Map(e, constant) })
	}
	return inPlan(root)
}

// conditionOf returns the condition by which a node filters rows, or nil.
func conditionOf(n ir.Node) ir.Expr {
	switch n := n.(type) {
	case *ir.Filter:
		return n.Cond
	case *ir.Join:
		return n.Cond
	case *ir.Scan:
		return n.Filter
	}
	return nil
}

// IndexGuardsOf returns the guards of a bound plan that reads these relations.
func IndexGuardsOf(cat *catalog.Catalog, root ir.Node, relations []*catalog.Relation) []IndexGuard {
	f := guardFinder{predicates: map[types.OID][]ir.Expr{}, seen: map[string]bool{}}
	for _, rel := range relations {
		f.addIndexes(cat, rel)
	}
	if len(f.patterns) == 0 {
		return nil
	}
	ir.EachNode(root, func(n ir.Node) bool {
		ir.EachExpr(n, func(e ir.Expr) {
			ir.Walk(e, func(e ir.Expr) bool {
				f.matchPatterns(e)
				f.matchPredicates(n, e)
				return len(f.found) < indexGuardsMax
			})
		})
		return true
	})
	return f.found[:min(len(f.found), indexGuardsMax)]
}

type guardFinder struct {
	patterns   []pattern               // the keys and predicates of indexes
	predicates map[types.OID][]ir.Expr // the conjuncts of partial indexes, by table
	seen       map[string]bool
	found      []IndexGuard
}

// pattern is an expression apart from which columns and values it reads. A match with another table's
// column does no harm, since a guard only replaces a value by an equal one.
type pattern struct {
	root      ir.Expr
	shape     string
	values    []ir.Expr
	predicate bool
}

// patternSizeMax bounds the nodes of the expressions that are compared.
const patternSizeMax = 256

func patternOf(e ir.Expr) pattern {
	p := pattern{root: e}
	p.shape = ir.Key(ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		if _, column := x.(*ir.Column); column {
			return &ir.Column{Typ: x.Type()}, true
		}
		if _, constant := x.(*ir.Const); !constant && !variesByExecution(x) {
			return nil, false
		}
		p.values = append(p.values, x)
		return &ir.Param{Typ: types.T(x.Type().OID)}, true
	}))
	return p
}

func (f *guardFinder) addIndexes(cat *catalog.Catalog, rel *catalog.Relation) {
	for _, x := range rel.Indexes {
		if _, plain := x.Columns(); plain && x.Where == "" {
			continue
		}
		b, err := newEstimator(cat).bind(rel, x)
		if err != nil {
			continue
		}
		conjuncts := ir.Conjuncts(b.where)
		f.predicates[rel.OID] = append(f.predicates[rel.OID], conjuncts...)
		for i, e := range slices.Concat(b.keys, conjuncts) {
			if e != nil {
				p := patternOf(ir.Unrelabel(e))
				p.predicate = i >= len(b.keys)
				f.patterns = append(f.patterns, p)
			}
		}
	}
}

func (f *guardFinder) add(g IndexGuard) {
	key := ir.Key(g.Arg) + ir.Key(g.implied)
	if g.compares != nil {
		key += ir.Key(g.compares)
	}
	if !f.seen[key] {
		f.seen[key], f.found = true, append(f.found, g)
	}
}

// matchPatterns adds a guard for each parameter in which alone e differs from an index's expression.
func (f *guardFinder) matchPatterns(e ir.Expr) {
	var own pattern
	for _, p := range f.patterns {
		if reflect.TypeOf(e) != reflect.TypeOf(p.root) || e.Type().OID != p.root.Type().OID || len(p.values) == 0 {
			continue
		}
		if own.root == nil {
			if ir.SizeOf(e, patternSizeMax) >= patternSizeMax {
				return
			}
			own = patternOf(e)
		}
		if _, _, plain := comparedWithVarying(e); own.shape != p.shape || p.predicate && plain && len(p.values) == 1 {
			continue // matchPredicates tells the columns of such a comparison apart
		}
		var guards []IndexGuard
		matches := true
		for i, value := range own.values {
			_, constant := p.values[i].(*ir.Const)
			if variesByExecution(value) && constant {
				guards = append(guards, IndexGuard{Arg: value, implied: p.values[i]})
			} else {
				matches = matches && ir.Key(value) == ir.Key(p.values[i])
			}
		}
		for _, g := range guards {
			if matches {
				f.add(g)
			}
		}
	}
}

// comparedWithVarying reads a comparison of an expression over the row with one that varies by execution.
func comparedWithVarying(e ir.Expr) (operand, arg ir.Expr, ok bool) {
	switch x := e.(type) {
	case *ir.Call:
		if len(x.Args) != 2 || ir.Mirrored[x.Op] == "" || ir.RoutineOf(x.Fn) != nil {
			return nil, nil, false
		}
		if operand, arg = x.Args[0], x.Args[1]; variesByExecution(operand) {
			operand, arg = arg, operand
		}
	case *ir.AnyAll:
		operand, arg = x.Left, x.Array
	default:
		return nil, nil, false
	}
	return ir.Unrelabel(operand), arg, variesByExecution(arg) && ir.ReadsColumn(operand) && !ir.Immovable(operand)
}

// matchPredicates adds a guard for each conjunct of a partial index that e, a condition of n, may imply.
func (f *guardFinder) matchPredicates(n ir.Node, e ir.Expr) {
	operand, arg, ok := comparedWithVarying(e)
	if !ok || conditionOf(n) == nil {
		return
	}
	source, traced := tableOf(n, operand)
	if source == nil {
		return
	}
	key := ir.Key(ir.Unrelabel(traced))
	for _, conjunct := range f.predicates[source.Rel.OID] {
		over, ok := overScanRow(source, conjunct)
		if !ok {
			continue
		}
		implied := ir.Map(over, func(x ir.Expr) (ir.Expr, bool) {
			if ir.Key(x) == key {
				return operand, true
			}
			_, column := x.(*ir.Column)
			ok = ok && !column
			return nil, false
		})
		if ok && !ir.Implied(implied, e) {
			f.add(IndexGuard{Arg: arg, compares: e, implied: implied})
		}
	}
}

// tableOf rewrites a condition's operand over the scan that it comes from, also below row security.
func tableOf(n ir.Node, e ir.Expr) (*ir.Scan, ir.Expr) {
	for {
		source, traced, _ := traceToScan(n, e)
		barrier, ok := source.(*ir.Barrier)
		if !ok {
			scan, _ := source.(*ir.Scan)
			return scan, traced
		}
		n, e = barrier.Input, traced
	}
}
