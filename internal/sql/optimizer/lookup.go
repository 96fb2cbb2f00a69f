package optimizer

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// lookup is a parameterized path: it finds the rows of a join's right side that match given left rows,
// through an index. The parameters are its frame.
type lookup struct {
	node ir.Node
	cost float64 // for one left row
	// batched reports that the frame has an array of values for each join key, not one value.
	batched bool
	keys    int // how many join keys the index uses
	// args, for a join without keys, are the left columns that make up the frame. The lookup then
	// applies all conditions.
	args []ir.Expr
}

func (l *lookup) costOfFirst(matches float64) float64 {
	return costSeek + max(0, l.cost-costSeek)/matches
}

// costFrame is what it costs a shard to run a plan for one more frame.
const costFrame = 0.5

// firstPays reports whether a router should ask for the first match of each left row, instead of for all
// matches of a batch.
func (l *lookup) firstPays(matches float64) bool {
	return matches > 1 && l.cost-l.costOfFirst(matches) > typicalShards*costFrame
}

// firstMatch returns the lookup for a consumer that reads one of so many rows.
func (l *lookup) firstMatch(matches float64) *lookup {
	var expectOne func(ir.Node) ir.Node
	expectOne = func(n ir.Node) ir.Node {
		if s, ok := n.(*ir.Scan); ok {
			c := *s
			c.Expected = 1
			return &c
		}
		return ir.WithInputs(n, expectOne)
	}
	return &lookup{node: expectOne(l.node), cost: l.costOfFirst(matches), keys: l.keys}
}

// lookupKey identifies a leaf and the leaves that supply its parameters.
type lookupKey struct {
	leaf int
	from leafSet
}

// lookupFor returns the lookup into a leaf for the rows of a set, or nil.
func (r *region) lookupFor(left leafSet, i int) *lookup {
	l := &r.leaves[i]
	key := lookupKey{i, left & l.neighbors}
	if by, ok := r.probes[key]; ok || key.from == 0 || r.avoid.NestLoop {
		return by
	}
	var by *lookup
	if keys, match, _ := r.condsOf(left, 1<<i); !ir.ReadsOuter(l.node) && probeable(l.node) {
		for k := range keys {
			keys[k].Right = ir.ShiftColumns(keys[k].Right, -l.from)
		}
		if len(keys) > 0 {
			by = r.keyLookup(l, keys)
		} else if !r.frozen {
			by = r.rangeLookup(i, match)
		}
	}
	put(&r.probes, key, by)
	return by
}

// lookupDepthMax bounds how deeply batched lookups nest, since each plans its right side again.
const lookupDepthMax = 2

// keyLookup returns the lookup into a leaf by the keys of a join, or nil.
func (s *search) keyLookup(l *leaf, keys []ir.JoinKey) *lookup {
	if slices.ContainsFunc(keys, func(k ir.JoinKey) bool { return ir.HasOuter(k.Right) }) {
		return nil
	}
	var equal []ir.Expr
	for i, k := range keys { // the plan has to apply all keys: nothing compares them afterwards
		equal = append(equal, &ir.Call{Fn: k.Eq, Op: "=", Args: []ir.Expr{k.Right, &ir.Outer{Index: i, Typ: k.Left.Type(), Name: ir.ColumnName(k.Left)}}, Typ: ir.BoolType})
	}
	if !slices.ContainsFunc(keys, sendableKey) {
		return nil
	}
	if !s.spread || l.whole.remote() {
		if by := s.scanLookup(l.node, equal, s.byIndex); by != nil || isScan(l.node) {
			return by
		}
	}
	if !s.spread && (l.kind == ir.SemiJoin || l.kind == ir.AntiJoin) { // a run for each row stops at the first match
		avoid := s.avoid
		s.avoid.SeqScan = true // it would read the whole table for each row without a match
		p, used := s.parameterizedBy(l.node, equal, demand{rows: 1})
		if s.avoid = avoid; used > 0 {
			return &lookup{node: p.node, cost: p.total, keys: used}
		}
	}
	p, used := s.parameterizedBy(l.node, anyOfKeys(keys), allRows)
	if used == 0 {
		return nil
	}
	return &lookup{node: p.node, cost: s.perKey(p), batched: true, keys: used}
}

// parameterizedBy returns the path of a plan under conditions on the frame, and how many key columns of an
// index these fix at most.
func (s *search) parameterizedBy(n ir.Node, conds []ir.Expr, want demand) (p path, used int) {
	if len(conds) == 0 || s.lookups == lookupDepthMax {
		return p, 0
	}
	s.lookups++
	p = s.best(push(s.budget, n, conds), want)
	s.lookups--
	ir.EachNode(p.node, func(n ir.Node) bool {
		if scan, ok := n.(*ir.Scan); ok {
			used = max(used, ir.KeysFromFrame(scan))
		}
		return true
	})
	return p, used
}

// batchedFrom is from how many left rows on a shard looks up their partners together.
const batchedFrom = 64

// inBatches returns a lookup by one key for many left rows at once, which seeks their keys in order with one
// scan. It returns by itself for a whole primary key, which needs no scan.
func (s *search) inBatches(by *lookup, right ir.Node, keys []ir.JoinKey) *lookup {
	conds := anyOfKeys(keys)
	if p, _ := FilteredPointProbe(&ir.Join{Probe: by.node}); p != nil || s.spread || s.avoid.HashJoin || by.batched || len(keys) > 1 || len(conds) == 0 {
		return by
	}
	batch := s.scanLookup(right, conds, s.byIndex)
	if batch == nil {
		return by
	}
	batch.batched, batch.cost = true, by.cost
	return batch
}

// perKey returns the cost of a batched lookup for one key. The round trips are shared by the batch, and
// each shard may have to seek the key.
func (s *search) perKey(p path) float64 {
	if s.spread && !p.remote() {
		trips := min(math.Floor(p.total/costAsk), 2) * costAsk
		return p.total - trips + trips/firstPageMin + (typicalShards-1)*costSeek
	}
	return p.total
}

// sendableKey reports whether the left value of a key can be looked for among the right ones.
func sendableKey(k ir.JoinKey) bool {
	left, right := k.Left.Type().OID, k.Right.Type().OID
	return left == right || ir.EqualByKey(right, left)
}

// anyOfKeys returns conditions on a join's right side, for a frame that has an array for each key.
func anyOfKeys(keys []ir.JoinKey) (conds []ir.Expr) {
	for i, k := range keys {
		if typ := k.Left.Type().OID; sendableKey(k) && types.ArrayOf(typ) != 0 && !types.IsArray(typ) {
			conds = append(conds, &ir.AnyAll{Op: "=", Fn: k.Eq, Left: k.Right, Array: &ir.Outer{Index: i, Typ: types.T(types.ArrayOf(typ)), Name: ir.ColumnName(k.Left)}})
		}
	}
	return conds
}

// rangeLookup returns the lookup into a leaf by conditions other than equalities, or nil.
func (r *region) rangeLookup(i int, conds []ir.Expr) *lookup {
	if slices.ContainsFunc(conds, ir.HasOuter) {
		return nil
	}
	l := &r.leaves[i]
	var args []ir.Expr
	conds, _ = ir.MapList(conds, func(cond ir.Expr) ir.Expr {
		return ir.Map(cond, func(e ir.Expr) (ir.Expr, bool) {
			c, ok := e.(*ir.Column)
			if !ok {
				return nil, false
			}
			if r.leafOf(c.Index) == i {
				return ir.ShiftColumns(c, -l.from), true
			}
			if !slices.ContainsFunc(args, isColumn(c.Index)) {
				args = append(args, c)
			}
			return &ir.Outer{Index: slices.IndexFunc(args, isColumn(c.Index)), Typ: c.Typ, Name: c.Name}, true
		})
	})
	by := r.scanLookup(l.node, conds, r.scanAccess)
	if by != nil {
		by.args = args
	}
	return by
}

// scanLookup adds conditions on the frame to the only scan of a plan, whose access path choose then
// selects. It returns nil unless that path uses the frame.
func (s *search) scanLookup(n ir.Node, conds []ir.Expr, choose func(*ir.Scan) ir.Node) *lookup {
	switch n := n.(type) {
	case *ir.Scan:
		c := *n
		c.Filter = ir.Conjoin(slices.Concat(ir.Conjuncts(n.Filter), conds))
		found := choose(&c).(*ir.Scan)
		if n.Rel.Virtual || !foundByFrame(found) {
			return nil
		}
		return &lookup{node: found, cost: s.estimator.scan(found).Total, keys: ir.KeysFromFrame(found)}
	case *ir.Project:
		conds, _ = ir.MapList(conds, func(e ir.Expr) ir.Expr { return belowProject(e, n) })
		if slices.Contains(conds, nil) {
			return nil
		}
	case *ir.Filter:
		if slices.ContainsFunc(conds, func(e ir.Expr) bool { return !ir.Leakproof(e) }) {
			return nil
		}
	default:
		return nil
	}
	by := s.scanLookup(n.Inputs()[0], conds, choose)
	if by != nil {
		by.node = ir.WithInputs(s.subPlans(n), func(ir.Node) ir.Node { return by.node })
	}
	return by
}

// foundByFrame reports whether a scan's access paths depend on the frame.
func foundByFrame(s *ir.Scan) (found bool) {
	for _, a := range append([]*ir.Access{s.Access}, s.Union...) {
		ir.MapAccessExprs(a, func(e ir.Expr) ir.Expr {
			found = found || ir.HasOuter(e)
			return e
		})
	}
	return found
}

// fewProbes is for how many left rows a join uses lookups when its right side has no statistics.
const fewProbes = 64

// allProbes makes a join use lookups for any number of left rows: enable_hashjoin is off.
const allProbes = math.MaxInt32

// lookupsMax returns for how many left rows lookups cost less than hashing the whole right side.
func (s *search) lookupsMax(right path, by *lookup) int {
	switch {
	case s.avoid.HashJoin:
		return allProbes
	case !s.analyzed(right.node):
		return fewProbes
	}
	each := max(by.cost, costSeek)
	if right.remote() {
		each += 2 * costTravel
	}
	return int(min(allProbes-1, max(1, (right.arrived().total+right.rows*costBuild)/each)))
}

// analyzed reports whether a table of a plan has statistics.
func (e *estimator) analyzed(n ir.Node) (known bool) {
	ir.EachNode(n, func(x ir.Node) bool {
		s, ok := x.(*ir.Scan)
		known = known || ok && e.cat.Statistics(s.Rel.OID) != nil
		return !known
	})
	return known
}
