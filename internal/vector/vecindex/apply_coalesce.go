package vecindex

import (
	"sync/atomic"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// coalescer buffers commits that are applied but in no view yet. Publishing a view costs more than applying a
// single row, so while nobody asks for a view, small commits are merged. Index.View and every other change
// publish them first.
type coalescer struct {
	nonEmpty atomic.Bool
	accessed atomic.Bool // View has been called since the last commit

	// Guarded by Index.mu.
	unread  int // consecutive commits without a call of View
	ops     []Op
	vectors [][]float32 // to cache, by op; nil for none
	bytes   []byte      // their keys and values
}

var (
	gatherFrom = threshold.Of("vecindex.gatherFrom", 8, 1, 4)  // consecutive commits without a reader, from which they are buffered
	gatherOps  = threshold.Of("vecindex.gatherOps", 64, 2, 16) // most ops buffered
)

// View returns an immutable view with all applied records.
func (x *Index) View() *View {
	g := &x.coalescer
	if !g.accessed.Load() {
		g.accessed.Store(true)
	}
	if g.nonEmpty.Load() {
		x.publishCoalesced()
	}
	return x.published()
}

// publishCoalesced publishes the waiting commits, and then evicts what no longer fits in the cache.
func (x *Index) publishCoalesced() {
	defer x.cache.budget.evictFor(0)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.publishCoalescedLocked()
}

// published returns the last published view. It has all centres, but may lack coalesced commits.
func (x *Index) published() *View { return x.view.Load() }

// coalesce buffers the ops of a record instead of applying them, and reports whether it did. It buffers only after
// several commits without a call of View, and only in an index without a ListStore. The ops must be well-formed
// writes or deletions of rows, in commit order, and newer than the published view and its floor, so that applying
// them later cannot fail or affect Forget. x.mu must be held.
func (x *Index) coalesce(ops []Op) bool {
	g, newest := &x.coalescer, max(x.published().newest, x.published().floor)
	if g.unread++; g.accessed.Swap(false) {
		g.unread = 0
	}
	if x.published().disk != nil || g.unread < gatherFrom || len(g.ops)+len(ops) > gatherOps {
		return false
	}
	latest := newest
	if len(g.ops) > 0 {
		latest = g.ops[len(g.ops)-1].Time
	}
	for _, op := range ops {
		if op.Time <= newest || op.Time < latest || op.Erase || op.Moved || IsMeta(op.Key) {
			return false
		}
		latest = op.Time
		if _, _, ok := x.c.splitEntry(op.Value); !ok && !op.Delete {
			return false
		}
	}
	for _, op := range ops {
		op.Key, op.Value = g.own(op.Key), g.own(op.Value)
		g.ops, g.vectors = append(g.ops, op), append(g.vectors, nil)
	}
	g.nonEmpty.Store(true)
	return true
}

func (g *coalescer) own(b []byte) []byte {
	g.bytes = append(g.bytes, b...)
	return g.bytes[len(g.bytes)-len(b):]
}

// keep reports whether op is the last buffered op. If so, it saves a copy of vector, to be cached when the op is
// applied. Index.mu must be held.
func (g *coalescer) keep(op Op, vector []float32, heap vectorHeap) bool {
	last := len(g.ops) - 1
	if last < 0 || g.ops[last].Time != op.Time || string(g.ops[last].Key) != string(op.Key) {
		return false
	}
	g.vectors[last] = heap.clone(vector)
	return true
}

// publishCoalescedLocked applies the buffered commits and publishes them as one view. x.mu must be held.
func (x *Index) publishCoalescedLocked() {
	g := &x.coalescer
	if !g.nonEmpty.Load() {
		return
	}
	c := x.draft()
	for i, op := range g.ops {
		c.apply(op) //nolint:errcheck // coalesce has validated it
		if g.vectors[i] == nil {
			continue
		}
		if r := x.mu.rows[string(op.Key)]; r != nil && r.created == op.Time {
			x.cache.attach(r, g.vectors[i])
		}
	}
	c.publish()
	clear(g.vectors)
	g.ops, g.vectors, g.bytes = g.ops[:0], g.vectors[:0], g.bytes[:0]
	g.nonEmpty.Store(false)
}
