package plan

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/types"
)

// variants holds the plans of one statement for what its executions select: the outcomes of its deciding
// values, or the leaves of its partitioned tables. The plan for some outcomes has its own variants
// for leaves, because the outcomes change its scans. Sessions share a variants.
type variants struct {
	planner planner // without anything of a session
	bound   Query   // before optimization

	deciding []ir.Expr // switches and skewed parameters
	dominant []optimizer.Dominant
	sizes    []ir.Expr // arguments of LIMIT and OFFSET
	ranges   []optimizer.JoinedRange
	guards   []optimizer.IndexGuard
	scans    []*ir.Scan // of partitioned tables, if values at execution prune them further

	mu struct {
		sync.Mutex
		plans  map[string]*Query
		weight int   // of plans
		bytes  int64 // of plans
	}
}

const (
	// variantsWeightMax bounds the memory of a statement's variants. A plan for leaves weighs one for
	// each leaf and scan, and a plan for outcomes weighs outcomesWeight.
	variantsWeightMax = 512
	outcomesWeight    = 8
	// variantBytes is about what a plan takes beside what its budget has counted.
	variantBytes = 4 << 10
	// outcomeMax is how many bytes an outcome may have; a longer one stays a parameter.
	outcomeMax = 64
)

// The first byte of a key in variants.mu.plans.
const (
	outcomesKey = 'o'
	leavesKey   = 'l'
)

// planGeneric completes a query as it was bound, with a sketch or a plan that is correct for all executions. It
// adds variants if other plans may serve some of them better.
func (p *planner) planGeneric(q *Query) error {
	if q.Volatile || !optimizer.ReadsTable(q.Root) { // a volatile function may change a setting that a switch reads
		return p.planAllLeaves(q)
	}
	deciding, sizes := optimizer.SwitchesOf(q.Root), optimizer.PageArguments(q.Root)
	if len(deciding)+len(sizes) == 0 && len(q.ParamTypes) == 0 && !optimizer.SortsByDistance(q.Root) {
		return p.planAllLeaves(q)
	}
	bound := q.unshared()
	if err := p.planAllLeaves(q); err != nil || q.brief {
		return err
	}
	dominant := optimizer.DominantParameters(p.env.Catalog, q.Root)
	if len(sizes)+len(dominant) > 0 && optimizer.SearchesNearest(q.Root) { // a search chooses its method as it runs
		sizes, dominant = nil, nil
	}
	guards := optimizer.IndexGuardsOf(p.env.Catalog, bound.Root, bound.Relations)
	deciding = append(deciding, optimizer.SkewedParameters(p.env.Catalog, q.Root)...)
	ranges := optimizer.JoinedRanges(p.env.Catalog, q.Root)
	if len(deciding)+len(sizes)+len(guards)+len(dominant)+len(ranges) > 0 {
		if q.variants == nil {
			q.variants = p.newVariants(bound)
		}
		v := q.variants
		v.deciding, v.sizes, v.guards, v.dominant, v.ranges = deciding, sizes, guards, dominant, ranges
	}
	return nil
}

// planAllLeaves completes a query with all leaves of its partitioned tables that constants permit. It
// adds variants if values at execution would prune further.
func (p *planner) planAllLeaves(q *Query) error {
	if p.env.Checked || !slices.ContainsFunc(q.Relations, (*catalog.Relation).Partitioned) { // routers name the leaves
		return p.complete(q, nil)
	}
	bound, partitions := q.unshared(), &optimizer.PartitionExpansion{Sketch: p.env.Prunes}
	err := p.complete(q, partitions)
	if partitions.Varies {
		q.variants = p.newVariants(bound)
		q.variants.scans = partitions.Scans
	}
	return err
}

// unshared returns a copy of a bound query that optimizing q does not change.
func (q *Query) unshared() Query {
	c := *q
	c.Root = ir.WithOwnCTEs(q.Root)
	return c
}

func (p *planner) newVariants(bound Query) *variants {
	if p.variantBytes == nil {
		p.variantBytes = new(atomic.Int64)
	}
	v := &variants{planner: *p, bound: bound}
	env := &v.planner.env
	env.Builtin, env.Variables, env.Meanings, v.planner.budget = nil, nil, nil, nil
	return v
}

// Prunes reports whether Pruned can return another plan.
func (q *Query) Prunes() bool { return q.variants != nil }

// Sketch reports whether the plan lacks partitions, so that only the result of Pruned may run. Its Relations
// name no partition. Only Env.Prunes permits a sketch.
func (q *Query) Sketch() bool { return q.sketch }

// Bytes estimates the memory of the plan that its text does not bound. It grows as Pruned makes variants.
func (q *Query) Bytes() int64 {
	if q.variants == nil {
		return q.bytes
	}
	return q.bytes + q.variants.planner.variantBytes.Load()
}

// Pruned returns the plan for one execution, which has only the partitions and the branches of conditions
// that parameters and stable functions select. eval computes those, and functions is the session's. The result may be q,
// unless that is a sketch.
func (q *Query) Pruned(functions *builtin.Context, eval func(ir.Expr) (types.Value, error)) (*Query, error) {
	if v := q.variants; v != nil && len(v.deciding)+len(v.sizes)+len(v.guards)+len(v.dominant)+len(v.ranges) > 0 {
		key, values, ok := v.outcomes(eval)
		key, dominant := v.dominantValues(key, eval)
		key, bounds := v.rangeClasses(key, eval)
		key, guards := v.guardsThatHold(key, eval)
		if ok && len(values)+len(guards)+len(dominant)+len(bounds) > 0 {
			var err error
			if q, err = v.forOutcomes(key, values, dominant, bounds, guards, functions); err != nil {
				return nil, err
			}
		}
	}
	if v := q.variants; v != nil && len(v.scans) > 0 {
		return v.forLeaves(functions, eval)
	}
	return q, nil
}

// outcomes computes the deciding values of one execution, then its size classes, and the key of their
// plan. ok is false if one is too long or fails: the statement reports that error if it comes to the
// expression.
func (v *variants) outcomes(eval func(ir.Expr) (types.Value, error)) (key []byte, values []types.Value, ok bool) {
	key, values = append(make([]byte, 0, 16), outcomesKey), make([]types.Value, 0, len(v.deciding)+len(v.sizes))
	for _, e := range v.deciding {
		value, err := eval(e)
		if err != nil {
			return nil, nil, false
		}
		before := len(key)
		if values, key = append(values, value), types.AppendRow(key, []types.Type{e.Type()}, types.Row{value}); len(key)-before > outcomeMax {
			return nil, nil, false
		}
	}
	for _, e := range v.sizes {
		value, err := eval(e)
		if err != nil {
			return nil, nil, false
		}
		values = append(values, optimizer.SizeClass(value))
		key = types.AppendRow(key, []types.Type{e.Type()}, values[len(values)-1:])
	}
	return key, values, true
}

// dominantValues returns the parameters of one execution that have dominant values, and appends those to the key of its plan.
func (v *variants) dominantValues(key []byte, eval func(ir.Expr) (types.Value, error)) (_ []byte, given optimizer.Outcomes) {
	for _, d := range v.dominant {
		typ := []types.Type{d.Param.Type()}
		value, err := eval(d.Param)
		if err != nil || !d.Holds(value) {
			key = append(key, 0)
			continue
		}
		if value, err = copyValue(value, typ[0]); err != nil {
			key = append(key, 0)
			continue
		}
		if key = types.AppendRow(append(key, 1), typ, types.Row{value}); given == nil {
			given = optimizer.Outcomes{}
		}
		given[ir.Key(d.Param)] = &ir.Const{Value: value, Typ: typ[0]}
	}
	return key, given
}

// copyValue returns a value that a plan may keep. The original may point into the client's message.
func copyValue(value types.Value, t types.Type) (types.Value, error) {
	kept, typ := make(types.Row, 1), []types.Type{t}
	_, err := types.DecodeRow(kept, types.AppendRow(nil, typ, types.Row{value}), typ, nil)
	return kept[0], err
}

// rangeClasses returns the bounds of the joined ranges in one execution, and appends their classes to the key of its plan.
// If a bound fails, it returns none, and appends classes that no range has.
func (v *variants) rangeClasses(key []byte, eval func(ir.Expr) (types.Value, error)) (_ []byte, bounds optimizer.SizeClasses) {
	if len(v.ranges) == 0 {
		return key, nil
	}
	start, bounds := len(key), optimizer.SizeClasses{}
	for _, r := range v.ranges {
		values := make([]types.Value, len(r.Bounds))
		for i, bound := range r.Bounds {
			value, err := eval(bound)
			if err == nil {
				values[i], err = copyValue(value, bound.Type())
			}
			if err != nil {
				return append(key[:start], slices.Repeat([]byte{math.MaxUint8}, len(v.ranges))...), nil
			}
		}
		r.Assume(bounds, values)
		key = append(key, r.Class(v.planner.env.Catalog, values))
	}
	return key, bounds
}

// guardsThatHold returns the index guards of one execution, and appends their numbers to the key of its plan.
func (v *variants) guardsThatHold(key []byte, eval func(ir.Expr) (types.Value, error)) (_ []byte, guards []optimizer.IndexGuard) {
	for i, g := range v.guards {
		if value, err := eval(g.Arg); err == nil && g.Holds(value) {
			key, guards = append(key, byte(i)), append(guards, g)
		}
	}
	return key, guards
}

// forOutcomes returns the plan for what outcomes, dominantValues, rangeClasses and guardsThatHold have computed.
func (v *variants) forOutcomes(
	key []byte, values []types.Value, dominant optimizer.Outcomes, bounds optimizer.SizeClasses, guards []optimizer.IndexGuard,
	functions *builtin.Context,
) (*Query, error) {
	return v.plan(key, outcomesWeight, functions, func(p *planner, q *Query) error {
		given := optimizer.Outcomes{}
		maps.Copy(given, dominant)
		for i, e := range v.deciding {
			value, err := copyValue(values[i], e.Type())
			if err != nil {
				return err
			}
			given[ir.Key(e)] = &ir.Const{Value: value, Typ: e.Type()}
		}
		q.Root, q.sizes = optimizer.WithIndexGuards(given.InPlan(q.Root), guards), make(optimizer.SizeClasses, len(v.sizes))
		maps.Copy(q.sizes, bounds)
		constants := binder.Folder{Functions: p.env.Builtin, Budget: p.budget}
		for i, e := range v.sizes {
			q.sizes[ir.Key(constants.Fold(given.InExpr(e)))] = &ir.Const{Value: values[len(v.deciding)+i], Typ: e.Type()}
		}
		return p.planAllLeaves(q)
	})
}

// forLeaves returns the plan that reads only the leaves that one execution selects.
func (v *variants) forLeaves(functions *builtin.Context, eval func(ir.Expr) (types.Value, error)) (*Query, error) {
	late := func(e ir.Expr) (types.Value, bool) {
		value, err := eval(e) // the statement reports the error if it comes to the expression
		return value, err == nil
	}
	key, weight := append(make([]byte, 0, 16), leavesKey), 0
	given := make([][]*catalog.Relation, len(v.scans))
	for i, s := range v.scans {
		given[i] = optimizer.PrunedLeaves(v.planner.env.Catalog, s, late)
		for _, leaf := range given[i] {
			key = binary.BigEndian.AppendUint32(key, uint32(leaf.OID))
		}
		key, weight = append(key, 0, 0, 0, 0), weight+len(given[i])+1
	}
	return v.plan(key, weight, functions, func(p *planner, q *Query) error {
		return p.complete(q, &optimizer.PartitionExpansion{Given: given})
	})
}

// plan returns the plan of a key. If there is none, complete makes it from a copy of the bound query,
// without the lock. All other plans are dropped when their weight passes variantsWeightMax.
func (v *variants) plan(key []byte, weight int, functions *builtin.Context, complete func(*planner, *Query) error) (*Query, error) {
	v.mu.Lock()
	known := v.mu.plans[string(key)]
	v.mu.Unlock()
	if known != nil {
		return known, nil
	}
	p, q := v.planner, v.bound.unshared()
	p.env.Builtin, p.budget = functions.WithLabels(p.env.Catalog), ir.SharedBudget(functions)
	defer p.budget.Release()
	if err := complete(&p, &q); err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.weight += weight; v.mu.weight > variantsWeightMax || v.mu.plans == nil {
		v.planner.variantBytes.Add(-v.mu.bytes)
		v.mu.plans, v.mu.weight, v.mu.bytes = map[string]*Query{}, weight, 0
	}
	v.planner.variantBytes.Add(variantBytes + q.bytes)
	v.mu.bytes += variantBytes + q.bytes
	v.mu.plans[string(key)] = &q
	return &q, nil
}
