package exec

import (
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// foresight asks for what a plan will need of shards, for several of the frames that it is to run
// in at once.
type foresight struct {
	gathers []*ir.Gather // of the plan, those that read its frame
	joins   []*ir.Join   // those whose left rows follow from the gathers
	most    int          // frames to ask for next
	kept    []*Spool     // what was found for the last ones
	held    account      // of the partners that were found for them
}

// found gives what was asked for ahead in a frame.
type found struct {
	rows     map[*ir.Gather]func() Rows
	partners map[*ir.Join]partnersAhead
}

// NearestSource is a Source for which it is quicker to be asked several times at once.
type NearestSource interface {
	// NearestEach runs a Gather that is a nearest-neighbour search once in each of several
	// environments, and gives the rows of each.
	NearestEach(ctx context.Context, envs []*Env, g *ir.Gather) ([][]types.Row, error)
}

// Bounds of what is asked for ahead.
const (
	framesAhead  = 512  // frames
	nearestAhead = 64   // of them with a nearest-neighbour search
	rowsAhead    = 4096 // that such searches find
	framesFirst  = 32   // frames at first, one with a nearest-neighbour search
)

// foresight gives that of a plan, nil if it needs nothing that can be asked for ahead. certain says that
// the statement comes to each frame: a nearest-neighbour search may fail.
func (env *Env) foresight(n ir.Node, certain bool) *foresight {
	if !env.run.framed {
		return nil
	}
	searches := false
	if certain {
		_, searches = env.Source.(NearestSource)
	}
	f := &foresight{most: framesFirst / 4, held: account{l: env.run.ledger}}
	for _, g := range readingFrame(n) {
		switch {
		case g.KNN != nil && searches:
			f.most = 0
		case g.Each == nil:
			continue
		}
		f.gathers = append(f.gathers, g)
	}
	if len(f.gathers) == 0 {
		return nil
	}
	f.joins, _ = foreseeableJoins(n, f.gathers)
	return f
}

// readingFrame finds the Gathers of a plan that read the frame that it runs in.
func readingFrame(n ir.Node) (out []*ir.Gather) {
	if g, ok := n.(*ir.Gather); ok && (g.KNN != nil || g.Each != nil) && ir.ReadsOuter(g) {
		return []*ir.Gather{g}
	}
	if j, ok := n.(*ir.Join); ok && j.Lateral { // its right side has another frame
		return readingFrame(j.Left)
	}
	for _, in := range n.Inputs() {
		out = append(out, readingFrame(in)...)
	}
	return out
}

// room is for how many frames to ask next, of which first is one: for few at the beginning, since
// a LIMIT may want no more.
func (f *foresight) room(ctx context.Context, first *Env) int {
	f.most = min(max(1, 4*f.most), framesAhead)
	n := f.most
	for _, g := range f.gathers {
		if g.KNN == nil {
			continue
		}
		k, err := EvalConst(ctx, g.KNN.K, first)
		if err != nil || k.IsNull() {
			return 1
		}
		n = min(n, nearestAhead, int(rowsAhead/max(1, k.AsInt())))
	}
	return n
}

// ask has shards answer for several frames; env is the one around them. What it cannot ask for is
// left until its frame comes. What was found before is gone.
func (f *foresight) ask(ctx context.Context, env *Env, frames []*Env) error {
	if err := f.close(); err != nil || len(frames) < 2 {
		return err
	}
	for _, in := range frames {
		if in.found = (found{rows: make(map[*ir.Gather]func() Rows, len(f.gathers))}); len(f.joins) > 0 {
			in.found.partners = map[*ir.Join]partnersAhead{}
		}
	}
	for _, g := range f.gathers {
		if g.KNN == nil {
			if err := f.each(ctx, env, frames, g); err != nil {
				return err
			}
			continue
		}
		rows, err := env.Source.(NearestSource).NearestEach(ctx, frames, g)
		if err != nil {
			return err
		}
		for i, in := range frames {
			in.found.rows[g] = func() Rows { return sliceRows(rows[i]) }
		}
	}
	for _, n := range f.joins {
		if err := f.partners(ctx, env, frames, n); err != nil {
			return err
		}
	}
	return nil
}

// each asks one question for all frames. Equal ones are one to the shards.
func (f *foresight) each(ctx context.Context, env *Env, frames []*Env, g *ir.Gather) error {
	values, err := env.compileAll(g.Each.Values)
	if err != nil {
		return err
	}
	typs := make([]types.Type, len(values))
	for i, e := range g.Each.Values {
		typs[i] = e.Type()
	}
	lists, numbers, known := make([][]types.Value, len(values)), make([]int, len(frames)), make(map[string]int)
	for i, in := range frames {
		row, err := evalRow(in, values, nil)
		if err != nil { // it counts when the statement comes to this frame
			continue
		}
		key := string(types.AppendRow(nil, typs, row))
		if known[key] == 0 {
			known[key] = len(known) + 1
			for c, v := range row {
				lists[c] = append(lists[c], v)
			}
		}
		numbers[i] = known[key]
	}
	arrays := make(types.Row, len(lists))
	for i, list := range lists {
		arrays[i] = types.NewArray(typs[i].OID, list)
	}
	rows, err := env.inFrame(arrays).open(g.Each.Gather)
	if err != nil {
		return err
	}
	spool, ends, err := f.keep(ctx, env, rows, len(known))
	if err != nil {
		return err
	}
	for i, in := range frames {
		if n := numbers[i]; n > 0 {
			in.found.rows[g] = func() Rows { return &frameRows{spool, ends[n-1], ends[n]} }
		}
	}
	return nil
}

// keep reads the rows of n frames, and tells where those of each end.
func (f *foresight) keep(ctx context.Context, env *Env, rows Rows, n int) (*Spool, []int, error) {
	spool, ends := env.run.ledger.newSpool(), make([]int, n+1)
	f.kept = append(f.kept, spool)
	err := eachBatch(ctx, rows, func(batch []types.Row) error {
		for _, row := range batch {
			ends[row[0].AsInt()]++
		}
		return spool.Add(batch...)
	})
	for i := range n {
		ends[i+1] += ends[i]
	}
	return spool, ends, closing(err, rows)
}

func (f *foresight) close() error {
	var err error
	for _, s := range f.kept {
		err = errors.Join(err, s.Close())
	}
	f.kept = nil
	f.held.close()
	return err
}

// frameRows are the rows of one frame, without its number ahead of them.
type frameRows struct {
	spool   *Spool
	at, end int
}

func (r *frameRows) Next(ctx context.Context) ([]types.Row, error) {
	if err := interrupted(ctx); err != nil {
		return nil, err
	}
	if r.at >= r.end {
		return nil, eof
	}
	rows, err := r.spool.from(r.at, min(batchSize, r.end-r.at))
	if err != nil {
		return nil, err
	}
	r.at += len(rows)
	out := make([]types.Row, len(rows))
	for i, row := range rows {
		out[i] = row[1:]
	}
	return out, nil
}

func (r *frameRows) Close() error { return nil }

// ahead are the rows that an expression will be evaluated over after the one at hand.
type ahead struct{ rows []types.Row }

// foreseeing gives an environment for expressions over rows that come in batches. It is the same
// where shards are asked for nothing that belongs to single rows.
func (env *Env) foreseeing() *Env {
	if !env.run.framed {
		return env
	}
	e := *env
	e.ahead = &ahead{}
	return &e
}

// coming notes the rows to come.
func (env *Env) coming(rows []types.Row) {
	if env.ahead != nil {
		env.ahead.rows = rows
	}
}

// together gives the rows that come from shards in whole batches, so that more of them are known
// ahead.
func (env *Env) together(n ir.Node, rows Rows) Rows {
	if _, ok := n.(*ir.Gather); !ok || !env.run.framed {
		return rows
	}
	return &wholeBatches{Rows: rows}
}

type wholeBatches struct {
	Rows
	out   []types.Row
	ended bool
}

func (r *wholeBatches) Next(ctx context.Context) ([]types.Row, error) {
	r.out = r.out[:0]
	for size := int64(0); !r.ended && len(r.out) < batchSize && size < batchBytes; {
		batch, err := r.Rows.Next(ctx)
		if err != nil && !isEOF(err) {
			return nil, err
		}
		r.ended = err != nil
		r.out, size = append(r.out, batch...), size+rowsSize(batch)
	}
	if len(r.out) == 0 {
		return nil, eof
	}
	return r.out, nil
}
