package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A partitioned table is bound as one Scan. Once conditions have been pushed into it, the scan
// becomes a UNION ALL of the leaves that its filter permits, which the rest of the planner treats
// like any other. If the filter has parameters or stable calls, plan.Query.Pruned plans again for the
// leaves that their values select.

// PartitionExpansion replaces the scans of partitioned tables in one plan.
type PartitionExpansion struct {
	Scans []*ir.Scan // those replaced so far
	// Given, if not nil, has the leaves of each scan in turn.
	Given  [][]*catalog.Relation
	Leaves []*catalog.Relation // all that the plan reads
	Varies bool                // values that are known at execution would prune further
	// Sketch permits leaving out leaves of a scan that varies, and Sketched reports that some were. Such a plan has
	// the shape of the real ones, but must not run.
	Sketch, Sketched bool
}

// sketchLeaves is how many leaves of a scan a sketch has: enough for a union.
const sketchLeaves = 2

func (x *PartitionExpansion) expand(cat *catalog.Catalog, w *ir.Budget, n ir.Node) ir.Node {
	s, ok := n.(*ir.Scan)
	if !ok || !s.Rel.Partitioned() {
		return ir.WithInputs(n, func(in ir.Node) ir.Node { return x.expand(cat, w, in) })
	}
	if !w.Live() {
		return n
	}
	var leaves []*catalog.Relation
	if x.Given != nil {
		leaves = x.Given[len(x.Scans)]
	} else {
		varies := false
		leaves = PrunedLeaves(cat, s, func(ir.Expr) (types.Value, bool) {
			varies = true
			return types.Null, false
		})
		if x.Varies = x.Varies || varies; varies && x.Sketch && len(leaves) > sketchLeaves {
			leaves, x.Sketched = leaves[:sketchLeaves], true
		}
	}
	each := ir.LeafBytes + ir.ColumnBytes*len(s.Rel.Columns)
	if s.Filter != nil {
		each += ir.ExprBytes * ir.SizeOf(s.Filter, ir.PlanBytesMax/ir.ExprBytes)
	}
	if !w.Hold(each * len(leaves)) {
		return n
	}
	x.Scans, x.Leaves = append(x.Scans, s), append(x.Leaves, leaves...)
	return unionOfLeaves(s, leaves)
}

// unionOfLeaves returns a balanced tree, whose depth stays small with thousands of leaves.
func unionOfLeaves(parent *ir.Scan, leaves []*catalog.Relation) ir.Node {
	switch half := len(leaves) / 2; len(leaves) {
	case 0:
		return &ir.Values{Columns: parent.Columns}
	case 1:
		return scanOfLeaf(parent, leaves[0])
	default:
		return &ir.SetOp{Op: "union", All: true, Left: unionOfLeaves(parent, leaves[:half]), Right: unionOfLeaves(parent, leaves[half:]), Columns: parent.Columns}
	}
}

// scanOfLeaf reads a leaf in the layout of its ancestor's scan.
func scanOfLeaf(parent *ir.Scan, leaf *catalog.Relation) ir.Node {
	scan, attrs := ir.NewScan(leaf, parent.Alias), parent.Rel.ColumnsIn(leaf)
	p := &ir.Project{Input: scan, Columns: parent.Columns}
	for i, attr := range parent.Attrs {
		at, c := slices.Index(scan.Attrs, attr), parent.Columns[i]
		if attr >= 0 {
			at = attrs[attr]
		}
		if at < 0 {
			p.Exprs = append(p.Exprs, ir.NullOf(c.Type))
		} else {
			p.Exprs = append(p.Exprs, &ir.Column{Index: at, Typ: c.Type, Name: c.Name})
		}
	}
	if parent.Filter != nil {
		scan.Filter = ir.Substitute(parent.Filter, p.Exprs)
	}
	return p
}

// pruner finds the leaves that can have rows for the filter of a scan.
type pruner struct {
	cat   *catalog.Catalog
	root  *catalog.Relation
	terms ir.KeyTerms
	// late returns the value of an expression that is constant for one execution, if it is known.
	late func(ir.Expr) (types.Value, bool)
}

// PrunedLeaves returns the leaves of a partitioned table that can have rows for a scan's filter. late
// returns the value of an expression that is constant for one execution, if it is known.
func PrunedLeaves(cat *catalog.Catalog, s *ir.Scan, late func(ir.Expr) (types.Value, bool)) []*catalog.Relation {
	if slices.ContainsFunc(ir.Conjuncts(s.Filter), func(e ir.Expr) bool { c, ok := e.(*ir.Const); return ok && !c.Value.IsTrue() }) {
		return nil
	}
	return pruner{cat, s.Rel, ir.KeyTermsOf(s, nil), late}.leaves(s.Rel, nil)
}

func (p pruner) leaves(rel *catalog.Relation, found []*catalog.Relation) []*catalog.Relation {
	if !rel.Partitioned() {
		return append(found, rel)
	}
	for _, child := range p.partitions(rel) {
		found = p.leaves(child, found)
	}
	return found
}

func (p pruner) value(e ir.Expr) (types.Value, bool) {
	if c, ok := e.(*ir.Const); ok {
		return c.Value, true
	}
	if ir.UnknownYet(e) || ir.AnyExpr(e, func(x ir.Expr) bool { _, init := x.(*ir.InitValue); return init || ir.CallsRoutine(x) }) {
		return types.Null, false
	}
	return p.late(e)
}

// equal returns the values to which the filter confines a column of the root.
func (p pruner) equal(num int16) (values []types.Value, ok bool) {
	k, ok := p.terms.Equal[num]
	if ok && k.Array != nil {
		if array, known := p.value(k.Array); !known {
			return nil, false
		} else if !array.IsNull() {
			values = slices.Clone(array.AsArray().Elems)
		}
	}
	for _, e := range k.Values {
		v, known := p.value(e)
		if !known {
			return nil, false
		}
		values = append(values, v)
	}
	return slices.DeleteFunc(values, types.Value.IsNull), ok
}

// combinationsMax bounds the keys that pruning looks up for lists of values on several columns.
const combinationsMax = 1 << 16

// partitions prunes one level. Keys that are expressions are not pruned by.
func (p pruner) partitions(parent *catalog.Relation) []*catalog.Relation {
	by, keys := parent.Partitioning, [][]types.Value{nil}
	column := func(i int) int16 {
		if num := by.Keys[i].Column; num != 0 {
			c, _ := p.root.Column(parent.Columns[num-1].Name)
			return c.Num
		}
		return 0
	}
	fixed := 0
	for ; fixed < len(by.Keys); fixed++ {
		values, ok := p.equal(column(fixed))
		if !ok || len(keys)*len(values) > combinationsMax {
			break
		}
		var longer [][]types.Value
		for _, key := range keys {
			for _, v := range values {
				longer = append(longer, append(slices.Clip(key), v))
			}
		}
		keys = longer
	}
	if fixed < len(by.Keys) && by.Strategy == catalog.ByHash {
		return p.cat.Partitions(parent)
	}
	var found []*catalog.Relation
	for _, key := range keys {
		if fixed < len(by.Keys) {
			low, high := p.interval(key, column(fixed), len(by.Keys))
			found = append(found, p.cat.PartitionsBetween(parent, low, high)...)
		} else if r := p.cat.PartitionFor(parent, key); r != nil {
			found = append(found, r)
		}
	}
	if other := p.cat.DefaultPartition(parent); other != nil && fixed < len(by.Keys) && len(by.Keys) > 1 { // it has the keys with a NULL
		found = append(found, other)
	}
	seen := make(map[*catalog.Relation]bool, len(found))
	return slices.DeleteFunc(found, func(r *catalog.Relation) bool { again := seen[r]; seen[r] = true; return again })
}

// interval returns the bounds of the keys that begin with prefix, and whose next column is within
// the filter's limits. width is the number of columns of a key.
func (p pruner) interval(prefix []types.Value, column int16, width int) (low, high catalog.Bound) {
	after := func(b catalog.Bound) catalog.Bound {
		return append(b, slices.Repeat([]byte{catalog.BoundMax}, width+1)...)
	}
	limit := func(b *ir.Bound, past bool) catalog.Bound {
		if b != nil {
			if v, ok := p.value(b.Value); ok && !v.IsNull() {
				key := catalog.Bound(nil).With(prefix...).With(v)
				if past {
					return after(key)
				}
				return key
			}
		}
		return nil
	}
	from, to := p.terms.Low[column], p.terms.High[column]
	if low = limit(from, from != nil && !from.Inclusive); low == nil {
		low = catalog.Bound(nil).With(prefix...)
	}
	if high = limit(to, to != nil && to.Inclusive); high == nil && len(prefix) > 0 {
		high = after(catalog.Bound(nil).With(prefix...))
	}
	return low, high
}
