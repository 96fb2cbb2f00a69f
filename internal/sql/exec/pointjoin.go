package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/types"
)

// byPrimaryKey joins left rows by one point read each, which needs no operators and can use the
// store's Bloom filters. It returns nil if the join's probe is not that simple.
func (j *joiner) byPrimaryKey(left []types.Row) Rows {
	source, ok := j.env.Source.(PointSource)
	if !ok || j.env.Actuals != nil {
		return nil
	}
	p, cond := optimizer.FilteredPointProbe(j.n)
	if p == nil {
		return nil
	}
	in := j.env.inFrame(nil)
	filter, err := CompileFilter(j.env.run.ctx, cond, in)
	if err != nil { // the Probe's scan reports it
		return nil
	}
	return &feed{step: func(ctx context.Context, emit func(types.Row)) (done bool, err error) {
		if len(left) == 0 {
			return true, nil
		}
		l := left[0]
		left = left[1:]
		if in.frame, err = evalRow(j.env, j.left, l); err != nil {
			return false, err
		}
		row, err := source.Point(ctx, in, p)
		found := row != nil
		if found && err == nil {
			found, err = filter(row)
		}
		switch {
		case err != nil:
			return false, err
		case !found:
			return false, j.probe(l, nil, emit)
		default:
			return false, j.probe(l, []types.Row{row[:j.rightWidth]}, emit)
		}
	}}
}
