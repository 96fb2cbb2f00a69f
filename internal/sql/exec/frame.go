package exec

import (
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// span is a run of rows: from start up to, not including, end.
type span struct{ start, end int }

// framer finds the frames of a window function over one partition.
type framer struct {
	w          *windower
	in         *window
	frame      ir.Frame
	start, end types.Value // the offsets
	last       span        // of the row before; ends only move forward
}

// framer evaluates the offsets of a frame.
func (w *windower) framer(in *window, f ir.Frame) (*framer, error) {
	fr := &framer{w: w, in: in, frame: f}
	var err error
	if fr.start, err = w.offset(f, f.Start, "starting"); err != nil {
		return nil, err
	}
	fr.end, err = w.offset(f, f.End, "ending")
	return fr, err
}

func (w *windower) offset(f ir.Frame, b ir.FrameBound, which string) (types.Value, error) {
	if b.Offset == nil {
		return types.Null, nil
	}
	v, err := EvalConst(w.env.run.ctx, b.Offset, w.env)
	switch {
	case err != nil:
		return types.Null, err
	case v.IsNull():
		return types.Null, types.Errorf("22004", "frame %s offset must not be null", which)
	case f.Mode != ir.FrameRange && v.AsInt() < 0:
		return types.Null, types.Errorf("22013", "frame %s offset must not be negative", which)
	}
	return v, nil
}

// of gives the frame of row i, before anything is excluded. Rows are asked in order.
func (f *framer) of(i int) (span, error) {
	start, err := f.bound(i, f.frame.Start, f.start, false)
	if err != nil {
		return span{}, err
	}
	end, err := f.bound(i, f.frame.End, f.end, true)
	if err != nil {
		return span{}, err
	}
	f.last = span{start, end}
	if start > end {
		return span{start, start}, nil
	}
	return f.last, nil
}

// bound is the first row of the frame of row i, or (after) the row behind its last.
func (f *framer) bound(i int, b ir.FrameBound, offset types.Value, after bool) (int, error) {
	n := f.in.n
	switch b.Kind {
	case ir.UnboundedPreceding:
		return 0, nil
	case ir.UnboundedFollowing:
		return n, nil
	case ir.CurrentRow:
		run := f.in.peers(i)
		if f.frame.Mode == ir.FrameRows {
			run = span{i, i + 1}
		}
		if after {
			return run.end, nil
		}
		return run.start, nil
	}
	back := b.Kind == ir.OffsetPreceding
	switch f.frame.Mode {
	case ir.FrameRows:
		at := moved(i, offset.AsInt(), back, n)
		if after && at < n {
			at++
		}
		return max(at, 0), nil
	case ir.FrameGroups:
		at := moved(f.in.group(i), offset.AsInt(), back, len(f.in.starts))
		switch {
		case at < 0:
			return 0, nil
		case at == len(f.in.starts):
			return n, nil
		case after:
			return f.in.groupEnd(at), nil
		}
		return f.in.starts[at], nil
	}
	return f.inRange(i, offset, back, after)
}

// moved is a position some steps away: -1 before the first, n behind the last.
func moved(i int, steps int64, back bool, n int) int {
	if back {
		if steps > int64(i) {
			return -1
		}
		return i - int(steps)
	}
	if steps >= int64(n-i) {
		return n
	}
	return i + int(steps)
}

// inRange moves an end of the frame forward to where the sort key of row i, less or more
// the offset, lies. NULL is at no distance from anything but NULL.
func (f *framer) inRange(i int, offset types.Value, back, after bool) (int, error) {
	order := f.w.n.Order[0]
	key := f.w.parts
	sub, less := back, after
	if order.Desc {
		sub, less = !sub, !less
	}
	at := f.last.start
	if after {
		at = f.last.end
	}
	keys, err := f.in.keys(i)
	if err != nil {
		return 0, err
	}
	base := keys[key]
	for ; at < f.in.n; at++ {
		if keys, err = f.in.keys(at); err != nil {
			return 0, err
		}
		v := keys[key]
		var stop bool
		switch {
		case !v.IsNull() && !base.IsNull():
			in, err := builtin.InRange(f.w.env.Builtin, order.Expr.Type().OID, v, base, offset, sub, less)
			if err != nil {
				return 0, err
			}
			stop = in != after
		case after && order.NullsFirst:
			stop = !v.IsNull()
		case after:
			stop = !base.IsNull()
		case order.NullsFirst:
			stop = !v.IsNull() || base.IsNull()
		default:
			stop = v.IsNull() || !base.IsNull()
		}
		if stop {
			break
		}
	}
	return at, nil
}

// without gives what EXCLUDE leaves of the frame of row i, in runs.
func (f *framer) without(frame span, i int) []span {
	switch peers := f.in.peers(i); f.frame.Exclude {
	case "current row":
		return cut(frame, span{i, i + 1})
	case "group":
		return cut(frame, peers)
	case "ties":
		out := cut(frame, peers)
		if i < frame.start || i >= frame.end {
			return out
		}
		before := frame.start < peers.start
		at := 0
		if before {
			at = 1
		}
		return append(out[:at:at], append([]span{{i, i + 1}}, out[at:]...)...)
	}
	return cut(frame, span{})
}

// cut gives the parts of a that are not in b.
func cut(a, b span) []span {
	var out []span
	if end := min(a.end, max(b.start, a.start)); b.start < b.end && a.start < end {
		out = append(out, span{a.start, end})
	}
	start := a.start
	if b.start < b.end {
		start = max(a.start, b.end)
	}
	if start < a.end {
		out = append(out, span{start, a.end})
	}
	return out
}
