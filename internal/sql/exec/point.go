package exec

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// PointSource is a Source that finds a row by its primary key without a scan.
type PointSource interface {
	// Point gives the row at the statement's snapshot, nil if there is none.
	Point(ctx context.Context, env *Env, p *optimizer.Point) (types.Row, error)
}

// pointWrite tells how to run a statement without operators, nil if they are needed.
func (env *Env) pointWrite(q *plan.Query) *optimizer.PointWrite {
	w := q.PointWrite()
	if w == nil || env.Actuals != nil {
		return nil
	}
	if _, finds := env.Source.(PointSource); w.Old != nil && !finds {
		return nil
	}
	return w
}

// runPoint runs a statement that writes one row at most.
func (env *Env) runPoint(ctx context.Context, q *plan.Query, w *optimizer.PointWrite) (*Result, error) {
	env.run.once = true
	err := interrupted(ctx)
	if err == nil && w.Old == nil {
		err = env.insertPoint(ctx, w)
	} else if err == nil {
		err = env.changePoint(ctx, w)
	}
	if err := errors.Join(err, env.run.ledger.close()); err != nil {
		return nil, err
	}
	return Changed(q, env.run.affected), nil
}

func (env *Env) insertPoint(ctx context.Context, w *optimizer.PointWrite) (err error) {
	n := w.Node.(*ir.Insert)
	var row types.Row
	for _, exprs := range w.New {
		if row, err = env.evalOnce(exprs, row); err != nil {
			return err
		}
	}
	triggers, err := env.rowTriggers(n.Triggers, n.Checks)
	if err == nil {
		row, err = triggers.before(nil, row)
	}
	if errors.Is(err, errSkipped) {
		return nil
	} else if err != nil {
		return err
	}
	check, err := env.checker(n.Rel, n.Checks)
	if err != nil {
		return err
	}
	if err := check.check(row); err != nil {
		return err
	}
	_, err = env.Source.Insert(ctx, env, n, []types.Row{row}, nil)
	env.run.affected = 1
	return err
}

// evalOnce evaluates expressions over a row. The large values that they make count until the
// statement ends.
func (env *Env) evalOnce(exprs []ir.Expr, in types.Row) (out types.Row, err error) {
	out = make(types.Row, len(exprs))
	for i, e := range exprs {
		switch e := e.(type) {
		case *ir.Column:
			out[i] = in[e.Index]
		case *ir.Const, *ir.Param:
			out[i], err = env.KeyValue(e)
		default:
			out[i], err = env.compute(e, in)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (env *Env) compute(e ir.Expr, in types.Row) (types.Value, error) {
	v, err := env.evaluate(e, in)
	if size := types.Footprint(v); err == nil && size > largeValue {
		err = env.run.ledger.pass(size)
	}
	return v, err
}

// evaluate compiles an expression and runs it, but for the commonest: a parameter that is fitted to its
// column, as to the length of a varchar or a vector.
func (env *Env) evaluate(e ir.Expr, in types.Row) (types.Value, error) {
	if c, ok := e.(*ir.Cast); ok && c.Typ.Mod >= 0 {
		if p, ok := c.Arg.(*ir.Param); ok && p.Type().OID == c.Typ.OID {
			v, err := env.KeyValue(p)
			if err != nil || v.IsNull() {
				return types.Null, err
			}
			return types.Coerce(v, c.Typ, c.Explicit)
		}
	}
	f, err := env.compile(e)
	if err != nil {
		return types.Null, err
	}
	return f(env, in)
}

// unseenLocker is a PointSource that may have to lock the key of a row which a write has not found.
type unseenLocker interface {
	LockUnseen(ctx context.Context, env *Env, p *optimizer.Point) error
}

func (env *Env) changePoint(ctx context.Context, p *optimizer.PointWrite) error {
	row, err := env.Source.(PointSource).Point(ctx, env, p.Old)
	if locker, ok := env.Source.(unseenLocker); ok && err == nil && row == nil {
		return locker.LockUnseen(ctx, env, p.Old)
	}
	if err != nil || row == nil {
		return err
	}
	w, err := env.writer(p.Node)
	if err != nil {
		return err
	}
	return env.changeBatch(ctx, w, []types.Row{row}, &returner{})
}
