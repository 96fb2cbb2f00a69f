package exec

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// An Aggregate reads its input as typed columns where it can: scans, filters and
// hash joins hand batches of columns up to it, and rows are made of its groups alone. All
// other operators work on rows. What stands here decides nothing that the row operators
// decide otherwise: values come from the same accumulators, and an expression that has no
// kernel of its own is evaluated by its closure over a row made for it.

// Batch is rows as columns, one for each column of the node that gives it.
type Batch struct {
	N    int
	Cols []types.Column
}

// ColumnBatch is how many rows a batch has at most.
const ColumnBatch = 1024

// Columns is a stream of batches.
type Columns interface {
	// Next fills the batch with the next rows, at least one, or gives io.EOF. It owns the
	// batch until the next call.
	Next(ctx context.Context, b *Batch) error
	Close() error
}

// StagedColumns are Columns that spend little on the rows that a filter rejects.
type StagedColumns interface {
	Columns
	// Defer, before the first batch, has Next leave out some columns. Values are then valid only until
	// the next batch, unless their rows are passed to Keep.
	Defer(late func(column int) bool)
	// Complete fills in the deferred columns of some rows of the last batch.
	Complete(b *Batch, rows []int32) error
	// Keep makes the values of completed rows valid for ever.
	Keep(b *Batch, rows []int32)
}

// ColumnSource is a Source that can give the rows of a scan as columns. It does not look at
// the scan's Filter. ok is false for a scan that it can only give as rows.
type ColumnSource interface {
	ScanColumns(ctx context.Context, env *Env, s *ir.Scan) (c Columns, ok bool, err error)
}

// vectors is an operator over columns: a batch and the rows of it that count, ascending.
// Both are valid until the next call.
type vectors interface {
	next(ctx context.Context) (*Batch, []int32, error)
	Close() error
}

// openVectors starts a plan node as an operator over columns; nil if it is none.
func (env *Env) openVectors(n ir.Node) (v vectors, err error) {
	if env.Tap != nil && env.Tap.Node == n {
		return nil, nil
	}
	switch n := n.(type) {
	case *ir.Filter:
		v, err = env.openColumnFilter(n)
	case *ir.Scan:
		v, err = env.openColumnScan(n)
	case *ir.Join:
		v, err = env.openColumnJoin(n)
	case *ir.Project:
		v, err = env.openColumnList(n)
	}
	if v == nil || err != nil || env.Actuals == nil {
		return v, err
	}
	return &timedVectors{vectors: v, a: env.actual(n)}, nil
}

// counting gives 0, 1 … n-1.
func counting(s []int32, n int) []int32 {
	for i := len(s); i < n; i++ {
		s = append(s, int32(i))
	}
	return s[:n]
}

// vectorFilter appends to out the rows of sel for which a condition is true.
type vectorFilter func(b *Batch, sel, out []int32) ([]int32, error)

// vectorFilter compiles a condition; nil for none.
func (env *Env) vectorFilter(cond ir.Expr) (vectorFilter, error) {
	switch e := cond.(type) {
	case nil:
		return nil, nil
	case *ir.And:
		return env.vectorAnd(e.Args)
	case *ir.Call:
		if f, err := env.compareColumn(e); f != nil || err != nil {
			return f, err
		}
	}
	value, err := env.vectorRow(cond)
	if err != nil {
		return nil, err
	}
	return func(b *Batch, sel, out []int32) ([]int32, error) {
		for _, i := range sel {
			v, err := value(b, int(i))
			if err != nil {
				return nil, err
			}
			if v.IsTrue() {
				out = append(out, i)
			}
		}
		return out, nil
	}, nil
}

// vectorAnd tests conditions in turn, each on what the ones before have left.
func (env *Env) vectorAnd(list []ir.Expr) (vectorFilter, error) {
	filters := make([]vectorFilter, len(list))
	for i, e := range list {
		var err error
		if filters[i], err = env.vectorFilter(e); err != nil {
			return nil, err
		}
	}
	var left []int32
	return func(b *Batch, sel, out []int32) ([]int32, error) {
		for i, f := range filters {
			to := left[:0]
			if i == len(filters)-1 {
				to = out
			} else if i > 0 {
				to = sel[:0] // what is written was read
			}
			var err error
			if sel, err = f(b, sel, to); err != nil {
				return nil, err
			}
			if i == 0 && len(filters) > 1 {
				left = sel
			}
		}
		return sel, nil
	}, nil
}

// compareColumn is the kernel of a comparison of a column with a constant or parameter, nil
// if it is another.
func (env *Env) compareColumn(e *ir.Call) (vectorFilter, error) {
	if len(e.Args) != 2 {
		return nil, nil
	}
	column, ok := e.Args[0].(*ir.Column)
	op, other := e.Op, e.Args[1]
	if !ok {
		if column, ok = e.Args[1].(*ir.Column); !ok {
			return nil, nil
		}
		op, other = mirrored[e.Op], e.Args[0]
	}
	kind := types.ColumnKind(column.Typ)
	if _, known := mirrored[op]; !known || kind == types.KindRecord || kind == types.KindBool || kind != types.ColumnKind(other.Type()) ||
		kind != types.KindInt && column.Typ.OID != other.Type().OID || column.Typ.OID == types.Float4OID {
		return nil, nil
	}
	switch other.(type) {
	case *ir.Const, *ir.Param:
	default:
		return nil, nil
	}
	v, err := EvalConst(env.run.ctx, other, env)
	if err != nil {
		return nil, err
	}
	switch {
	case v.IsNull():
		return func(_ *Batch, _, out []int32) ([]int32, error) { return out, nil }, nil
	case kind == types.KindFloat && v.AsFloat() != v.AsFloat():
		return nil, nil // NaN has an order of its own
	case kind == types.KindFloat:
		return compareFloats(column.Index, op, v.AsFloat()), nil
	}
	return compareInts(column.Index, op, v.AsInt()), nil
}

// mirrored are the comparisons, with what they are when their sides change places.
var mirrored = map[string]string{"<": ">", "<=": ">=", "=": "=", "<>": "<>", ">=": "<=", ">": "<"}

func compareInts(at int, op string, c int64) vectorFilter {
	low, high, not := int64(minInt), int64(maxInt), false
	switch op {
	case "<":
		if c == minInt {
			return func(_ *Batch, _, out []int32) ([]int32, error) { return out, nil }
		}
		high = c - 1
	case "<=":
		high = c
	case ">":
		if c == maxInt {
			return func(_ *Batch, _, out []int32) ([]int32, error) { return out, nil }
		}
		low = c + 1
	case ">=":
		low = c
	default:
		low, high, not = c, c, op == "<>"
	}
	return func(b *Batch, sel, out []int32) ([]int32, error) {
		col := &b.Cols[at]
		n := len(out)
		out = slices.Grow(out, len(sel))[:n+len(sel)]
		values, width, nulls := col.Ints, uint64(high-low), col.HasNull
		for _, i := range sel { // without a branch by the value, which no processor foresees
			out[n] = i
			passes := 0
			if (uint64(values[i]-low) <= width) != not {
				passes = 1
			}
			if nulls && col.Nulls[i] {
				passes = 0
			}
			n += passes
		}
		return out[:n], nil
	}
}

const (
	minInt = -1 << 63
	maxInt = 1<<63 - 1
)

// compareFloats compares with a number that is no NaN; a NaN is above all numbers.
func compareFloats(at int, op string, c float64) vectorFilter {
	less, equal, above := op == "<" || op == "<=" || op == "<>", op == "<=" || op == "=" || op == ">=", op == ">" || op == ">=" || op == "<>"
	return func(b *Batch, sel, out []int32) ([]int32, error) {
		col := &b.Cols[at]
		values := col.Floats
		for _, i := range sel {
			if col.HasNull && col.Nulls[i] {
				continue
			}
			pass := above
			switch x := values[i]; {
			case x < c:
				pass = less
			case x == c:
				pass = equal
			}
			if pass {
				out = append(out, i)
			}
		}
		return out, nil
	}
}

// vectorRow evaluates an expression for one row of a batch by its closure.
func (env *Env) vectorRow(e ir.Expr) (func(b *Batch, i int) (types.Value, error), error) {
	f, err := env.compile(e)
	if err != nil {
		return nil, err
	}
	var reads []int
	width := 0
	ir.Walk(e, func(x ir.Expr) bool {
		if c, ok := x.(*ir.Column); ok {
			reads = append(reads, c.Index)
			width = max(width, c.Index+1)
		}
		return true
	})
	row := make(types.Row, width)
	return func(b *Batch, i int) (types.Value, error) {
		for _, at := range reads {
			row[at] = b.Cols[at].Value(i)
		}
		return f(env, row)
	}, nil
}

// vectorExpr computes a column of values for the rows of sel.
type vectorExpr func(b *Batch, sel []int32) (*types.Column, error)

func (env *Env) vectorExpr(e ir.Expr) (vectorExpr, error) {
	if c, ok := e.(*ir.Column); ok {
		return func(b *Batch, _ []int32) (*types.Column, error) { return &b.Cols[c.Index], nil }, nil
	}
	value, err := env.vectorRow(e)
	if err != nil {
		return nil, err
	}
	kind := types.ColumnKind(e.Type())
	var out types.Column
	return func(b *Batch, sel []int32) (*types.Column, error) {
		out.Reset(kind, b.N)
		for _, i := range sel {
			v, err := value(b, int(i))
			if err != nil {
				return nil, err
			}
			out.Set(int(i), v)
		}
		return &out, nil
	}, nil
}

// vectorAggregates tells whether an Aggregate's calls can be fed from columns.
func vectorAggregates(n *ir.Aggregate) bool {
	if n.Sets != nil {
		return false
	}
	for _, a := range n.Aggs {
		if a.Agg == nil || a.Grouping != nil || a.Agg.New == nil || a.Distinct || len(a.OrderBy) > 0 || a.Agg.Ordered || a.Agg.Hypothetical || len(a.Args) > 1 {
			return false
		}
	}
	return true
}
