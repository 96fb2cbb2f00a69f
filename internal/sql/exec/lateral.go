package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// lateral runs the right side anew for each left row.
func (j *joiner) lateral(left Rows) (Rows, error) {
	args, err := j.env.compileAll(j.n.Args)
	if err != nil {
		return nil, closing(err, left)
	}
	return j.repeat(left, j.n.Right, args), nil
}

// repeat runs a plan for each left row, with args over it as the frame.
func (j *joiner) repeat(left Rows, right ir.Node, args []evaluator) Rows {
	f := &frames{env: j.env, args: args, left: cursor{rows: left}, sight: j.env.foresight(right, true)}
	pause := func() bool { return j.n.First > 0 && len(f.ready) == 0 && len(f.left.batch) == 0 }
	f.paced = j.n.First > 0
	return &feed{inputs: []Rows{left}, also: f.close, pause: pause, step: func(ctx context.Context, emit func(types.Row)) (bool, error) {
		l, ok, err := f.next(ctx)
		if err != nil || !ok {
			return true, err
		}
		rows, err := l.env.open(right)
		if err != nil {
			return false, err
		}
		if j.n.Kind == ir.SemiJoin || j.n.Kind == ir.AntiJoin {
			found, err := j.anyMatch(ctx, l.row, rows)
			if err == nil && found == (j.n.Kind == ir.SemiJoin) {
				emit(l.row)
			}
			return false, closing(err, rows)
		}
		partners, held, err := drain(ctx, rows, f.env.run.ledger)
		defer func() { _ = f.env.run.ledger.take(-held) }()
		if err != nil {
			return false, err
		}
		return false, j.probe(l.row, partners, emit)
	}}
}

// anyMatch reads right rows until one matches a left row.
func (j *joiner) anyMatch(ctx context.Context, l types.Row, rows Rows) (bool, error) {
	for right := (cursor{rows: rows}); ; {
		r, ok, err := right.next(ctx)
		if !ok || err != nil {
			return false, err
		}
		if ok, err = j.matches(l, r); ok || err != nil {
			return ok, err
		}
	}
}

// frames gives left rows with the environments that the right side runs in for them.
type frames struct {
	env   *Env
	args  []evaluator // over the left row
	left  cursor
	sight *foresight // nil if the right side needs none
	ready []framed
	paced bool // each batch of left rows is prefetched by itself
}

type framed struct {
	row types.Row
	env *Env
}

func (f *frames) next(ctx context.Context) (out framed, ok bool, err error) {
	if len(f.ready) == 0 {
		if err := f.fill(ctx); err != nil || len(f.ready) == 0 {
			return framed{}, false, err
		}
	}
	out, f.ready = f.ready[0], f.ready[1:]
	return out, true, nil
}

func (f *frames) fill(ctx context.Context) error {
	f.ready = nil
	var envs []*Env
	size := int64(0)
	for most := 1; len(f.ready) < most && size < batchBytes; {
		l, ok, err := f.left.next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		frame, err := evalRow(f.env, f.args, l)
		if err != nil {
			return err
		}
		in := f.env.inFrame(frame)
		size += rowSize(frame)
		f.ready = append(f.ready, framed{l, in})
		if f.sight == nil {
			return nil
		}
		if envs = append(envs, in); len(envs) == 1 {
			if f.paced && f.sight.most > 0 {
				f.sight.most = framesAhead
			}
			most = f.sight.room(ctx, in)
		}
		if f.paced && len(f.left.batch) == 0 {
			break
		}
	}
	if f.sight == nil {
		return nil
	}
	return f.sight.ask(ctx, f.env, envs)
}

func (f *frames) close() error {
	if f.sight == nil {
		return nil
	}
	return f.sight.close()
}
