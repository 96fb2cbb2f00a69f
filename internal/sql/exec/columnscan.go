package exec

import (
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// columnScan is a Scan with its Filter. It tests the cheap conditions first, and decodes the other
// columns only for the rows that pass.
type columnScan struct {
	in          Columns
	staged      StagedColumns // in, if it can do that
	early, late vectorFilter
	batch       Batch
	all         []int32
	sel         [2][]int32 // that pass each filter
	a           *ir.Actual // nil when nobody asks
}

func (env *Env) openColumnScan(n *ir.Scan) (_ vectors, err error) {
	source, ok := env.Source.(ColumnSource)
	if !ok || n.Nearest != nil || n.Reach != nil || n.Rel.Local() {
		return nil, nil
	}
	if shut, err := env.shut(n); shut || err != nil {
		return nil, err
	}
	if n, err = env.chooseAccess(n); err != nil {
		return nil, err
	}
	actual := env.actual(n)
	in, ok, err := source.ScanColumns(env.run.ctx, env, n)
	if err != nil || !ok {
		return nil, err
	}
	c := &columnScan{in: in, a: actual}
	early, late := n.FilterStages()
	if c.early, err = env.vectorFilter(early); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if c.late, err = env.vectorFilter(late); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if c.staged, ok = c.in.(StagedColumns); ok {
		var first []int
		ir.Walk(early, func(e ir.Expr) bool {
			if column, ok := e.(*ir.Column); ok {
				first = append(first, column.Index)
			}
			return true
		})
		c.staged.Defer(func(column int) bool { return !slices.Contains(first, column) })
	}
	return c, nil
}

func (c *columnScan) next(ctx context.Context) (*Batch, []int32, error) {
	for {
		if err := interrupted(ctx); err != nil {
			return nil, nil, err
		}
		if err := c.in.Next(ctx, &c.batch); err != nil {
			return nil, nil, err
		}
		c.all = counting(c.all, c.batch.N)
		sel, err := c.passing(c.all)
		if err != nil {
			return nil, nil, err
		}
		if c.a != nil {
			c.a.Removed += int64(len(c.all) - len(sel))
		}
		if len(sel) > 0 {
			return &c.batch, sel, nil
		}
	}
}

// passing returns the rows of the batch that pass both filters, with all their columns.
func (c *columnScan) passing(sel []int32) (_ []int32, err error) {
	if c.early != nil {
		if sel, err = c.early(&c.batch, sel, c.sel[0][:0]); err != nil {
			return nil, err
		}
		c.sel[0] = sel
	}
	if c.staged != nil {
		if err := c.staged.Complete(&c.batch, sel); err != nil {
			return nil, err
		}
	}
	if c.late != nil {
		if sel, err = c.late(&c.batch, sel, c.sel[1][:0]); err != nil {
			return nil, err
		}
		c.sel[1] = sel
	}
	if c.staged != nil {
		c.staged.Keep(&c.batch, sel)
	}
	return sel, nil
}

func (c *columnScan) Close() error { return c.in.Close() }

// columnFilter is a Filter over columns.
type columnFilter struct {
	vectors
	cond vectorFilter
	sel  []int32
}

// openColumnFilter returns nil for a condition with subqueries, which rows prefetch, or with side effects.
func (env *Env) openColumnFilter(n *ir.Filter) (_ vectors, err error) {
	plain := true
	ir.Walk(n.Cond, func(e ir.Expr) bool {
		switch e := e.(type) {
		case *ir.SubPlan:
			plain = false
		case *ir.Call:
			plain = plain && e.Fn.Volatility != 'v'
		}
		return plain
	})
	if !plain {
		return nil, nil
	}
	f := &columnFilter{}
	if f.cond, err = env.vectorFilter(n.Cond); err != nil {
		return nil, err
	}
	if f.vectors, err = env.openVectors(n.Input); f.vectors == nil {
		return nil, err
	}
	return f, nil
}

func (f *columnFilter) next(ctx context.Context) (*Batch, []int32, error) {
	for {
		b, sel, err := f.vectors.next(ctx)
		if err == nil {
			f.sel, err = f.cond(b, sel, f.sel[:0])
		}
		if err != nil || len(f.sel) > 0 {
			return b, f.sel, err
		}
	}
}

// columnList is a Project of columns and constants.
type columnList struct {
	vectors
	exprs []vectorExpr
	out   Batch
}

func (env *Env) openColumnList(n *ir.Project) (_ vectors, err error) {
	for _, e := range n.Exprs {
		switch e.(type) {
		case *ir.Column, *ir.Const:
		default:
			return nil, nil
		}
	}
	in, err := env.openVectors(n.Input)
	if in == nil {
		return nil, err
	}
	l := &columnList{vectors: in, exprs: make([]vectorExpr, len(n.Exprs)), out: Batch{Cols: make([]types.Column, len(n.Exprs))}}
	for i, e := range n.Exprs {
		if l.exprs[i], err = env.vectorExpr(e); err != nil {
			return nil, closingVectors(err, in)
		}
	}
	return l, nil
}

func (l *columnList) next(ctx context.Context) (*Batch, []int32, error) {
	b, sel, err := l.vectors.next(ctx)
	if err != nil {
		return nil, nil, err
	}
	l.out.N = b.N
	for i, f := range l.exprs {
		c, err := f(b, sel)
		if err != nil {
			return nil, nil, err
		}
		l.out.Cols[i] = *c
	}
	return &l.out, sel, nil
}

// openBulk returns the first columns of a large scan as rows, which it reads as columns. It returns nil
// for any other scan.
func (env *Env) openBulk(n *ir.Scan, width int) (Rows, error) {
	if !n.Bulk || n.Access != nil {
		return nil, nil
	}
	in, err := env.openColumnScan(n)
	if in == nil {
		return nil, err
	}
	rows := &vectorRows{next: func(ctx context.Context) (*Batch, []int32, error) {
		b, sel, err := in.next(ctx)
		if err != nil {
			return nil, nil, err
		}
		return &Batch{N: b.N, Cols: b.Cols[:width]}, sel, nil
	}}
	return &closingRows{Rows: rows, also: in.Close}, nil
}
