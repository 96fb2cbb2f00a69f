package node

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/cluster"
)

// newest is the newest cluster map that a process has heard of, nil before the first one.
type newest struct {
	atomic.Pointer[cluster.Map] // to Load alone

	mu   sync.Mutex
	next chan struct{} // closed when there is another map; nil: nobody waits for it
}

// take keeps a map, unless it is no newer than the one there is, which it gives.
func (n *newest) take(next *cluster.Map) (old *cluster.Map, taken bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if old = n.Load(); old != nil && next.Version <= old.Version && !restored(old, next) {
		return old, false
	}
	n.storeLocked(next)
	return old, true
}

// amend replaces a map by one that was derived from it, unless another has arrived meanwhile.
func (n *newest) amend(known, next *cluster.Map) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.Load() != known {
		return false
	}
	n.storeLocked(next)
	return true
}

func (n *newest) storeLocked(next *cluster.Map) {
	n.Store(next)
	if n.next != nil {
		close(n.next)
		n.next = nil
	}
}

// restored tells whether a map that does not have a higher version is newer all the same: observers
// that were restored from a copy count on from the copy's version. Terms only grow, so a shard that has
// begun a later one shows it.
func restored(old, next *cluster.Map) (later bool) {
	for _, s := range old.Shards {
		now, ok := next.Shard(s.ID)
		if !ok || now.Term < s.Term {
			return false
		}
		later = later || now.Term > s.Term
	}
	return later
}

// moved is closed at the next change; who looks at the map after it asked misses none.
func (n *newest) moved() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next == nil {
		n.next = make(chan struct{})
	}
	return n.next
}

// primary names the primary of a shard, or nobody.
func (n *newest) primary(id cluster.ShardID) string {
	m := n.Load()
	if m == nil {
		return ""
	}
	s, _ := m.Shard(id)
	return s.Primary
}

// awaitSuccessor returns when a shard has another primary than former, or ctx ends.
func (n *newest) awaitSuccessor(ctx context.Context, id cluster.ShardID, former string) {
	for moved := n.moved(); n.primary(id) == former; moved = n.moved() {
		select {
		case <-moved:
		case <-ctx.Done():
			return
		}
	}
}

// shards returns the number of shards in the map, or 1 without a map.
func (n *newest) shards() int {
	if m := n.Load(); m != nil {
		return len(m.Shards)
	}
	return 1
}
