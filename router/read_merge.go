package router

import (
	"container/heap"
	"context"
	"io"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// concat yields all rows of its streams, one stream after the other.
type concat struct {
	streams []*stream
}

func (c *concat) next(ctx context.Context) ([]types.Row, error) {
	for len(c.streams) > 0 {
		batch, err := c.streams[0].next(ctx)
		if err == io.EOF {
			c.streams = c.streams[1:]
			continue
		}
		return batch, err
	}
	return nil, io.EOF
}

// merge yields the rows of sorted streams in order, by a k-way merge over a heap. Rows with equal keys come
// in the order of the streams.
type merge struct {
	keys    []ir.SortKey
	heads   []mergeHead
	pending []mergeHead // streams whose next batch must be read before the merge goes on
	// limit, if not 0, is the LIMIT of each stream. The merge ends as soon as it has consumed that many rows of
	// one stream, because that shard's unsent rows may sort before the other streams' remaining rows.
	limit int64
}

type mergeHead struct {
	source int
	stream *stream
	batch  []types.Row // the first is the head
	read   int64
}

func newMerge(g *ir.Gather, streams []*stream) *merge {
	m := &merge{keys: g.MergeKeys, limit: g.Page}
	for i, s := range streams {
		m.pending = append(m.pending, mergeHead{source: i, stream: s})
	}
	return m
}

func (m *merge) Len() int      { return len(m.heads) }
func (m *merge) Swap(i, j int) { m.heads[i], m.heads[j] = m.heads[j], m.heads[i] }
func (m *merge) Push(x any)    { m.heads = append(m.heads, x.(mergeHead)) }

func (m *merge) Less(i, j int) bool {
	a, b := &m.heads[i], &m.heads[j]
	if c := exec.CompareRows(m.keys, a.batch[0], b.batch[0]); c != 0 {
		return c < 0
	}
	return a.source < b.source
}

func (m *merge) Pop() any {
	last := m.heads[len(m.heads)-1]
	m.heads = m.heads[:len(m.heads)-1]
	return last
}

func (m *merge) next(ctx context.Context) ([]types.Row, error) {
	for len(m.pending) > 0 {
		h := m.pending[0]
		batch, err := h.stream.next(ctx)
		if err != nil && err != io.EOF {
			return nil, err
		}
		if err == io.EOF && m.limit > 0 && h.read >= m.limit {
			m.pending, m.heads = nil, nil
			return nil, io.EOF
		}
		m.pending = m.pending[1:]
		if err == nil {
			h.batch = batch
			heap.Push(m, h)
		}
	}
	var out []types.Row
	for taken := 0; len(m.heads) > 0 && len(out) < streamBatch && taken < streamAhead; {
		h := &m.heads[0]
		out = append(out, h.batch[0])
		h.read++
		if h.batch = h.batch[1:]; len(h.batch) > 0 {
			heap.Fix(m, 0)
			continue
		}
		if h.batch, _ = h.stream.ready(); len(h.batch) > 0 {
			taken++ // batches of large rows are short
			heap.Fix(m, 0)
			continue
		}
		// The stream has no batch ready, so return what is merged before waiting for it.
		m.pending = append(m.pending, heap.Pop(m).(mergeHead))
		break
	}
	if len(out) == 0 {
		if len(m.pending) > 0 {
			return m.next(ctx)
		}
		return nil, io.EOF
	}
	return out, nil
}

// mergeSorted merges two sorted lists.
func mergeSorted(keys []ir.SortKey, a, b []types.Row) []types.Row {
	out := make([]types.Row, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if exec.CompareRows(keys, a[0], b[0]) <= 0 {
			out, a = append(out, a[0]), a[1:]
		} else {
			out, b = append(out, b[0]), b[1:]
		}
	}
	return append(append(out, a...), b...)
}

// sliceSource yields rows from memory in batches.
type sliceSource struct{ rows []types.Row }

func (s *sliceSource) next(context.Context) ([]types.Row, error) {
	if len(s.rows) == 0 {
		return nil, io.EOF
	}
	n := min(streamBatch, len(s.rows))
	out := s.rows[:n:n]
	s.rows = s.rows[n:]
	return out, nil
}
