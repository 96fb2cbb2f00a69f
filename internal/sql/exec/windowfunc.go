package exec

import (
	"github.com/heliosdb/helios/types"
)

// run begins a function over a partition.
func (w *windower) run(f *windowFunc, frames *framer) windowRun {
	if f.agg != nil {
		return &windowAggregate{w: w, f: f, frames: frames, s: f.agg.start()}
	}
	return &windowRank{w: w, f: f, frames: frames}
}

// windowAggregate computes an aggregate over the frame of each row. A frame that only grows,
// or that loses rows which the aggregate can take back, goes on from the one before; any
// other is computed from its first row.
type windowAggregate struct {
	w      *windower
	f      *windowFunc
	frames *framer
	s      *state
	have   span
	result types.Value
	fresh  bool
}

func (a *windowAggregate) value(i int) (types.Value, error) {
	frame, err := a.frames.of(i)
	if err != nil {
		return types.Null, err
	}
	if a.frames.frame.Exclude != "" {
		return a.over(a.frames.without(frame, i))
	}
	if a.fresh && frame == a.have {
		return a.result, nil
	}
	if err := a.advance(a.have, frame); err != nil {
		return types.Null, err
	}
	if a.result, err = a.f.agg.result(a.w.env, a.s); err != nil {
		return types.Null, err
	}
	a.have, a.fresh = frame, true
	return a.result, nil
}

// over is the aggregate of some runs of rows.
func (a *windowAggregate) over(runs []span) (types.Value, error) {
	s := a.f.agg.start()
	for _, run := range runs {
		if err := a.take(s, run); err != nil {
			return types.Null, err
		}
	}
	defer a.f.agg.drop(s)
	return a.f.agg.result(a.w.env, s)
}

// advance brings the state from one frame to the next.
func (a *windowAggregate) advance(from, to span) error {
	good := to.start >= from.start && to.end >= from.end && (to.start == from.start || to.start < from.end)
	for i := from.start; good && i < to.start; i++ {
		row, err := a.frames.in.row(i)
		if err != nil {
			return err
		}
		if good, err = a.f.agg.remove(a.w.env, a.s, row); err != nil {
			return err
		}
	}
	if !good {
		a.f.agg.drop(a.s)
		a.s = a.f.agg.start()
		return a.take(a.s, to)
	}
	return a.take(a.s, span{from.end, to.end})
}

func (a *windowAggregate) take(s *state, run span) error {
	for i := run.start; i < run.end; i++ {
		if i%1024 == 1023 {
			if err := interrupted(a.w.env.run.ctx); err != nil {
				return err
			}
		}
		row, err := a.frames.in.row(i)
		if err != nil {
			return err
		}
		if err := a.f.agg.add(a.w.env, s, row); err != nil {
			return err
		}
	}
	return nil
}

// windowRank computes a window function that is no aggregate.
type windowRank struct {
	w      *windower
	f      *windowFunc
	frames *framer
}

func (r *windowRank) value(i int) (types.Value, error) {
	in := r.frames.in
	n := in.n
	switch r.f.call.Name {
	case "row_number":
		return types.Int(int64(i + 1)), nil
	case "rank":
		return types.Int(int64(in.peers(i).start + 1)), nil
	case "dense_rank":
		return types.Int(int64(in.group(i) + 1)), nil
	case "percent_rank":
		if n > 1 {
			return types.Float(float64(in.peers(i).start) / float64(n-1)), nil
		}
		return types.Float(0), nil
	case "cume_dist":
		return types.Float(float64(in.peers(i).end) / float64(n)), nil
	case "ntile":
		buckets, err := r.argument(0, i)
		if err != nil {
			return types.Null, err
		}
		return ntile(buckets, i, n)
	case "lag", "lead":
		return r.neighbour(i)
	case "first_value", "last_value", "nth_value":
		return r.frameValue(i)
	}
	return types.Null, types.Errorf("0A000", "window function %s is not supported", r.f.call.Name)
}

// argument is an argument of the function over some row.
func (r *windowRank) argument(n, i int) (types.Value, error) {
	row, err := r.frames.in.row(i)
	if err != nil {
		return types.Null, err
	}
	return r.f.args[n](r.w.env, row)
}

// frameValue is first_value, last_value and nth_value: the argument in a row of the
// frame, NULL where there is none.
func (r *windowRank) frameValue(i int) (types.Value, error) {
	nth := int64(1)
	if r.f.call.Name == "nth_value" {
		v, err := r.argument(1, i)
		if err != nil || v.IsNull() {
			return types.Null, err
		}
		if nth = v.AsInt(); nth <= 0 {
			return types.Null, types.Errorf("22016", "argument of nth_value must be greater than zero")
		}
	}
	frame, err := r.frames.of(i)
	if err != nil {
		return types.Null, err
	}
	runs := r.frames.without(frame, i)
	if r.f.call.Name == "last_value" {
		if len(runs) == 0 {
			return types.Null, nil
		}
		return r.argument(0, runs[len(runs)-1].end-1)
	}
	for _, run := range runs {
		size := int64(run.end - run.start)
		if nth <= size {
			return r.argument(0, run.start+int(nth)-1)
		}
		nth -= size
	}
	return types.Null, nil
}

func ntile(v types.Value, i, n int) (types.Value, error) {
	if v.IsNull() {
		return types.Null, nil
	}
	buckets := v.AsInt()
	if buckets <= 0 {
		return types.Null, types.Errorf("22014", "argument of ntile must be greater than zero")
	}
	size, extra := int64(n)/buckets, int64(n)%buckets
	at := int64(i)
	if at < extra*(size+1) {
		return types.Int(at/(size+1) + 1), nil
	}
	return types.Int((at-extra*(size+1))/max(size, 1) + extra + 1), nil
}

// neighbour is lag and lead: the argument at a distance, or the default.
func (r *windowRank) neighbour(i int) (types.Value, error) {
	distance := int64(1)
	if len(r.f.args) > 1 {
		v, err := r.argument(1, i)
		if err != nil || v.IsNull() {
			return types.Null, err
		}
		distance = v.AsInt()
	}
	if r.f.call.Name == "lag" {
		distance = -distance
	}
	at := int64(i) + distance
	if at >= 0 && at < int64(r.frames.in.n) {
		return r.argument(0, int(at))
	}
	if len(r.f.args) > 2 {
		return r.argument(2, i)
	}
	return types.Null, nil
}
