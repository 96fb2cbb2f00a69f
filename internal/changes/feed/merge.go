package feed

import (
	"bytes"
	"container/heap"
	"context"

	"github.com/heliosdb/helios/internal/changes/history"
)

// merger returns the items of all shards in key order.
type merger struct {
	cursors []history.Cursor
	heads   heads
}

// head is the next item of one shard, and what is left of its chunk.
type head struct {
	cursor history.Cursor
	item   history.Item
	rest   []byte
	more   bool
}

// heads is a heap by item key.
type heads []*head

func (h heads) Len() int           { return len(h) }
func (h heads) Less(i, j int) bool { return bytes.Compare(h[i].item.Key, h[j].item.Key) < 0 }
func (h heads) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *heads) Push(x any)        { *h = append(*h, x.(*head)) }

func (h *heads) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// openMerger sends a request to all shards. The caller closes the result.
func openMerger(ctx context.Context, source history.Source, r history.Request) (*merger, error) {
	cursors, err := source.Open(ctx, r)
	if err != nil {
		return nil, err
	}
	m := &merger{cursors: cursors}
	for _, c := range cursors {
		h := &head{cursor: c, more: true}
		ok, err := h.advance(ctx)
		if err != nil {
			m.close()
			return nil, err
		}
		if ok {
			heap.Push(&m.heads, h)
		}
	}
	return m, nil
}

func (h *head) advance(ctx context.Context) (ok bool, err error) {
	for len(h.rest) == 0 {
		if !h.more {
			return false, nil
		}
		if h.rest, h.more, err = h.cursor.Next(ctx); err != nil {
			return false, err
		}
	}
	h.item, h.rest, err = history.ReadItem(h.rest)
	return err == nil, err
}

// current returns the least item; ok is false at the end. Its bytes stay valid.
func (m *merger) current() (it history.Item, ok bool) {
	if len(m.heads) == 0 {
		return it, false
	}
	return m.heads[0].item, true
}

// advance drops the least item.
func (m *merger) advance(ctx context.Context) error {
	ok, err := m.heads[0].advance(ctx)
	if ok {
		heap.Fix(&m.heads, 0)
	} else {
		heap.Pop(&m.heads)
	}
	return err
}

func (m *merger) close() {
	for _, c := range m.cursors {
		c.Close()
	}
}
