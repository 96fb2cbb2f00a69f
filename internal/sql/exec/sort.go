package exec

import (
	"cmp"
	"container/heap"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// sorter compares rows by sort keys.
type sorter struct {
	exprs []evaluator
	order []ir.SortKey
	plain bool // all keys are columns of the row
}

func (env *Env) sorter(keys []ir.SortKey) (*sorter, error) {
	s := &sorter{order: keys, plain: true}
	for _, k := range keys {
		_, column := k.Expr.(*ir.Column)
		s.plain = s.plain && column
		f, err := env.compile(k.Expr)
		if err != nil {
			return nil, err
		}
		s.exprs = append(s.exprs, f)
	}
	return s, nil
}

func (s *sorter) empty() bool { return len(s.exprs) == 0 }

// keys evaluates the sort keys of a row.
func (s *sorter) keys(env *Env, row types.Row) (types.Row, error) {
	return evalRow(env, s.exprs, row)
}

// stored is what a file keeps of a row with its keys: they are left out where the row has
// them.
func (s *sorter) stored(k keyed) types.Row {
	if s.plain {
		return k.row
	}
	return slices.Concat(k.keys, k.row)
}

// restored is the inverse of stored.
func (s *sorter) restored(env *Env, row types.Row) (keyed, error) {
	if !s.plain {
		n := len(s.exprs)
		return keyed{keys: row[:n:n], row: row[n:]}, nil
	}
	keys, err := s.keys(env, row)
	return keyed{keys: keys, row: row}, err
}

// compare orders two rows of keys.
func (s *sorter) compare(a, b types.Row) int {
	for i, k := range s.order {
		if c := compareKey(a[i], b[i], k.Desc, k.NullsFirst); c != 0 {
			return c
		}
	}
	return 0
}

// stable orders rows by their keys, and equal ones as they came.
func (s *sorter) stable(a, b keyed) int {
	if c := s.compare(a.keys, b.keys); c != 0 {
		return c
	}
	return cmp.Compare(a.seq, b.seq)
}

func compareKey(a, b types.Value, desc, nullsFirst bool) int {
	switch {
	case a.IsNull() && b.IsNull():
		return 0
	case a.IsNull() != b.IsNull():
		if a.IsNull() == nullsFirst {
			return -1
		}
		return 1
	}
	c := types.Compare(a, b)
	if desc {
		return -c
	}
	return c
}

// CompareRows orders two rows by keys that are columns of theirs: the merge order of a
// Gather.
func CompareRows(keys []ir.SortKey, a, b types.Row) int {
	for _, k := range keys {
		i := k.Expr.(*ir.Column).Index
		if c := compareKey(a[i], b[i], k.Desc, k.NullsFirst); c != 0 {
			return c
		}
	}
	return 0
}

// keyed is a row beside its sort keys; seq keeps the sort stable.
type keyed struct {
	keys, row types.Row
	seq       int
}

// size estimates the bytes that it takes.
func (k keyed) size() int64 { return rowSize(k.row) + rowSize(k.keys) + 32 }

func (env *Env) openSort(n *ir.Sort) (Rows, error) {
	s, err := env.sorter(n.Keys)
	if err != nil {
		return nil, err
	}
	bound, err := env.rowCount(n.Bound, "LIMIT", "2201W", -1)
	if err != nil {
		return nil, err
	}
	in, err := env.open(n.Input)
	if err != nil {
		return nil, err
	}
	all := env.newSorting(s)
	return &deferred{inputs: []Rows{in}, also: all.close, start: func(ctx context.Context) (Rows, error) {
		rows := &cursor{rows: in}
		if bound >= 0 && bound <= maxHeap {
			if top, err := env.topRows(ctx, n, all, rows, int(bound)); top != nil || err != nil {
				return top, err
			}
		}
		return env.sortRows(ctx, n, all, rows)
	}}, nil
}

// sortRows gives all rows in order.
func (env *Env) sortRows(ctx context.Context, n *ir.Sort, all *sorting, in *cursor) (Rows, error) {
	if err := all.fill(ctx, in); err != nil {
		return nil, err
	}
	rows, err := all.finish(ctx)
	if err != nil {
		return nil, err
	}
	if a := env.actual(n); a != nil {
		a.Sort.Method, a.Sort.Bytes = "quicksort", all.mem.peak
		if all.file != nil {
			a.Sort.Method, a.Sort.Bytes, a.Sort.Disk = "external merge", all.file.size, true
		}
	}
	return &plainRows{in: rows}, nil
}

// maxHeap is the greatest LIMIT for which the best rows are kept in a heap.
const maxHeap = 1 << 20

// topHeap has the worst of the kept rows at its root.
type topHeap struct {
	s    *sorter
	rows []keyed
}

func (h *topHeap) Len() int           { return len(h.rows) }
func (h *topHeap) Less(i, j int) bool { return h.s.stable(h.rows[i], h.rows[j]) > 0 }
func (h *topHeap) Swap(i, j int)      { h.rows[i], h.rows[j] = h.rows[j], h.rows[i] }
func (h *topHeap) Push(x any)         { h.rows = append(h.rows, x.(keyed)) }
func (h *topHeap) Pop() any {
	last := h.rows[len(h.rows)-1]
	h.rows = h.rows[:len(h.rows)-1]
	return last
}

// topRows keeps the first bound rows of the order. When there is no room for so many it
// leaves those it has, in the order in which they came, to all, and gives nil: the rest of
// the input is to be sorted with them.
func (env *Env) topRows(ctx context.Context, n *ir.Sort, all *sorting, in *cursor, bound int) (Rows, error) {
	h := &topHeap{s: all.by}
	keys := make(types.Row, len(h.s.exprs)) // copied only for a row that is kept
	var slab types.Row                      // for those copies
	for seq := 0; ; seq++ {
		row, ok, err := in.next(ctx)
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		if err := evalInto(keys, env, h.s.exprs, row); err != nil {
			return nil, err
		}
		k := keyed{keys, row, seq}
		switch {
		case bound == 0:
		case h.Len() < bound:
			if err := all.mem.grow(k.size()); err != nil {
				return nil, err
			}
			if len(slab) < len(keys) {
				more := min(bound-h.Len(), 1+len(in.batch))
				slab, h.rows = make(types.Row, more*len(keys)), slices.Grow(h.rows, more)
			}
			k.keys, slab = append(slab[:0:len(keys)], keys...), slab[len(keys):]
			h.rows = append(h.rows, k)
			heap.Fix(h, h.Len()-1)
		case h.s.stable(k, h.rows[0]) < 0:
			if err := all.mem.grow(k.size() - h.rows[0].size()); err != nil {
				return nil, err
			}
			h.rows[0] = keyed{append(h.rows[0].keys[:0], keys...), row, seq}
			heap.Fix(h, 0)
		}
		if all.mem.full() {
			slices.SortFunc(h.rows, func(a, b keyed) int { return cmp.Compare(a.seq, b.seq) })
			all.rows = h.rows
			return nil, all.flush()
		}
	}
	slices.SortFunc(h.rows, h.s.stable)
	if a := env.actual(n); a != nil {
		a.Sort.Method, a.Sort.Bytes = "top-N heapsort", all.mem.peak
	}
	return &plainRows{in: &keyedSlice{rows: h.rows}}, nil
}

// peerGroups finds where the groups of peers begin in a sorted stream.
type peerGroups struct {
	env  *Env
	by   *sorter
	last types.Row
}

func (env *Env) peers(keys []ir.SortKey) (*peerGroups, error) {
	by, err := env.sorter(keys)
	return &peerGroups{env: env, by: by}, err
}

// begins reports whether the next row begins a group. Without keys each row does.
func (g *peerGroups) begins(row types.Row) (bool, error) {
	if g.by.empty() {
		return true, nil
	}
	keys, err := g.by.keys(g.env, row)
	if err != nil {
		return false, err
	}
	begins := g.last == nil || g.by.compare(g.last, keys) != 0
	g.last = keys
	return begins, nil
}
