package vecindex

import (
	"sync/atomic"

	"github.com/heliosdb/helios/internal/threshold"
)

// coalescer are commits that are applied, and that no view has yet. A view of its own for a single row
// costs more than the row. So while nobody asks for one, small commits wait for one another; whoever
// does ask, and every other change, makes them a view first.
type coalescer struct {
	nonEmpty atomic.Bool
	accessed atomic.Bool // somebody has asked since the last commit

	// Guarded by Index.mu.
	unread  int // commits in a row
	ops     []Op
	vectors [][]float32 // of ops, that are to be kept; nil for none
	bytes   []byte      // their keys and values
}

var (
	gatherFrom = threshold.Of("vecindex.gatherFrom", 8, 1, 4)  // unread commits
	gatherOps  = threshold.Of("vecindex.gatherOps", 64, 2, 16) // that wait
)

// View is the index as it is now.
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

// published is the last view that was made: it has all centres, and may lack the newest rows.
func (x *Index) published() *View { return x.view.Load() }

// coalesce tells whether the ops of a record wait. Those do that are newer than all which Forget may
// look at, come in order, cannot fail, and write to no ListStore; x.mu is held.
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

// keep notes the vector of an entry, if that is the last one that waits; Index.mu is held.
func (g *coalescer) keep(op Op, vector []float32, heap vectorHeap) bool {
	last := len(g.ops) - 1
	if last < 0 || g.ops[last].Time != op.Time || string(g.ops[last].Key) != string(op.Key) {
		return false
	}
	g.vectors[last] = heap.clone(vector)
	return true
}

// publishCoalescedLocked makes a view of what waits; x.mu is held.
func (x *Index) publishCoalescedLocked() {
	g := &x.coalescer
	if !g.nonEmpty.Load() {
		return
	}
	c := x.draft()
	for i, op := range g.ops {
		c.apply(op) //nolint:errcheck // gather has looked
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
