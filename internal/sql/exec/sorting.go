package exec

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/types"
)

// sorting sorts rows and, where it needs more memory than it may have, does so in parts
// that are written to a file and merged. Rows that are equal in the order keep theirs.
type sorting struct {
	env  *Env
	by   *sorter
	mem  account
	rows []keyed
	file *spill
	runs []*tape
}

func (env *Env) newSorting(by *sorter) *sorting {
	return &sorting{env: env, by: by, mem: account{l: env.run.ledger}}
}

// add takes a row with its keys.
func (s *sorting) add(k keyed) error {
	k.seq = len(s.rows)
	s.rows = appendDoubling(s.rows, k)
	if err := s.mem.grow(k.size()); err != nil || !s.mem.full() {
		return err
	}
	return s.flush()
}

// fill takes all rows of a stream.
func (s *sorting) fill(ctx context.Context, in *cursor) error {
	slab := types.Row{} // keys are never nil, also where there are none
	for {
		row, ok, err := in.next(ctx)
		if err != nil || !ok {
			return err
		}
		n := len(s.by.exprs)
		if len(slab) < n { // keys are made many in one piece of memory
			slab = make(types.Row, n*min(max(len(s.rows), 8), 256))
		}
		keys := slab[:n:n]
		slab = slab[n:]
		for i, f := range s.by.exprs {
			if keys[i], err = f(s.env, row); err != nil {
				return err
			}
		}
		if err := s.add(keyed{keys: keys, row: row}); err != nil {
			return err
		}
	}
}

func (s *sorting) sort() {
	if !s.by.sortAbbreviated(s.rows) {
		slices.SortFunc(s.rows, s.by.stable)
	}
}

// flush writes the rows in memory as a run.
func (s *sorting) flush() error {
	if s.file == nil {
		s.file = s.mem.l.newSpill()
	}
	s.sort()
	run := s.file.newTape()
	for _, k := range s.rows {
		if err := run.add(s.by.stored(k)); err != nil {
			return err
		}
	}
	if err := run.end(); err != nil {
		return err
	}
	s.runs, s.rows = append(s.runs, run), nil
	s.mem.close()
	return nil
}

// finish gives the rows in order.
func (s *sorting) finish(ctx context.Context) (keyedRows, error) {
	if len(s.runs) == 0 {
		s.sort()
		return &keyedSlice{rows: s.rows}, nil
	}
	if err := s.flush(); err != nil {
		return nil, err
	}
	restore := func(row types.Row) (keyed, error) { return s.by.restored(s.env, row) }
	m := runMerger{compare: s.compare, restore: restore, store: s.by.stored}
	return m.all(ctx, s.runs, &keyedSlice{})
}

func (s *sorting) compare(a, b keyed) int { return s.by.compare(a.keys, b.keys) }

func (s *sorting) close() error {
	s.rows = nil
	s.mem.close()
	return s.file.close()
}

// keyedRows is a stream of rows with their sort keys.
type keyedRows interface {
	next(ctx context.Context) (k keyed, ok bool, err error)
}

type keyedSlice struct{ rows []keyed }

func (s *keyedSlice) next(context.Context) (keyed, bool, error) {
	if len(s.rows) == 0 {
		return keyed{}, false, nil
	}
	k := s.rows[0]
	s.rows = s.rows[1:]
	return k, true, nil
}

// runMerger merges sorted runs. Of equal rows that of the earlier run comes first.
type runMerger struct {
	compare func(a, b keyed) int
	restore func(types.Row) (keyed, error) // a row with its keys, as it is in a run
	store   func(keyed) types.Row          // the inverse
}

// mergeMost is how many runs are merged at a time.
const mergeMost = 64

// all merges all runs and, as the last of them, what is in memory.
func (r runMerger) all(ctx context.Context, runs []*tape, last keyedRows) (keyedRows, error) {
	for len(runs) > mergeMost {
		var fewer []*tape
		for part := range slices.Chunk(runs, mergeMost) {
			run, err := r.one(ctx, part)
			if err != nil {
				return nil, err
			}
			fewer = append(fewer, run)
		}
		runs = fewer
	}
	return r.merge(ctx, runs, last)
}

// one makes one run of several.
func (r runMerger) one(ctx context.Context, runs []*tape) (*tape, error) {
	in, err := r.merge(ctx, runs, &keyedSlice{})
	if err != nil {
		return nil, err
	}
	run := runs[0].s.newTape()
	for {
		k, ok, err := in.next(ctx)
		if err != nil {
			return nil, err
		}
		if !ok {
			return run, run.end()
		}
		if err := run.add(r.store(k)); err != nil {
			return nil, err
		}
	}
}

func (r runMerger) merge(ctx context.Context, runs []*tape, last keyedRows) (keyedRows, error) {
	m := &merging{compare: r.compare}
	for i := range len(runs) + 1 {
		src := &mergeSource{rows: last, at: i}
		if i < len(runs) {
			src.rows = &restoring{in: cursor{rows: runs[i].read()}, restore: r.restore}
		}
		ok, err := src.advance(ctx)
		if err != nil {
			return nil, err
		}
		if ok {
			m.heap = append(m.heap, src)
		}
	}
	for i := len(m.heap)/2 - 1; i >= 0; i-- {
		m.down(i)
	}
	return m, nil
}

// restoring gives the rows of a run with their keys.
type restoring struct {
	in      cursor
	restore func(types.Row) (keyed, error)
}

func (r *restoring) next(ctx context.Context) (keyed, bool, error) {
	row, ok, err := r.in.next(ctx)
	if err != nil || !ok {
		return keyed{}, false, err
	}
	k, err := r.restore(row)
	return k, true, err
}

// merging merges sorted streams by a heap of their first rows.
type merging struct {
	compare func(a, b keyed) int
	heap    []*mergeSource
}

type mergeSource struct {
	rows  keyedRows
	first keyed
	at    int
}

func (s *mergeSource) advance(ctx context.Context) (ok bool, err error) {
	s.first, ok, err = s.rows.next(ctx)
	return ok, err
}

func (m *merging) less(a, b int) bool {
	c := m.compare(m.heap[a].first, m.heap[b].first)
	return c < 0 || c == 0 && m.heap[a].at < m.heap[b].at
}

func (m *merging) down(i int) {
	for {
		least := i
		for c := 2*i + 1; c <= 2*i+2 && c < len(m.heap); c++ {
			if m.less(c, least) {
				least = c
			}
		}
		if least == i {
			return
		}
		m.heap[i], m.heap[least] = m.heap[least], m.heap[i]
		i = least
	}
}

func (m *merging) next(ctx context.Context) (keyed, bool, error) {
	if len(m.heap) == 0 {
		return keyed{}, false, nil
	}
	top := m.heap[0]
	k := top.first
	ok, err := top.advance(ctx)
	if err != nil {
		return keyed{}, false, err
	}
	if !ok {
		last := len(m.heap) - 1
		m.heap[0] = m.heap[last]
		m.heap = m.heap[:last]
	}
	m.down(0)
	return k, true, nil
}

// plainRows gives the rows without their keys.
type plainRows struct {
	in  keyedRows
	out []types.Row
}

func (r *plainRows) Next(ctx context.Context) ([]types.Row, error) {
	if err := interrupted(ctx); err != nil {
		return nil, err
	}
	r.out = r.out[:0]
	for len(r.out) < batchSize {
		k, ok, err := r.in.next(ctx)
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		r.out = append(r.out, k.row)
	}
	if len(r.out) == 0 {
		return nil, eof
	}
	return r.out, nil
}

func (r *plainRows) Close() error { return nil }
