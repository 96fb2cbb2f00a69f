package exec

import (
	"context"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

func (env *Env) openProject(n *ir.Project) (Rows, error) {
	if leading(n.Exprs) {
		return env.openLeading(n)
	}
	exprs, err := env.compileAll(n.Exprs)
	if err != nil {
		return nil, err
	}
	in, err := env.open(n.Input)
	if err != nil {
		return nil, err
	}
	p := &projection{env: env.foreseeing(), input: env.together(n.Input, in), exprs: exprs, large: makesLarge(n.Exprs), most: batchBytes}
	if env.rowByRow(n) {
		p.input = &oneByOne{cursor: cursor{rows: p.input}}
	}
	if OneBatch(n.Input) {
		p.most = math.MaxInt64
	}
	return p, nil
}

// projection computes expressions over its input. A batch of the input becomes several where
// they make large values.
type projection struct {
	env   *Env
	input Rows
	exprs []evaluator
	large []bool // which may make large values, nil for none
	most  int64  // bytes of them in a batch
	rest  []types.Row
	slab  []types.Value // for the rest
	out   []types.Row
	held  int64 // bytes that are counted for out
}

func (p *projection) Next(ctx context.Context) ([]types.Row, error) {
	p.release()
	for len(p.rest) == 0 {
		if err := interrupted(ctx); err != nil {
			return nil, err
		}
		var err error
		if p.rest, err = p.input.Next(ctx); err != nil {
			return nil, err
		}
		p.slab = make([]types.Value, len(p.rest)*len(p.exprs))
	}
	p.out = slices.Grow(p.out[:0], len(p.rest))
	for size := int64(0); len(p.rest) > 0 && size < p.most; p.rest = p.rest[1:] {
		res := p.slab[:len(p.exprs):len(p.exprs)]
		p.slab = p.slab[len(p.exprs):]
		p.env.coming(p.rest[1:])
		for i, f := range p.exprs {
			v, err := f(p.env, p.rest[0])
			if err != nil {
				return nil, err
			}
			if res[i] = v; p.large != nil && p.large[i] {
				n := types.Footprint(v)
				if size += n; n > largeValue {
					p.held += n
					if err := p.env.run.ledger.pass(n); err != nil {
						return nil, err
					}
				}
			}
		}
		p.out = append(p.out, res)
	}
	return p.out, nil
}

// release gives back what the last batch took.
func (p *projection) release() {
	if p.held > 0 {
		_ = p.env.run.ledger.pass(-p.held) // giving back never fails
		p.held = 0
	}
}

func (p *projection) Close() error {
	p.release()
	p.rest, p.slab = nil, nil
	return p.input.Close()
}

// makesLarge tells which expressions may make values that need much memory; nil for none.
func makesLarge(exprs []ir.Expr) (large []bool) {
	for i, e := range exprs {
		switch e.(type) {
		case *ir.Column, *ir.Const, *ir.Param, *ir.Outer:
			continue
		}
		if types.ColumnKind(e.Type()) == types.KindRecord { // not of a fixed size
			if large == nil {
				large = make([]bool, len(exprs))
			}
			large[i] = true
		}
	}
	return large
}

// OneBatch tells whether a plan gives all its rows in one batch, however large they are: a
// few VALUES. A statement that works row by row still takes them singly.
func OneBatch(n ir.Node) bool { return IsWhole(n, batchSize/2) }

// IsWhole reports whether a batch with a number of rows has all that a plan gives. It knows that only of a few VALUES.
func IsWhole(n ir.Node, rows int) bool {
	for {
		switch x := n.(type) {
		case *ir.Values:
			return len(x.Rows)+len(x.Given) <= min(rows, batchSize/2)
		case *ir.Project:
			n = x.Input
		default:
			return false
		}
	}
}

// leading tells whether expressions are the first columns of a row, in their order.
func leading(exprs []ir.Expr) bool {
	for i, e := range exprs {
		if c, ok := e.(*ir.Column); !ok || c.Index != i {
			return false
		}
	}
	return len(exprs) > 0
}

// LeadingSource is a Source that can give the first columns of a table's scan alone.
type LeadingSource interface {
	// ScanLeading is Scan for rows of width columns; ok is false if the others are needed, too.
	ScanLeading(ctx context.Context, env *Env, s *ir.Scan, width int) (rows Rows, ok bool, err error)
}

// openLeading is openProject for the first columns: rows are cut, not copied.
func (env *Env) openLeading(n *ir.Project) (Rows, error) {
	width := len(n.Exprs)
	if p, ok := n.Input.(*ir.Project); ok && env.Actuals == nil && leading(p.Exprs) { // it has kept what was sorted by
		cut := *p
		cut.Exprs = p.Exprs[:width]
		return env.openLeading(&cut)
	}
	if s, ok := n.Input.(*ir.Scan); ok && env.Actuals == nil {
		s, err := env.chooseAccess(s)
		if err != nil {
			return nil, err
		}
		if rows, err := env.openBulk(s, width); rows != nil || err != nil {
			return rows, err
		}
		if from, ok := env.tables(s.Rel).(LeadingSource); ok {
			if rows, ok, err := from.ScanLeading(env.run.ctx, env, s, width); ok || err != nil {
				return rows, err
			}
		}
	}
	in, err := env.open(n.Input)
	if err != nil {
		return nil, err
	}
	var out []types.Row
	return &pipe{input: in, each: func(_ context.Context, batch []types.Row) ([]types.Row, error) {
		out = slices.Grow(out[:0], len(batch))
		for _, row := range batch {
			out = append(out, row[:width:width])
		}
		return out, nil
	}}, nil
}
