package router

import (
	"context"
	"io"
	"math"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// splitFirstPass divides the first pass into the shards to ask at once and those to ask later. A bounded
// search asks the most promising shard first, to get a distance bound for the others: their rows are mostly
// far away, and the nearest of those would be the most expensive to find.
func (x *search) splitFirstPass() (lead, later []target) {
	if !x.bounded || len(x.near) < 2 {
		return x.near, nil
	}
	return x.near[:1], x.near[1:]
}

// leadWith moves a shard to the front of the first pass.
func (x *search) leadWith(id cluster.ShardID) {
	if i := slices.IndexFunc(x.near, func(t target) bool { return t.shard == id }); i > 0 {
		x.near[0], x.near[i] = x.near[i], x.near[0]
	}
}

// stage is the last pass that a search has run.
type stage uint8

const (
	askedLead      stage = iota // the first pass, or its lead
	askedLater                  // the rest of the first pass
	askedLikeliest              // the shards whose deferred candidates are likely to win
	askedAll
)

// nextPass is the step function of a search. Given the best rows so far, it returns the targets of the next pass with the rows
// that this is to add to, or no targets at the end.
func (gr *gatherRows) nextPass(found []types.Row) (targets []target, kept []types.Row, err error) {
	for len(targets) == 0 && err == nil && gr.stage < askedAll {
		switch gr.stage++; gr.stage {
		case askedLater:
			if !gr.batched {
				_, targets = gr.splitFirstPass()
			}
		case askedLikeliest:
			targets, err = gr.deferred.contestants(found, gr.g.MergeKeys, gr.k, true)
			if gr.repeats = len(targets) > 0; !gr.repeats {
				gr.deferred = nil
			}
		case askedAll:
			if targets, err = gr.secondPassTargets(found); len(targets) > 0 && !gr.repeats && !gr.unexplained {
				gr.s.noteSecondPass(gr.g, gr.near, targets, int64(len(found)) < gr.k, gr.why)
			}
			if len(targets) > 0 && gr.copies { // the pass finds the originals of the replicas
				found = nil
			}
		}
	}
	return targets, found, err
}

// startNearest runs a nearest-neighbour search, whose first streams are open, to its end. It sets gr.source to the best k rows.
func (gr *gatherRows) startNearest(ctx context.Context) error {
	rows, err := gr.readNearest(ctx)
	for err == nil {
		var targets []target
		if targets, rows, err = gr.nextPass(rows); len(targets) == 0 || err != nil {
			break
		}
		rows, err = gr.searchMore(ctx, rows, targets)
	}
	gr.source = &sliceSource{rows: rows}
	return err
}

// searchMore searches further targets, and returns the best k of their rows and of those in found. If the
// search is bounded, it sends the distance of the k-th row of found, beyond which the shards may omit rows.
func (gr *gatherRows) searchMore(ctx context.Context, found []types.Row, targets []target) ([]types.Row, error) {
	gr.closeStreams()
	if gr.bound = 0; gr.bounded && gr.k > 0 && int64(len(found)) >= gr.k {
		last := found[gr.k-1][gr.g.MergeKeys[0].Expr.(*ir.Column).Index]
		if last.Kind() == types.KindFloat && last.AsFloat() < math.MaxFloat32 {
			gr.bound = last.AsFloat()
		}
	}
	if err := gr.openStreams(ctx, targets); err != nil {
		return nil, err
	}
	more, err := gr.readNearest(ctx)
	return gr.merge(gr.g.MergeKeys, found, more, gr.k), err
}

// readQuotas reads the first pass of a search with a quota. It returns the best k rows, and notes the shards
// that filled the quota.
func (gr *gatherRows) readQuotas(ctx context.Context) (found []types.Row, err error) {
	var rows []types.Row
	for _, x := range gr.streams {
		rows = rows[:0]
		if err := x.each(ctx, func(batch ...types.Row) error { rows = append(rows, batch...); return nil }); err != nil {
			return nil, err
		}
		gr.quota.note(target{shard: x.link.shard}, rows)
		if found = gr.merge(gr.g.MergeKeys, found, rows, gr.k); len(found) > streamBatch {
			size := rowsBytes(found) - gr.held
			gr.held += size
			if err := gr.env.Grow(size); err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}

func (gr *gatherRows) readNearest(ctx context.Context) ([]types.Row, error) {
	if gr.quota.count() > 0 {
		return gr.readQuotas(ctx)
	}
	m := newMerge(gr.g, gr.streams)
	var rows []types.Row
	for int64(len(rows)) < gr.k {
		batch, err := m.next(ctx)
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		if len(rows) > 0 { // a search for few rows gets them in one batch
			size := rowsBytes(batch)
			gr.held += size
			if err := gr.env.Grow(size); err != nil {
				return nil, err
			}
		}
		rows = append(rows, batch...)
	}
	gr.noteRows(rows)
	for _, h := range m.heads {
		gr.noteRows(h.batch)
	}
	// All shards must have answered: one may yet ask for a restart.
	for _, x := range gr.streams {
		if err := x.each(ctx, func(rest ...types.Row) error { gr.noteRows(rest); return nil }); err != nil {
			return nil, err
		}
	}
	return rows, nil
}
