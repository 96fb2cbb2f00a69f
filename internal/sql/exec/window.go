package exec

import (
	"context"
	"errors"
	"sort"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// windower adds the results of window functions to rows that come ordered by partition and
// order. One partition is kept at a time, in a file where it has no room.
type windower struct {
	env   *Env
	n     *ir.WindowAgg
	sort  *sorter
	parts int // how many sort keys are the partition's
	funcs []windowFunc
	mem   account // of the functions' states

	in    keyedRows
	ahead keyed // first row of the next partition
	more  bool  // there is one
	part  *window
	runs  []windowRun
	at    int // next row of the partition to be given
}

type windowFunc struct {
	call ir.WindowCall
	agg  *aggregator
	args []evaluator
}

// windowRun computes one function over one partition, asked row by row.
type windowRun interface {
	value(i int) (types.Value, error)
}

// openWindow orders all rows by partition and order, and adds the results of the window
// functions. Rows come out in that order.
func (env *Env) openWindow(n *ir.WindowAgg) (Rows, error) {
	w := &windower{env: env, n: n, parts: len(n.Partition), mem: account{l: env.run.ledger}}
	keys := make([]ir.SortKey, 0, len(n.Partition)+len(n.Order))
	for _, p := range n.Partition {
		keys = append(keys, ir.SortKey{Expr: p})
	}
	var err error
	if w.sort, err = env.sorter(append(keys, n.Order...)); err != nil {
		return nil, err
	}
	for _, f := range n.Funcs {
		wf := windowFunc{call: f}
		if f.Agg != nil {
			wf.agg, err = env.aggregator(ir.AggCall{Agg: f.Agg, Args: f.Args, Star: f.Star, Filter: f.Filter, Typ: f.Typ}, &w.mem)
		} else {
			wf.args, err = env.compileAll(f.Args)
		}
		if err != nil {
			return nil, err
		}
		w.funcs = append(w.funcs, wf)
	}
	in, err := env.open(n.Input)
	if err != nil {
		return nil, err
	}
	all := env.newSorting(w.sort)
	closeAll := func() error { return errors.Join(all.close(), w.close()) }
	return &deferred{inputs: []Rows{in}, also: closeAll, start: func(ctx context.Context) (Rows, error) {
		if err := all.fill(ctx, &cursor{rows: in}); err != nil {
			return nil, err
		}
		if w.in, err = all.finish(ctx); err != nil {
			return nil, err
		}
		w.ahead, w.more, err = w.in.next(ctx)
		return &feed{step: w.step}, err
	}}, nil
}

func (w *windower) close() error {
	w.mem.close()
	if w.part == nil {
		return nil
	}
	return w.part.rows.Close()
}

// step gives the next row.
func (w *windower) step(ctx context.Context, emit func(types.Row)) (done bool, err error) {
	if w.part == nil {
		if !w.more {
			return true, nil
		}
		if err := w.begin(ctx); err != nil {
			return false, err
		}
	}
	row, err := w.part.row(w.at)
	if err != nil {
		return false, err
	}
	out := append(make(types.Row, 0, len(row)+len(w.runs)), row...)
	for _, run := range w.runs {
		v, err := run.value(w.at)
		if err != nil {
			return false, err
		}
		out = append(out, v)
	}
	emit(out)
	if w.at++; w.at == w.part.n {
		err = w.part.rows.Close()
		w.part = nil
		w.mem.close()
	}
	return false, err
}

// begin reads the next partition.
func (w *windower) begin(ctx context.Context) error {
	in := &window{rows: w.env.run.ledger.newSpool(), keyed: len(w.ahead.keys)}
	w.part, w.at = in, 0
	var last types.Row
	for first := w.ahead; w.more && same(first.keys, w.ahead.keys, w.parts); in.n++ {
		if last == nil || !same(last, w.ahead.keys, in.keyed) {
			in.starts = append(in.starts, in.n)
			if err := w.mem.grow(8); err != nil {
				return err
			}
		}
		last = w.ahead.keys
		row := append(append(make(types.Row, 0, len(last)+len(w.ahead.row)), last...), w.ahead.row...)
		if err := in.rows.Add(row); err != nil {
			return err
		}
		var err error
		if w.ahead, w.more, err = w.in.next(ctx); err != nil {
			return err
		}
	}
	w.runs = w.runs[:0]
	for i := range w.funcs {
		frames, err := w.framer(in, w.funcs[i].call.Frame)
		if err != nil {
			return err
		}
		w.runs = append(w.runs, w.run(&w.funcs[i], frames))
	}
	return nil
}

// same tells whether two rows of keys agree in the first n.
func same(a, b types.Row, n int) bool {
	for i := range n {
		if compareKey(a[i], b[i], false, false) != 0 {
			return false
		}
	}
	return true
}

// window is one partition in its order. Rows equal in the order are peers.
type window struct {
	rows   *Spool // each with its sort keys ahead
	n      int
	keyed  int   // how many keys
	starts []int // the first row of each group of peers
	last   int   // the group that was asked for last
}

func (in *window) row(i int) (types.Row, error) {
	row, err := in.rows.Row(i)
	if err != nil {
		return nil, err
	}
	return row[in.keyed:], nil
}

func (in *window) keys(i int) (types.Row, error) {
	row, err := in.rows.Row(i)
	if err != nil {
		return nil, err
	}
	return row[:in.keyed], nil
}

// group is the number of row i's group of peers.
func (in *window) group(i int) int {
	if g := in.last; in.starts[g] > i || in.groupEnd(g) <= i {
		in.last = sort.SearchInts(in.starts, i+1) - 1
	}
	return in.last
}

func (in *window) groupEnd(g int) int {
	if g+1 == len(in.starts) {
		return in.n
	}
	return in.starts[g+1]
}

// peers are the rows equal to row i in the order.
func (in *window) peers(i int) span {
	g := in.group(i)
	return span{in.starts[g], in.groupEnd(g)}
}
